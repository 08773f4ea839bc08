import { useApi } from '../api.ts'
import { Page, Table } from '../parts.tsx'

export function Groups() {
  return (
    <Page
      title="Groups"
      loaded={useApi<{ items: { groupId: string; state: string }[] }>('/api/groups?limit=1000', 5000)}
    >
      {({ items }) => (
        <Table
          head={['Group', 'State']}
          rows={items.map(({ groupId, state }) => [
            <a href={`#/groups/${encodeURIComponent(groupId)}`}>{groupId}</a>,
            state,
          ])}
        />
      )}
    </Page>
  )
}

interface GroupDetails {
  readonly state: string
  readonly protocol: string
  readonly coordinator: number
  readonly members: readonly { memberId: string; clientId: string; host: string }[]
  readonly partitions: readonly {
    topic: string
    partition: number
    committed: number
    end: number
    lag: number
    lagSeconds: number | null
    memberId: string | null
  }[]
}

export function Group({ name }: { name: string }) {
  return (
    <Page title={name} loaded={useApi<GroupDetails>(`/api/groups/${encodeURIComponent(name)}`, 3000)}>
      {({ state, protocol, coordinator, members, partitions }) => (
        <>
          <ul class="facts">
            <li>
              <b>{state}</b> {protocol}
            </li>
            <li>
              <b>{partitions.reduce((sum, { lag }) => sum + Math.max(0, lag), 0).toLocaleString('en')}</b>{' '}
              records behind
            </li>
            <li>
              <b>{coordinator}</b> coordinator
            </li>
          </ul>
          <h2>Progress</h2>
          <Table
            head={['Topic', 'Partition', 'Committed', 'End', 'Lag', 'Seconds behind', 'Member']}
            rows={partitions.map((p) => [
              <a href={`#/topics/${encodeURIComponent(p.topic)}`}>{p.topic}</a>,
              p.partition,
              p.committed,
              p.end,
              p.lag,
              p.lagSeconds === null ? '–' : Math.round(p.lagSeconds).toLocaleString('en'),
              p.memberId ?? '–',
            ])}
          />
          <h2>Members</h2>
          <Table
            head={['Member', 'Client', 'Host']}
            rows={members.map((m) => [m.memberId, m.clientId, m.host])}
          />
        </>
      )}
    </Page>
  )
}
