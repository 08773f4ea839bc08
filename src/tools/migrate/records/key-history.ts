/**
 * Finds the keys whose last value differs between two compacted logs, in linear time. A table of all keys would not fit
 * into memory. So each record becomes an entry of 8 bytes in one of many buckets, chosen by the hash of its key. The
 * buckets spill to a temporary file, and are replayed one at a time.
 */
import { crc32c } from '../../../base/crc32c.ts'
import { xxh32 } from '../../../base/xxh32.ts'
import { type ScratchBlock, ScratchFile } from '../../../io/scratch-file.ts'

/** The logs that have a record, as bits. */
export const heldBy = { source: 1, target: 2, both: 3 } as const
type Holders = (typeof heldBy)[keyof typeof heldBy]

/** An entry is `hash * entryKinds + bits`, where the bits are the record's holders and `tombstoneBit`. */
const entryKinds = 8
const tombstoneBit = 4
/** The state of a key has a bit of `heldBy` for each log with a value, and this bit if they are the same record. */
const sameRecordBit = 4

const recordsPerBucket = 16_384
const bucketsMax = 1024
const blockEntries = 1024
/** How many full blocks stay in memory (8 MiB), so that most partitions need no file. */
const residentBlocksMax = 1024

/** A 50-bit hash of a key. A collision can hide a difference in one of the two keys. */
export const hashOf = (key: Buffer): number => (crc32c(key) >>> 14) * 2 ** 32 + (xxh32(key) >>> 0)

interface Bucket {
  /** The oldest entries. They are followed by those of `full`, and by the first `length` of `open`. */
  readonly spilled: ScratchBlock[]
  readonly full: Float64Array[]
  readonly open: Float64Array
  length: number
}

export class KeyHistory {
  readonly #file = new ScratchFile()
  readonly #buckets = new Map<number, Bucket>()
  readonly #bucketCount: number
  #residentBlocks = 0

  /** @param records about how many records will be added at most */
  constructor(records: number) {
    this.#bucketCount = Math.max(1, Math.min(bucketsMax, Math.ceil(records / recordsPerBucket)))
  }

  /** Records must be added in the order of their offsets. The caller must call `spill` regularly. */
  add(hash: number, holders: Holders, isTombstone: boolean): void {
    const index = (hash >>> 0) % this.#bucketCount
    let bucket = this.#buckets.get(index)
    if (bucket === undefined) {
      bucket = { spilled: [], full: [], open: new Float64Array(blockEntries), length: 0 }
      this.#buckets.set(index, bucket)
    }
    bucket.open[bucket.length++] = hash * entryKinds + (isTombstone ? holders | tombstoneBit : holders)
    if (bucket.length < blockEntries) return
    bucket.full.push(bucket.open.slice())
    bucket.length = 0
    this.#residentBlocks++
  }

  /** Disregards the records of a key that were added so far. */
  forget(hash: number): void {
    this.add(hash, heldBy.both, true)
  }

  /** Moves the full blocks to the file if there are too many in memory. */
  async spill(): Promise<void> {
    if (this.#residentBlocks < residentBlocksMax) return
    this.#residentBlocks = 0
    for (const { full, spilled } of this.#buckets.values())
      for (const block of full.splice(0)) spilled.push(await this.#file.write(block))
  }

  /** Yields the hashes of the keys whose last value differs, in sets of at most `sizeMax`. */
  async *differingKeys(sizeMax: number): AsyncGenerator<Set<number>, void> {
    let keys = new Set<number>()
    for (const { spilled, full, open, length } of this.#buckets.values()) {
      const states = new Map<number, number>()
      for (const block of [...spilled, ...full, open.subarray(0, length)])
        replay(await this.#file.read(block), states)
      for (const [hash, state] of states) {
        if ((state & heldBy.both) !== 0 && (state & sameRecordBit) === 0) keys.add(hash)
        if (keys.size < sizeMax) continue
        yield keys
        keys = new Set()
      }
    }
    if (keys.size > 0) yield keys
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

function replay(entries: Float64Array, states: Map<number, number>): void {
  for (const entry of entries) {
    const hash = Math.floor(entry / entryKinds)
    const bits = entry - hash * entryKinds
    const holders = bits & heldBy.both
    const untouched =
      holders === heldBy.both ? sameRecordBit : (states.get(hash) ?? 0) & heldBy.both & ~holders
    states.set(hash, (bits & tombstoneBit) === 0 ? untouched | holders : untouched)
  }
}
