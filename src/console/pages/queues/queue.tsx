/** A share group as a queue: its jobs by state, and how many were due over time. */
import type { ComponentChildren } from 'preact'
import { choiceParameter } from '../../address.ts'
import { type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { formatCompact, formatCount } from '../../text/format.ts'
import { Chart } from '../../ui/chart.tsx'
import { Tabs } from '../../ui/page.tsx'
import { Empty, Loaded, Unreported } from '../../ui/states.tsx'
import { QueueOptions } from './declared-queue.tsx'
import { Failures } from './failures.tsx'
import { countOf, countsRoute, JobCounts } from './job-counts.tsx'
import { ActiveJobs, type Deliveries, FailedJobs, WaitingJobs } from './jobs.tsx'

interface QueueProps {
  readonly group: ResponseFrom<'GET /api/groups/:group'>
  /** The views that every type of group has. */
  readonly views: Readonly<Record<'members' | 'offsets', ComponentChildren>>
}

const tabs = ['ready', 'delayed', 'active', 'failed', 'failures', 'members', 'offsets'] as const
const polled = { pollMs: defaultPollMs }

export function Queue({ group: { groupId, members, isQueue }, views }: QueueProps) {
  const params = { group: groupId }
  const counts = useRoute(countsRoute, { params }, polled)
  const delivered = useRoute('GET /api/groups/:group/deliveries', { params }, polled)
  const tab = choiceParameter('tab', tabs)
  const jobs = (deliveries: Deliveries) => {
    if (tab === 'active') return <ActiveJobs deliveries={deliveries} members={members} />
    if (tab === 'ready' || tab === 'delayed') {
      const total = counts.value === null ? 0 : countOf(counts.value, tab)
      return <WaitingJobs group={groupId} state={tab} total={total} deliveries={deliveries} />
    }
    if (tab === 'failures') return <Failures deliveries={deliveries} />
    return (
      <Loaded query={counts}>
        {(counted) =>
          counted.deadLetterTopic === null ? (
            <div class="card">
              <Empty title="No dead-letter topic">
                The newest jobs that were given up are among the recent failures.
              </Empty>
            </div>
          ) : (
            <FailedJobs topic={counted.deadLetterTopic} total={countOf(counted, 'failed')} />
          )
        }
      </Loaded>
    )
  }
  return (
    <>
      <Unreported brokers={delivered.value?.unreportedBrokers ?? []} />
      <JobCounts query={counts} workers={members.length} />
      {isQueue === true && <QueueOptions name={groupId} />}
      <DueChart group={groupId} />
      <Tabs ids={tabs} current={tab} titles={{ failures: 'Recent failures', members: 'Workers' }} />
      {tab === 'members' || tab === 'offsets' ? (
        <div class="card">{views[tab]}</div>
      ) : (
        <Loaded query={delivered}>{jobs}</Loaded>
      )}
    </>
  )
}

function DueChart({ group }: { group: string }) {
  const history = useRoute('GET /api/groups/:group/job-history', { params: { group } }, polled)
  return (
    <Loaded query={history}>
      {({ points }) => (
        <Chart
          title="Jobs that are due"
          times={points.map(({ timeMs }) => timeMs)}
          series={[{ label: 'Ready or active', values: points.map(({ due }) => due) }]}
          format={formatCount}
          formatAxis={formatCompact}
        />
      )}
    </Loaded>
  )
}
