/** An empty list that is shared, and that nobody changes. */
export const noItems: never[] = []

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
