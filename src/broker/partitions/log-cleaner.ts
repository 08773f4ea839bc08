/**
 * Compacts the logs of topics with `cleanup.policy=compact`, one at a time, the dirtiest first. Every replica
 * does this for itself, but removes tombstones and markers only below its removal offset (removal-offsets.ts).
 * compaction-pace.ts decides how fast it works.
 * @source org.apache.kafka.storage.internals.log.LogCleanerManager#grabFilthiestCompactedLog
 */

import { Faulted, OutOfResources, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { MemoryUse } from '../../config/memory-budget.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { WorkerThread } from '../../io/worker-thread.ts'
import type { Clock } from '../../io/world.ts'
import type { CompactionBacklog, CompactionLimits, MalformedBatches } from '../../log/compaction/options.ts'
import type { AgedSegment } from '../../log/segment/summary.ts'
import { describeHolders } from '../../protocol/compaction-holders.ts'
import type { RecompressionOutcome, RecompressionTask } from '../../records/recompression-thread.ts'
import type { SpaceState } from '../../replica/replica-space.ts'
import { HorizonClock } from '../clocks/horizon-clock.ts'
import { isAgeInDoubt, type PartitionTime } from '../clocks/segment-ages.ts'
import { compactionDeadlineMs } from './compaction-pace.ts'
import { CompactionPacer, type CompactionPacerOptions } from './compaction-pacer.ts'
import type { CompactionTotals } from './compaction-totals.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import { isInternalTopic } from './internal-topics.ts'
import type { Partition } from './partition.ts'
import type { RemovalOffsets } from './removal-offsets.ts'

export type RecompressionThread = Pick<WorkerThread<RecompressionTask, RecompressionOutcome>, 'run' | 'close'>

export interface LogCleanerOptions extends CompactionPacerOptions {
  readonly clock: Clock
  readonly timeOf: (partition: Partition) => PartitionTime
  readonly loopBudget: Pick<LoopBudget, 'nextTurn' | 'yieldIfSpent'>
  readonly settings: Settings
  /** The memory that this process may use. */
  readonly memoryBytes: number
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly removalOffsets: Pick<RemovalOffsets, 'of'>
  /** Absent: large batches are compressed on the event loop, too. */
  readonly recompressionThread?: RecompressionThread | undefined
  readonly onEvent: (event: BrokerEvent) => void
}

/** The part of a log that is not compacted yet, including the segments that compaction may not touch now. */
interface DirtyLog {
  readonly partition: Partition
  readonly isDue: boolean
  readonly dirtyRatio: number
  readonly bytes: number
  /** The `compactionDeadlineMs`, by the monotonic clock. */
  readonly deadlineMs: number
}

/** The delay before a failed compaction of a partition is retried. */
const retryMs = 300_000
/** After a shortage of disk space or descriptors, the delay is this many times `log.cleaner.backoff.ms`. */
const shortageBackoffs = 4
/**
 * On a full disk, the active segment is rolled so that it can be compacted, but only if it has at least this size. The
 * roll itself uses a few disk blocks.
 */
const urgentRollBytesMin = 16_384
/** The throttle accumulates shorter delays, because a timer for each would cost more than the delay itself. */
const pauseMsMin = 10

export class LogCleaner extends BackgroundLoop {
  readonly #options: LogCleanerOptions
  readonly #pacer: CompactionPacer
  readonly #rounds = new Semaphore(1)
  /**
   * The partitions whose compaction has failed, each with the monotonic time of the next attempt. If the disk fills up
   * before that time, compaction is retried at once. The retry may succeed because, on a full disk, compaction may use
   * the space that the broker has set aside for emergencies. The repair of a damaged log ends the wait too.
   */
  readonly #failed = new Map<
    Partition,
    { readonly retryAtMs: number; readonly space: SpaceState; readonly needsRepair: boolean }
  >()
  /** The partitions that keep expired tombstones or markers, and whether that has been reported. */
  readonly #held = new Map<Partition, boolean>()
  /** The offset of the malformed batch that was reported last, so that later rounds do not report it again. */
  readonly #reportedMalformed = new WeakMap<Partition, number>()
  readonly #horizonClocks = new WeakMap<Partition, HorizonClock>()
  #keyMapBytes = 0
  #bytesRemoved = 0
  #recordsRemoved = 0
  #dirtyRatioMax = 0
  /** The monotonic time at which the I/O so far would end at `log.cleaner.io.max.bytes.per.second`. */
  #busyUntilMs = 0

  constructor(options: LogCleanerOptions) {
    super(options.clock)
    this.#options = options
    this.#pacer = new CompactionPacer(options, this.scope)
  }

  override start(): void {
    if (this.#options.settings.get('log.cleaner.enable')) super.start()
  }

  override async stop(): Promise<void> {
    await super.stop()
    this.#options.recompressionThread?.close()
  }

  get totals(): CompactionTotals {
    return {
      bytesRemoved: this.#bytesRemoved,
      recordsRemoved: this.#recordsRemoved,
      failedPartitions: this.#failed.size,
      heldPartitions: this.#held.size,
      dirtyRatioMax: this.#dirtyRatioMax,
    }
  }

  /** Runs one round over the logs that are due, after the one in progress. Resolves with whether any was compacted. */
  async cleanDue(): Promise<boolean> {
    return this.#options.settings.get('log.cleaner.enable') && (await this.#rounds.run(() => this.#round()))
  }

  protected async runRound(): Promise<void> {
    const backoffMs = () => Math.max(1, this.#options.settings.get('log.cleaner.backoff.ms'))
    if (!(await this.cleanDue())) await this.scope.sleepUntilChanged(backoffMs(), backoffMs)
  }

  async #round(): Promise<boolean> {
    const logs = await this.#findDirty()
    const due = logs.filter(({ isDue }) => isDue).sort((one, other) => other.dirtyRatio - one.dirtyRatio)
    // A log that becomes due has to wait for this round too, so its deadline counts. One that is late but not due is
    // held back by an open transaction or by `min.compaction.lag.ms`, so speed would not help it.
    const nowMs = this.#options.clock.monotonic()
    const waiting = new Set(
      logs
        .filter(({ isDue, deadlineMs }) => isDue || deadlineMs > nowMs)
        .sort((one, other) => one.deadlineMs - other.deadlineMs),
    )
    this.#pacer.beginRound(logs.reduce((sum, { bytes }) => sum + bytes, 0))
    let hasCleaned = false
    // Compact every due partition once before looking again, so that a busy topic cannot starve the others.
    for (const log of due) {
      const { partition } = log
      const [earliest = log] = waiting
      this.#pacer.deadlineMs = earliest.deadlineMs
      const isDue = !this.scope.isCancelled && !partition.isClosed && partition.settings.isCompacted
      if (isDue && (await this.#clean(partition))) hasCleaned = true
      waiting.delete(log)
    }
    if (!hasCleaned) this.#pacer.caughtUp()
    return hasCleaned
  }

  async #findDirty(): Promise<DirtyLog[]> {
    const { loopBudget, partitions } = this.#options
    const open = new Set(partitions.all())
    for (const partition of this.#failed.keys()) if (!open.has(partition)) this.#failed.delete(partition)
    for (const partition of this.#held.keys())
      if (!open.has(partition) || !partition.settings.isCompacted) this.#held.delete(partition)
    const logs: DirtyLog[] = []
    this.#dirtyRatioMax = 0
    for (const partition of open) {
      await loopBudget.yieldIfSpent()
      const log = this.#inspect(partition)
      if (log !== null) logs.push(log)
    }
    return logs
  }

  /** Returns null for a log that needs no compaction, or cannot be compacted now. */
  #inspect(partition: Partition): DirtyLog | null {
    const { clock } = this.#options
    const { settings, replica, topic } = partition
    // Internal topics are never compacted, whatever the broker's default policy: they are trimmed below their images.
    if (isInternalTopic(topic.name)) return null
    if (!settings.isCompacted || partition.isClosed || replica.fault !== null) return null
    const failed = this.#failed.get(partition)
    const isWaiting =
      failed?.space === replica.space.state &&
      (!failed.needsRepair || replica.maintenance.needsRepair) &&
      clock.monotonic() < failed.retryAtMs
    if (replica.log.fault !== null || isWaiting) return null
    try {
      // When disk space is short, roll the active segment so that its records can be compacted too.
      const isUrgent = replica.space.state !== 'available'
      const activeBytes = replica.log.segmentSummaries.at(-1)?.bytes ?? 0
      replica.maintenance.maybeRoll(isUrgent && activeBytes >= urgentRollBytesMin ? replica.log.end : 0)
      const time = this.#options.timeOf(partition)
      this.#observeHorizons(partition, time)
      const backlog = replica.log.compactionBacklog(compactionLimitsOf(partition, settings, time))
      this.#dirtyRatioMax = Math.max(this.#dirtyRatioMax, backlog.dirtyRatio)
      const isReleased = (backlog.heldOffset ?? Infinity) < this.#options.removalOffsets.of(partition).offset
      this.#noteHeld(partition, backlog)
      const isDue = backlog.dirtyRatio > 0 && (isUrgent || isCompactionDue(backlog, settings, time.latestMs))
      const { cleanOffset, segmentSummaries } = replica.log
      const dirty = segmentSummaries.filter(({ endOffset }) => endOffset > cleanOffset)
      if (dirty[0] === undefined && !isDue && !isReleased) return null
      const dirtyMs = dirty[0] === undefined ? 0 : time.latestMs - time.aged(dirty[0]).firstAppendMs
      return {
        partition,
        isDue: isDue || isReleased,
        dirtyRatio: backlog.dirtyRatio,
        bytes: dirty.reduce((sum, { bytes }) => sum + bytes, 0),
        deadlineMs: compactionDeadlineMs(clock.monotonic() - dirtyMs, settings.maxCompactionLagMs),
      }
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#compactionFailed(partition, error)
      return null
    }
  }

  #observeHorizons(partition: Partition, time: PartitionTime): HorizonClock {
    const horizonClock = this.#horizonClocks.get(partition) ?? new HorizonClock()
    this.#horizonClocks.set(partition, horizonClock)
    horizonClock.observe(time, partition.lastStableOffset, partition.settings.deleteRetentionMs)
    return horizonClock
  }

  /**
   * Warns once about brokers that hold back removal, unless they are only waiting for their next compaction or for a
   * reassignment.
   */
  #noteHeld(partition: Partition, { heldOffset }: CompactionBacklog): void {
    if (heldOffset === undefined) {
      this.#held.delete(partition)
      return
    }
    const { removalOffsets, onEvent } = this.#options
    const holders = removalOffsets
      .of(partition)
      .heldBy.filter(({ reason }) => reason !== 'compaction' && reason !== 'reassignment')
    const wasReported = this.#held.get(partition) === true
    this.#held.set(partition, holders.length > 0)
    if (wasReported || holders.length === 0) return
    onEvent({
      level: 'warn',
      event: 'log.compaction.held',
      message:
        `${partition.name} keeps expired tombstones and transaction markers from offset ${heldOffset} on, ` +
        `because ${describeHolders(holders)}. They take disk space until every replica has compacted its log: ` +
        'restore or upgrade the broker, or reassign the partition',
      partition: partition.name,
    })
  }

  get memoryUse(): MemoryUse {
    return {
      bytes: this.#keyMapBytes,
      bytesMax: this.#options.settings.bufferShare('compaction keys', this.#options.memoryBytes),
    }
  }

  /** Runs one round of compaction on a partition. Resolves with whether anything was compacted. */
  async #clean(partition: Partition): Promise<boolean> {
    const { clock, recompressionThread, onEvent } = this.#options
    const { name, replica } = partition
    const startMs = clock.monotonic()
    const { deleteRetentionMs } = partition.settings
    const time = this.#options.timeOf(partition)
    const expiryTimeOf = this.#observeHorizons(partition, time).expiryTimes(time, deleteRetentionMs)
    try {
      // The round applies the markers of transactions, which may lie above the clean offset.
      replica.storeHighWatermark()
      const { bytesBefore, bytesAfter, recordsRemoved, malformed } = await replica.maintenance.compact({
        ...compactionLimitsOf(partition, partition.settings, time),
        nowMs: time.latestMs,
        expiryTimeOf,
        deleteRetentionMs,
        removalOffset: this.#options.removalOffsets.of(partition).offset,
        keyMapBytesMax: this.memoryUse.bytesMax,
        onKeyMap: (bytes) => {
          this.#keyMapBytes = bytes
        },
        budget: this.#pacer,
        thread: recompressionThread,
        throttle: { wait: (bytes) => this.#throttle(bytes) },
      })
      this.#failed.delete(partition)
      if (malformed !== undefined) this.#reportMalformed(partition, malformed)
      if (bytesBefore === 0) return false
      // Count growth as 0. A log can grow, as a delete horizon lengthens timestamps and batches are recompressed.
      this.#bytesRemoved += Math.max(0, bytesBefore - bytesAfter)
      this.#recordsRemoved += recordsRemoved
      onEvent({
        level: 'info',
        event: 'log.compacted',
        message: `${name} is compacted: ${recordsRemoved} records removed, ${bytesBefore} bytes are now ${bytesAfter}`,
        partition: name,
        bytesBefore,
        bytesAfter,
        recordsRemoved,
        ms: Math.round(clock.monotonic() - startMs),
      })
      return true
    } catch (error) {
      // `Refused` means that the partition was closed meanwhile.
      if (!(error instanceof Faulted || error instanceof Refused)) throw error
      if (error instanceof Faulted && !partition.isClosed) this.#compactionFailed(partition, error)
      return false
    } finally {
      this.#keyMapBytes = 0
    }
  }

  #reportMalformed(partition: Partition, { count, offset, detail }: MalformedBatches): void {
    if (this.#reportedMalformed.get(partition) === offset) return
    this.#reportedMalformed.set(partition, offset)
    this.#options.onEvent({
      level: 'warn',
      event: 'log.compaction.malformed',
      message:
        `${partition.name} has ${count} batch(es) whose records cannot be read, the first at offset ${offset} (${detail}). ` +
        'Consumers may fail there. Compaction keeps these batches and all tombstones after them. ' +
        'List them with lograft log verify, and copy the other records to a new topic',
      partition: partition.name,
      offset,
      count,
    })
  }

  #compactionFailed(partition: Partition, fault: Faulted): void {
    const { clock, settings, onEvent } = this.#options
    // Retry sooner after a shortage, because compaction itself frees disk space.
    const shortageMs = Math.min(retryMs, shortageBackoffs * settings.get('log.cleaner.backoff.ms'))
    const delayMs = fault instanceof OutOfResources ? Math.max(1000, shortageMs) : retryMs
    if (fault.source === 'bytes') partition.damaged(fault)
    this.#failed.set(partition, {
      needsRepair: partition.replica.maintenance.needsRepair,
      retryAtMs: clock.monotonic() + delayMs,
      space: partition.replica.space.state,
    })
    onEvent({
      level: fault instanceof OutOfResources ? 'warn' : 'error',
      event: 'log.compaction.failed',
      message:
        `${partition.name} could not be compacted and keeps old records, which use disk space; ` +
        `the broker tries again in ${Math.round(delayMs / 1000)} s: ${fault.description}`,
      partition: partition.name,
    })
  }

  async #throttle(bytes: number): Promise<void> {
    const { clock, settings } = this.#options
    const nowMs = clock.monotonic()
    const rate = () => settings.get('log.cleaner.io.max.bytes.per.second')
    const ms = (bytes * 1000) / rate()
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + ms
    if (this.#busyUntilMs - nowMs < pauseMsMin) return
    await this.scope.sleepUntilChanged(this.#busyUntilMs - nowMs, rate)
    this.#busyUntilMs = Math.min(this.#busyUntilMs, clock.monotonic())
  }
}

