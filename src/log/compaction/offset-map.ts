/**
 * The offset of the last record of each key, for one round of cleaning. Instead of a key it holds the hash, so
 * that its size does not depend on the keys: 24 bytes for each, 32 with the free slots. Two keys with the same
 * 128 bits would be confused; for a billion keys the chance of that is one in 10^20.
 *
 * Colliding slots are probed one after the other. A map that is three quarters full takes no more keys.
 * @source org.apache.kafka.storage.internals.log.SkimpyOffsetMap
 */
import type { Chaskey } from '../../base/chaskey.ts'

const bytesPerSlot = 24
const loadMax = 0.75
/** The minimum size of the map, whatever its memory limit, so that each round makes progress. */
const slotsMin = 4

export class OffsetMap {
  readonly #hash: Chaskey
  /** The 128-bit hash of each slot's key, as four int32 values. */
  readonly #hashes: Int32Array
  /** The offset of each slot, plus one: 0 is a free slot. */
  readonly #offsets: Float64Array
  readonly #slots: number
  readonly #sizeMax: number
  #size = 0

  /**
   * @param keysMax the most keys that there can be
   * @param bytesMax the most memory to use
   */
  constructor(hash: Chaskey, keysMax: number, bytesMax: number) {
    this.#hash = hash
    const slots = Math.min(Math.ceil(keysMax / loadMax), Math.floor(bytesMax / bytesPerSlot))
    this.#slots = Math.max(slotsMin, slots)
    this.#sizeMax = Math.floor(this.#slots * loadMax)
    this.#hashes = new Int32Array(4 * this.#slots)
    this.#offsets = new Float64Array(this.#slots)
  }

  get bytes(): number {
    return this.#slots * bytesPerSlot
  }

  /** The offset of the key in [from, end) of `bytes`; -1 when the map does not have it. */
  get(bytes: Buffer, from: number, end: number): number {
    return this.#offsets[this.#find(bytes, from, end)]! - 1
  }

  /** Stores the offset of a key. Returns false, without a change, when the key is new and the map is full. */
  put(bytes: Buffer, from: number, end: number, offset: number): boolean {
    const slot = this.#find(bytes, from, end)
    if (this.#offsets[slot] === 0) {
      if (this.#size === this.#sizeMax) return false
      this.#size++
      const { h0, h1, h2, h3 } = this.#hash
      this.#hashes[4 * slot] = h0
      this.#hashes[4 * slot + 1] = h1
      this.#hashes[4 * slot + 2] = h2
      this.#hashes[4 * slot + 3] = h3
    }
    this.#offsets[slot] = offset + 1
    return true
  }

  /** The slot of the key, or the free one where it belongs. */
  #find(bytes: Buffer, from: number, end: number): number {
    this.#hash.hash(bytes, from, end)
    const { h0, h1, h2, h3 } = this.#hash
    const hashes = this.#hashes
    let slot = (h0 >>> 0) % this.#slots
    while (this.#offsets[slot] !== 0) {
      const at = 4 * slot
      if (hashes[at] === h0 && hashes[at + 1] === h1 && hashes[at + 2] === h2 && hashes[at + 3] === h3)
        return slot
      slot = slot + 1 === this.#slots ? 0 : slot + 1
    }
    return slot
  }
}
