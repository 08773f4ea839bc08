/**
 * Tells the partitions of declared queues that this broker leads where their unfinished jobs begin, which holds back
 * retention and limits producers (partitions/queue-limit.ts). A delivery reports each committed write. The group's
 * coordinator is asked as well, for a new leader, and because an operator can reset or delete the group.
 * The partitions of dead-letter topics learn in the same way where their pending records begin.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { Alarm } from '../../io/alarm.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import { jobCalls } from '../../protocol/peer/job-calls.ts'
import { startCalls } from '../../protocol/peer/start-calls.ts'
import { ReplayMarks, replayGroupOf } from '../../protocol/replay-marks.ts'
import { askLeaders, type LeaderCaller } from '../cluster/ask-leaders.ts'
import { groupPartition } from '../groups/coordinators.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import { hasHold, isAtQueueLimit, knowsQueueStart, unfinishedFrom } from '../partitions/queue-limit.ts'
import { intactEndOf } from './state-loader.ts'

export interface QueueHoldsOptions extends LeaderCaller {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'onConfigured'>
  readonly onEvent: (event: BrokerEvent) => void
}

const refreshMs = 1000
/** The pause while a leader does not know the start of its queue, and may have to turn producers away. */
const retryMs = 100

export class QueueHolds {
  readonly #options: QueueHoldsOptions
  readonly #scope: TaskScope
  readonly #alarm: Alarm
  readonly #events: EventLimiter<BrokerEvent>
  readonly #queues = new Set<Partition>()
  #isRefreshing = false

