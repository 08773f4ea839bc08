/**
 * Applies retention by time and size: advances the log start of the partitions that this broker leads. A partition with
 * prompt retention is checked after each change and at its next deadline, and all are checked once in every
 * `log.retention.check.interval.ms`. The logs of machines are trimmed below their images instead
 * (executor/image-writer.ts). The same checks clean the producer states, on followers too.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { noticeMsOf } from '../../config/retention-schedule.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import type { SegmentSummary } from '../../log/log.ts'
import {
  decideRetention,
  isRemoved,
  isUnfinished,
  type RetentionLimits,
  retentionStart,
  segmentsOfBothTiers,
} from '../../log/retention.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import type { AgreedClock } from '../clocks/agreed-clock.ts'
import { type PartitionTime, SegmentAges } from '../clocks/segment-ages.ts'
import type { Present } from '../clocks/time-range.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { isInternalTopic } from '../partitions/internal-topics.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import type { Partition, PartitionWatcher } from '../partitions/partition.ts'
import { hasHold, unfinishedFrom } from '../partitions/queue-limit.ts'
import type { QueueHolds } from '../share/queue-holds.ts'
import { DeadlineQueue } from './deadline-queue.ts'
import { ListedOffsets, overdueStart } from './listed-offsets.ts'
import { type RetentionPlan, untilExpiryMs } from './outlook.ts'

export interface RetentionOptions {
  readonly clock: Clock
  readonly agreedClock: Pick<AgreedClock, 'rangeOf' | 'reportJump' | 'onChanged'>
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'all' | 'onConfigured'>
  readonly queueHolds: Pick<QueueHolds, 'checkFinished' | 'refresh'>
  /** Makes the leader of a tiered partition remove expired objects, and list those of its first index object. */
  readonly maintainObjects: (partition: Partition) => void
  readonly isOutOfSpace: (nodeId: number) => boolean
  readonly onEvent: (event: BrokerEvent) => void
}

/** What retention keeps about one replica. */
interface Watched extends PartitionWatcher {
  readonly partition: Partition
  readonly ages: SegmentAges
  /** null until an offset is listed, so that followers spend no memory. */
  listed: ListedOffsets | null
  /** The last epoch in which this replica has applied retention as the leader. */
  ledEpoch: number
  /** Whether the last check has postponed a deletion for a listed offset. */
  isSpared: boolean
  /** Whether a check is about to follow a change. */
  isChanged: boolean
  /** The deletion in progress. */
  deletion: Promise<unknown> | null
}

const unlimited: RetentionLimits = { retentionMs: Infinity, retentionBytes: Infinity }
/** The delay of a check that no change announces: after a refusal, and while an index object or unfinished jobs come first. */
const retryMs = 1000

export class Retention extends BackgroundLoop {
  readonly #options: RetentionOptions
  readonly #limitEvents: EventLimiter<BrokerEvent>
  readonly #watched = new Map<Partition, Watched>()
  readonly #checks: DeadlineQueue<Watched>
  #nextSweepMs = 0
  #isStarted = false

