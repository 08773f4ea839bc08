/**
 * Gets offsets from the broker that knows them, which may be this one: the bounds of a log from the leader of its
 * partition, and a committed offset from the coordinator of its group.
 */
import { Refused } from '../../base/errors.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { Coordinators } from '../groups/coordinators.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import type { LostOffsets } from './lost-offsets.ts'
import { proposedStartOf } from './settled-log.ts'
import type { TieredSnapshots } from './tiered-snapshots.ts'

export interface PeerOffsetsOptions {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly coordinators: Pick<Coordinators, 'fetchOffsets' | 'partitionOf'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call' | 'callLeader'>
  readonly lostOffsets: Pick<LostOffsets, 'maybeSkip'>
  readonly tieredSnapshots: Pick<TieredSnapshots, 'limitLogStart'>
}

export interface PartitionOffsets {
  readonly logStart: number
  readonly lastStableOffset: number
  readonly highWatermark: number
}

/**
 * A fencing token for trims. A call that has timed out, or comes from a deposed leader, may arrive after the snapshot on
 * which it relies was discarded. So the leader of the records carries out only the trim with its latest fence.
 */
export interface TrimFence {
  /** The leader epoch of the partition with the records. */
  readonly epoch: number
  readonly serial: number
}

export type GroupOffsets = ReturnType<typeof reportCalls.groups.decodeResponse>['groups'][number]

export class PeerOffsets {
  readonly #options: PeerOffsetsOptions
  /** The serial of each partition's latest fence. */
  readonly #serials = new WeakMap<Partition, number>()

