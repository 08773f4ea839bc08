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

export class OffsetMap {
  readonly #hash: Chaskey
  /** The hash of slot n is in the words 6n to 6n + 3. */
  readonly #hashes: Int32Array
  /** The same memory, so that a look-up misses the cache once. Item 3n + 2 is the offset plus one; 0 is a free slot. */
  readonly #offsets: Float64Array
  /** Bit n belongs to the offset `#from` + n. */
  readonly #replaced: Uint8Array
  readonly #from: number
  readonly #slots: number
  readonly #sizeMax: number
  #size = 0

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
  }

  get bytes(): number {
    return this.#slots * bytesPerSlot
  }

  /**
   * Whether a later record has the key in [from, end) of `bytes`.
   * @param offset lies below the dirty range, or has been passed to `put`
   */
  isReplaced(bytes: Buffer, from: number, end: number, offset: number): boolean {
    const bit = this.#bitOf(offset)
    if (bit >= 0) return (this.#replaced[bit >> 3]! & (1 << (bit & 7))) !== 0
    return offset < this.#offsetIn(this.#find(bytes, from, end))
  }

  /** Stores the next offset of a key. Returns false, without a change, when the key is new and the map is full. */
  put(bytes: Buffer, from: number, end: number, offset: number): boolean {
    const slot = this.#find(bytes, from, end)
    const previous = this.#offsetIn(slot)
    if (previous < 0) {
      if (this.#size === this.#sizeMax) return false
      this.#size++
      const { h0, h1, h2, h3 } = this.#hash
      this.#hashes[6 * slot] = h0
      this.#hashes[6 * slot + 1] = h1
      this.#hashes[6 * slot + 2] = h2
      this.#hashes[6 * slot + 3] = h3
    }
    const bit = this.#bitOf(previous)
    if (bit >= 0) this.#replaced[bit >> 3]! |= 1 << (bit & 7)
    this.#offsets[3 * slot + 2] = offset + 1
    return true
  }

  /** Returns a negative number for an offset without a bit. */
  #bitOf(offset: number): number {
    const bit = offset - this.#from
    return bit < Math.min(8 * this.#slots, 2 ** 31) ? bit : -1
  }

  /** Returns -1 for a free slot. */
  #offsetIn(slot: number): number {
    return this.#offsets[3 * slot + 2]! - 1
  }

  /** The slot of the key, or the free one where it belongs. */
  #find(bytes: Buffer, from: number, end: number): number {
    this.#hash.hash(bytes, from, end)
    const { h0, h1, h2, h3 } = this.#hash
    const hashes = this.#hashes
    let slot = (h0 >>> 1) % this.#slots
    while (this.#offsetIn(slot) >= 0) {
      const at = 6 * slot
      if (hashes[at] === h0 && hashes[at + 1] === h1 && hashes[at + 2] === h2 && hashes[at + 3] === h3)
        return slot
      slot = slot + 1 === this.#slots ? 0 : slot + 1
    }
    return slot
  }
}
