/**
 * Copies one partition. Each attempt verifies the target's log and continues at its end. The same code therefore
 * handles a restart, a failover, a concurrent copier, and retention in the source.
 */

import type { TopicPartition } from '../../../../client/client.ts'
import { sizeOf } from '../../../base/bytes.ts'
import { sumOf } from '../../../base/sum.ts'
import { importedMarkersMax, importedOffsetsMax } from '../../../protocol/apis/import-records.ts'
import { baseOffset, nextOffset, recordCount } from '../../../records/batch.ts'
import type { HiddenRange } from '../../../records/gaps.ts'
import { openTransaction } from './compare-partition.ts'
import { compareContents, type LogPair } from './compare-records.ts'
import { type CopyContext, openLogs, Retries } from './copy-context.ts'
import { type FetchOutcome, responseBytesMax } from './fetcher.ts'
import { hasSourceLostState } from './lost-states.ts'
import { stampOrigin, topicHashOf } from './origin.ts'
import { type CopyProblem, needing, type PartitionProgress } from './reports.ts'
import { verifyCopy } from './verify-copy.ts'

/** The polling interval for partitions that have caught up. All such partitions are fetched at the same time. */
const pollMs = 250
/** In `--follow` mode, how often an idle partition checks whether another writer has changed the target. */
const targetCheckMs = 1000
/** How long an open transaction in the source may hold the copy back before that is a problem. */
const transactionWaitMs = 10_000
/** In `--follow` mode, a partition counts as caught up for this long after the source's end offset was last read. */
const staleMs = 3000
/** The longest pauses of `--follow` after a refused request, and after a difference, whose check may read both logs. */
const failurePauseMsMax = 5000
const differencePauseMsMax = 600_000

export class PartitionMirror {
  readonly progress: { -readonly [Name in keyof PartitionProgress]: PartitionProgress[Name] }
  readonly finished: Promise<void>
  readonly #context: CopyContext
  readonly #retries: Retries
  readonly #follow: boolean
  /** How often the copy has stopped since it last caught up. */
  #stops = 0
  #targetTopicId: string | null = null
  /** The offset at which a one-time copy stops: the lowest end offset that was seen in the source. */
  #goal = Infinity
  #targetStart = 0
  #fetchOffset = 0
  /** The write to the target that is in progress. When it resolves, the records below `#fetchOffset` are copied. */
  #importing = Promise.resolve()
  /** When the target last had every tombstone of the source, in monotonic milliseconds. */
  #completeMs = -Infinity
  /** Whether the copy has skipped compacted offsets that may have held a tombstone. It is reset on catching up. */
  #hasPassedHole = false

  constructor(context: CopyContext, { topic, partition }: TopicPartition, follow: boolean) {
    this.#context = context
    this.#follow = follow
    this.#retries = new Retries(context, follow ? Infinity : context.source.cluster.settings.callTimeoutMs)
    const unknown = {
      sourceTopicId: null,
      targetTopicId: null,
      sourceStart: -1,
      sourceEnd: -1,
      targetEnd: -1,
    }
    const counts = { copiedRecords: 0, copiedBytes: 0, expiredOffsets: 0 }
    this.progress = { topic, partition, state: 'verifying', problem: null, ...unknown, ...counts }
    // An abort leaves the progress in its last state.
    this.finished = this.#run().catch(() => {})
  }

  report(): PartitionProgress {
    const { state } = this.progress
    const isStale = this.#follow && state === 'caught-up' && this.#nowMs - this.#completeMs > staleMs
    return { ...this.progress, state: isStale ? 'stale' : state }
  }

