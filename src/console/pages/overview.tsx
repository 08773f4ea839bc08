/** The health of the cluster, its throughput, latency and lag, and what contributes most to them. */

import { linkTo } from '../address.ts'
import { type ResponseFrom, useRoute } from '../api/call.ts'
import { useDenial } from '../api/rights.ts'
import { defaultPollMs } from '../api/use-query.ts'
import { formatCompact, formatCount, formatDuration, formatRate, formatSize, plural } from '../text/format.ts'
import { Chart } from '../ui/chart.tsx'
import { Card, Page, Stat, Stats } from '../ui/page.tsx'
import { Badge, Loaded, NoneListed, Notice, Unreported } from '../ui/states.tsx'
import { Table } from '../ui/table.tsx'
import { Count, NameLink, Size } from '../ui/text.tsx'
import { GroupState } from './groups/group-badges.tsx'

type ClusterStats = ResponseFrom<'GET /api/stats/cluster'>
type Point = ClusterStats['history'][number]

const chartPollMs = 2000
const topRows = 5

export function OverviewPage() {
  const denial = useDenial('GET /api/stats/cluster')
  if (denial === undefined) return <ClusterOverview />
  return (
    <Page title="Overview">
      <TopLists />
      <p class="muted">The cluster’s health and throughput are not shown. {denial}</p>
    </Page>
  )
}

const TopLists = () => (
  <div class="columns">
    <BusiestTopics />
    <SlowestGroups />
  </div>
)

function ClusterOverview() {
  const stats = useRoute('GET /api/stats/cluster', {}, { pollMs: chartPollMs })
  const health = stats.value === null ? null : healthOf(stats.value)
  const badge = stats.error === null ? health && <Badge tone={health.tone}>{health.title}</Badge> : null
  return (
    <Page title="Overview" badges={badge}>
      <Loaded query={stats}>
        {(value) => (
          <>
            {health !== null && health.problems.length > 0 && (
              <Notice tone={health.tone}>
                {health.problems.map(({ text, link }) => (
                  <p key={text}>
                    {text} <a href={link}>Show</a>
                  </p>
                ))}
              </Notice>
            )}
            <Unreported brokers={value.unreportedBrokers} />
            <Totals stats={value} />
            <Charts history={value.history} />
          </>
        )}
      </Loaded>
      <TopLists />
    </Page>
  )
}

function healthOf({
  brokers,
  controllerId,
  leaderlessPartitions,
  underReplicatedPartitions,
  partitionsWithoutMajority,
}: ClusterStats) {
  const unreachable = brokers.filter(({ isReachable }) => !isReachable)
  const full = brokers.filter(({ isOutOfSpace }) => isOutOfSpace)
  const damaged = brokers.flatMap(({ nodeId, damagedReplicas }) =>
    damagedReplicas ? `${plural(damagedReplicas, 'replica')} on broker ${nodeId}` : [],
  )
  const problems = [
    controllerId < 0 && {
      text: 'There is no controller, so topics and configs cannot be changed.',
      link: linkTo('cluster'),
    },
    leaderlessPartitions > 0 && {
      text: `${plural(leaderlessPartitions, 'partition')} without a leader cannot be read or written.`,
      link: linkTo('topics', null, { sort: '-leaderless', internal: 'true' }),
    },
    partitionsWithoutMajority > 0 && {
      text: `${plural(partitionsWithoutMajority, 'partition')} cannot accept acks=all until a majority of the replicas is repaired.`,
      link: linkTo('topics', null, { sort: '-under-replicated', internal: 'true' }),
    },
    damaged.length > 0 && {
      text: `Unrepaired damage: ${damaged.join(', ')}. “lograft cluster status” has the details.`,
      link: linkTo('cluster'),
    },
    ...brokers.map(
      ({ explanation }) =>
        explanation !== null && { text: `${explanation.replace(/^b/, 'B')}.`, link: linkTo('cluster') },
    ),
    unreachable.length > 0 && {
      text: `${plural(unreachable.length, 'broker')} cannot be reached: ${unreachable.map(({ nodeId }) => nodeId).join(', ')}.`,
      link: linkTo('cluster'),
    },
    full.length > 0 && {
      text: `Out of disk space: ${full.map(({ nodeId }) => `broker ${nodeId}`).join(', ')}.`,
      link: linkTo('cluster'),
    },
    underReplicatedPartitions > 0 && {
      text: `A replica is out of sync in ${plural(underReplicatedPartitions, 'partition')}.`,
      link: linkTo('topics', null, { sort: '-under-replicated', internal: 'true' }),
    },
  ].filter((problem) => problem !== false)
  if (controllerId < 0 || leaderlessPartitions > 0 || partitionsWithoutMajority > 0)
    return { tone: 'bad', title: 'Unhealthy', problems } as const
  if (problems.length > 0) return { tone: 'warning', title: 'Degraded', problems } as const
  return { tone: 'good', title: 'Healthy', problems } as const
}