/**
 * Whether the uncompacted part of a log exceeds `min.cleanable.dirty.ratio` or `max.compaction.lag.ms`.
 *
 * A transaction marker outlives two rounds. If markers always counted as clean, each round of a log with small
 * transactions would wait longer than the last. So they count only until they can have expired, which keeps the extra
 * rounds `delete.retention.ms` apart.
 */
export function isCompactionDue(
  { dirtyRatio, dirtyRatioWithoutMarkers = dirtyRatio, dirtySinceMs }: CompactionBacklog,
  settings: TopicSettings,
  nowMs: number,
): boolean {
  const dirtyMs = nowMs - (dirtySinceMs ?? nowMs)
  const ratio = dirtyMs >= settings.deleteRetentionMs ? dirtyRatioWithoutMarkers : dirtyRatio
  return dirtyMs > settings.maxCompactionLagMs || ratio > settings.minCleanableDirtyRatio
}

export function compactionLimitsOf(
  { lastStableOffset }: Partition,
  { minCompactionLagMs }: TopicSettings,
  { aged }: PartitionTime,
): CompactionLimits {
  return { boundOffset: lastStableOffset, minLagMs: minCompactionLagMs, aged }
}

/**
 * Returns a function that tells whether a segment is compacted, or what it waits for, by the rules of the cleaner. That
 * function returns null for a topic that is not compacted.
 * @throws Faulted
 */
