/** The brokers, their partitions, the balancer, and the quorum of the controllers. */
import { linkTo } from '../address.ts'
import { type ResponseFrom, useRoute } from '../api/call.ts'
import { defaultPollMs } from '../api/use-query.ts'
import { formatCount, unknownValue } from '../text/format.ts'
import { Card, GuardedLink, Page } from '../ui/page.tsx'
import { Badge, Loaded, Message, Notice, type Tone } from '../ui/states.tsx'
import { Table } from '../ui/table.tsx'
import { Count, Size, Text } from '../ui/text.tsx'
import { DiskSpace, useBrokers } from './broker.tsx'
import { FullBrokers } from './full-brokers.tsx'
import { Latencies, SlownessBadges } from './latencies.tsx'
import { failoverPollMs, Leadership } from './leadership.tsx'

const polled = { pollMs: defaultPollMs }

export function ClusterPage() {
  const cluster = useRoute('GET /api/cluster', {}, { pollMs: failoverPollMs })
  const stats = useRoute('GET /api/stats/cluster', {}, { pollMs: 2 * failoverPollMs }).value
  const balancer = useRoute('GET /api/cluster/balancer', {}, polled)
  const details = useBrokers().value
  const detailsOf = (id: number) => details?.find(({ nodeId }) => nodeId === id)
  const registered = (id: number) => balancer.value?.brokers.find(({ nodeId }) => nodeId === id)
  const statsOf = (id: number) => stats?.brokers.find(({ nodeId }) => nodeId === id)
  const id = cluster.value?.clusterId
  // As in Kafka, the description of the cluster leaves out brokers that are down.
  const down = (stats?.brokers ?? [])
    .filter(({ nodeId }) => !cluster.value?.brokers.some((broker) => broker.nodeId === nodeId))
    .map(({ nodeId }) => ({ nodeId, isReachable: false, host: null, port: null, rack: null }))
  const brokers = [...(cluster.value?.brokers ?? []), ...down].sort((a, b) => a.nodeId - b.nodeId)
  return (
    <Page
      title="Cluster"
      badges={
        id && (
          <code class="muted">
            <Text value={id} />
          </code>
        )
      }
    >
      <Loaded query={cluster}>
        {({ controllerId }) => (
          <>
            <FullBrokers />
            <Card title="Brokers">
              <Table
                label="Brokers"
                rows={brokers}
                keyOf={({ nodeId }) => nodeId}
                columns={[
                  {
                    title: 'Broker',
                    cell: ({ nodeId }) => (
                      <GuardedLink
                        href={linkTo('cluster', String(nodeId))}
                        routes={['GET /api/brokers/:id/configs']}
                      >
                        Broker {nodeId}
                      </GuardedLink>
                    ),
                  },
                  {
                    title: 'State',
                    cell: ({ nodeId, isReachable }) => (
                      <>
                        <Badge tone={isReachable ? 'good' : 'bad'}>
                          {isReachable ? 'Up' : 'Unreachable'}
                        </Badge>
                        {nodeId === controllerId && <Badge tone="info">Controller</Badge>}
                        <SlownessBadges broker={statsOf(nodeId)} />
                        {(statsOf(nodeId)?.damagedReplicas ?? 0) > 0 && <Badge tone="bad">Damaged</Badge>}
                        {registered(nodeId)?.isDraining === true && (
                          <Badge tone="warning">
                            {registered(nodeId)?.replicas === 0 ? 'Drained' : 'Draining'}
                          </Badge>
                        )}
                      </>
                    ),
                  },
                  {
                    title: 'Address',
                    layout: 'fill',
                    cell: ({ host, port }) => (
                      <Text value={host === null ? unknownValue : `${host}:${port}`} />
                    ),
                  },
                  {
                    title: 'Host',
                    isOptional: true,
                    cell: ({ nodeId }) => <Text value={registered(nodeId)?.hostName ?? unknownValue} />,
                  },
                  {
                    title: 'Rack',
                    isOptional: true,
                    cell: ({ rack }) => <Text value={rack ?? unknownValue} />,
                  },
                  {
                    title: 'Version',
                    isOptional: true,
                    cell: ({ nodeId }) => <Text value={detailsOf(nodeId)?.version ?? unknownValue} />,
                  },
                  {
                    title: 'Leaders',
                    layout: 'number',
                    isOptional: true,
                    cell: ({ nodeId }) => formatCount(statsOf(nodeId)?.leaders),
                  },
                  {
                    title: 'Replicas',
                    layout: 'number',
                    isOptional: true,
                    cell: ({ nodeId }) => formatCount(statsOf(nodeId)?.replicas),
                  },
                  {
                    title: 'Connections',
                    layout: 'number',
                    isOptional: true,
                    cell: ({ nodeId }) => formatCount(statsOf(nodeId)?.connections),
                  },
                  {
                    title: 'Size',
                    layout: 'number',
                    isOptional: true,
                    cell: ({ nodeId }) => <Size bytes={statsOf(nodeId)?.bytes} />,
                  },
                  {
                    title: 'Free disk',
                    layout: 'number',
                    isOptional: true,
                    cell: ({ nodeId }) => <DiskSpace broker={detailsOf(nodeId)} field="freeBytes" />,
                  },
                ]}
              />
            </Card>
            <Latencies brokers={stats?.brokers ?? []} />
            <Leadership brokers={brokers} />
            <Card title="Balancer">
              <Loaded query={balancer}>{(value) => <Balancer {...value} />}</Loaded>
            </Card>
            <ControllerQuorum isDown={(id) => statsOf(id)?.isReachable === false} />
          </>
        )}
      </Loaded>
    </Page>
  )
}

