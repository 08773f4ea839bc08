/** All groups with their lag, which the broker filters, sorts and pages. */
import { choiceParameter, replaceParameters } from '../../address.ts'
import { type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { formatCount, plural } from '../../text/format.ts'
import { currentFilter, Filter, SelectField } from '../../ui/fields.tsx'
import { Page } from '../../ui/page.tsx'
import { Empty, Loaded, NoneListed, Unreported } from '../../ui/states.tsx'
import { type Column, currentPaging, TablePage } from '../../ui/table.tsx'
import { Count, NameLink } from '../../ui/text.tsx'
import { GroupState, groupTypes } from './group-badges.tsx'

type GroupStats = ResponseFrom<'GET /api/stats/groups'>['items'][number]

export const groupColumns: readonly Column<Omit<GroupStats, 'topics'>>[] = [
  {
    title: 'Group',
    layout: 'fill',
    sortBy: 'groupId',
    cell: ({ groupId }) => <NameLink section="groups" name={groupId} />,
  },
  { title: 'Type', isOptional: true, sortBy: 'type', cell: ({ type }) => groupTypes[type] },
  { title: 'State', sortBy: 'state', cell: ({ state }) => <GroupState state={state} /> },
  {
    title: 'Members',
    layout: 'number',
    isOptional: true,
    sortBy: 'members',
    cell: ({ members }) => <Count value={members} />,
  },
  { title: 'Lag', layout: 'number', sortBy: 'lag', cell: ({ lag }) => <Count value={lag} /> },
]

const topicsColumn: Column<GroupStats> = {
  title: 'Topics',
  isOptional: true,
  cell: ({ topics: [first, ...more] }) => (
    <span class="clip">
      {first !== undefined && <NameLink section="topics" name={first} />}
      {more.length > 0 && <span class="muted"> and {formatCount(more.length)} more</span>}
    </span>
  ),
}

export function GroupList() {
  const paging = currentPaging({ defaultSort: 'group' })
  const type = choiceParameter('type', ['', 'classic', 'consumer', 'share'])
  const search = currentFilter()
  const query = {
    search,
    ...(type === '' ? {} : { type }),
    sort: (['type', 'state', 'members', 'lag'] as const).find((field) => field === paging.sort) ?? 'groupId',
    order: paging.isDescending ? 'desc' : 'asc',
    offset: paging.offset,
    limit: paging.limit,
  } as const
  const groups = useRoute('GET /api/stats/groups', { query }, { pollMs: defaultPollMs, keepsValue: true })
  return (
    <Page title="Groups">
      <div class="toolbar">
        <Filter label="Filter by name" />
        <SelectField
          label="Type"
          isLabelHidden
          choices={[['', 'All types'], ...Object.entries(groupTypes)]}
          value={type}
          onChange={(chosen) => replaceParameters({ type: chosen, page: null })}
        />
        {groups.value !== null && <span class="end muted">{plural(groups.value.total, 'group')}</span>}
      </div>
      <Loaded query={groups}>
        {({ items, total, unreportedBrokers }) => (
          <>
            <Unreported brokers={unreportedBrokers} />
            <div class="card">
              <TablePage<GroupStats>
                label="Groups"
                columns={[...groupColumns.slice(0, 1), topicsColumn, ...groupColumns.slice(1)]}
                rows={items}
                keyOf={({ groupId }) => groupId}
                paging={paging}
                total={total}
                isStale={groups.isLoading}
                empty={
                  search === '' && type === '' ? (
                    <NoneListed what="groups" icon="groups">
                      A group appears here when a consumer joins it.
                    </NoneListed>
                  ) : (
                    <Empty title="No group matches the filter" icon="search" />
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