  /** Runs a finished one-time copy again if `deletableEnd` now allows a deletion that it has left out. */
  async copyDeletions(): Promise<void> {
    const deletableEnd = this.#context.deletableEnd(this.progress) ?? 0
    if (this.progress.state === 'caught-up' && deletableEnd > this.#targetStart) await this.#run()
  }

  async #run(): Promise<void> {
    for (;;) {
      const problem = await this.#retries.run(
        () => this.#attempt(),
        (cause) => this.#enter('retrying', cause),
      )
      if (problem !== null) this.#enter('stopped', problem)
      else if (!this.#follow) this.#enter('caught-up')
      if (!this.#follow) return
      if (problem !== null) await this.#backOff(problem)
    }
  }

  /** Waits before the next attempt, but only until the target's topic is re-created, which fixes most differences. */
  async #backOff({ kind }: CopyProblem): Promise<void> {
    const { scope, metadata } = this.#context.target.cluster
    const pauseMsMax = kind === 'failed' ? failurePauseMsMax : differencePauseMsMax
    const endMs = this.#nowMs + Math.min(targetCheckMs * 2 ** this.#stops++, pauseMsMax)
    while (this.#nowMs < endMs) {
      await scope.sleep(targetCheckMs)
      const topic = await metadata.topic(this.progress.topic).catch(() => null)
      if (topic !== null && topic.topicId !== this.#targetTopicId) return
    }
  }

  get #nowMs(): number {
    return this.#context.source.cluster.clock.monotonic()
  }

