/** The offsets and the quorum of each partition of a topic. */

import { linkTo } from '../../address.ts'
import { call, type ResponseFrom } from '../../api/call.ts'
import { useDenial } from '../../api/rights.ts'
import { defaultPollMs, useQuery } from '../../api/use-query.ts'
import { formatCount, isKnown } from '../../text/format.ts'
import { Badge } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { Count, TieredSize } from '../../ui/text.tsx'

type Partition = ResponseFrom<'GET /api/topics/:topic'>['partitions'][number]
type Quorum = ResponseFrom<'GET /api/cluster/quorum'>

export const recordsIn = ({ logStart, highWatermark }: Partition): number | null =>
  isKnown(logStart) && isKnown(highWatermark) ? highWatermark - logStart : null

export function PartitionsTab({ topic, partitions }: { topic: string; partitions: readonly Partition[] }) {
  // The state of any quorum needs the same right as that of the controllers.
  const isAllowed = useDenial('GET /api/cluster/quorum') === undefined
  const { value } = useQuery(
    async (signal) =>
      isAllowed ? call('GET /api/topics/:topic/quorums', { params: { topic } }, signal) : [],
    [topic, isAllowed],
    { pollMs: defaultPollMs },
  )
  const quorums = new Map(value?.map((quorum) => [quorum.partition, quorum]))
  return (
    <div class="card">
      <PagedTable
        label="Partitions"
        rows={partitions.map((partition) => ({ ...partition, records: recordsIn(partition) }))}
        keyOf={({ index }) => index}
        paging={currentPaging({ defaultSort: 'partition' })}
        columns={[
          {
            title: 'Partition',
            sortBy: 'index',
            cell: ({ index }) => (
              <a
                href={linkTo('topics', topic, { partition: index })}
                aria-label={`Records of partition ${index}`}
              >
                {index}
              </a>
            ),
          },
          {
            title: 'Replicas',
            layout: 'wrap',
            cell: (partition) => <Replicas partition={partition} quorum={quorums.get(partition.index)} />,
          },
          {
            title: 'Leader epoch',
            layout: 'number',
            isOptional: true,
            sortBy: 'leaderEpoch',
            cell: (row) => formatCount(row.leaderEpoch),
          },
          {
            title: 'Log start',
            layout: 'number',
            isOptional: true,
            sortBy: 'logStart',
            cell: (row) => <Count value={row.logStart} />,
          },
          {
            title: 'High watermark',
            layout: 'number',
            isOptional: true,
            sortBy: 'highWatermark',
            cell: (row) => <Count value={row.highWatermark} />,
          },
          {
            title: 'Records',
            layout: 'number',
            sortBy: 'records',
            cell: (row) => <Count value={row.records} />,
          },
          { title: 'Size', layout: 'number', sortBy: 'bytes', cell: (row) => <TieredSize {...row} /> },
        ]}
      />
    </div>
  )
}

function Replicas({ partition, quorum }: { partition: Partition; quorum: Quorum | undefined }) {
  const { leader, replicas, inSync } = partition
  const members = [...(quorum?.voters ?? []), ...(quorum?.observers ?? [])]
  const ids = new Set([...replicas, ...members.map(({ nodeId }) => nodeId)])
  const followerOf = (id: number) => {
    const lag = members.find(({ nodeId }) => nodeId === id)?.lag ?? 0
    const isObserver = quorum?.observers.some(({ nodeId }) => nodeId === id)
    return (
      <Badge key={id} tone={inSync.includes(id) ? undefined : 'warning'}>
        Broker {id}: {isObserver && 'observer, '}
        {inSync.includes(id) ? 'in sync' : 'out of sync'}
        {lag > 0 && `, ${formatCount(lag)} behind`}
      </Badge>
    )
  }
  return (
    <span class="badges">
      {leader < 0 ? <Badge tone="bad">No leader</Badge> : <Badge tone="good">Broker {leader}: leader</Badge>}
      {[...ids].filter((id) => id !== leader).map(followerOf)}
    </span>
  )
}
