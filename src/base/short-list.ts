/**
 * Appends to a list that usually has a single item, and returns the list to use from now on. An empty list is replaced
 * and never changed, so it may be shared. A `push` would make V8 reserve memory for 17 items.
 */
export function withItem<Item>(list: Item[], item: Item): Item[] {
  if (list.length === 0) return [item]
  list.push(item)
  return list
}
