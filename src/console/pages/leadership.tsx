/** Which broker leads and follows each partition. It is refreshed often enough to watch a failover. */
import { linkTo } from '../address.ts'
import { type ResponseFrom, useRoute } from '../api/call.ts'
import { formatCount } from '../text/format.ts'
import { currentFilter, Filter } from '../ui/fields.tsx'
import { Card } from '../ui/page.tsx'
import { Badge, Empty, Loaded, NoneListed } from '../ui/states.tsx'
import { type Column, currentPaging, TablePage } from '../ui/table.tsx'
import { Text } from '../ui/text.tsx'

type Placement = ResponseFrom<'GET /api/cluster/partitions'>['items'][number]

export const failoverPollMs = 1000
/** With more brokers, a partition lists its replicas instead. */
const brokerColumnsMax = 7

interface LeadershipProps {
  readonly brokers: readonly { readonly nodeId: number; readonly isReachable: boolean }[]
}

export function Leadership({ brokers }: LeadershipProps) {
  const paging = currentPaging({ limit: 20 })
  const search = currentFilter()
  const query = { search, offset: paging.offset, limit: paging.limit }
  const partitions = useRoute(
    'GET /api/cluster/partitions',
    { query },
    { pollMs: failoverPollMs, keepsValue: true },
  )
  const isDown = (id: number) => brokers.some(({ nodeId, isReachable }) => nodeId === id && !isReachable)
  const roles: Column<Placement>[] =
    brokers.length <= brokerColumnsMax
      ? brokers.map(({ nodeId }) => ({
          title: `Broker ${nodeId}`,
          cell: (row) =>
            row.replicas.includes(nodeId) && <Role row={row} id={nodeId} isDown={isDown(nodeId)} />,
        }))
      : [
          {
            title: 'Replicas',
            layout: 'wrap',
            cell: (row) => (
              <span class="badges">
                {row.replicas.map((id) => (
                  <Role key={id} row={row} id={id} isDown={isDown(id)} prefix={`${id}: `} />
                ))}
              </span>
            ),
          },
        ]
  return (
    <Card title="Leaders and followers" aside={<Filter label="Filter by topic" />}>
      <Loaded query={partitions}>
        {({ items, total }) => (
          <TablePage
            label="Leaders and followers"
            rows={items}
            keyOf={({ topic, partition }) => `${topic}-${partition}`}
            paging={paging}
            total={total}
            isStale={partitions.isLoading}
            empty={
              search === '' ? (
                <NoneListed what="topics" />
              ) : (
                <Empty title="No topic matches the filter" icon="search" />
              )
            }
            columns={[
              {
                title: 'Topic',
                layout: 'fill',
                cell: ({ topic, leader }) => (
                  <>
                    <a href={linkTo('topics', topic, { tab: 'partitions' })}>
                      <Text value={topic} />
                    </a>
                    {leader < 0 && <Badge tone="bad">No leader</Badge>}
                  </>
                ),
              },
              { title: 'Partition', layout: 'number', cell: ({ partition }) => partition },
              ...roles,
              {
                title: 'Leader epoch',
                layout: 'number',
                isOptional: true,
                cell: ({ leaderEpoch }) => formatCount(leaderEpoch),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}

function Role({ row, id, isDown, prefix }: { row: Placement; id: number; isDown: boolean; prefix?: string }) {
  if (isDown) return <Badge tone="bad">{prefix}Down</Badge>
  if (id === row.leader) return <Badge tone="good">{prefix}Leader</Badge>
  return row.inSync.includes(id) ? (
    <Badge>{prefix}Follower</Badge>
  ) : (
    <Badge tone="warning">{prefix}Out of sync</Badge>
  )
}
