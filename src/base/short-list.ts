/**
 * A shared empty array, which must never be changed. It is not written as `[]`, because V8 treats `[]` as an array of
 * integers, and a loop that sees both integer arrays and object arrays allocates an iterator.
 */
export const noItems = [{}].slice(1) as never[]

/**
 * Appends `item`. The caller must replace `list` with the returned array. A list of fewer than two items is copied,
 * because `push` would make V8 allocate memory for 17 items. An empty list is never modified, so the caller may pass
 * the shared empty array `noItems`.
 */
export function withItem<Item>(list: Item[], item: Item): Item[] {
  if (list.length === 0) return [item]
  if (list.length === 1) return [list[0] as Item, item]
  list.push(item)
  return list
}