  constructor(options: PeerOffsetsOptions) {
    this.#options = options
    const { calls } = options
    calls.serve(peerCalls.partitionOffsets, async (id) => offsetsOf(await this.#confirmed(id)))
    calls.serve(peerCalls.fencedLogStart, ({ offset, fence, ...id }) => this.#advanceHere(id, offset, fence))
    calls.serve(peerCalls.fenceTrims, ({ newestSnapshot, ...id }) => this.#fenceHere(id, newestSnapshot))
    calls.serve(peerCalls.replicaLogStart, async ({ topicId, index, epoch }) => {
      const partition = options.partitions.get(topicId, index)
      // A replica in an earlier epoch may still carry out the trim of a deposed leader.
      if (partition === undefined || partition.replica.epoch < epoch)
        throw new Refused('NOT_LEADER_OR_FOLLOWER')
      return { logStart: proposedStartOf(partition) }
    })
    calls.serve(peerCalls.committedOffset, async ({ groupId, topic, index }) => ({
      offset: await this.#committedHere(groupId, topic, index),
    }))
  }

  /** @throws Refused NOT_LEADER_OR_FOLLOWER and others while the leader is not known or not reached */
  async of(id: PartitionId): Promise<PartitionOffsets> {
    return await this.#options.calls.callLeader(id, peerCalls.partitionOffsets, id)
  }

  /**
   * Advances the log start of a partition to `offset`, at most to the last stable offset. Resolves with the log start.
   * @throws Refused as above
   */
  async advanceLogStart(id: PartitionId, offset: number, fence: TrimFence): Promise<number> {
    const { calls } = this.#options
    const { logStart } = await calls.callLeader(id, peerCalls.fencedLogStart, { ...id, offset, fence })
    return logStart
  }

  /** Resolves with a new fence, and a log start that no trim with an earlier fence can pass. @throws Refused as above */
  fenceTrims(
    id: PartitionId,
    newestSnapshot: number,
  ): Promise<{ fence: TrimFence; logStart: number; brokers: readonly number[] }> {
    return this.#options.calls.callLeader(id, peerCalls.fenceTrims, { ...id, newestSnapshot })
  }

  /**
   * Like `fenceTrims`, but resolves with the highest log start of all replicas, and the brokers that have not told theirs.
   * On full disks a replica trims before the commit, so it may be ahead of a later leader.
   */
  async fenceReplicas(
    id: PartitionId,
    newestSnapshot: number,
  ): Promise<{ logStart: number; unreached: number[] }> {
    const { fence, logStart, brokers } = await this.fenceTrims(id, newestSnapshot)
    const startAt = async (broker: number): Promise<number> => {
      try {
        return (
          await this.#options.calls.call(broker, peerCalls.replicaLogStart, { ...id, epoch: fence.epoch })
        ).logStart
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        return -1
      }
    }
    const starts = await Promise.all(brokers.map(startAt))
    return {
      logStart: Math.max(logStart, ...starts),
      unreached: brokers.filter((_, at) => starts[at] === -1),
    }
  }

  /** The offset that a group has committed for a partition; -1 for none. @throws Refused as above */
  async committed(groupId: string, topic: string, index: number): Promise<number> {
    const { image, calls, coordinators } = this.#options
    const groups = image.topics.byName(groupsTopicName)
    if (groups === undefined) return -1
    const coordinator = { topicId: groups.id, index: coordinators.partitionOf(groupId) }
    return (await calls.callLeader(coordinator, peerCalls.committedOffset, { groupId, topic, index })).offset
  }

  /** Leaves out the groups whose coordinator is loading or does not respond. */
  async groupsOfSnapshottedTopics(): Promise<GroupOffsets[]> {
    const { image, calls } = this.#options
    const topicIds = [...image.topics.all()]
      .filter(({ name }) => image.topics.byName(snapshotsTopicOf(name)) !== undefined)
      .map(({ id }) => id)
    const groupsAt = async (broker: number): Promise<readonly GroupOffsets[]> => {
      try {
        return (await calls.call(broker, reportCalls.groups, { topicIds, groupId: null })).groups
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        return []
      }
    }
    return (await Promise.all([...image.brokers.keys()].map(groupsAt))).flat()
  }

  async #confirmed({ topicId, index }: PartitionId): Promise<Partition> {
    const partition = this.#options.partitions.get(topicId, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    // Confirm the leadership, because a deposed leader has an outdated high watermark.
    await partition.replica.confirmLeadership()
    return partition
  }

  async #fenceHere(id: PartitionId, newestSnapshot: number) {
    const partition = await this.#confirmed(id)
    this.#options.lostOffsets.maybeSkip(partition, newestSnapshot)
    const serial = (this.#serials.get(partition) ?? 0) + 1
    this.#serials.set(partition, serial)
    const brokers = partition.replica.replicationStatus().map((status) => status.id)
    return {
      fence: { epoch: partition.replica.epoch, serial },
      logStart: proposedStartOf(partition),
      brokers,
    }
  }

  #isLatest(partition: Partition, fence: TrimFence): boolean {
    return fence.epoch === partition.replica.epoch && fence.serial === this.#serials.get(partition)
  }

  async #advanceHere(id: PartitionId, wanted: number, fence: TrimFence): Promise<PartitionOffsets> {
    const partition = await this.#confirmed(id)
    this.#options.lostOffsets.maybeSkip(partition, wanted)
    const offset = await this.#options.tieredSnapshots.limitLogStart(partition, wanted)
    if (partition.isClosed || !this.#isLatest(partition, fence)) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    const { cleanupPolicy, keepsSnapshots } = partition.settings
    // Check the policy again, because the caller's image may not show a recent change yet.
    if (offset > partition.start && !keepsSnapshots) {
      throw new Refused('POLICY_VIOLATION', `cleanup.policy of ${partition.name} is ${cleanupPolicy}`)
    }
    await partition.deleteRecords(Math.min(offset, partition.lastStableOffset))
    return offsetsOf(partition)
  }

  async #committedHere(groupId: string, topic: string, index: number): Promise<number> {
    const { topics } = await this.#options.coordinators.fetchOffsets({
      groupId,
      topics: [{ name: topic, partitions: [index] }],
      requireStable: false,
    })
    return topics[0]?.partitions[0]?.offset ?? -1
  }
}

function offsetsOf({ start, lastStableOffset, highWatermark }: Partition): PartitionOffsets {
  return { logStart: start, lastStableOffset, highWatermark }
}
