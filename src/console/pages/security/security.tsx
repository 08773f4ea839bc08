/** Users, ACLs and quotas, each on a tab. */
import { Page, Tabs, useTab } from '../../ui/page.tsx'
import { AclsTab } from './acls.tsx'
import { QuotasTab } from './quotas.tsx'
import { UsersTab } from './users.tsx'

const tabs = ['users', 'acls', 'quotas'] as const
const tabRoutes = { users: ['GET /api/users'], acls: ['GET /api/acls'], quotas: ['GET /api/quotas'] } as const

export function SecurityPage() {
  const tab = useTab(tabs, tabRoutes)
  return (
    <Page title="Security">
      <Tabs ids={tabs} current={tab} routes={tabRoutes} titles={{ acls: 'ACLs' }} />
      {tab === 'users' && <UsersTab />}
      {tab === 'acls' && <AclsTab />}
      {tab === 'quotas' && <QuotasTab />}
    </Page>
  )
}