export function compactionStatus(
  partition: Partition,
  settings: TopicSettings,
  { time, isEnabled }: { readonly time: PartitionTime; readonly isEnabled: boolean },
): (segment: AgedSegment) => string | null {
  const { log, highWatermark } = partition.replica
  if (!settings.isCompacted) return () => null
  const nowMs = time.latestMs
  const limits = compactionLimitsOf(partition, settings, time)
  const { from, end } = log.compactionRange(limits)
  const due = isCompactionDue(log.compactionBacklog(limits), settings, nowMs)
    ? 'due'
    : 'min.cleanable.dirty.ratio'
  const active = log.segmentSummaries.at(-1)
  return (segment) => {
    if (segment.endOffset <= from) return 'compacted'
    if (!isEnabled) return 'log.cleaner.enable'
    if (segment.endOffset <= end) return due
    if (segment.endOffset > highWatermark) return 'high watermark'
    if (segment.endOffset > limits.boundOffset) return 'open transaction'
    const isYoung = nowMs - segment.lastAppendMs < limits.minLagMs
    if (isYoung) return 'min.compaction.lag.ms'
    if (limits.minLagMs > 0 && isAgeInDoubt(segment, nowMs) && segment.agreedAgeMs < limits.minLagMs)
      return 'clocks'
    return segment.endOffset === active?.endOffset ? 'active segment' : 'earlier segment'
  }
}
