/**
 * One partition of a page: the records that were scanned but not yet taken, and what to fetch next. Kafka's protocol
 * only reads forwards, so a lane that reads backwards guesses how far back one fetch can start and still reach its
 * position.
 */

import type { FetchedBatches, FetchPart } from '../../gateway/topic-reader.ts'
import { baseOffset, batchSize, nextOffset } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'
import type { Order } from './positions.ts'
import { type RenderedRecord, renderedRecords, type ScannedRange, type ScanRange } from './scan-results.ts'

const fetchBytesMin = 8 * 1024
const fetchBytesMax = 1024 * 1024
const growth = 4
/** The factor by which the guess grows after a range in which compaction has left no record. */
const holeGrowth = 32

export class Lane implements FetchPart {
  readonly partition: number
  readonly #isForward: boolean
  /** Where the lane ends: the readable end, or the log start when it reads backwards. */
  #bound: number
  /** How far the partition has been scanned. */
  #reach: number
  /** The scanned records that are not taken yet, in reverse order, so that `pop` gives the next. */
  #records: RenderedRecord[] = []
  /** The timestamp at `#reach`; null before the first scan. */
  #frontier: number | null = null
  /** How many records to render, and how many offsets to go back. Both grow while the lane stays in demand. */
  #count: number
  #span: number
  maxBytes: number
  heldBytes = 0

  /** @param share the lane's part of the page, in records and in bytes to fetch */
  constructor(
    order: Order,
    { partition, position, bound }: { partition: number; position: number; bound: number },
    share: { count: number; bytes: number },
  ) {
    this.partition = partition
    this.#isForward = order === 'oldest'
    this.#reach = position
    this.#bound = bound
    this.#count = share.count
    this.#span = share.count
    this.maxBytes = Math.min(fetchBytesMax, Math.max(fetchBytesMin, share.bytes))
  }

  /** The lane's position for a cursor. Every record before it has been taken or does not match. */
  get position(): number {
    const next = this.#records.at(-1)
    return next === undefined ? this.#reach : next.offset + (this.#isForward ? 0 : 1)
  }

  /** Where the next fetch starts. */
  get offset(): number {
    return this.#isForward ? this.#reach : Math.max(this.#bound, this.#reach - this.#span)
  }

  get isEmpty(): boolean {
    return this.#records.length === 0
  }

  get isUnseen(): boolean {
    return this.#frontier === null
  }

  get isDone(): boolean {
    return this.isEmpty && (this.#isForward ? this.#reach >= this.#bound : this.#reach <= this.#bound)
  }

  /** Negative when this lane has its turn before `other`. */
  compare(other: Lane): number {
    if (this.isUnseen || other.isUnseen)
      return Number(other.isUnseen) - Number(this.isUnseen) || this.partition - other.partition
    const difference =
      this.#timestamp - other.#timestamp || this.position - other.position || this.partition - other.partition
    return this.#isForward ? difference : -difference
  }

  take(): RenderedRecord | undefined {
    return this.#records.pop()
  }

  /** Frees the records, which are scanned again when the lane has its turn. */
  unload(): void {
    this.#frontier = this.#timestamp
    this.#reach = this.position
    this.#records = []
    this.heldBytes = 0
  }

  /** Skips what retention has removed during the read. `start` is the new log start offset. */
  trim(start: number): void {
    if (this.#isForward) this.#reach = Math.max(this.#reach, start)
    else this.#bound = Math.max(this.#bound, start)
  }

  /** Returns what to scan of a fetch at `offset`; null when it has to be repeated with other limits. */
  rangeOf({ bytes, aborted }: FetchedBatches, countMax: number): ScanRange | null {
    const { offset, partition } = this
    const to = this.#isForward ? this.#bound : this.#reach
    let usedBytes = 0
    let covered = offset
    for (const at of batchPositions(bytes)) {
      const isBeyond = baseOffset(bytes, at) >= to
      covered = isBeyond ? to : Math.min(to, nextOffset(bytes, at))
      if (!isBeyond) usedBytes = at + batchSize(bytes, at)
      if (covered === to) break
    }
    const isShort = covered < to
    if (isShort) this.maxBytes = Math.min(fetchBytesMax, this.maxBytes * growth)
    if (covered === offset) return null
    // Copy the bytes, because a slice would transfer the whole response to the worker thread.
    const range = () => ({
      partition,
      bytes: new Uint8Array(bytes.subarray(0, usedBytes)),
      aborted,
      count: Math.min(this.#count, countMax),
    })
    if (this.#isForward) return { ...range(), from: offset, to: covered }
    if (isShort) {
      this.#span = Math.min(covered - offset, to - covered)
      return null
    }
    const factor = usedBytes === 0 ? holeGrowth : Math.min(growth, Math.floor(fetchBytesMax / usedBytes) || 1)
    this.#span = (to - offset) * factor
    // The first batch may begin before the fetch offset.
    return { ...range(), from: Math.max(this.#bound, Math.min(offset, baseOffset(bytes, 0))), to }
  }

  load(result: ScannedRange): void {
    this.#records = renderedRecords(result).reverse()
    this.#reach = result.reach
    this.#frontier = result.frontier ?? this.#frontier
    this.heldBytes = result.json.length
    if (this.#records.length === this.#count) this.#count *= growth
  }

  get #timestamp(): number {
    return this.#records.at(-1)?.timestamp ?? this.#frontier ?? 0
  }
}
