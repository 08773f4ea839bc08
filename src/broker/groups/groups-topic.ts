/**
 * Runs a groups machine on each partition of the internal topic __consumer_offsets that is open here, leader
 * or follower.
 */

import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { groupConfigOf } from '../../config/group-settings.ts'
import type { Settings } from '../../config/settings.ts'
import { listItems } from '../../config/values.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import { withTimeout } from '../../io/waiting.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { Growth } from '../../machines/footprint.ts'
import type { GroupVolatile } from '../../machines/groups/apply.ts'
import type { GroupChange } from '../../machines/groups/changes.ts'
import type { GroupCommand, GroupReplies, TopicIdentity } from '../../machines/groups/commands.ts'
import { type GroupsMachine, groupsMachine } from '../../machines/groups/groups.ts'
import { type GroupSettings, groupSettingDefaults } from '../../machines/groups/settings.ts'
import type { GroupsState } from '../../machines/groups/state.ts'
import { topicsWithOffsets } from '../../machines/groups/topics.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import { MachineTopic, type MachineTopicOptions } from '../partitions/machine-topic.ts'
import type { Partition } from '../partitions/partition.ts'
import { type ClusterMetadata, forgetDeletedTopics } from './deleted-topics.ts'
import type { GroupEviction } from './group-eviction.ts'
import type { GroupExecutor } from './group-executor.ts'
import type { OffsetsAhead } from './offsets-ahead.ts'

export type GroupsTopicOptions = MachineTopicOptions &
  ClusterMetadata & {
    readonly offsetsAhead: Pick<OffsetsAhead, 'check'>
    readonly eviction: Pick<GroupEviction, 'start' | 'noteGrowth'>
  }

/**
 * How long a topic deletion or a shutdown waits for the coordinators. The wait is bounded because they commit nothing
 * on a full disk, and deleting topics is how an operator frees disk space.
 */
const commitWaitMs = 2000

export class GroupsTopic extends MachineTopic<
  GroupsState,
  GroupCommand,
  GroupChange,
  GroupVolatile,
  GroupReplies
> {
  readonly #options: GroupsTopicOptions
  readonly #events: EventLimiter<BrokerEvent>
  #settings = groupSettingDefaults
  /** The executors that already have a listener for the limit on groups. */
  readonly #followed = new WeakSet<GroupExecutor>()

  constructor(options: GroupsTopicOptions) {
    super(options)
    this.#options = options
    this.#events = limitEvents(options)
  }

  protected override createMachine(partitions: number): GroupsMachine {
    const settings = groupSettings(this.#options.settings, partitions)
    this.#settings = settings
    const { image } = this.#options
    return groupsMachine(settings, {
      topics: image.topics,
      hasSpace: () => this.#options.space.allowance('registration') > 0,
      keepsForgottenTopics: () => isEnabled(image, 'forgottenTopics'),
      pinnedGroups: () =>
        new Set(
          [...image.topics.all()].flatMap(({ configs }) =>
            listItems(configs.get('lograft.snapshot.pin.groups') ?? ''),
          ),
        ),
      timingOf: (groupId, type) =>
        groupConfigOf(this.#options.settings, image.groupConfigs.get(groupId))[type],
    })
  }

  /** Removes the committed offsets of a deleted topic from the groups that are coordinated here. */
  async forgetTopic({ name, id }: Topic): Promise<void> {
    const topics = [id, zeroUuid].map((topicId) => ({ name, topicId }))
    await this.#reportKept(() => this.#forgetTopics(topics))
  }

  /**
   * Resolves when everything that the coordinators have decided is committed.
   * @throws Refused when one of them fails or times out
   */
  async settle(): Promise<void> {
    // Send a command that changes nothing: its reply follows those of all earlier commands.
    await this.#forgetTopics([])
  }

  /** Removes the offsets of deleted topics, in case the previous coordinator failed just as a topic was deleted. */
  protected override serves(executor: GroupExecutor, partition: Partition): void {
    this.#options.offsetsAhead.check(executor, partition)
    if (this.#settings.offsetsRetentionMs === null) this.#options.eviction.start()
    if (!this.#followed.has(executor)) {
      this.#followed.add(executor)
      executor.onApplied((_, { groups }) => {
        if (executor.isReady && groups.size >= this.#settings.groupsMax) this.#reportLimit(partition.name)
      })
    }
    void this.#reportKept(() =>
      forgetDeletedTopics(executor, executor.query(topicsWithOffsets), this.#options),
    )
  }

  protected override grows(executor: GroupExecutor, { bytes, isRequired }: Growth): void {
    const { offsetsRetentionMs, offsetsBytesMax, groupsMax } = this.#settings
    if (offsetsRetentionMs !== null || isRequired === true || bytes <= 0) return
    // Any growth may be a new group.
    this.#options.eviction.noteGrowth(executor, Math.max(bytes / offsetsBytesMax, 1 / groupsMax))
  }

  #reportLimit(partition: string): void {
    this.#events.reportLimited(partition, {
      level: 'warn',
      event: 'groups.limit',
      message:
        `${partition} holds ${this.#settings.groupsMax} groups, its share of lograft.groups.max. New groups there are ` +
        'rejected with POLICY_VIOLATION. Raise the limit, delete unused groups, or set a short offsets.retention.minutes',
      partition,
    })
  }

  /** Sends `forgetTopics` to every coordinator that leads here, even if one of them fails. */
  async #forgetTopics(topics: readonly TopicIdentity[]): Promise<void> {
    const leading = this.executors.filter((executor) => executor?.isReady === true)
    const settled = Promise.allSettled(
      leading.map(async (executor) => {
        await executor?.execute({ type: 'forgetTopics', topics })
      }),
    )
    const outcomes = await withTimeout(this.#options.clock, settled, commitWaitMs, () => {
      throw new Refused('REQUEST_TIMED_OUT', `a write has not been committed within ${commitWaitMs} ms`)
    })
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  async #reportKept(forget: () => Promise<unknown>): Promise<void> {
    try {
      await forget()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      this.#options.onEvent({
        level: 'warn',
        event: 'offsets.kept',
        message: `committed offsets of deleted topics cannot be removed now, and will be before a client reads them: ${error.message}`,
      })
    }
  }
}

function groupSettings(settings: Settings, partitions: number): GroupSettings {
  const hasRetention = settings.describe('offsets.retention.minutes').source !== 'default'
  return {
    ...groupSettingDefaults,
    groupInitialRebalanceDelayMs: settings.get('group.initial.rebalance.delay.ms'),
    groupMinSessionTimeoutMs: settings.get('group.min.session.timeout.ms'),
    groupMaxSessionTimeoutMs: settings.get('group.max.session.timeout.ms'),
    groupMaxSize: settings.get('group.max.size'),
    consumerGroupMaxSize: settings.get('group.consumer.max.size'),
    shareGroupMaxSize: settings.get('group.share.max.size'),
    consumerAssignors: listItems(settings.get('group.consumer.assignors')),
    migrationPolicy: settings.get('group.consumer.migration.policy').toLowerCase(),
    groupsMax: Math.ceil(settings.get('lograft.groups.max') / partitions),
    offsetsRetentionMs: hasRetention ? settings.get('offsets.retention.minutes') * 60_000 : null,
    offsetsBytesMax: settings.heapShare('committed offsets') / partitions,
    offsetsRetentionCheckIntervalMs: settings.get('offsets.retention.check.interval.ms'),
    offsetMetadataMaxBytes: settings.get('offset.metadata.max.bytes'),
  }
}
