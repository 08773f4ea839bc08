/** A list that the broker filters and pages, with a button that adds to it. */
import type { ComponentChildren } from 'preact'
import type { Query } from '../../api/use-query.ts'
import { currentFilter, Filter } from '../../ui/fields.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, currentPaging, TablePage } from '../../ui/table.tsx'

export function currentListQuery() {
  const { offset, limit } = currentPaging()
  return { search: currentFilter(), offset, limit }
}

interface ManagedListProps<Row> {
  readonly label: string
  readonly list: Query<{ readonly items: readonly Row[]; readonly total: number }>
  readonly columns: readonly Column<Row>[]
  readonly addButton: ComponentChildren
  readonly empty: ComponentChildren
}

export function ManagedList<Row>({ label, list, columns, addButton, empty }: ManagedListProps<Row>) {
  return (
    <Loaded query={list}>
      {({ items, total }) => (
        <>
          <div class="toolbar">
            <Filter label="Filter" />
            <div class="actions">{addButton}</div>
          </div>
          <div class="card">
            <TablePage
              label={label}
              columns={columns}
              rows={items}
              keyOf={(row) => JSON.stringify(row)}
              paging={currentPaging()}
              total={total}
              isStale={list.isLoading}
              empty={
                currentFilter() === '' ? empty : <Empty title="Nothing matches the filter" icon="search" />
              }
            />
          </div>
        </>
      )}
    </Loaded>
  )
}
