/** Extends the copy of one partition, chunk by chunk, and starts it over when the log no longer continues it. */
import { sizeOf } from '../../../base/bytes.ts'
import type { Clock } from '../../../io/world.ts'
import { baseOffset, nextOffset } from '../../../records/batch.ts'
import type { BackupDirectory } from '../format/backup-directory.ts'
import type { PartitionCopy } from '../format/documents.ts'
import { BackupFailed } from '../format/errors.ts'
import type { BackupProgress } from '../progress.ts'
import {
  batchIdentity,
  emptyCopy,
  isEquallyCompacted,
  isReusable,
  isSameBatch,
  selectBatches,
} from './copy-rules.ts'
import { type LogDescription, nameOf, type Source, type SourcePartition } from './source.ts'
import { unmarkedAfter } from './unmarked-transactions.ts'

export interface CopierOptions {
  readonly source: Source
  readonly directory: Pick<BackupDirectory, 'writeObject'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly progress: BackupProgress
  /** A chunk ends with the fetch that reaches this size. */
  readonly chunkBytes: number
}

const fetchBytesMax = 2 * 1024 * 1024
const restartsMax = 10

export class PartitionCopier {
  /** The copy so far. It refers only to chunks that are durable. */
  copy: PartitionCopy
  /** Counts the gaps and restarts. After one, the copy may reflect a later time than its end offset does. */
  disturbances = 0
  readonly #options: CopierOptions
  readonly #partition: SourcePartition
  #log: LogDescription
  /** Whether `#log` is known to continue the copy. */
  #isMatched = false
  /** When the copy began, in monotonic ms; -Infinity if it was in an earlier run. */
  #beganMs = Number.NEGATIVE_INFINITY
  #restarts = 0

  constructor(
    options: CopierOptions,
    partition: SourcePartition,
    log: LogDescription,
    earlier?: PartitionCopy,
  ) {
    this.#options = options
    this.#partition = partition
    this.#log = log
    this.copy = earlier ?? emptyCopy(partition, log)
    if (earlier === undefined || !isReusable(earlier, log)) this.#startOver()
  }