  constructor(options: RetentionOptions) {
    super(options.clock)
    this.#options = options
    this.#limitEvents = limitEvents(options)
    this.#checks = new DeadlineQueue(options.clock, this.scope, async (watched) => {
      await options.loopBudget.yieldIfSpent()
      await this.#check(watched, watched.partition.settings.actsAtDeadlines)
    })
    options.partitions.onConfigured((partition) => this.#watch(partition))
    options.agreedClock.onChanged = () => this.#allChanged()
  }

  /** No partition is checked before this, so that checks do not delay the start of the broker. */
  override start(): void {
    super.start()
    this.#isStarted = true
    this.#allChanged()
  }

  /**
   * Decides for each segment or object of a partition whether retention removes it. The schema registry's topic is exempt
   * from the limits, even from those that it inherits from the brokers.
   * @param segments those of both tiers, in which index objects may be replaced by what they list
   * @param laterBytes see `decideRetention`
   */
  decide(
    partition: Partition,
    settings: TopicSettings = partition.settings,
    segments: readonly SegmentSummary[] = segmentsOfBothTiers(partition.replica.log),
    laterBytes = 0,
  ): RetentionPlan {
    const effective = partition.topic.name === schemasTopicName ? unlimited : settings
    const { latestMs: nowMs, aged } = this.timeOf(partition)
    const { highWatermark, lastStableOffset } = partition
    const from = unfinishedFrom(partition, settings)
    const hold = settings.keepsDeadLetters ? { pendingFrom: from } : { unfinishedFrom: from }
    const ends = { highWatermark, lastStableOffset, ...hold }
    return {
      nowMs,
      limits: effective,
      ends,
      decisions: decideRetention(segments.map(aged), effective, nowMs, ends, laterBytes),
    }
  }

  /**
   * Returns the earliest offset for ListOffsets, which is the log start offset once the deletions that are due are
   * done. Retention spares that offset for the notice period.
   */
  listStart(partition: Partition): number {
    const watched = this.#watched.get(partition)
    if (watched === undefined || !partition.settings.actsAtDeadlines) return partition.start
    const start = retentionStart(this.#decideFromOldest(partition).decisions, partition.start)
    this.#spare(watched, start)
    return start
  }

  /** Whether records that are due for deletion stay because their offset was listed. */
  isSpared(partition: Partition): boolean {
    return this.#watched.get(partition)?.isSpared ?? false
  }

  /** Returns the current time and the segment ages of a partition. Compaction uses the same ages as retention. */
  timeOf(partition: Partition): PartitionTime {
    const ages = this.#watched.get(partition)?.ages ?? new SegmentAges()
    const present = this.#presentOf(partition)
    return { ...present, aged: (segment) => ages.of(segment, present) }
  }

  /** The time until the first periodic check that is at least `delayMs` away. */
  untilSweepMs(delayMs: number): number {
    const intervalMs = this.#options.settings.get('log.retention.check.interval.ms')
    const nextMs = Math.max(0, Math.round(this.#nextSweepMs - this.#options.clock.monotonic()))
    return nextMs + Math.ceil(Math.max(0, delayMs - nextMs) / intervalMs) * intervalMs
  }

  protected async runRound(): Promise<void> {
    const intervalMs = this.#options.settings.get('log.retention.check.interval.ms')
    this.#nextSweepMs = this.#options.clock.monotonic() + intervalMs
    await this.scope.sleep(intervalMs)
    await this.sweep()
  }

  /**
   * Applies retention to one partition at a time, so that it takes little disk bandwidth from clients.
   * @param options.endsNotices whether listed offsets are forgotten, for a caller that has skipped time
   */
  async sweep({ endsNotices = false } = {}): Promise<void> {
    for (const partition of this.#options.partitions.all()) {
      await this.#options.loopBudget.yieldIfSpent()
      if (this.scope.isCancelled) return
      await this.#cleanProducers(partition)
      const watched = this.#watched.get(partition)
      if (watched === undefined || !isServing(partition)) continue
      this.#checkProducers(partition)
      // The check that has started a deletion also handles its failure.
      if (watched.deletion !== null) await Promise.allSettled([watched.deletion])
      if (endsNotices) {
        watched.listed = null
        watched.ledEpoch = partition.replica.epoch
        if (partition.settings.keepsDeadLetters) await this.#options.queueHolds.refresh([partition])
      }
      await this.#check(watched, true)
    }
  }

  #watch(partition: Partition): void {
    if (isInternalTopic(partition.topic.name)) return
    const known = this.#watched.get(partition)
    const watched: Watched = known ?? {
      partition,
      ages: new SegmentAges(),
      listed: null,
      ledEpoch: -1,
      isSpared: false,
      isChanged: false,
      deletion: null,
      partitionChanged: () => this.#changed(watched),
    }
    this.#watched.set(partition, watched)
    this.#changed(watched)
  }

  #allChanged(): void {
    for (const watched of this.#watched.values()) this.#changed(watched)
  }

  /** Schedules a retention check, and stops listening to the partition's commits until that check has run. */
  #changed(watched: Watched): void {
    if (watched.isChanged || !this.#isStarted) return
    watched.isChanged = true
    watched.partition.unwatch(watched)
    this.#checks.set(watched, 0)
  }

  /**
   * Only the leader deletes, but followers track the ages of their segments too. A segment that a wrong clock has dated
   * in the future ages from its first sighting, and that age would otherwise start again at each failover.
   */
  async #check(watched: Watched, mayDelete: boolean): Promise<void> {
    const { partition, ages } = watched
    watched.isChanged = false
    partition.watch(watched)
    this.#checks.set(watched, Infinity)
    if (partition.isClosed) this.#watched.delete(partition)
    if (partition.isClosed || this.scope.isCancelled || watched.deletion !== null) return
    const { replica, settings } = partition
    // Neither deletions nor a shutdown wait for the cleaning, which ends when its log closes.
    void this.#cleanProducers(partition)
    ages.observe(segmentsOfBothTiers(replica.log), partition.highWatermark, this.#presentOf(partition))
    try {
      // Close the segment that a snapshot has cut, so that the next snapshot can delete it.
      if (settings.hasPromptRetention && settings.keepsSnapshots)
        replica.maintenance.maybeRoll(partition.start)
      if (mayDelete && isServing(partition)) await this.#apply(watched)
    } catch (error) {
      // The partition was deleted, or another broker is about to lead it.
      if (error instanceof Refused) return this.#checks.set(watched, retryMs)
      if (!(error instanceof Faulted)) throw error
      this.#options.onEvent({
        level: 'error',
        event: 'retention.failed',
        message: `old records of ${partition.name} use disk space, because they could not be removed: ${error.message}`,
        partition: partition.name,
      })
    }
  }

  async #apply(watched: Watched): Promise<void> {
    const { agreedClock, maintainObjects } = this.#options
    const { partition } = watched
    const { log, maintenance } = partition.replica
    maintenance.maybeRoll()
    const plan = this.#decideFromOldest(partition)
    if (plan.decisions.some(({ heldBy }) => heldBy === 'clocks')) agreedClock.reportJump()
    const due = Math.max(retentionStart(plan.decisions, partition.start), startInsideSegment(partition, plan))
    const to = Math.min(due, this.#sparedFrom(watched, plan))
    watched.isSpared = to < due
    if (to > partition.start) return await this.#delete(watched, to)
    if (!partition.settings.actsAtDeadlines) return
    // An index object has the age of its newest records, so it hides the deadline of its oldest.
    const isHidden = log.manifest.entries[0]?.kind === 'index'
    if (isHidden) maintainObjects(partition)
    const isPolled = isHidden || isUnfinished(plan.decisions[0])
    // A notice period also ends when a disk fills up, which no change of the partition announces.
    const untilDueMs = watched.isSpared ? 0 : untilExpiryMs(plan)
    this.#checks.set(watched, Math.min(untilDueMs, isPolled ? retryMs : Infinity))
  }

  #spare(watched: Watched, offset: number): void {
    watched.listed ??= new ListedOffsets()
    const noticeMs = noticeMsOf(watched.partition.settings.retentionMs)
    watched.listed.add(offset, this.#options.clock.monotonic(), noticeMs)
  }

  /** The offset at which a deletion stops for the sake of listed offsets; Infinity if nothing stops it. */
  #sparedFrom(watched: Watched, plan: RetentionPlan): number {
    const { start, settings, replica } = watched.partition
    const { log, epoch } = replica
    if (!settings.actsAtDeadlines) return Infinity
    // An earlier leader may have listed the log start offset just before this one was elected.
    if (watched.ledEpoch !== epoch && start < log.end && log.epochOf(start) < epoch)
      this.#spare(watched, start)
    watched.ledEpoch = epoch
    if (replica.space.isShort || replica.voters.some(this.#options.isOutOfSpace)) return Infinity
    const listed = watched.listed?.lowest(this.#options.clock.monotonic()) ?? Infinity
    return Math.max(start, listed, overdueStart(plan, settings.halvesSegments ? log.segmentBytesMax : 0))
  }

  /** Segments are deleted oldest first. If the oldest is kept, the plan therefore covers that segment alone. */
  #decideFromOldest(partition: Partition): RetentionPlan {
    const segments = segmentsOfBothTiers(partition.replica.log)
    const laterBytes = segments.reduce((sum, { bytes }) => sum + bytes, 0) - (segments[0]?.bytes ?? 0)
    const plan = this.decide(partition, partition.settings, segments.slice(0, 1), laterBytes)
    return plan.decisions.some(isRemoved) ? this.decide(partition) : plan
  }

  async #delete(watched: Watched, to: number): Promise<void> {
    const { partition } = watched
    const { name, start: from } = partition
    watched.deletion = this.#advanceLogStart(partition, to).finally(() => (watched.deletion = null))
    await watched.deletion
    this.#changed(watched)
    if (partition.settings.actsAtDeadlines) this.#options.maintainObjects(partition)
    this.#options.onEvent({
      level: 'info',
      event: 'retention.start.raised',
      message: `records [${from}, ${to}) of ${name} were deleted by retention`,
      partition: name,
      from,
      to,
    })
  }

  async #advanceLogStart(partition: Partition, to: number): Promise<void> {
    if (hasHold(partition.settings)) await this.#options.queueHolds.checkFinished(partition, to)
    await partition.replica.advanceLogStart(to)
  }

  #presentOf({ replica }: Partition): Present {
    const { earliestMs, latestMs } = this.#options.agreedClock.rangeOf(replica.membership.voters)
    return { earliestMs, latestMs, monotonicMs: this.#options.clock.monotonic() }
  }

  /** Warns when a partition is at its limit of producer states. The log itself does the eviction. */
  #checkProducers({ name, replica }: Partition): void {
    const producersMax = this.#options.settings.get('lograft.partition.producers.max')
    if (replica.log.producers.size < producersMax) return
    this.#limitEvents.reportLimited('', {
      level: 'warn',
      event: 'producers.limit',
      message:
        `${name} holds the state of ${producersMax} producers, which is lograft.partition.producers.max. The least ` +
        'recently used ones expire early, and a retry by one of them would not be recognized as a duplicate. Raise ' +
        'the limit, or lower producer.id.expiration.ms',
      partition: name,
    })
  }

  #cleanProducers({ replica }: Partition): Promise<void> {
    return replica.maintenance.cleanProducers(replica.highWatermark)
  }
}

/**
 * Breaks a deadlock on full disks. An expired segment is normally deleted only when all its records are committed. But
 * committing the last records may need the very space that the deletion would free.
 * @returns the offset up to which records can be deleted anyway; 0 if no expired segment is blocked in this way
 */
function startInsideSegment(partition: Partition, { decisions }: RetentionPlan): number {
  const isBlocked =
    partition.replica.space.lacksMajority && decisions.some(({ heldBy }) => heldBy === 'high watermark')
  return isBlocked ? Math.min(partition.lastStableOffset, unfinishedFrom(partition) ?? Infinity) : 0
}

function isServing({ replica, isBeingRestored }: Partition): boolean {
  return replica.isServing && replica.fault === null && replica.log.fault === null && !isBeingRestored
}
