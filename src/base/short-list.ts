/**
 * An empty list that is shared, and that nobody changes. V8 types `[]` as a list of integers. A loop that sees both
 * such a list and lists of objects allocates its iterator, so this list is derived from a list of objects.
 */
export const noItems = [{}].slice(1) as never[]

/**
 * Appends to a list that usually has one or two items, and returns the list to use from now on. An empty list is
 * replaced and never changed, so it may be `noItems`. A `push` would make V8 reserve memory for 17 items.
 */
export function withItem<Item>(list: Item[], item: Item): Item[] {
  if (list.length === 0) return [item]
  if (list.length === 1) return [list[0] as Item, item]
  list.push(item)
  return list
}