  /** Takes a newer description of the log. */
  update(log: LogDescription): void {
    if (log.leaderEpoch !== this.#log.leaderEpoch || log.startOffset > this.copy.endOffset)
      this.#isMatched = false
    this.#log = log
  }

  /**
   * Copies up to one chunk of the log as `target` describes it. Resolves with its size, or with null when nothing is
   * left to copy.
   * @throws KafkaError, BackupFailed, Faulted
   */
  async copyChunk(target: LogDescription, connection: number): Promise<number | null> {
    const { source } = this.#options
    let attempts = 0
    return await source.retry(`partition ${nameOf(this.#partition)}`, async () => {
      if (source.isDeleted(this.#partition)) return null
      if (attempts++ > 0) {
        this.#isMatched = false
        this.#log = await source.describeOne(this.#partition)
      }
      if (!this.#isMatched) await this.#match(connection)
      const end = Math.min(target.endOffset, this.#log.endOffset)
      return this.copy.endOffset < end ? await this.#copyBelow(end, target.uploadedEnd, connection) : null
    })
  }

  async #match(connection: number): Promise<void> {
    const { copy } = this
    const { startOffset, endOffset, cleanOffset } = this.#log
    if (startOffset > copy.endOffset || startOffset < copy.startOffset) this.#moveToLogStart()
    else if (endOffset < copy.endOffset || !(await this.#hasLastBatch(connection))) {
      if (
        endOffset < copy.endOffset ||
        cleanOffset <= Math.max(startOffset, copy.lastBatch?.baseOffset ?? 0)
      ) {
        this.#options.progress.warn(
          `${nameOf(this.#partition)} has lost records that were backed up before, so it is copied again. ` +
            'Only earlier backups have those records: copy the directory if you need them',
        )
      }
      this.#startOver()
    }
    this.#isMatched = true
  }

  /**
   * Whether the log still has the last batch of the copy. Comparing epochs is not enough, because a single broker that
   * starts from an older copy of its data uses them again.
   */
  async #hasLastBatch(connection: number): Promise<boolean> {
    const { lastBatch, chunks } = this.copy
    const { startOffset, leaderEpoch } = this.#log
    if (lastBatch === null || (chunks.at(-1)?.endOffset ?? 0) <= startOffset) return true
    const range = {
      leaderEpoch,
      offset: Math.max(startOffset, lastBatch.baseOffset),
      bytesMax: 1,
      isUploaded: Math.max(startOffset, lastBatch.baseOffset) < this.#log.uploadedEnd,
      connection,
    }
    const { records } = await this.#options.source.fetch(this.#partition, range)
    return isSameBatch(batchIdentity(records), lastBatch)
  }

  /** Takes outcomes only below `uploadedEnd`, because a later transaction may have been committed after the cut. */
  async #copyBelow(until: number, uploadedEnd: number, connection: number): Promise<number> {
    const { source, directory, chunkBytes, progress } = this.#options
    const { leaderEpoch } = this.#log
    const bytesMax = Math.min(chunkBytes, fetchBytesMax)
    const parts: Buffer[] = []
    let offset = this.copy.endOffset
    let { unmarked = [] } = this.copy
    let hasGap = false
    let first: Buffer | undefined
    let last: Buffer | undefined
    while (offset < until && sizeOf(parts) < chunkBytes) {
      const isUploaded = offset < uploadedEnd
      const range = { leaderEpoch, offset, bytesMax, connection, isUploaded }
      const { records, aborted } = await source.fetch(this.#partition, range)
      const selected = selectBatches(
        this.#partition,
        records,
        offset,
        isUploaded ? Math.min(until, uploadedEnd) : until,
      )
      unmarked = unmarkedAfter(unmarked, selected.batches, aborted)
      // Copy the batches, so that a few of them do not keep a large response in memory.
      parts.push(Buffer.concat(selected.batches))
      first ??= selected.batches[0]
      last = selected.batches.at(-1) ?? last
      offset = selected.nextOffset
      hasGap ||= selected.hasGap
    }
    if (hasGap && !(await this.#acceptGap())) return 0
    if (first === undefined || last === undefined) {
      this.copy = { ...this.copy, endOffset: offset }
      return 0
    }
    const stored = await directory.writeObject(parts)
    const chunk = { ...stored, baseOffset: baseOffset(first, 0), endOffset: nextOffset(last, 0) }
    const chunks = [...this.copy.chunks, chunk]
    this.copy = { ...this.copy, endOffset: offset, chunks, unmarked, lastBatch: batchIdentity(last) }
    progress.advance(stored.bytes)
    return stored.bytes
  }

  /**
   * Decides whether the copy may continue across compacted offsets, and else starts it over. The gap may have held the
   * tombstone or abort marker for a copied record, which a restore would bring back. Compaction keeps both for
   * `delete.retention.ms` from the start of the round that first sees them, so a recent copy is safe.
   */
  async #acceptGap(): Promise<boolean> {
    const { source, clock } = this.#options
    this.disturbances++
    const log = await source.describeOne(this.#partition)
    const isRecent = clock.monotonic() - this.#beganMs < log.deleteRetentionMs / 2
    if (isRecent || isEquallyCompacted(this.copy, log)) return true
    if (++this.#restarts > restartsMax) {
      throw new BackupFailed(
        `${nameOf(this.#partition)} is compacted faster than it can be copied: raise its delete.retention.ms`,
      )
    }
    this.#log = log
    this.#startOver()
    return false
  }

  #startOver(): void {
    this.#moveToLogStart()
    this.disturbances++
  }

  /** On its own this disturbs no cut: if the log start is later than that of the cut, the copy does not cover the cut. */
  #moveToLogStart(): void {
    this.copy = emptyCopy(this.#partition, this.#log)
    this.#beganMs = this.#options.clock.monotonic()
  }
}
