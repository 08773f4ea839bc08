/**
 * A map of at most `sizeMax` entries. Beyond that it evicts the entry that was set least recently. Only `set` evicts,
 * so `getOrInsert` would bypass the bound.
 */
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
