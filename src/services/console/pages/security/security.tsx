/** Users, ACLs and quotas, each on a tab. */
import { choiceParameter } from '../../address.ts'
import { Page, Tabs } from '../../ui/page.tsx'
import { AclsTab } from './acls.tsx'
import { QuotasTab } from './quotas.tsx'
import { UsersTab } from './users.tsx'

const tabs = ['users', 'acls', 'quotas'] as const

export function SecurityPage() {
  const tab = choiceParameter('tab', tabs)
  return (
    <Page title="Security">
      <Tabs ids={tabs} current={tab} titles={{ acls: 'ACLs' }} />
      {tab === 'users' && <UsersTab />}
      {tab === 'acls' && <AclsTab />}
      {tab === 'quotas' && <QuotasTab />}
    </Page>
  )
}
