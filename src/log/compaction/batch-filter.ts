/**
 * Decides which records of a batch stay, and builds the batch again without the others: with the same offsets,
 * sequence, codec and producer. The records are copied as they are.
 * @source org.apache.kafka.storage.internals.log.Cleaner#cleanInto and #shouldRetainRecord;
 *   org.apache.kafka.common.record.MemoryRecords#filterTo
 */
import { putInt64 } from '../../base/big-endian.ts'
import { Refused } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { ReusedBuffer } from '../../records/scratch.ts'
import { varlongSize, writeVarint, writeVarlong } from '../../records/varints.ts'
import type { BatchCompression } from './batch-compression.ts'
import type { OffsetMap } from './offset-map.ts'
import type { CompactionOptions, MalformedBatches } from './options.ts'
import { visitRecords } from './record-fields.ts'

export interface BatchFilterOptions
  extends Pick<
    CompactionOptions,
    'expiryTimeOf' | 'deleteRetentionMs' | 'boundOffset' | 'removalOffset' | 'budget'
  > {
  readonly offsets: OffsetMap
  /** The exclusive end of the dirty records whose keys are in `offsets`. Records at and above it are kept. */
  readonly endOffset: number
  /** When the round began, by the wall clock. */
  readonly nowMs: number
  readonly compression: BatchCompression
}

export interface FilteredBatch {
  readonly removed: number
  /** The batch with the records that stay; null when none does, `same` when the batch is unchanged. */
  readonly bytes: Buffer | null | 'same'
}

const unchanged: FilteredBatch = { removed: 0, bytes: 'same' }
/** The records of one batch that stay. */
interface Retained {
  readonly count: number
  /** The byte ranges of the retained records in the uncompressed data, as pairs of start and end. */
  readonly runs: readonly number[]
  readonly maxTimestamp: number
  readonly hasTombstone: boolean
}

export class BatchFilter {
  readonly #options: BatchFilterOptions
  /**
   * The delete horizon of batches that get one now. It is capped, because `delete.retention.ms` may be the largest
   * int64.
   */
  readonly #horizonMs: number
  readonly #joined = new ReusedBuffer()
  #keepsTombstones = false
  /** See `CompactionBacklog.heldOffset`. */
  heldOffset: number | null = null
  malformed: MalformedBatches | null = null

  constructor(options: BatchFilterOptions) {
    this.#options = options
    this.#horizonMs = Math.min(options.nowMs + options.deleteRetentionMs, Number.MAX_SAFE_INTEGER)
  }

