/**
 * Copies one partition. Each attempt verifies the target's log and continues at its end, so a restart, a failover, a
 * second copier and retention in the source all take the same path.
 */
import type { TopicPartition } from '../../../../client/client.ts'
import { sizeOf } from '../../../base/bytes.ts'
import { sumOf } from '../../../base/sum.ts'
import { importedOffsetsMax } from '../../../protocol/apis/import-records.ts'
import { baseOffset, nextOffset, recordCount } from '../../../records/batch.ts'
import { openTransaction } from './compare-partition.ts'
import { compareContents, type LogPair } from './compare-records.ts'
import { type CopyContext, openLogs, Retries } from './copy-context.ts'
import { type FetchOutcome, responseBytesMax } from './fetcher.ts'
import { stampOrigin, topicHashOf } from './origin.ts'
import type { PartitionProgress } from './reports.ts'
import { verifyCopy } from './verify-copy.ts'

/** The interval at which partitions without a backlog are fetched, all at the same time. */
const pollMs = 250
/** How long a copy without `follow` waits for an open transaction. */
const transactionWaitMs = 10_000
/** Comparisons for missed tombstones take at most about a tenth of the time. */
const comparisonSpacing = 10

export class PartitionMirror {
  readonly progress: { -readonly [Name in keyof PartitionProgress]: PartitionProgress[Name] }
  readonly finished: Promise<void>
  readonly #context: CopyContext
  readonly #retries: Retries
  readonly #follow: boolean
  /** The offset up to which a copy without `follow` runs: the lowest end that the source has had. */
  #goal = Infinity
  #targetStart = 0
  /** When the target was last known to lack no tombstone that the source had removed, in monotonic ms. */
  #completeMs = -Infinity
  /** The earliest time for the next comparison of contents, in monotonic ms. */
  #nextComparisonMs = -Infinity

  constructor(context: CopyContext, { topic, partition }: TopicPartition, follow: boolean) {
    this.#context = context
    this.#follow = follow
    this.#retries = new Retries(context, follow ? Infinity : context.source.cluster.settings.callTimeoutMs)
    this.progress = {
      ...{ topic, partition, state: 'verifying', problem: null },
      ...{
        sourceStart: -1,
        sourceEnd: -1,
        targetEnd: -1,
        copiedRecords: 0,
        copiedBytes: 0,
        expiredOffsets: 0,
      },
    }
    this.finished = this.#retries
      .run(
        () => this.#attempt(),
        (problem) => this.#enter('retrying', problem),
      )
      .then(
        (problem) => this.#enter(problem === null ? 'caught-up' : 'stopped', problem),
        // An abort leaves the last state.
        () => {},
      )
  }

