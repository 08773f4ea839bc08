/** The jobs of a queue that are active or wait for a retry, and its newest failures. */
import { linkTo } from '../../address.ts'
import type { ResponseFrom } from '../../api/call.ts'
import { formatCount, formatTime, plural, sum, unknownValue } from '../../text/format.ts'
import { visibleText } from '../../text/visible.ts'
import { Badge, Empty } from '../../ui/states.tsx'
import { type Column, currentPaging, PagedTable } from '../../ui/table.tsx'
import { NameLink, Text } from '../../ui/text.tsx'

type Deliveries = ResponseFrom<'GET /api/groups/:group/deliveries'>
type Members = ResponseFrom<'GET /api/groups/:group'>['members']
type Range = Omit<Deliveries['inFlight'][number], 'memberId'>

const causes: Readonly<Record<string, string>> = {
  reject: 'Rejected',
  release: 'Released',
  expiry: 'Lock expired',
  disconnect: 'Worker left',
  crash: 'Worker crashed',
}

const keyOf = ({ topic, partition, firstOffset }: Range): string => `${topic}/${partition}/${firstOffset}`

function recordsLink({ topic, partition, firstOffset, lastOffset }: Range) {
  const isOne = firstOffset === lastOffset
  const view = isOne ? { record: `${partition}-${firstOffset}` } : {}
  return (
    <a href={linkTo('topics', topic, { partition, start: 'offset', offset: firstOffset, ...view })}>
      {formatCount(firstOffset)}
      {!isOne && `–${formatCount(lastOffset)}`}
    </a>
  )
}

const rangeColumns: readonly Column<Range>[] = [
  {
    title: 'Topic',
    layout: 'fill',
    sortBy: 'topic',
    cell: ({ topic }) => <NameLink section="topics" name={topic} />,
  },
  {
    title: 'Partition',
    layout: 'number',
    isOptional: true,
    sortBy: 'partition',
    cell: ({ partition }) => partition,
  },
  { title: 'Offset', layout: 'number', sortBy: 'firstOffset', cell: recordsLink },
  {
    title: 'Deliveries',
    layout: 'number',
    isOptional: true,
    sortBy: 'deliveryCount',
    cell: ({ deliveryCount }) => deliveryCount,
  },
]

export function Jobs({ deliveries, members }: { deliveries: Deliveries; members: Members }) {
  const { inFlight, acquired, awaitingRetry } = deliveries
  const clients = new Map(members.map(({ memberId, clientId }) => [memberId, clientId]))
  const unlisted = acquired + awaitingRetry - sum(inFlight.map((one) => one.lastOffset - one.firstOffset + 1))
  return (
    <>
      <PagedTable<Deliveries['inFlight'][number]>
        label="Jobs"
        rows={inFlight}
        keyOf={keyOf}
        paging={currentPaging({ defaultSort: '-deliveries' })}
        empty={
          <Empty title="No active jobs">
            A job is listed from its first delivery until it is finished, except during a backoff.
          </Empty>
        }
        columns={[
          ...rangeColumns,
          {
            title: 'State',
            cell: ({ memberId }) =>
              memberId === null ? (
                <Badge tone="warning">Awaiting retry</Badge>
              ) : (
                <Badge tone="info">Active</Badge>
              ),
          },
          {
            title: 'Client',
            isOptional: true,
            cell: ({ memberId }) =>
              memberId === null ? (
                unknownValue
              ) : (
                <span class="clip" title={visibleText(memberId)}>
                  <Text value={clients.get(memberId) ?? memberId} />
                </span>
              ),
          },
        ]}
      />
      {unlisted > 0 && <p class="table-note">The list omits {plural(unlisted, 'job')}.</p>}
    </>
  )
}

export function Failures({ deliveries: { failures } }: { deliveries: Deliveries }) {
  return (
    <>
      <PagedTable<Deliveries['failures'][number]>
        label="Failures"
        rows={failures}
        keyOf={(failure) => `${keyOf(failure)}/${failure.deliveryCount}/${failure.timeMs}`}
        paging={currentPaging({ defaultSort: '-time' })}
        empty={<Empty title="No recent failures" />}
        columns={[
          {
            title: 'Time',
            isOptional: true,
            sortBy: 'timeMs',
            cell: ({ timeMs }) => formatTime(timeMs).slice(0, 19),
          },
          ...rangeColumns,
          { title: 'Cause', isOptional: true, sortBy: 'cause', cell: ({ cause }) => causes[cause] ?? cause },
          {
            title: 'Outcome',
            cell: ({ isDiscarded }) =>
              isDiscarded ? <Badge tone="bad">Given up</Badge> : <Badge tone="warning">Requeued</Badge>,
          },
        ]}
      />
      <p class="table-note">
        Each broker remembers its newest failures until it restarts. Error messages are in the dead-letter
        topic, if the workers write it.
      </p>
    </>
  )
}