  constructor(options: QueueHoldsOptions) {
    const { clock, onEvent } = options
    this.#options = options
    this.#scope = new TaskScope(clock)
    this.#alarm = new Alarm(clock, this.#scope, () => this.#scope.spawn(() => this.#runRound()))
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: 60_000 })
    options.partitions.onConfigured((partition) => this.#watch(partition))
  }

  /**
   * Confirms that the records below `end` may be deleted, since the group may have been reset a moment ago.
   * @throws Refused
   */
  async checkFinished(partition: Partition, end: number): Promise<void> {
    const isFresh = await this.refresh([partition])
    if (!isFresh || unfinishedFrom(partition) < end)
      throw new Refused(
        'COORDINATOR_NOT_AVAILABLE',
        `${partition.name} may have unfinished records below ${end}`,
      )
  }

  close(): void {
    this.#scope.cancel()
  }

  #watch(partition: Partition): void {
    if (!hasHold(partition.settings) || this.#queues.has(partition)) return
    const watcher = {
      partitionChanged: (): void => {
        if (partition.isClosed || !hasHold(partition.settings)) {
          this.#queues.delete(partition)
          partition.unwatch(watcher)
          partition.queueStart = null
        } else if (partition.isReady && !knowsQueueStart(partition)) this.#schedule(0)
      },
    }
    this.#queues.add(partition)
    partition.watch(watcher)
    watcher.partitionChanged()
  }

  #schedule(delayMs: number): void {
    if (!this.#isRefreshing) this.#alarm.setBy(this.#options.clock.monotonic() + delayMs)
  }

  #led(): Partition[] {
    return [...this.#queues].filter(({ isReady }) => isReady)
  }

  async #runRound(): Promise<void> {
    this.#isRefreshing = true
    await this.refresh(this.#led())
    this.#isRefreshing = false
    const led = this.#led()
    for (const partition of led)
      if (knowsQueueStart(partition) && isAtQueueLimit(partition)) this.#reportFull(partition)
    if (led.length > 0) this.#schedule(led.every(knowsQueueStart) ? refreshMs : retryMs)
  }

  /** Resolves with whether every coordinator has responded. */
  async refresh(partitions: readonly Partition[]): Promise<boolean> {
    const groups = this.#options.image.topics.byName(groupsTopicName)
    // Dead-letter topics are usually empty, and then need no call.
    const isEmptyDeadLetterLog = ({ settings, start, highWatermark }: Partition) =>
      settings.keepsDeadLetters && start === highWatermark
    const asked =
      groups === undefined ? [] : partitions.filter((partition) => !isEmptyDeadLetterLog(partition))
    for (const partition of partitions)
      if (groups === undefined || isEmptyDeadLetterLog(partition))
        partition.queueStart = { leaderEpoch: partition.replica.epoch, offset: partition.start }
    if (groups === undefined) return true
    const areFresh = await Promise.all([
      this.#refreshQueues(
        groups,
        asked.filter(({ settings }) => settings.isQueue),
      ),
      this.#refreshDeadLetters(
        groups,
        asked.filter(({ settings }) => settings.keepsDeadLetters),
      ),
    ])
    return areFresh.every(Boolean)
  }

  async #refreshQueues(groups: Topic, partitions: readonly Partition[]): Promise<boolean> {
    const queries = partitions.map((partition) => {
      const { topic, index } = partition
      return {
        ...queryOf(groups, topic.name, partition),
        groupId: topic.name,
        partitions: [{ topic: topic.name, topicId: topic.id, index }],
      }
    })
    const responses = await askLeaders(this.#options, startCalls.groupStarts, queries)
    return storeStarts(responses, (partition, { starts: [stored] }) =>
      stored === undefined ? 0 : Math.min(stored.offset, intactEndOf(partition, stored)),
    )
  }

  async #refreshDeadLetters(groups: Topic, partitions: readonly Partition[]): Promise<boolean> {
    const queries = partitions.map((partition) => {
      const topic = partition.topic.name
      return { ...queryOf(groups, replayGroupOf(topic), partition), topic }
    })
    const responses = await askLeaders(this.#options, jobCalls.replayMarks, queries)
    return storeStarts(responses, (partition, result) => {
      const stored = result.partitions.find(({ index }) => index === partition.index)
      const intact = stored && { ...stored, offset: Math.min(stored.offset, intactEndOf(partition, stored)) }
      return ReplayMarks.of(intact).firstPendingFrom(partition.start)
    })
  }

  #reportFull(partition: Partition): void {
    const { name, topic, settings } = partition
    this.#events.reportLimited(name, {
      level: 'warn',
      event: 'queue.full',
      message:
        `${name} refuses producers: it holds ${settings.retentionBytes} bytes (retention.bytes) from its oldest ` +
        `unfinished job on, which is at offset ${Math.max(partition.start, unfinishedFrom(partition))}. Add workers, or ` +
        'raise the limit. A delayed job keeps all later ones on disk, so give long delays a queue of their own',
      partition: name,
      groupId: topic.name,
    })
  }
}

/** Addresses the coordinator of a group, and remembers the partition's state at the time of the call. */
function queryOf(groups: Topic, groupId: string, partition: Partition) {
  const { replica, queueStart } = partition
  return {
    topicId: groups.id,
    index: groupPartition(groupId, groups.placements.length),
    asked: { partition, leaderEpoch: replica.epoch, queueStart },
  }
}

/** Returns whether every query has a result. */
function storeStarts<Result>(
  responses: readonly (readonly [ReturnType<typeof queryOf>, Result | undefined])[],
  offsetOf: (partition: Partition, result: Result) => number,
): boolean {
  for (const [{ asked }, result] of responses) {
    const { partition, leaderEpoch, queueStart } = asked
    if (result === undefined || !partition.isReady || partition.replica.epoch !== leaderEpoch) continue
    // What a delivery has reported during the call is at least as new as the response.
    if (
      partition.settings.keepsDeadLetters ||
      partition.queueStart === queueStart ||
      !knowsQueueStart(partition)
    )
      partition.queueStart = { leaderEpoch, offset: offsetOf(partition, result) }
  }
  return responses.every(([, result]) => result !== undefined)
}
