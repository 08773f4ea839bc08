/** `Map.groupBy`, which Node 20 lacks. The groups are in the order of their first items. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>()
  for (const item of items) addTo(groups, keyOf(item), item)
  return groups
}

/** Appends to the list under `key`, which is created when it is absent. */
export function addTo<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [value])
  else list.push(value)
}

/** The map that `parent` holds for the key, which is created when there is none. */
export function child<Key, ChildKey, Value>(
  parent: Map<Key, Map<ChildKey, Value>>,
  key: Key,
): Map<ChildKey, Value> {
  const known = parent.get(key)
  if (known !== undefined) return known
  const created = new Map<ChildKey, Value>()
  parent.set(key, created)
  return created
}

/** A map of at most `sizeMax` entries. Beyond that it evicts the entry that was set least recently. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value as Key)
    return this
  }
}
