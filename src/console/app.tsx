/** The console: one document, whose address after # names the page that it shows. */

import { type ComponentChildren, render } from 'preact'
import { useEffect, useErrorBoundary, useRef } from 'preact/hooks'
import { type Address, linkTo, useAddress } from './address.ts'
import { PageRights, useRightsAt } from './api/rights.ts'
import { BrokerPage } from './pages/broker.tsx'
import { ClusterPage } from './pages/cluster.tsx'
import { GroupPage } from './pages/groups/group.tsx'
import { GroupList } from './pages/groups/group-list.tsx'
import { OverviewPage } from './pages/overview.tsx'
import { QueueList } from './pages/queues/queue-list.tsx'
import { SubjectPage } from './pages/schemas/subject.tsx'
import { SubjectList } from './pages/schemas/subject-list.tsx'
import { SecurityPage } from './pages/security/security.tsx'
import { TopicPage } from './pages/topics/topic.tsx'
import { TopicList } from './pages/topics/topic-list.tsx'
import { Account, SignIn, useSession } from './session.tsx'
import { Icon } from './ui/icon.tsx'
import { GuardedLink, Page } from './ui/page.tsx'
import { Empty, Message, Notice, Skeleton } from './ui/states.tsx'
import { startTheme, ThemeButton } from './ui/theme.tsx'
import { Toasts } from './ui/toast.tsx'

const sections = [
  ['overview', 'Overview'],
  ['topics', 'Topics'],
  ['groups', 'Groups'],
  ['queues', 'Queues'],
  ['schemas', 'Schemas'],
  ['cluster', 'Cluster', 'GET /api/cluster'],
  ['security', 'Security', 'GET /api/users', 'GET /api/quotas'],
] as const

function pageOf({ section, name }: Address) {
  switch (section) {
    case 'overview':
      return <OverviewPage />
    case 'topics':
      return name === null ? <TopicList /> : <TopicPage topic={name} />
    case 'groups':
      return name === null ? <GroupList /> : <GroupPage group={name} parent="Groups" />
    case 'queues':
      return name === null ? <QueueList /> : <GroupPage group={name} parent="Queues" />
    case 'schemas':
      return name === null ? <SubjectList /> : <SubjectPage subject={name} />
    case 'cluster':
      return name === null ? <ClusterPage /> : <BrokerPage id={name} />
    case 'security':
      return <SecurityPage />
    default:
      return (
        <Page title="Not found">
          <Empty title="The console has no such page" icon="search">
            <a href={linkTo('overview')}>Go to the overview</a>
          </Empty>
        </Page>
      )
  }
}

/** Catches errors, so that a bug in one page leaves the navigation usable. */
function ErrorBoundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary((thrown) => reportError(thrown))
  if (error === undefined) return <>{children}</>
  return (
    <Notice tone="bad">
      This page failed because of a bug in the console. <Message text={String(error)} />
    </Notice>
  )
}

const brand = (
  <div class="brand">
    <Icon name="logo" />
    lograft
  </div>
)

function App() {
  const controls = useSession()
  const { session } = controls
  if (session.state === 'loading') return null
  if (session.state === 'signed out') {
    return (
      <main class="sign-in">
        {brand}
        <SignIn notice={session.notice} onSignedIn={controls.refresh} />
      </main>
    )
  }
  return <Shell account={<Account identity={session.identity} controls={controls} />} />
}

function Shell({ account }: { account: ComponentChildren }) {
  const address = useAddress()
  const rights = useRightsAt(address)
  // Without an authorizer, the rights are the same on every page.
  const isReady = !rights.isLoading || rights.value?.hasAuthorizer === false
  const main = useRef<HTMLElement>(null)
  const page = linkTo(address.section, address.name)
  // A screen reader starts at the new page, as it does after a real navigation.
  useEffect(() => {
    if (!main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [page])

  return (
    <PageRights.Provider value={rights.value}>
      <div class="shell">
        <header class="sidebar">
          <button type="button" class="skip" onClick={() => main.current?.focus()}>
            Skip to content
          </button>
          {brand}
          <nav class="sections" aria-label="Sections">
            {sections.map(([id, title, ...routes]) => (
              <GuardedLink key={id} href={linkTo(id)} routes={routes} isCurrent={id === address.section}>
                <Icon name={id} />
                {title}
              </GuardedLink>
            ))}
          </nav>
          <div class="sidebar-foot">
            <ThemeButton />
            {account}
          </div>
        </header>
        <main ref={main} tabIndex={-1}>
          <ErrorBoundary key={page}>{isReady ? pageOf(address) : <Skeleton />}</ErrorBoundary>
        </main>
        <Toasts />
      </div>
    </PageRights.Provider>
  )
}

startTheme()
render(<App />, document.body)