  /**
   * Removes the obsolete records from the batch at `at`. A batch whose records cannot be read stays unchanged.
   * @param isAborted whether it belongs to an aborted transaction
   */
  async filter(buffer: Buffer, at: number, isAborted: boolean): Promise<FilteredBatch> {
    const { offsets, endOffset, compression } = this.#options
    const baseOffset = batch.baseOffset(buffer, at)
    if (baseOffset >= endOffset) return unchanged
    const count = batch.recordCount(buffer, at)
    // Only the first `count` offsets are counted, because a batch with few records may span billions.
    const replaced = offsets.countReplaced(
      baseOffset,
      Math.min(baseOffset + count, batch.nextOffset(buffer, at)),
    )
    // The first pass puts offsets into the map only after it has validated their batch.
    const isValidated = replaced > 0
    if (isAborted || (isValidated && replaced === count)) return { removed: count, bytes: null }
    try {
      const records = await compression.expandedRecords(buffer, at, isValidated)
      const retained = await this.#retained(buffer, at, records)
      const removed = count - retained.count
      if (retained.count === 0) return { removed, bytes: null }
      const needsHorizon = retained.hasTombstone && this.#needsHorizon(buffer, at)
      if (removed === 0 && !needsHorizon) return unchanged
      return { removed, bytes: await this.#rebuild(buffer, at, records, retained, needsHorizon) }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const first = this.malformed ?? { count: 0, offset: baseOffset, detail: error.detail }
      this.malformed = { ...first, count: first.count + 1 }
      return unchanged
    }
  }

  /**
   * Stops this filter from removing tombstones and transaction markers, and from setting their expiry time. Call it
   * when an earlier segment could not be compacted: a consumer may still read the old records in that segment, and must
   * then also find their tombstones and markers.
   */
  keepTombstones(): void {
    this.#keepsTombstones = true
  }

  /** Whether the tombstone or the marker at `offset`, in the batch at `at`, may be removed. */
  mayRemove(buffer: Buffer, at: number, offset: number): boolean {
    const { nowMs, expiryTimeOf, boundOffset, removalOffset = Infinity } = this.#options
    if (this.#keepsTombstones || !hasDeleteHorizon(buffer, at)) return false
    if ((expiryTimeOf?.(offset) ?? nowMs) < batch.baseTimestamp(buffer, at)) return false
    // Keep the last record, because kafka-go goes back to offset 1 after a response with nothing but an empty batch.
    if (offset === boundOffset - 1) return false
    if (offset < removalOffset) return true
    this.heldOffset ??= offset
    return false
  }

  /**
   * Returns a copy of the batch with a delete horizon, the time after which its tombstones or transaction marker may be
   * removed (KIP-534). Returns 'same' if the batch needs no new horizon.
   */
  async withDeleteHorizon(buffer: Buffer, at: number): Promise<Buffer | 'same'> {
    if (!this.#needsHorizon(buffer, at)) return 'same'
    const records = await this.#options.compression.expandedRecords(buffer, at)
    const all = { count: batch.recordCount(buffer, at), runs: [0, records.length], hasTombstone: true }
    return await this.#rebuild(
      buffer,
      at,
      records,
      { ...all, maxTimestamp: batch.maxTimestamp(buffer, at) },
      true,
    )
  }

  #needsHorizon(buffer: Buffer, at: number): boolean {
    return !this.#keepsTombstones && !hasDeleteHorizon(buffer, at)
  }

  async #retained(buffer: Buffer, at: number, records: Buffer): Promise<Retained> {
    const { offsets, endOffset, budget } = this.#options
    const baseOffset = batch.baseOffset(buffer, at)
    const baseTimestamp = batch.baseTimestamp(buffer, at)
    const runs: number[] = []
    let count = 0
    let maxTimestamp = -1
    let hasTombstone = false
    await visitRecords(records, batch.recordCount(buffer, at), budget, (record) => {
      const { keyFrom, keyEnd, hasValue, from, end } = record
      const offset = baseOffset + record.offsetDelta
      const isRetained =
        offset >= endOffset ||
        keyFrom < 0 ||
        (!offsets.isReplaced(records, keyFrom, keyEnd, offset) &&
          // Keep the tombstone while a malformed batch may hold its key, which would otherwise come back.
          (hasValue || this.malformed !== null || !this.mayRemove(buffer, at, offset)))
      if (!isRetained) return
      count++
      maxTimestamp = Math.max(maxTimestamp, baseTimestamp + record.timestampDelta)
      hasTombstone ||= keyFrom >= 0 && !hasValue
      if (runs.at(-1) === from) runs[runs.length - 1] = end
      else runs.push(from, end)
    })
    return { count, runs, maxTimestamp, hasTombstone }
  }

  /** Builds a batch of the retained records. With `needsHorizon` it gets a delete horizon. */
  async #rebuild(
    buffer: Buffer,
    at: number,
    records: Buffer,
    { count, runs, maxTimestamp }: Retained,
    needsHorizon: boolean,
  ): Promise<Buffer> {
    const horizonMs = this.#horizonMs
    const joined = this.#joined.take(records.length)
    let size = 0
    for (let i = 0; i < runs.length; i += 2) size += records.copy(joined, size, runs[i], runs[i + 1])
    let kept = joined.subarray(0, size)
    if (needsHorizon)
      kept = await this.#withShiftedTimestamps(kept, count, batch.baseTimestamp(buffer, at) - horizonMs)
    const header = Buffer.from(buffer.subarray(at, at + batch.batchHeaderSize))
    if (needsHorizon) {
      // KIP-534: with this bit the base timestamp is the delete horizon.
      header.writeInt16BE(batch.attributes(header, 0) | batch.attributeBits.deleteHorizon, 21)
      putInt64(header, 27, horizonMs)
    }
    if (batch.timestampType(buffer, at) === 'CreateTime') putInt64(header, 35, maxTimestamp)
    header.writeInt32BE(count, 57)
    return await this.#options.compression.batchOf(header, kept)
  }

  /** Copies `count` records, whose timestamp deltas grow by `shiftMs`. */
  async #withShiftedTimestamps(records: Buffer, count: number, shiftMs: number): Promise<Buffer> {
    const { budget } = this.#options
    const growthMax = 10 // of a varlong, and of the length
    const bytes = Buffer.allocUnsafeSlow(records.length + count * growthMax)
    let to = 0
    await visitRecords(records, count, budget, ({ timestampDelta, restFrom, end }) => {
      const delta = timestampDelta + shiftMs
      to = writeVarint(bytes, to, 1 + varlongSize(delta) + end - restFrom)
      bytes[to++] = 0 // attributes, which are unused
      to = writeVarlong(bytes, to, delta)
      to += records.copy(bytes, to, restFrom, end)
    })
    return bytes.subarray(0, to)
  }
}

function hasDeleteHorizon(buffer: Buffer, at: number): boolean {
  return (batch.attributes(buffer, at) & batch.attributeBits.deleteHorizon) !== 0
}
