/** Connects the leader of a partition with the coordinator that stores a share group's delivery state. */

import { Refused } from '../../base/errors.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { NamedPartitionId, PartitionStart } from '../../machines/groups/modern/start-positions.ts'
import type {
  OpenedShareState,
  OpenShareState,
  WriteShareState,
} from '../../machines/share-state/commands.ts'
import {
  emptyQueueState,
  noLeaderEpoch,
  noWaitingChanges,
  type QueueState,
  type SharePartitionId,
} from '../../machines/share-state/state.ts'
import { WaitingRecords } from '../../machines/share-state/waiting-records.ts'
import { shareCalls } from '../../protocol/peer/share-calls.ts'
import { startCalls } from '../../protocol/peer/start-calls.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { Controller } from '../controller/controller.ts'
import { type Coordinators, groupPartition } from '../groups/coordinators.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import type { WaitingLimit } from './waiting-limit.ts'

export interface StateStoreOptions {
  readonly image: Readonly<ClusterState>
  readonly calls: Pick<PeerCalls, 'callLeader' | 'serve'>
  readonly coordinators: Pick<Coordinators, 'forGroup' | 'all'>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly loopBudget: LoopBudget
  readonly controller: Pick<Controller, 'catchUp'>
}

export type LoadedState = Omit<OpenedShareState, 'waitingCount'> & QueueState

export interface WriteResult {
  /** How many waiting records the memory of the leader and of the coordinator allows this share partition. */
  readonly waitingMax: number
}

export class StateStore {
  readonly #limit: WaitingLimit
  readonly #options: StateStoreOptions

  constructor(options: StateStoreOptions, limit: WaitingLimit) {
    this.#limit = limit
    this.#options = options
    const { calls, coordinators, partitions } = options
    calls.serve(shareCalls.openLeases, (request) =>
      coordinators.forGroup(request.groupId).execute({ type: 'openShareState', ...request }),
    )
    calls.serve(shareCalls.writeLeases, async (request) => {
      await coordinators.forGroup(request.groupId).execute({ type: 'writeShareState', ...request })
      return { waitingMax: limit.partitionMaxAfter(request.waiting) }
    })
    calls.serve(shareCalls.readWaiting, (request) =>
      coordinators.forGroup(request.groupId).execute({ type: 'readWaitingRecords', ...request }),
    )
    calls.serve(shareCalls.leaderEpoch, async ({ topicId, index }) => {
      const replica = partitions.get(topicId, index)?.replica
      if (replica === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
      await replica.confirmLeadership()
      return { leaderEpoch: replica.epoch }
    })
  }

  /** @throws Refused GROUP_ID_NOT_FOUND; others while the coordinator is unavailable */
  async open(request: OpenShareState): Promise<LoadedState> {
    const { calls } = this.#options
    const coordinator = this.#coordinatorOf(request)
    const opened = await calls.callLeader(coordinator, shareCalls.openLeases, request)
    let waiting = WaitingRecords.none
    while (waiting.size < opened.waitingCount) {
      const read = { ...request, stateEpoch: opened.stateEpoch, fromOffset: waiting.endOffset }
      const { chunk } = await calls.callLeader(coordinator, shareCalls.readWaiting, read)
      if (chunk.length === 0) throw new Refused('FENCED_STATE_EPOCH', 'the waiting records have changed')
      waiting = waiting.followedBy(chunk)
      await this.#options.loopBudget.yieldIfSpent()
    }
    return { ...opened, waiting }
  }

  /**
   * Resolves when the state is committed.
   * @throws Refused FENCED_STATE_EPOCH; others while the coordinator is unavailable
   */
  async write(request: WriteShareState): Promise<WriteResult> {
    const { calls } = this.#options
    const { waitingMax } = await calls.callLeader(
      this.#coordinatorOf(request),
      shareCalls.writeLeases,
      request,
    )
    return { waitingMax: Math.min(waitingMax, this.#limit.partitionMaxAfter(request.waiting)) }
  }

  /** The partition as it was when the group subscribed; null if that is not stored. @throws Refused */
  async startOf(id: NamedPartitionId & { readonly groupId: string }): Promise<PartitionStart | null> {
    const { calls } = this.#options
    return (await calls.callLeader(this.#coordinatorOf(id), startCalls.position, id)).starts[0] ?? null
  }

  /**
   * Resolves if the state still has this owner, and stores nothing.
   * @throws Refused as `write`
   */
  checkOwnership(
    owner: SharePartitionId & Pick<WriteShareState, 'stateEpoch' | 'baseVersion'>,
  ): Promise<WriteResult> {
    // The coordinator checks the owner of a write before it ignores an outdated version, which 0 always is.
    const nothing = { ...emptyQueueState, endOffset: 0, unfinished: [], waiting: noWaitingChanges }
    return this.write({ ...owner, ...nothing, version: 0 })
  }

  /** Resolves when this broker knows every group config that was set before the call. @throws Refused */
  catchUp(): Promise<void> {
    return this.#options.controller.catchUp()
  }

  /** The current leader epoch of a partition; `noLeaderEpoch` when no leader responds. */
  async leaderEpochOf(id: PartitionId): Promise<number> {
    try {
      return (await this.#options.calls.callLeader(id, shareCalls.leaderEpoch, id)).leaderEpoch
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return noLeaderEpoch
    }
  }

  #coordinatorOf({ groupId }: { readonly groupId: string }): PartitionId {
    const topic = this.#options.image.topics.byName(groupsTopicName)
    if (topic === undefined) throw new Refused('GROUP_ID_NOT_FOUND', `there is no share group '${groupId}'`)
    return { topicId: topic.id, index: groupPartition(groupId, topic.placements.length) }
  }
}
