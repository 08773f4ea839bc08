/**
 * Finds the coordinator of a group. Groups are spread over the partitions of the internal topic
 * __consumer_offsets, and the leader of a partition coordinates its groups.
 */

import { Refused } from '../../base/errors.ts'
import type { FetchedOffsets, FetchOffsetsCommand } from '../../machines/groups/commands.ts'
import type { GroupStart, NamedPartitionId } from '../../machines/groups/modern/start-positions.ts'
import type { ShareReplies } from '../../machines/share-state/commands.ts'
import type { ClusterController } from '../controller/cluster-controller.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import { type ClusterMetadata, forgetDeletedTopics } from './deleted-topics.ts'
import type { GroupExecutor } from './group-executor.ts'
import type { GroupsTopic } from './groups-topic.ts'
import { PendingHeartbeats } from './pending-heartbeats.ts'
import { TargetAssignments } from './target-assignments.ts'

export interface CoordinatorsOptions extends ClusterMetadata {
  readonly groups: Pick<GroupsTopic, 'executors'>
  readonly controller: Pick<ClusterController, 'ensureGroupsTopic'>
  readonly partitions: Pick<HostedPartitions, 'get'>
}

export class Coordinators {
  readonly targets: TargetAssignments
  readonly heartbeats = new PendingHeartbeats()
  readonly #options: CoordinatorsOptions

  constructor(options: CoordinatorsOptions) {
    this.#options = options
    this.targets = new TargetAssignments(options)
  }

  /** Creates the groups' topic if there is none. @throws Refused COORDINATOR_NOT_AVAILABLE when that fails */
  async ensure(): Promise<void> {
    try {
      await this.#options.controller.ensureGroupsTopic()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      throw new Refused('COORDINATOR_NOT_AVAILABLE', `__consumer_offsets cannot be created: ${error.message}`)
    }
  }

  /**
   * The partition of the groups' topic that a group belongs to. @throws Refused COORDINATOR_NOT_AVAILABLE
   * without that topic
   */
  partitionOf(groupId: string): number {
    const { executors } = this.#options.groups
    if (executors.length === 0) {
      throw new Refused('COORDINATOR_NOT_AVAILABLE', '__consumer_offsets does not exist yet')
    }
    return groupPartition(groupId, executors.length)
  }

  /**
   * @throws Refused COORDINATOR_NOT_AVAILABLE without the groups' topic, NOT_COORDINATOR when its partition
   *   is not open here
   */
  forGroup(groupId: string): GroupExecutor {
    const index = this.partitionOf(groupId)
    const executor = this.forPartition(index)
    if (executor === undefined) {
      throw new Refused(
        'NOT_COORDINATOR',
        `group '${groupId}' belongs to partition ${index} of __consumer_offsets, which is offline here or ` +
          'on other nodes',
      )
    }
    return executor
  }

  /** The coordinator on a partition of the groups' topic; undefined when the partition is not open here. */
  forPartition(index: number): GroupExecutor | undefined {
    return this.#options.groups.executors[index]
  }

  /** The latest offsets of a group, without those of deleted topics. @throws Refused */
  async fetchOffsets(query: Omit<FetchOffsetsCommand, 'type'>): Promise<FetchedOffsets> {
    const coordinator = this.forGroup(query.groupId)
    await this.#confirm(this.partitionOf(query.groupId))
    const fetch = () => coordinator.execute({ type: 'fetchOffsets', ...query })
    const found = await fetch()
    const isStale = await forgetDeletedTopics(coordinator, found.committedFor, this.#options)
    return isStale ? await fetch() : found
  }

  /** The latest delivery state of a share group, without that of deleted topics. @throws Refused */
  async readShareState(groupId: string): Promise<ShareReplies['readShareState']['partitions']> {
    const coordinator = this.forGroup(groupId)
    await this.#confirm(this.partitionOf(groupId))
    const read = async () => (await coordinator.execute({ type: 'readShareState', groupId })).partitions
    const found = await read()
    const topics = new Map(found.map(({ topic: name, topicId }) => [topicId, { name, topicId }]))
    return (await forgetDeletedTopics(coordinator, [...topics.values()], this.#options))
      ? await read()
      : found
  }

  /**
   * Returns the offset at which each share group's unfinished records begin, for each of `partitions`.
   * @param index selects the group coordinator: the number of its partition in the internal topic that stores groups
   * @param groupId the share group to report; null for all share groups of that coordinator
   * @throws Refused if this broker is not that coordinator, or cannot confirm that it still is
   */
  async readGroupStarts(
    index: number,
    {
      groupId,
      partitions,
    }: { readonly groupId: string | null; readonly partitions: readonly NamedPartitionId[] },
  ): Promise<readonly GroupStart[]> {
    const coordinator = this.forPartition(index)
    if (coordinator === undefined) throw new Refused('NOT_COORDINATOR')
    await this.#confirm(index)
    return (await coordinator.execute({ type: 'readGroupStarts', only: groupId, partitions })).starts
  }

  /**
   * Resolves when no other broker can have led this partition of the groups' topic since the call. A read needs this to return
   * the latest state (R-35). A command does not: it is committed only if this broker leads.
   * @throws Refused COORDINATOR_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER
   */
  async #confirm(index: number): Promise<void> {
    const { image, partitions } = this.#options
    const topic = image.topics.byName(groupsTopicName)
    if (topic !== undefined) await partitions.get(topic.id, index)?.replica.confirmLeadership()
  }

  /** The coordinators on partitions that this broker leads. */
  all(): GroupExecutor[] {
    return this.#options.groups.executors.flatMap((executor) => (executor?.isReady ? executor : []))
  }
}

/** Maps a group to a partition by Kafka's rule, on which tools rely: Java's string hash without its sign. */
export function groupPartition(groupId: string, partitions: number): number {
  let hash = 0
  for (let at = 0; at < groupId.length; at++) hash = (Math.imul(hash, 31) + groupId.charCodeAt(at)) | 0
  return (hash & 0x7fffffff) % partitions
}
