/** The place of an item in its deque. */
export interface Link<Item> {
  readonly item: Item
  previous: Link<Item> | null
  next: Link<Item> | null
}

/**
 * A double-ended queue, as a linked list. Most of a partition's queues alternate between one
 * item and none. An array would allocate 17 slots each time, and call into V8's runtime to free them.
 */
export class Deque<Item> {
  #first: Link<Item> | null = null
  #last: Link<Item> | null = null
  #size = 0

  get size(): number {
    return this.#size
  }
  get first(): Item | undefined {
    return this.#first?.item
  }
  get last(): Item | undefined {
    return this.#last?.item
  }

  push(item: Item): Link<Item> {
    const link = { item, previous: this.#last, next: null }
    if (this.#last === null) this.#first = link
    else this.#last.next = link
    this.#last = link
    this.#size++
    return link
  }

  unshift(item: Item): void {
    const link = { item, previous: null, next: this.#first }
    if (this.#first === null) this.#last = link
    else this.#first.previous = link
    this.#first = link
    this.#size++
  }

  shift(): Item | undefined {
    return this.#remove(this.#first)
  }

  pop(): Item | undefined {
    return this.#remove(this.#last)
  }

  /** Removes an item from any place. It must still be in this deque. */
  delete(link: Link<Item>): void {
    this.#remove(link)
  }

  clear(): void {
    this.#first = this.#last = null
    this.#size = 0
  }

  *[Symbol.iterator](): Generator<Item, void, void> {
    for (let link = this.#first; link !== null; link = link.next) yield link.item
  }

  #remove(link: Link<Item> | null): Item | undefined {
    if (link === null) return undefined
    const { previous, next } = link
    if (previous === null) this.#first = next
    else previous.next = next
    if (next === null) this.#last = previous
    else next.previous = previous
    // A dead link in the old generation would keep all its successors alive until a full collection.
    link.next = null
    this.#size--
    return link.item
  }
}
