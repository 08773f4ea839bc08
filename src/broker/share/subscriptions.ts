/** Stores a share group's start position in each topic when it subscribes, and serves `startCalls`. */

import { Refused } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { deadLetterConfigOf, type ShareConfig, type ShareOffsetReset } from '../../config/group-settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import type { ShareHeartbeatCommand } from '../../machines/groups/modern/commands.ts'
import { checkSubscription, joinEpoch, subscriptionOf } from '../../machines/groups/modern/member.ts'
import {
  type LogOffsets,
  type PartitionStart,
  unknownOffsets,
} from '../../machines/groups/modern/start-positions.ts'
import { startCalls } from '../../protocol/peer/start-calls.ts'
import { topicNameLengthMax } from '../../protocol/topic-name.ts'
import { askLeaders, type LeaderCaller } from '../cluster/ask-leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Controller } from '../controller/controller.ts'
import type { Coordinators } from '../groups/coordinators.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { isQueueOf } from '../partitions/queue-limit.ts'

export interface SubscriptionsOptions extends LeaderCaller {
  readonly image: Readonly<ClusterState>
  readonly calls: Pick<PeerCalls, 'call' | 'leaderOrSelf' | 'serve'>
  readonly coordinators: Pick<Coordinators, 'forGroup' | 'readGroupStarts'>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly controller: Pick<Controller, 'catchUp'>
}

/** What a joining member asks for in a topic: 'earliest' or 'latest'; '' for nothing. */
type AskedReset = (topic: string) => string

/** How long a first subscription waits for the controller, and then for leaders, as those of a new topic. */
const waitMsMax = 1000
const retryMs = 100

export class Subscriptions {
  readonly #options: SubscriptionsOptions
  readonly #scope: TaskScope

  constructor(options: SubscriptionsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    const { calls, coordinators, partitions } = options
    calls.serve(startCalls.offsets, ({ queries }) => ({
      results: queries.flatMap(({ topicId, index }, at) => {
        const partition = partitions.get(topicId, index)
        if (partition?.isReady !== true || partition.refusal(-1) !== null) return []
        const { start: logStart, lastStableOffset, highWatermark, replica } = partition
        return { at, logStart, lastStableOffset, highWatermark, leaderEpoch: replica.epoch }
      }),
    }))
    calls.serve(startCalls.position, async (request) => {
      const coordinator = coordinators.forGroup(request.groupId)
      const start = await coordinator.execute({ type: 'readStartPosition', ...request })
      return { starts: start === null ? [] : [start] }
    })
    calls.serve(startCalls.groupStarts, async ({ queries }) => {
      const results = queries.map(async (query, at) => {
        try {
          return { at, starts: await coordinators.readGroupStarts(query.index, query) }
        } catch (error) {
          if (!(error instanceof Refused)) throw error
          return []
        }
      })
      return { results: (await Promise.all(results)).flat() }
    })
  }

  /**
   * Runs before the heartbeat is executed, so that nobody sees a member whose topics have no start position. Members
   * that joined below feature level 6 get theirs at their next heartbeat.
   * @throws Refused
   */
  async beforeHeartbeat(heartbeat: ShareHeartbeatCommand, askedReset: AskedReset): Promise<void> {
    const { groupId, memberId, memberEpoch, topics } = heartbeat
    if (memberEpoch < joinEpoch) return
    const subscription = topics === null ? null : subscriptionOf(topics, '')
    if (subscription !== null) checkSubscription(subscription)
    const member = this.#groupOf(groupId)?.members.get(memberId)
    if (memberEpoch === joinEpoch) await this.subscribe(groupId, subscription?.topics ?? [], askedReset)
    else if (member !== undefined)
      await this.subscribe(groupId, (subscription ?? member.profile.subscription).topics)
  }

  /** Returns a test for the topics in which nothing has chosen the group's start: no config, and no earlier member. */
  async unchosenStarts(groupId: string, topics: readonly string[]): Promise<(topic: string) => boolean> {
    const isUnchosen = (topic: string): boolean =>
      this.#options.image.groupConfigs.get(groupId)?.has('share.auto.offset.reset') !== true &&
      !this.#groupOf(groupId)?.startPositions.get(topic)?.offsetReset
    // The config may have been set through a different broker a moment ago.
    if (topics.some(isUnchosen)) await this.#catchUp()
    return isUnchosen
  }