const stateTones: Readonly<Record<string, Tone>> = {
  balanced: 'good',
  blocked: 'warning',
  unknown: 'warning',
}
const reasonLabels: Readonly<Record<string, string>> = {
  absence: 'Absent broker',
  drain: 'Drain',
  disk: 'Full disk',
  balance: 'Uneven replicas',
}

function Balancer({
  state,
  explanation,
  moves,
  waiting,
  sharingHost,
}: ResponseFrom<'GET /api/cluster/balancer'>) {
  const planned = waiting > 0 ? `; moves that wait for their turn: ${formatCount(waiting)}` : ''
  return (
    <>
      <div class="card-body">
        <Notice tone={stateTones[state] ?? 'info'}>
          <Message text={`the balancer is ${state}: ${explanation}${planned}`} />
        </Notice>
        {sharingHost > 0 && (
          <Notice tone="warning">
            Partitions with two replicas on one host: {formatCount(sharingHost)}.{' '}
            <code>lograft cluster status</code> lists them.
          </Notice>
        )}
      </div>
      {moves.length > 0 && (
        <Table
          label="Moves of the balancer"
          rows={moves}
          keyOf={({ topic, partition }) => `${topic}-${partition}`}
          columns={[
            { title: 'Topic', layout: 'fill', cell: ({ topic }) => <Text value={topic} /> },
            { title: 'Partition', layout: 'number', cell: ({ partition }) => partition },
            { title: 'From', cell: ({ from }) => from.join(', ') },
            { title: 'To', cell: ({ to }) => to.join(', ') },
            { title: 'Reason', cell: ({ reason }) => reasonLabels[reason] ?? reason },
          ]}
        />
      )}
    </>
  )
}

function ControllerQuorum({ isDown }: { isDown: (nodeId: number) => boolean }) {
  const quorum = useRoute('GET /api/cluster/quorum', {}, polled)
  return (
    <Card
      title="Quorum of the controllers"
      aside={quorum.value && <span class="muted">Epoch {formatCount(quorum.value.epoch)}</span>}
    >
      <Loaded query={quorum}>
        {({ leader, voters, observers }) => (
          <Table
            label="Quorum of the controllers"
            rows={[
              ...voters.map((voter) => ({ ...voter, role: voter.nodeId === leader ? 'Leader' : 'Voter' })),
              ...observers.map((observer) => ({ ...observer, role: 'Observer' })),
            ]}
            keyOf={({ nodeId }) => nodeId}
            columns={[
              { title: 'Broker', cell: ({ nodeId }) => <b>{nodeId}</b> },
              {
                title: 'Role',
                layout: 'wrap',
                cell: ({ role, nodeId }) => (
                  <span class="badges">
                    {role}
                    {isDown(nodeId) && <Badge tone="bad">Unreachable</Badge>}
                  </span>
                ),
              },
              { title: 'Log end', layout: 'number', cell: ({ logEnd }) => formatCount(logEnd) },
              { title: 'Lag', layout: 'number', cell: ({ lag }) => <Count value={lag} /> },
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}
