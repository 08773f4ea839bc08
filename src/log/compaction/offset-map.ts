/**
 * The offset of the last record of each key, for one round of cleaning. Instead of a key it holds the hash, so
 * that its size does not depend on the keys: 25 bytes for each, 32 with the free slots. Two keys with the same
 * 128 bits would be confused; for a billion keys the chance of that is one in 10^20. Colliding slots are probed one
 * after the other.
 *
 * The map also has a bit for each of the first dirty offsets, which is set when a later record replaces that offset.
 * The keys of those records are therefore hashed once instead of twice.
 * @source org.apache.kafka.storage.internals.log.SkimpyOffsetMap
 */
import type { Chaskey } from '../../base/chaskey.ts'
import type { DirtyRange } from './backlog.ts'

/** A hash, an offset, and eight bits of `#replaced`. */
const bytesPerSlot = 16 + 8 + 1
const loadMax = bytesPerSlot / 32
/** The minimum size of the map, whatever its memory limit, so that each round makes progress. */
const slotsMin = 4
/** Keys are inserted in groups of this size; see `#insertQueued`. */
const queuedMax = 64

export class OffsetMap {
  readonly #hash: Chaskey
  /** The hash of slot n is in the words 6n to 6n + 3. */
  readonly #hashes: Int32Array
  /** The same memory, so that a look-up misses the cache once. Item 3n + 2 is the offset plus one; 0 is a free slot. */
  readonly #offsets: Float64Array
  /** Bit n belongs to the offset `#from` + n. */
  readonly #replaced: Uint8Array
  readonly #bits: number
  readonly #from: number
  readonly #slots: number
  readonly #sizeMax: number
  #size = 0
  /** The keys that `put` has accepted and not inserted yet: four words of hash and an offset for each. */
  readonly #queuedHashes = new Int32Array(4 * queuedMax)
  readonly #queuedOffsets = new Float64Array(queuedMax)
  #queued = 0
  /** Nothing reads this array. It keeps the compiler from removing the loads that prefetch slots. */
  readonly #prefetched = new Int32Array(queuedMax)

  /** @param bytesMax the most memory to use */
  constructor(hash: Chaskey, { from, end }: Pick<DirtyRange, 'from' | 'end'>, bytesMax: number) {
    this.#hash = hash
    this.#from = from
    const slots = Math.min(Math.ceil((end - from) / loadMax), Math.floor(bytesMax / bytesPerSlot))
    this.#slots = Math.max(slotsMin, slots)
    this.#sizeMax = Math.round(this.#slots * loadMax)
    this.#hashes = new Int32Array(6 * this.#slots)
    this.#offsets = new Float64Array(this.#hashes.buffer)
    this.#replaced = new Uint8Array(this.#slots)
    this.#bits = Math.min(8 * this.#slots, 2 ** 31)
  }

  get bytes(): number {
    return this.#slots * bytesPerSlot
  }

  /**
   * Whether a later record has the key in [from, end) of `bytes`.
   * @param offset lies below the dirty range, or has been passed to `put`
   */
  isReplaced(bytes: Buffer, from: number, end: number, offset: number): boolean {
    if (this.#queued > 0) this.#insertQueued()
    const bit = this.#bitOf(offset)
    if (bit >= 0) return this.#bitAt(bit) === 1
    // The queue is empty, so its first place can hold the key.
    this.#hashInto(0, bytes, from, end)
    return offset < this.#offsetIn(this.#find(0))
  }

  /** Counts the replaced offsets in [from, end) that have a bit. All of them have been passed to `put`. */
  countReplaced(from: number, end: number): number {
    if (this.#queued > 0) this.#insertQueued()
    const endBit = Math.min(end - this.#from, this.#bits)
    let count = 0
    for (let bit = Math.max(0, from - this.#from); bit < endBit; bit++) count += this.#bitAt(bit)
    return count
  }

  /** Stores the next offset of a key. Returns false, without a change, when the key is new and the map is full. */
  put(bytes: Buffer, from: number, end: number, offset: number): boolean {
    // Every queued key may be new, so near the limit only inserting them tells whether the map is full.
    if (this.#queued === queuedMax || this.#size + this.#queued >= this.#sizeMax) this.#insertQueued()
    const index = this.#queued
    this.#hashInto(index, bytes, from, end)
    if (this.#size === this.#sizeMax && this.#offsetIn(this.#find(index)) < 0) return false
    this.#queuedOffsets[index] = offset
    this.#queued++
    return true
  }

  #hashInto(index: number, bytes: Buffer, from: number, end: number): void {
    this.#hash.hash(bytes, from, end)
    const { h0, h1, h2, h3 } = this.#hash
    const queued = this.#queuedHashes
    queued[4 * index] = h0
    queued[4 * index + 1] = h1
    queued[4 * index + 2] = h2
    queued[4 * index + 3] = h3
  }

  /** Nearly every slot misses the cache. The first loop loads them all, so that the processor overlaps the misses. */
  #insertQueued(): void {
    const hashes = this.#hashes
    const count = this.#queued
    for (let index = 0; index < count; index++) {
      const at = 6 * this.#firstSlot(index)
      // A slot may span two cache lines.
      this.#prefetched[index] = hashes[at]! ^ hashes[at + 5]!
    }
    for (let index = 0; index < count; index++) this.#insert(index, this.#queuedOffsets[index]!)
    this.#queued = 0
  }

  #insert(index: number, offset: number): void {
    const slot = this.#find(index)
    const previous = this.#offsetIn(slot)
    if (previous < 0) {
      this.#size++
      for (let word = 0; word < 4; word++)
        this.#hashes[6 * slot + word] = this.#queuedHashes[4 * index + word]!
    }
    const bit = this.#bitOf(previous)
    if (bit >= 0) this.#replaced[bit >> 3]! |= 1 << (bit & 7)
    this.#offsets[3 * slot + 2] = offset + 1
  }

  #bitAt(bit: number): number {
    return (this.#replaced[bit >> 3]! >> (bit & 7)) & 1
  }

  /** Returns a negative number for an offset without a bit. */
  #bitOf(offset: number): number {
    const bit = offset - this.#from
    return bit < this.#bits ? bit : -1
  }

  /** Returns -1 for a free slot. */
  #offsetIn(slot: number): number {
    return this.#offsets[3 * slot + 2]! - 1
  }

  /** Where the search for a queued key begins. Scaling the hash is cheaper than a remainder. */
  #firstSlot(index: number): number {
    return ((this.#queuedHashes[4 * index]! >>> 0) * 2 ** -32 * this.#slots) | 0
  }

  /** The slot of a queued key, or the free one where it belongs. */
  #find(index: number): number {
    const queued = this.#queuedHashes
    const h0 = queued[4 * index]
    const h1 = queued[4 * index + 1]
    const h2 = queued[4 * index + 2]
    const h3 = queued[4 * index + 3]
    const hashes = this.#hashes
    let slot = this.#firstSlot(index)
    while (this.#offsetIn(slot) >= 0) {
      const at = 6 * slot
      if (hashes[at] === h0 && hashes[at + 1] === h1 && hashes[at + 2] === h2 && hashes[at + 3] === h3)
        return slot
      slot = slot + 1 === this.#slots ? 0 : slot + 1
    }
    return slot
  }
}