function Totals({ stats }: { stats: ClusterStats }) {
  return (
    <Stats>
      <Stat label="Brokers">
        {stats.brokers.filter(({ isReachable }) => isReachable).length}{' '}
        <small>of {stats.brokers.length} up</small>
      </Stat>
      <Stat label="Topics">
        {formatCount(stats.topics)} <small>incl. internal</small>
      </Stat>
      <Stat label="Partitions">{formatCount(stats.partitions)}</Stat>
      <Stat label="Size on disks">
        <Size bytes={stats.bytes} />
      </Stat>
      <Stat label="Groups">{formatCount(stats.groups)}</Stat>
      <Stat label="Total lag">
        {stats.history.at(-1)?.isLagPartial && <small>at least </small>}
        {formatCount(stats.lag)}
      </Stat>
    </Stats>
  )
}

function Charts({ history }: Pick<ClusterStats, 'history'>) {
  const times = history.map(({ timeMs }) => timeMs)
  const series = (label: string, field: Exclude<keyof Point, `is${string}`>) => ({
    label,
    // A partial sum would look like a drop, and an average over a stall like steady traffic.
    values: history.map((point) =>
      point.isAfterGap || (field === 'lag' ? point.isLagPartial : point.isLoadPartial) ? null : point[field],
    ),
  })
  return (
    <div class="columns">
      <Chart
        title="Throughput"
        times={times}
        series={[series('In', 'bytesInPerSecond'), series('Out', 'bytesOutPerSecond')]}
        format={(bytes) => `${formatSize(bytes)}/s`}
        formatAxis={formatSize}
        isBinary
      />
      <Chart
        title="Records"
        times={times}
        series={[series('In', 'recordsInPerSecond')]}
        format={(rate) => `${formatRate(rate)}/s`}
        formatAxis={formatCompact}
      />
      <Chart
        title="Produce latency"
        times={times}
        series={[
          series('p50', 'produceP50Ms'),
          series('p99', 'produceP99Ms'),
          series('Slowest sync p99', 'syncP99Ms'),
        ]}
        format={formatDuration}
      />
      <Chart
        title="Lag"
        times={times}
        series={[series('Records', 'lag')]}
        format={formatCount}
        formatAxis={formatCompact}
      />
    </div>
  )
}

function BusiestTopics() {
  const query = { sort: 'recordsInPerSecond', order: 'desc', limit: topRows, internal: false } as const
  const topics = useRoute('GET /api/stats/topics', { query }, { pollMs: defaultPollMs })
  return (
    <Card
      title="Busiest topics"
      aside={<a href={linkTo('topics', null, { sort: '-records-s' })}>All topics</a>}
    >
      <Loaded query={topics}>
        {({ items }) => (
          <Table
            label="Busiest topics"
            rows={items}
            keyOf={({ name }) => name}
            empty={<NoneListed what="topics" />}
            columns={[
              {
                title: 'Topic',
                layout: 'fill',
                cell: ({ name }) => <NameLink section="topics" name={name} />,
              },
              { title: 'Size', layout: 'number', cell: ({ bytes }) => <Size bytes={bytes} /> },
              { title: 'Records/s', layout: 'number', cell: (topic) => formatRate(topic.recordsInPerSecond) },
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}

function SlowestGroups() {
  const query = { sort: 'lag', order: 'desc', limit: topRows } as const
  const groups = useRoute('GET /api/stats/groups', { query }, { pollMs: defaultPollMs })
  return (
    <Card
      title="Groups with the most lag"
      aside={<a href={linkTo('groups', null, { sort: '-lag' })}>All groups</a>}
    >
      <Loaded query={groups}>
        {({ items }) => (
          <Table
            label="Groups with the most lag"
            rows={items}
            keyOf={({ groupId }) => groupId}
            empty={<NoneListed what="groups" />}
            columns={[
              {
                title: 'Group',
                layout: 'fill',
                cell: ({ groupId }) => <NameLink section="groups" name={groupId} />,
              },
              { title: 'State', cell: ({ state }) => <GroupState state={state} /> },
              { title: 'Lag', layout: 'number', cell: ({ lag }) => <Count value={lag} /> },
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}
