/** Filters, sorts and pages the lists of the admin API. */

const compare = (a: string | number, b: string | number): number => (a < b ? -1 : a > b ? 1 : 0)

export function matching<Item>(all: readonly Item[], nameOf: (item: Item) => string, search = ''): Item[] {
  const text = search.trim().toLowerCase()
  return all.filter((item) => nameOf(item).toLowerCase().includes(text))
}

/** The page that follows the name `after`. Items that come or go do not shift later pages. */
export function pageByName<Item>(
  all: readonly Item[],
  nameOf: (item: Item) => string,
  { after = '', search, limit }: { after?: string; search?: string; limit: number },
): { items: Item[]; next: string | null } {
  const rest = matching(all, nameOf, search)
    .filter((item) => after === '' || nameOf(item) > after)
    .sort((a, b) => compare(nameOf(a), nameOf(b)))
  const items = rest.slice(0, limit)
  const last = items.at(-1)
  return { items, next: last !== undefined && rest.length > limit ? nameOf(last) : null }
}

interface SortedQuery<Field> {
  readonly search?: string
  readonly sort: Field
  readonly order: 'asc' | 'desc'
  readonly offset: number
  readonly limit: number
}

/** Sorts by a field, then by name, and returns one page. Null values come last in either direction. */
export function sortedPage<Field extends string, Item extends Record<Field, string | number | null>>(
  all: readonly Item[],
  nameOf: (item: Item) => string,
  { search, sort, order, offset, limit }: SortedQuery<Field>,
): { items: Item[]; total: number } {
  const sign = order === 'asc' ? 1 : -1
  const byField = (a: string | number | null, b: string | number | null): number =>
    a === null || b === null ? Number(a === null) - Number(b === null) : sign * compare(a, b)
  const found = matching(all, nameOf, search).sort(
    (a, b) => byField(a[sort], b[sort]) || compare(nameOf(a), nameOf(b)),
  )
  return { items: found.slice(offset, offset + limit), total: found.length }
}

/** Returns one page of items that are searched and sorted by a text, which need not be unique. */
export function pageByText<Item>(
  all: readonly Item[],
  textOf: (item: Item) => string,
  query: Omit<SortedQuery<never>, 'sort' | 'order'>,
): { items: Item[]; total: number } {
  const rows = all.map((item) => ({ item, text: textOf(item) }))
  const { items, total } = sortedPage(rows, ({ text }) => text, { ...query, sort: 'text', order: 'asc' })
  return { items: items.map(({ item }) => item), total }
}