  /**
   * Refuses a worker whose failed jobs are known to be discarded. The worker of a queue may start before `createQueue`,
   * while the topic is missing or was auto-created by a job.
   * @throws Refused INVALID_CONFIG
   */
  async checkDeadLetters(groupId: string, topics: readonly string[]): Promise<void> {
    const { image } = this.#options
    const discards = (): boolean => {
      const namesake = image.topics.byName(groupId)
      const mayBecomeQueue =
        topics.includes(groupId) &&
        (namesake === undefined || (namesake.isAutoCreated === true && !isQueueOf(namesake, groupId)))
      return deadLetterConfigOf(image.groupConfigs.get(groupId)) === null && !mayBecomeQueue
    }
    if (discards() && (await this.#catchUp()) && discards())
      throw new Refused('INVALID_CONFIG', 'the group has no dead-letter topic')
  }

  /** Stores start positions for those of the topics that have none. @throws Refused */
  async subscribe(
    groupId: string,
    topics: Iterable<string>,
    askedReset: AskedReset = () => '',
  ): Promise<void> {
    const { image, clock, coordinators } = this.#options
    const stored = this.#groupOf(groupId)?.startPositions
    const names = [...topics].filter((topic) => {
      const position = stored?.get(topic)
      if (position === undefined) return topic.length <= topicNameLengthMax
      const offsetReset = askedReset(topic)
      return offsetReset !== '' && offsetReset !== position.offsetReset
    })
    if (names.length === 0) return
    const timeMs = Math.floor(clock.now())
    // A topic that this broker does not know yet would count as a later one, and its old records would be delivered.
    if (names.some((name) => image.topics.byName(name) === undefined)) await this.#catchUp()
    const existing = await this.#offsetsOf(names.flatMap((name) => image.topics.byName(name) ?? []))
    const positions = names.map((topic) => ({
      topic,
      timeMs,
      offsetReset: askedReset(topic),
      ...(existing.get(topic) ?? { topicId: zeroUuid, partitions: [] }),
    }))
    await coordinators.forGroup(groupId).execute({ type: 'storeStartPositions', groupId, positions })
  }

  /** Refuses the subscriptions that are waiting for leaders. */
  close(): void {
    this.#scope.cancel()
  }

  #groupOf(groupId: string) {
    return this.#options.coordinators.forGroup(groupId).query(({ groups }) => groups.get(groupId)?.modern)
  }

  /** Resolves with whether the image is current. */
  async #catchUp(): Promise<boolean> {
    const { clock, controller } = this.#options
    try {
      return await withTimeout(
        clock,
        controller.catchUp().then(() => true),
        waitMsMax,
        () => false,
      )
    } catch (error) {
      // Workers must be able to join without a controller.
      if (!(error instanceof Refused)) throw error
      return false
    }
  }

  /** The offsets of all partitions by topic name, as far as their leaders respond in time. */
  async #offsetsOf(topics: readonly Topic[]) {
    const { clock } = this.#options
    const found = new Map(
      topics.map(({ name, id, placements }) => [
        name,
        { topicId: id, partitions: placements.map((): LogOffsets => unknownOffsets) },
      ]),
    )
    let missing = [...found.values()].flatMap(({ topicId, partitions }) =>
      partitions.map((_, index) => ({ topicId, index, partitions })),
    )
    for (const deadlineMs = clock.monotonic() + waitMsMax; ;) {
      const responses = await askLeaders(this.#options, startCalls.offsets, missing)
      missing = []
      for (const [query, result] of responses) {
        if (result === undefined) {
          missing.push(query)
          continue
        }
        const { at: _, ...offsets } = result
        query.partitions[query.index] = offsets
      }
      if (missing.length === 0 || clock.monotonic() >= deadlineMs) return found
      await this.#scope.sleep(retryMs)
      if (this.#scope.isCancelled) throw new Refused('NOT_COORDINATOR', 'the broker is stopping')
    }
  }
}

/** What a member, the queue or the group's configuration says about the start. */
export function chosenResetOf(
  groupId: string,
  config: ShareConfig,
  topic: Topic,
  start: PartitionStart | null,
): ShareOffsetReset | null {
  const asked = start?.offsetReset
  if (asked === 'earliest' || asked === 'latest') return asked
  return isQueueOf(topic, groupId) ? 'earliest' : config.autoOffsetReset
}

/**
 * A job that precedes `createQueue` auto-creates the topic, and a worker may precede that call too. The start is final,
 * so it has to suit the queue that the topic may become.
 */
export function defaultResetOf(groupId: string, topic: Topic): ShareOffsetReset {
  return topic.name === groupId && topic.isAutoCreated === true ? 'earliest' : 'latest'
}

/** The first offset that a group must get, by the offsets at its subscription. A duration may move it further back. */
export function subscribedOffsetOf(
  start: LogOffsets,
  offsetReset: ShareOffsetReset,
  { isolationLevel }: Pick<ShareConfig, 'isolationLevel'>,
): number {
  if (offsetReset === 'earliest') return start.logStart
  return isolationLevel === 'read_committed' ? start.lastStableOffset : start.highWatermark
}
