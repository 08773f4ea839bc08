/**
 * A consumer's progress in one partition, and the data that were fetched and not delivered yet.
 *
 *      processed            delivered            position
 *      by the loop          to the loop          next offset to fetch
 *    ------+--------------------+--------------------+------------>  offsets, all exclusive
 */

import { messageOf } from '../../src/base/errors.ts'
import * as batch from '../../src/records/batch.ts'
import { ExpandedTooLarge } from '../../src/records/errors.ts'
import { type RecordView, readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { KafkaError } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { Metadata } from '../connection/metadata.ts'
import { type AbortedTransaction, AbortedTransactions } from './aborted-transactions.ts'
import type { ManagedState } from './managed-state.ts'
import { checkNotCompacted, type RestoredState } from './restored-state.ts'

/** The data of one partition in a Fetch response. */
export interface FetchedRecords {
  readonly bytes: Buffer
  readonly highWatermark: number
  /** -1 when the broker does not send it. */
  readonly lastStableOffset: number
  /** The aborted transactions that overlap these records, in any order. Used with read_committed. */
  readonly aborted: readonly AbortedTransaction[]
}

/** An intact batch with records for the application, which may begin before the position. */
export interface TakenBatch {
  readonly bytes: Buffer
  readonly at: number
  /** @throws KafkaError CORRUPT_MESSAGE */
  decode(): RecordView[]
  /** Returns a copy, or null if the application has changed the bytes of its records. */
  copy(): TakenBatch | null
}

interface ReaderOptions {
  readonly isReadCommitted: boolean
  readonly expandedBytesMax: number
  readonly restored?: RestoredState | undefined
  readonly session?: { readonly isExpired: boolean }
}

interface Chunk {
  readonly bytes: Buffer
  readonly batches: readonly number[]
  next: number
  readonly aborted: AbortedTransactions
}

export class PartitionReader {
  readonly topic: string
  readonly partition: number
  readonly name: string
  /** Where the application wants to start. */
  readonly firstStart: Position | 'committed'
  /** Where to start; null once `position` is known. */
  start: Position | 'committed' | null
  /** Where `start` is 'committed' and the group has committed nothing; null: where `FirstStart` says, else at the beginning. */
  uncommittedStart: Position | null = null
  /** The offset that `start` stood for; null until it is known. */
  startedAt: number | null = null
  /** The target of the application's `seek`, until a record is delivered from there. */
  soughtTo: Position | null = null
  /** The application's last `seek` named an offset, which suggests that it continues a state of its own. */
  isPlacedByOffset = false
  /**
   * The id of the topic to which `position` belongs: a topic that was deleted and created again is another log
   * (KIP-516). null until it is known, all zeros when the broker sends none.
   */
  topicId: string | null = null
  /** The next offset to fetch; -1 until it is known. */
  position = -1
  delivered = -1
  processed = -1
  committed = -1
  /** The offset of the last record that was delivered; `delivered` may have passed markers since. */
  lastTaken = -1
  highWatermark = -1
  /** The high watermark, or the last stable offset with read_committed. */
  readableEnd = -1
  /** With `stopAtEnd`, the end that the partition had at first; else Infinity. */
  stopAt = Infinity
  /** Monotonic milliseconds at which an open transaction first kept the reader from `stopAt`. */
  heldSince: number | null = null
  isPaused = false
  /** The dispatcher takes no more records for now, as behind a stuck one. Like a paused partition, it must not fill the buffer. */
  isStalled = false
  /** The partition is about to move to another member: no more records are delivered. */
  isRevoked = false
  /** The partition was revoked because the membership ended, so it may have another owner already. */
  isLost = false
  /** `position` is not in the log. It is reset when the application has finished the records before it. */
  isResetPending = false
  /** The size of fetched data that are not decoded yet. */
  bufferedBytes = 0
  /** Monotonic milliseconds of the last response that had records. */
  fetchedAt = 0
  /** Monotonic milliseconds: no fetch starts earlier. */
  retryAt = 0
  failures = 0
  /** Monotonic milliseconds of the first of these failures. */
  failingSince = 0
  /** Monotonic milliseconds since when the broker has reported that the partition does not exist. */
  missingSince: number | null = null
  /** The leader epoch of the last batch that was fetched, from which truncation is detected (KIP-320). */
  lastEpoch = -1
  /** The leader epoch for which the position was last checked for truncation. */
  checkedEpoch = -1
  /** The broker that was last chosen to serve the partition. */
  sourceId = -1
  /**
   * The leader epochs that belong to `delivered` and `processed`. They are committed with the offset, so that
   * truncation is detected after a restart as well.
   */
  deliveredEpoch = -1
  processedEpoch = -1
  /** Incremented by every change of the position. Responses to earlier requests are then dropped. */
  version = 0
  /** Incremented when the consumer continues elsewhere, so that the records delivered before no longer move it. */
  seeks = 0
  /** Like `seeks`, but the lookup of a start does not count. Only after a jump may progress be committed backwards. */
  jumps = 0
  /** The state that the application continues with these records, if it has restored one. */
  readonly restored: RestoredState | undefined
  /** Set if the consumer owns that state. Every lookup of the position then restores it. */
  managed: ManagedState | undefined
  readonly #options: ReaderOptions
  #chunks: Chunk[] = []
  #records: ConsumerRecord[] = []
  #nextRecord = 0
  #recordsEpoch = -1

  constructor(partition: TopicPartition, start: Position | 'committed', options: ReaderOptions) {
    this.topic = partition.topic
    this.partition = partition.partition
    this.name = partitionName(partition)
    this.firstStart = start
    this.start = start
    this.restored = options.restored
    this.topicId = options.restored?.topicId ?? null
    this.#options = options
  }

  get hasPosition(): boolean {
    return this.position >= 0
  }

  /** The member's session has expired by its own clock, so the partition may have another owner. */
  get isSuspended(): boolean {
    return this.#options.session?.isExpired === true
  }

  get wantsData(): boolean {
    return !this.isPaused && !this.isStalled && !this.isRevoked && !this.isSuspended
  }

  get hasData(): boolean {
    return this.hasDecoded || this.#chunks.length > 0
  }

  /** True while the batch that was decoded last has records that were not delivered. */
  get hasDecoded(): boolean {
    return this.#nextRecord < this.#records.length
  }

  /** True when all records below `stopAt` were delivered. */
  get isAtEnd(): boolean {
    return this.delivered >= this.stopAt
  }

  /** Sets the position and discards fetched data. */
  startAt(offset: number, leaderEpoch = -1): void {
    this.seeks++
    if (this.hasPosition) this.jumps++
    this.start = null
    this.startedAt = offset
    if (this.soughtTo !== null) this.soughtTo = offset
    this.position = offset
    this.delivered = offset
    this.processed = offset
    this.lastEpoch = leaderEpoch
    this.deliveredEpoch = leaderEpoch
    this.processedEpoch = leaderEpoch
    this.checkedEpoch = -1
    this.#discardFetched()
  }

  /** Sets a position whose offset must be looked up first. */
  seek(start: Position | 'committed'): void {
    this.seeks++
    this.jumps++
    this.start = start
    this.uncommittedStart = null
    this.startedAt = null
    this.soughtTo = null
    this.stopAt = Infinity
    this.heldSince = null
    this.topicId = null
    // The position may now belong to a new topic, of which the brokers hear at different times.
    this.missingSince = null
    this.position = -1
    this.delivered = -1
    this.processed = -1
    this.lastTaken = -1
    this.lastEpoch = -1
    this.deliveredEpoch = -1
    this.processedEpoch = -1
    this.#discardFetched()
  }

  /** Like `seek`, but the position also outlasts a rebalance. */
  seekForApplication(position: Position): void {
    this.seek(position)
    this.soughtTo = position
    this.isPlacedByOffset = typeof position === 'number'
  }

  /** A record was delivered, so a rebalance no longer returns to the target of the application's seek. */
  endSeek(): void {
    this.soughtTo = null
  }

  markCommitted(offset: number): void {
    this.committed = offset
  }

  /** Returns to the committed offset, or to `offset` without one. */
  rewind(offset: number): void {
    const { topicId } = this
    this.seek('committed')
    this.topicId = topicId
    this.uncommittedStart = offset
  }

  /** Delivers the records from `offset` on again, except those that count as processed. */
  redeliver(offset: number, leaderEpoch: number): void {
    const from = Math.max(offset, this.processed)
    if (from >= this.delivered) return
    this.delivered = from
    this.deliveredEpoch = from === offset ? leaderEpoch : this.processedEpoch
    this.dropFetched()
  }

  /** Frees space for other partitions. What was not delivered must be fetched again. */
  dropFetched(): void {
    this.position = this.delivered
    this.lastEpoch = this.deliveredEpoch
    this.#discardFetched()
  }

  addFetched(fetched: FetchedRecords): void {
    const { highWatermark, lastStableOffset } = fetched
    this.highWatermark = highWatermark
    this.readableEnd =
      this.#options.isReadCommitted && lastStableOffset >= 0 ? lastStableOffset : highWatermark
    const batches = [...batchPositions(fetched.bytes)]
    const last = batches[batches.length - 1]
    if (last === undefined) return
    if (this.restored?.needsEveryRecord === true)
      checkNotCompacted(this.name, this.position, fetched.bytes, batches)
    this.position = Math.max(this.position, batch.nextOffset(fetched.bytes, last))
    this.lastEpoch = batch.leaderEpoch(fetched.bytes, last)
    this.#chunks.push({
      bytes: fetched.bytes,
      batches,
      next: 0,
      aborted: new AbortedTransactions(fetched.aborted),
    })
    this.bufferedBytes += fetched.bytes.length
    const isIdle = this.processed === this.delivered
    this.#skipHiddenBatches()
    if (isIdle) this.markProcessed()
  }

  /**
   * Returns the next record, or null when no more are fetched.
   * @throws KafkaError CORRUPT_MESSAGE
   */
  take(): ConsumerRecord | null {
    const record = this.#peek()
    if (record === null) return null
    this.#pass(record)
    if (this.hasDecoded) return record
    // Release the decoded records, which would otherwise stay in memory until the partition's next turn.
    this.#records = []
    this.#nextRecord = 0
    this.#skipHiddenBatches()
    return record
  }

  /**
   * Returns the fetched records, at most `max`.
   * @throws KafkaError CORRUPT_MESSAGE when the first of them cannot be read
   */
  takeMany(max: number): ConsumerRecord[] {
    const taken: ConsumerRecord[] = []
    try {
      for (let record = this.#peek(); record !== null && taken.length < max; record = this.#peek()) {
        taken.push(record)
        this.#pass(record)
      }
    } catch (error) {
      // The records before a damaged batch are delivered first. The next call meets the error again.
      if (taken.length === 0) throw error
    }
    if (!this.hasData) this.#skipToPosition()
    return taken
  }

  /**
   * Returns the batches of the oldest response. Not to be mixed with `take` and `takeMany`.
   * @throws KafkaError CORRUPT_MESSAGE when the first of its batches cannot be read
   */
  takeResponse(): TakenBatch[] {
    const taken: TakenBatch[] = []
    const [chunk] = this.#chunks
    try {
      while (chunk !== undefined && chunk === this.#chunks[0]) {
        const { bytes } = chunk
        const at = chunk.batches[chunk.next] ?? 0
        if (this.#isVisible(chunk, at)) taken.push(this.#taken(bytes, at))
        this.#advance(chunk)
        this.delivered = Math.max(this.delivered, batch.nextOffset(bytes, at))
        this.deliveredEpoch = this.#recordsEpoch
      }
    } catch (error) {
      if (taken.length === 0) throw error
    }
    this.#skipHiddenBatches()
    return taken
  }

  #taken(bytes: Buffer, at: number): TakenBatch {
    const copy = () =>
      batch.verifyCrc(bytes, at)
        ? this.#taken(Buffer.from(bytes.subarray(at, at + batch.batchSize(bytes, at))), 0)
        : null
    return { bytes, at, decode: () => this.#readRecords(bytes, at), copy }
  }

  /** Marks all delivered records as processed. */
  markProcessed(): void {
    this.processed = this.delivered
    this.processedEpoch = this.deliveredEpoch
  }

  /** Marks the records below `offset` as processed. */
  markProcessedBelow(offset: number, leaderEpoch: number): void {
    if (offset <= this.processed) return
    this.processed = offset
    this.processedEpoch = leaderEpoch
  }

  /**
   * Moves `delivered` past markers, aborted records and batches that compaction has emptied, so that a consumer that
   * has seen every record has no lag. It reads only headers: decoded records would not count as buffered.
   */
  #skipHiddenBatches(): void {
    if (this.hasDecoded) return
    for (let chunk = this.#chunks[0]; chunk !== undefined; chunk = this.#chunks[0]) {
      const at = chunk.batches[chunk.next] ?? 0
      const { bytes } = chunk
      const mayBeHidden = batch.isTransactional(bytes, at) || batch.recordCount(bytes, at) === 0
      // `take` reports a damaged batch.
      if (!mayBeHidden || !this.#isIntactAndHidden(chunk, at)) return
      this.#advance(chunk)
    }
    this.#skipToPosition()
  }

  #isIntactAndHidden(chunk: Chunk, at: number): boolean {
    try {
      // `#isHidden` changes state at a marker, whose checksum is therefore verified first.
      if (batch.isControl(chunk.bytes, at))
        return batch.verifyCrc(chunk.bytes, at) && this.#isHidden(chunk, at)
      return this.#isHidden(chunk, at) && batch.verifyCrc(chunk.bytes, at)
    } catch {
      return false
    }
  }

  #isHidden({ bytes, aborted }: Chunk, at: number): boolean {
    if (this.#options.isReadCommitted && aborted.includes(bytes, at)) return true
    return batch.isControl(bytes, at) || batch.recordCount(bytes, at) === 0
  }

  #pass({ offset }: ConsumerRecord): void {
    this.#nextRecord++
    this.lastTaken = offset
    this.delivered = offset + 1
    this.deliveredEpoch = this.#recordsEpoch
  }

  #advance(chunk: Chunk): void {
    if (++chunk.next < chunk.batches.length) return
    this.#chunks.shift()
    this.bufferedBytes -= chunk.bytes.length
  }

  #skipToPosition(): void {
    this.delivered = this.position
    this.deliveredEpoch = this.lastEpoch
  }

  #peek(): ConsumerRecord | null {
    if (this.managed?.isHeld === true) return null
    while (!this.hasDecoded) {
      const chunk = this.#chunks[0]
      if (chunk === undefined) {
        // The rest were control batches or records of aborted transactions, which are skipped.
        if (this.hasPosition) this.#skipToPosition()
        return null
      }
      this.#records = this.#decode(chunk)
      this.#nextRecord = 0
    }
    const record = this.#records[this.#nextRecord]
    if (record === undefined || record.offset < this.stopAt) return record ?? null
    if (this.delivered < this.stopAt) {
      this.delivered = this.stopAt
      this.deliveredEpoch = this.#recordsEpoch
    }
    this.dropFetched()
    return null
  }

  /**
   * Decodes the next batch and returns the records from `delivered` on. A batch that cannot be read remains the next
   * one: only `seek` skips it.
   */
  #decode(chunk: Chunk): ConsumerRecord[] {
    const at = chunk.batches[chunk.next] ?? 0
    const records = this.#isVisible(chunk, at) ? this.#readRecords(chunk.bytes, at) : []
    const { topic, partition, delivered } = this
    const guard = this.restored?.guard
    const state = this.managed?.value
    const wanted: ConsumerRecord[] = []
    // The batch may begin before the position.
    for (const record of records) {
      if (record.offset < delivered) continue
      const named = record as RecordView & { topic: string; partition: number; state?: object }
      named.topic = topic
      named.partition = partition
      if (state !== undefined) named.state = state
      if (guard?.accepts?.(named) !== false) wanted.push(named)
    }
    this.#advance(chunk)
    return wanted
  }

  /** Verifies the batch, and returns false for one that consumers skip. */
  #isVisible(chunk: Chunk, at: number): boolean {
    const { bytes } = chunk
    try {
      if (!batch.verifyCrc(bytes, at)) throw new Error('its checksum is wrong')
      this.#recordsEpoch = batch.leaderEpoch(bytes, at)
      if (!this.#isMisplaced(chunk, at)) return !this.#isHidden(chunk, at)
    } catch (cause) {
      throw this.#unreadable(bytes, at, cause)
    }
    throw new KafkaError(
      'CORRUPT_MESSAGE',
      `the batch at offset ${this.delivered} of ${this.name} claims offset ${batch.baseOffset(bytes, at)}, and overlaps its neighbor`,
      { advice: `seek to offset ${this.delivered} to fetch it again` },
    )
  }

  /** No checksum covers the base offset, and a damaged one would make the consumer skip intact records. */
  #isMisplaced({ bytes, batches, next }: Chunk, at: number): boolean {
    const offset = batch.baseOffset(bytes, at)
    if (offset === this.delivered) return false
    const [before, after] = [batches[next - 1], batches[next + 1]]
    if (before !== undefined && offset < batch.nextOffset(bytes, before)) return true
    return (
      offset > this.delivered &&
      after !== undefined &&
      batch.nextOffset(bytes, at) > batch.baseOffset(bytes, after)
    )
  }

  #readRecords(bytes: Buffer, at: number): RecordView[] {
    try {
      return readRecords(bytes, at, { maxExpandedBytes: this.#options.expandedBytesMax })
    } catch (cause) {
      throw this.#unreadable(bytes, at, cause)
    }
  }

  #unreadable(bytes: Buffer, at: number, cause: unknown): KafkaError {
    const where = `the batch at offset ${batch.baseOffset(bytes, at)} of ${this.name}`
    const skip = `seek to offset ${batch.nextOffset(bytes, at)} to skip the batch`
    return new KafkaError('CORRUPT_MESSAGE', `${where} cannot be read: ${messageOf(cause)}`, {
      cause,
      advice: cause instanceof ExpandedTooLarge ? `raise expandedBytesMax, or ${skip}` : skip,
    })
  }

  #discardFetched(): void {
    this.version++
    this.isResetPending = false
    this.#chunks = []
    this.#records = []
    this.#nextRecord = 0
    this.bufferedBytes = 0
  }
}

/** True when the position belongs to an earlier topic of the same name. */
export function isOfDeletedTopic(
  reader: Pick<PartitionReader, 'topic' | 'topicId'>,
  metadata: Metadata,
): boolean {
  const topicId = metadata.cachedTopic(reader.topic)?.topicId
  return reader.topicId !== null && topicId !== undefined && topicId !== reader.topicId
}