  #enter(state: PartitionProgress['state'], problem: PartitionProgress['problem'] = null): void {
    Object.assign(this.progress, { state, problem })
  }

  /** @param blockedMs for how long an open transaction has hidden the next records. Short transactions are normal */
  #enterAtEnd(blockedMs: number): void {
    if (blockedMs < transactionWaitMs) this.#enter(blockedMs < 2 * pollMs ? 'caught-up' : 'copying')
    else this.#enter('retrying', openTransaction(this.#fetchOffset, this.progress.sourceEnd))
  }

  /**
   * Checks that the target's log matches the source's log, then copies the missing records. In `--follow` mode, this
   * method returns only if another writer changes the target's log.
   */
  async #attempt(): Promise<void> {
    const { progress } = this
    const logs = await openLogs(this.#context, progress)
    const { source, target } = logs
    this.#targetTopicId = target.topicId
    await this.#context.verifications.run(() => verifyCopy(logs))
    Object.assign(progress, { sourceTopicId: source.topicId, targetTopicId: target.topicId })
    if (target.end > progress.targetEnd) this.#retries.progressed()
    Object.assign(progress, { sourceStart: source.start, sourceEnd: source.end, targetEnd: target.end })
    this.#targetStart = target.start
    if (Math.max(source.start, target.start) >= target.end) this.#completeMs = this.#nowMs
    if (!this.#follow) this.#goal = Math.min(this.#goal, source.end)
    this.#fetchOffset = Math.max(target.end, source.start)
    try {
      await this.#copy(logs)
    } finally {
      await this.#importing.catch(() => {})
      this.#importing = Promise.resolve()
    }
  }

  async #copy(logs: LogPair): Promise<void> {
    const { scope, settings } = this.#context.source.cluster
    let [advancedMs, checkedMs, unblockedMs] = [this.#nowMs, this.#nowMs, this.#nowMs]
    for (;;) {
      const [offset, fetchedMs] = [this.#fetchOffset, this.#nowMs]
      const step = await this.#step(logs)
      if (step === 'may-lack-tombstone') {
        // Compaction left a gap in the source's offsets, and may have removed a tombstone there. Compare both logs
        // before copying past the gap, so that a restarted migration meets the same gap and finds the same problem.
        await this.#compareContents()
        this.#hasPassedHole = true
      }
      if (this.#fetchOffset > offset) advancedMs = this.#nowMs
      if (step !== 'at-end') continue
      await this.#importing
      // Compare again, because the source may have removed more tombstones since the first comparison.
      if (this.#hasPassedHole || (await this.#resumesCompacted())) await this.#compareContents()
      this.#hasPassedHole = false
      if (this.#fetchOffset >= this.#goal) return
      this.#completeMs = fetchedMs
      this.#retries.progressed()
      this.#stops = 0
      if (this.#fetchOffset >= this.progress.sourceEnd) unblockedMs = this.#nowMs
      if (this.#follow) this.#enterAtEnd(this.#nowMs - Math.max(advancedMs, unblockedMs))
      else if (this.#nowMs - advancedMs >= Math.min(transactionWaitMs, settings.callTimeoutMs))
        throw openTransaction(this.#fetchOffset, this.#goal)
      await scope.sleep(pollMs - (this.#nowMs % pollMs))
      // Ask for the target's end offset, to detect another writer. A write to the target would detect that too, but an
      // idle partition writes nothing.
      if (!this.#follow || this.#nowMs - Math.max(advancedMs, checkedMs) < targetCheckMs) continue
      if ((await logs.target.client.endOf(logs.target)) !== this.progress.targetEnd) return
      checkedMs = this.#nowMs
    }
  }

  /**
   * Fetches the next records from the source while the previous records are still being written to the target. Then
   * starts writing the new records. The fetch response is never stored in a field, so that an idle partition keeps no
   * records in memory.
   */
  async #step(logs: LogPair): Promise<'has-more' | 'at-end' | 'may-lack-tombstone'> {
    const fetching = this.#context.fetcher.fetch(logs.source, this.#fetchOffset, responseBytesMax)
    const fetched = await needing('source', 'Read', fetching)
    try {
      await this.#importing
      if (fetched.hasHole && (await this.#mayLackTombstone())) return 'may-lack-tombstone'
      const isLast = fetched.nextOffset >= Math.min(fetched.readableEnd, this.#goal)
      this.#fetchOffset = fetched.nextOffset
      this.#importing = this.#import(logs, fetched, isLast)
      return isLast ? 'at-end' : 'has-more'
    } finally {
      void this.#importing.then(fetched.release, fetched.release)
    }
  }

  /**
   * Writes the fetched batches to the target, at their original offsets.
   * @param isLast whether the fetch reached the end of the records to copy. If so, the target's end offset also skips
   * any offsets without records after the last batch
   */
  async #import(logs: LogPair, fetched: FetchOutcome, isLast: boolean): Promise<void> {
    const { progress } = this
    const { batches, startOffset } = fetched
    Object.assign(progress, { sourceStart: startOffset, sourceEnd: fetched.highWatermark })
    const [first, last] = [batches[0], batches.at(-1)]
    const recordsEnd = last === undefined ? progress.targetEnd : nextOffset(last, 0)
    const hidden = fetched.hidden.length > 0 && (await this.#keepsEveryEvent()) ? fetched.hidden : []
    const endOffset = isLast ? fetched.nextOffset : Math.max(recordsEnd, hidden.at(-1)?.end ?? 0)
    const expired = progress.targetEnd > 0 ? Math.min(startOffset, endOffset) - progress.targetEnd : 0
    const gapEnd = Math.min(
      first === undefined ? endOffset : baseOffset(first, 0),
      hidden[0]?.from ?? Infinity,
    )
    while (gapEnd - progress.targetEnd > importedOffsetsMax / 2)
      await this.#append(logs, [], progress.targetEnd + importedOffsetsMax / 2)
    this.#context.onBatches(logs.source, batches)
    const topicHash = topicHashOf(logs.source.topicId)
    for (const bytes of batches) stampOrigin(bytes, topicHash)
    for (const part of splitImport(hidden, endOffset)) {
      const own = batches.filter(
        (bytes) => baseOffset(bytes, 0) >= progress.targetEnd && baseOffset(bytes, 0) < part.endOffset,
      )
      await this.#append(logs, own, part.endOffset, part.hidden)
    }
    progress.expiredOffsets += Math.max(0, expired)
    progress.copiedRecords += sumOf(batches, (bytes) => recordCount(bytes, 0))
    progress.copiedBytes += sizeOf(batches)
    if (!isLast || !this.#follow) this.#enter('copying')
  }

  async #append(
    { target }: LogPair,
    records: readonly Buffer[],
    endOffset: number,
    hidden: readonly HiddenRange[] = [],
  ): Promise<void> {
    const { sourceStart, targetEnd: expectedEnd } = this.progress
    const start = (await this.#leavesTrimToSnapshot()) ? this.#targetStart : sourceStart
    const deletableEnd = this.#context.deletableEnd(this.progress)
    const isEmpty = this.#targetStart >= expectedEnd
    const limit = isEmpty && deletableEnd !== null ? Infinity : (deletableEnd ?? 0)
    const wantedStart = Math.min(start, endOffset, limit)
    const logStartOffset = wantedStart > this.#targetStart ? wantedStart : 0
    if (endOffset === expectedEnd && logStartOffset <= this.#targetStart) return
    const part = { expectedEnd, endOffset, logStartOffset, records, hidden }
    await needing('target', 'Write and Delete', this.#context.importer.import(target, part))
    this.progress.targetEnd = endOffset
    this.#targetStart = Math.max(this.#targetStart, logStartOffset)
    this.#retries.progressed()
  }

  /** Whether tables and snapshot consumers may fold the topic's events. They stop at an empty offset. */
  async #keepsEveryEvent(): Promise<boolean> {
    const { isCompacted, retentionMs, retentionBytes } = await this.#context.source.cleanup(
      this.progress.topic,
    )
    return !isCompacted && Math.min(retentionMs, retentionBytes) === Infinity
  }

  /**
   * Whether the target must keep records that the source has replaced with a snapshot. Deleting them before that
   * snapshot is copied would lose data on a failover to the target. A single run copies the snapshot right afterwards,
   * so it keeps them only if the source has lost that snapshot.
   */
  async #leavesTrimToSnapshot(): Promise<boolean> {
    const { topic, sourceStart, targetEnd } = this.progress
    if (sourceStart <= this.#targetStart || targetEnd === 0) return false
    if (!(await this.#context.source.cleanup(topic)).keepsSnapshots) return false
    return (
      (this.#follow && sourceStart <= targetEnd) || (await hasSourceLostState(this.#context, this.progress))
    )
  }

  /**
   * Whether compaction in the source may have removed a tombstone before it was copied. That is impossible if the copy
   * had caught up within the last `delete.retention.ms`, because tombstones are kept for that long.
   */
  async #mayLackTombstone(): Promise<boolean> {
    if (this.#hasPassedHole) return false
    const { isCompacted, tombstoneMs } = await this.#context.source.cleanup(this.progress.topic)
    return isCompacted && this.#nowMs - this.#completeMs >= tombstoneMs
  }

  /**
   * Whether `--follow` is resuming the copy of a compacted partition, and has not caught up before. The earlier run may
   * have missed a tombstone, so the caller must compare the source's log with the target's log. Without `--follow`, the
   * migration always ends with that comparison.
   */
  async #resumesCompacted(): Promise<boolean> {
    if (!this.#follow || this.#completeMs > -Infinity) return false
    return (await this.#context.source.cleanup(this.progress.topic)).isCompacted
  }

  async #compareContents(): Promise<void> {
    const context = this.#context
    if (this.progress.state !== 'stopped') this.#enter('verifying')
    await context.comparisons.run(async () => compareContents(await openLogs(context, this.progress)))
  }
}

/** Divides an import into consecutive ones, each with at most `importedMarkersMax` hidden offsets. */
function* splitImport(
  ranges: readonly HiddenRange[],
  endOffset: number,
): Generator<{ hidden: HiddenRange[]; endOffset: number }> {
  let hidden: HiddenRange[] = []
  let count = 0
  for (const range of ranges) {
    for (let { from } = range; from < range.end;) {
      const end = Math.min(range.end, from + importedMarkersMax - count)
      hidden.push({ from, end })
      count += end - from
      from = end
      if (count < importedMarkersMax) continue
      yield { hidden, endOffset: end }
      hidden = []
      count = 0
    }
  }
  yield { hidden, endOffset }
}
