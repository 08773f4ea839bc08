/** All share groups, with their jobs in each state. */
import { useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { currentFilter, Filter } from '../../ui/fields.tsx'
import { Page } from '../../ui/page.tsx'
import { Empty, Loaded, NoneListed, Unreported } from '../../ui/states.tsx'
import { currentPaging, TablePage } from '../../ui/table.tsx'
import { Count, NameLink } from '../../ui/text.tsx'
import { CreateQueueButton, QueuesWithoutGroup } from './declared-queue.tsx'
import { JobCount, jobStateTitles, useJobCountsOf } from './job-counts.tsx'

/** The jobs of each queue on a page are counted by a request of their own. */
const pageSize = 20

export function QueueList() {
  const paging = currentPaging({ defaultSort: 'queue', limit: pageSize })
  const search = currentFilter()
  const query = {
    search,
    type: 'share',
    sort: paging.sort === 'workers' ? 'members' : 'groupId',
    order: paging.isDescending ? 'desc' : 'asc',
    offset: paging.offset,
    limit: paging.limit,
  } as const
  const queues = useRoute('GET /api/stats/groups', { query }, { pollMs: defaultPollMs, keepsValue: true })
  const counts = useJobCountsOf(queues.value?.items.map(({ groupId }) => groupId) ?? [])
  return (
    <Page title="Queues" actions={<CreateQueueButton />}>
      <div class="toolbar">
        <Filter label="Filter by name" />
        {queues.value !== null && <span class="end muted">{plural(queues.value.total, 'queue')}</span>}
      </div>
      <QueuesWithoutGroup search={search} />
      <Loaded query={queues}>
        {({ items, total, unreportedBrokers }) => (
          <>
            <Unreported brokers={unreportedBrokers} />
            <div class="card">
              <TablePage<(typeof items)[number]>
                label="Queues"
                columns={[
                  {
                    title: 'Queue',
                    layout: 'fill',
                    sortBy: 'groupId',
                    cell: ({ groupId }) => <NameLink section="queues" name={groupId} />,
                  },
                  {
                    title: 'Workers',
                    layout: 'number',
                    isOptional: true,
                    sortBy: 'members',
                    cell: ({ members }) => <Count value={members} />,
                  },
                  ...jobStateTitles.map(([state, title]) => ({
                    title,
                    layout: 'number' as const,
                    isOptional: state === 'delayed' || state === 'active',
                    cell: ({ groupId }: { groupId: string }) => (
                      <JobCount counts={counts.get(groupId) ?? null} state={state} />
                    ),
                  })),
                ]}
                rows={items}
                keyOf={({ groupId }) => groupId}
                paging={paging}
                total={total}
                isStale={queues.isLoading}
                empty={
                  search === '' ? (
                    <NoneListed what="queues" icon="queues">
                      Create one here, or with <code>lograft queue create NAME</code>. Every share group
                      appears here.
                    </NoneListed>
                  ) : (
                    <Empty title="No queue matches the filter" icon="search" />
                  )
                }
              />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  )
}
