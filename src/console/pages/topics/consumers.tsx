/** The groups that read a topic. */
import { useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { Empty, Loaded, Unreported } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { groupColumns } from '../groups/group-list.tsx'

export function ConsumersTab({ topic }: { topic: string }) {
  const consumers = useRoute(
    'GET /api/topics/:topic/consumers',
    { params: { topic } },
    { pollMs: defaultPollMs },
  )
  return (
    <Loaded query={consumers}>
      {({ items, unreportedBrokers }) => (
        <>
          <Unreported brokers={unreportedBrokers} />
          <div class="card">
            <PagedTable
              label="Consumers"
              columns={groupColumns}
              rows={items}
              keyOf={({ groupId }) => groupId}
              paging={currentPaging({ defaultSort: '-lag' })}
              empty={
                <Empty title="No group reads this topic" icon="groups">
                  A group appears here when it is assigned a partition or commits an offset.
                </Empty>
              }
            />
          </div>
        </>
      )}
    </Loaded>
  )
}
