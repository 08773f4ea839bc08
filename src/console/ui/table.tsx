/** Tables. Their order and their page are parameters of the address. */
import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import { integerParameter, linkWith, navigate, parameter, replaceParameters } from '../address.ts'
import { formatCount } from '../text/format.ts'
import { Icon } from './icon.tsx'

export interface Column<Row> {
  readonly title: string
  readonly cell: (row: Row) => ComponentChildren
  /** Makes the column sortable by this field. Null sorts below all numbers. */
  readonly sortBy?: keyof Row
  /** `number` aligns right; `fill` takes the remaining width and clips; `wrap` takes it and breaks lines. */
  readonly layout?: 'number' | 'fill' | 'wrap'
  /** Left out on a narrow screen. */
  readonly isOptional?: boolean
}

interface TableProps<Row> {
  /** Names the table for screen readers. */
  readonly label: string
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  readonly keyOf: (row: Row) => string | number
  readonly empty?: ComponentChildren
}

const pageMax = 1_000_000

const columnId = ({ title }: { title: string }): string => title.toLowerCase().replace(/\W+/g, '-')
const classOf = <Row,>(column: Column<Row>): string =>
  `${column.layout ?? ''} ${column.isOptional === true ? 'optional' : ''}`

/** Shows all `rows` as they are given. */
export function Table<Row>({
  label,
  columns,
  rows,
  keyOf,
  empty,
  paging,
}: TableProps<Row> & { paging?: Paging }) {
  if (rows.length === 0) return <>{empty}</>
  return (
    <div class="table">
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={column.title} column={column} paging={paging} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

function Heading<Row>({ column, paging }: { column: Column<Row>; paging: Paging | undefined }) {
  if (paging === undefined || column.sortBy === undefined)
    return (
      <th scope="col" class={classOf(column)}>
        {column.title}
      </th>
    )
  const { prefix, isDescending } = paging
  const isCurrent = paging.sort === columnId(column)
  // The largest numbers are the interesting ones, so they come first.
  const sign = (isCurrent ? !isDescending : column.layout === 'number') ? '-' : ''
  const sort = (): void =>
    navigate(linkWith({ [`${prefix}sort`]: sign + columnId(column), [`${prefix}page`]: null }))
  const direction = isDescending ? 'descending' : 'ascending'
  return (
    <th scope="col" class={classOf(column)} aria-sort={isCurrent ? direction : undefined}>
      <button type="button" onClick={sort}>
        {column.title}
        {isCurrent && <Icon name={isDescending ? 'down' : 'up'} />}
      </button>
    </th>
  )
}

const collator = new Intl.Collator('en', { numeric: true })

function sorted<Row>(
  rows: readonly Row[],
  column: Column<Row> | undefined,
  isDescending: boolean,
): readonly Row[] {
  const sortBy = column?.sortBy
  if (sortBy === undefined) return rows
  return rows.toSorted((one, other) => {
    const [a, b] = [one[sortBy] ?? -1, other[sortBy] ?? -1]
    const difference = typeof a === 'string' ? collator.compare(a, String(b)) : Number(a) - Number(b)
    return isDescending ? -difference : difference
  })
}

export interface Paging {
  /** The id of a column: its title in lower case, with hyphens. */
  readonly sort: string
  readonly isDescending: boolean
  readonly offset: number
  readonly limit: number
  /** Begins the names of the parameters `sort` and `page`, on a page with several tables. */
  readonly prefix: string
}

/** @param defaultSort a value of the parameter `sort`: a column id, after a minus sign for descending order */
export function currentPaging({ prefix = '', defaultSort = '', limit = 50 } = {}): Paging {
  const sort = parameter(`${prefix}sort`) || defaultSort
  const page = Math.min(Math.max(1, integerParameter(`${prefix}page`) ?? 1), pageMax)
  return {
    sort: sort.replace(/^-/, ''),
    isDescending: sort.startsWith('-'),
    offset: (page - 1) * limit,
    limit,
    prefix,
  }
}

/** Shows one page of a list that the broker sorts. */
export function TablePage<Row>({ paging, total, isStale = false, ...table }: TableProps<Row> & PagerProps) {
  return (
    <>
      <Table {...table} paging={paging} />
      <Pager paging={paging} total={total} isStale={isStale} />
    </>
  )
}

/** Sorts any number of rows and shows one page of them. */
export function PagedTable<Row>({
  paging = currentPaging(),
  ...table
}: TableProps<Row> & { paging?: Paging }) {
  const column = table.columns.find((one) => columnId(one) === paging.sort)
  const rows = pageRows(sorted(table.rows, column, paging.isDescending), paging)
  return <TablePage {...table} rows={rows} paging={paging} total={table.rows.length} />
}

export const pageRows = <Row,>(rows: readonly Row[], { offset, limit }: Paging): Row[] =>
  rows.slice(offset, offset + limit)

interface PagerProps {
  readonly paging: Paging
  readonly total: number
  /** `total` is still that of the previous filter. */
  readonly isStale?: boolean
}

export function Pager({ paging: { offset, limit, prefix }, total, isStale }: PagerProps) {
  const page = offset / limit + 1
  const lastPage = Math.max(1, Math.ceil(total / limit))
  const changeTo = (to: number) => ({ [`${prefix}page`]: to === 1 ? null : to })
  // The list may have become shorter since the link was made.
  useEffect(() => {
    if (page > lastPage && !isStale) replaceParameters(changeTo(lastPage))
  }, [page, lastPage, isStale])
  if (lastPage === 1 || page > lastPage) return null
  return (
    <div class="pager">
      <span role="status">
        {formatCount(offset + 1)}–{formatCount(Math.min(total, offset + limit))} of {formatCount(total)}
      </span>
      <button
        type="button"
        class="small"
        disabled={page === 1}
        onClick={() => navigate(linkWith(changeTo(page - 1)))}
      >
        <Icon name="left" /> Previous
      </button>
      <button
        type="button"
        class="small"
        disabled={page === lastPage}
        onClick={() => navigate(linkWith(changeTo(page + 1)))}
      >
        Next <Icon name="right" />
      </button>
    </div>
  )
}
