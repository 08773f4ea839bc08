/** The newest failed deliveries of a queue. */
import { formatTime } from '../../text/format.ts'
import { Badge, Empty } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { type Deliveries, FailureText, jobColumns, jobsPerPage } from './jobs.tsx'

export function Failures({ deliveries }: { deliveries: Deliveries }) {
  const rows = deliveries.failures.map((failure) => ({ ...failure, offset: failure.firstOffset }))
  return (
    <div class="card">
      <PagedTable<(typeof rows)[number]>
        label="Failures"
        rows={rows}
        keyOf={({ topic, partition, offset, deliveryCount, timeMs }) =>
          [topic, partition, offset, deliveryCount, timeMs].join('/')
        }
        paging={currentPaging({ defaultSort: '-time', limit: jobsPerPage })}
        empty={<Empty title="No recent failures" />}
        columns={[
          {
            title: 'Time',
            isOptional: true,
            sortBy: 'timeMs',
            cell: ({ timeMs }) => formatTime(timeMs).slice(0, 19),
          },
          ...jobColumns(rows),
          {
            title: 'Jobs',
            layout: 'number',
            isOptional: true,
            cell: ({ firstOffset, lastOffset }) => lastOffset - firstOffset + 1,
          },
          {
            title: 'Attempt',
            layout: 'number',
            isOptional: true,
            cell: ({ deliveryCount }) => deliveryCount,
          },
          { title: 'Failure', isOptional: true, cell: (failure) => <FailureText failure={failure} /> },
          {
            title: 'Outcome',
            cell: ({ isDiscarded }) =>
              isDiscarded ? <Badge tone="bad">Given up</Badge> : <Badge tone="warning">Requeued</Badge>,
          },
        ]}
      />
      <p class="table-note">Each broker remembers its newest failures until it restarts.</p>
    </div>
  )
}