  get #nowMs(): number {
    return this.#context.source.cluster.clock.monotonic()
  }

  #enter(state: PartitionProgress['state'], problem: PartitionProgress['problem'] = null): void {
    Object.assign(this.progress, { state, problem })
  }

  async #attempt(): Promise<void> {
    const { progress } = this
    const logs = await openLogs(this.#context, progress)
    const { source, target } = logs
    await this.#context.verifications.run(() => verifyCopy(logs))
    if (target.end > progress.targetEnd) this.#retries.progressed()
    Object.assign(progress, { sourceStart: source.start, sourceEnd: source.end, targetEnd: target.end })
    this.#targetStart = target.start
    if (Math.max(source.start, target.start) >= target.end) this.#completeMs = this.#nowMs
    if (!this.#follow) this.#goal = Math.min(this.#goal, source.end)
    while ((await this.#copy(logs)) === 'may-lack-tombstone') await this.#compareContents()
  }

  /** Fetches the next records while the previous ones are imported. */
  async #copy(logs: LogPair): Promise<'done' | 'may-lack-tombstone'> {
    const { progress } = this
    const { scope, settings } = this.#context.source.cluster
    let offset = Math.max(progress.targetEnd, progress.sourceStart)
    let advancedMs = this.#nowMs
    let importing: Promise<void> = Promise.resolve()
    try {
      for (;;) {
        const fetchedMs = this.#nowMs
        const fetched = await this.#context.fetcher.fetch(logs.source, offset, responseBytesMax)
        const isLast = fetched.nextOffset >= Math.min(fetched.readableEnd, this.#goal)
        try {
          await importing
          if (fetched.hasHole && (await this.#mayLackTombstone(fetchedMs))) return 'may-lack-tombstone'
          importing = this.#import(logs, fetched, isLast)
          // The failure of an import is thrown where the import is awaited.
          importing.catch(() => {})
        } finally {
          void importing.then(fetched.release, fetched.release)
        }
        if (fetched.nextOffset > offset) advancedMs = this.#nowMs
        offset = fetched.nextOffset
        if (!isLast) continue
        await importing
        if (offset >= this.#goal) return 'done'
        this.#completeMs = fetchedMs
        this.#retries.progressed()
        if (this.#follow) this.#enter('caught-up')
        else if (this.#nowMs - advancedMs >= Math.min(transactionWaitMs, settings.callTimeoutMs))
          throw openTransaction(offset, this.#goal)
        await scope.sleep(pollMs - (this.#nowMs % pollMs))
      }
    } finally {
      await importing.catch(() => {})
    }
  }

  /** @param isLast whether the offsets after the last batch are imported too. Otherwise a later batch spans them */
  async #import(logs: LogPair, fetched: FetchOutcome, isLast: boolean): Promise<void> {
    const { progress } = this
    const { batches, startOffset } = fetched
    Object.assign(progress, { sourceStart: startOffset, sourceEnd: fetched.highWatermark })
    const [first, last] = [batches[0], batches.at(-1)]
    const recordsEnd = last === undefined ? progress.targetEnd : nextOffset(last, 0)
    const endOffset = isLast ? fetched.nextOffset : recordsEnd
    const expired = progress.targetEnd > 0 ? Math.min(startOffset, endOffset) - progress.targetEnd : 0
    const gapEnd = first === undefined ? endOffset : baseOffset(first, 0)
    while (gapEnd - progress.targetEnd > importedOffsetsMax / 2)
      await this.#append(logs, [], progress.targetEnd + importedOffsetsMax / 2)
    const topicHash = topicHashOf(logs.source.topicId)
    for (const bytes of batches) stampOrigin(bytes, topicHash)
    await this.#append(logs, batches, endOffset)
    progress.expiredOffsets += Math.max(0, expired)
    progress.copiedRecords += sumOf(batches, (bytes) => recordCount(bytes, 0))
    progress.copiedBytes += sizeOf(batches)
    if (!isLast || !this.#follow) this.#enter('copying')
  }

  async #append({ target }: LogPair, records: readonly Buffer[], endOffset: number): Promise<void> {
    const { sourceStart, targetEnd: expectedEnd } = this.progress
    const logStartOffset = Math.max(0, Math.min(sourceStart, endOffset))
    if (endOffset === expectedEnd && logStartOffset <= this.#targetStart) return
    await this.#context.importer.import(target, { expectedEnd, endOffset, logStartOffset, records })
    this.progress.targetEnd = endOffset
    this.#targetStart = Math.max(this.#targetStart, logStartOffset)
    this.#retries.progressed()
  }

  /**
   * Whether offsets that compaction has removed may have held the tombstone of a copied record. Compaction keeps a
   * tombstone for `delete.retention.ms` after it has removed the records before it, so a recent copy is safe.
   */
  async #mayLackTombstone(fetchedMs: number): Promise<boolean> {
    if (fetchedMs < this.#nextComparisonMs) return false
    const { isCompacted, tombstoneMs } = await this.#context.source.cleanup(this.progress.topic)
    return isCompacted && this.#nowMs - this.#completeMs >= tombstoneMs
  }

  /** The copy stays before the hole until this has succeeded, so that a later run finds the same problem. */
  async #compareContents(): Promise<void> {
    this.#enter('verifying')
    await this.#context.comparisons.run(async () => {
      const startMs = this.#nowMs
      await compareContents(await openLogs(this.#context, this.progress))
      this.#completeMs = startMs
      this.#nextComparisonMs = this.#nowMs + Math.max(pollMs, comparisonSpacing * (this.#nowMs - startMs))
    })
  }
}
