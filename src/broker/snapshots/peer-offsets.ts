/**
 * Offsets that other brokers may know: the leader of a partition its log start, the coordinator of a group what
 * the group has committed. Each is asked here if it is this broker.
 */
import { Refused } from '../../base/errors.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import {
  callKinds,
  committedOffset,
  committedOffsetAnswer,
  decodePayload,
  encodePayload,
  logStart,
  logStartAnswer,
} from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster-peers.ts'
import type { Coordinators } from '../groups/coordinators.ts'
import type { Leaders } from '../leaders/leaders.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'

export interface PeerOffsetsOptions {
  readonly nodeId: number
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly leaders: Pick<Leaders, 'leaderOf'>
  readonly coordinators: Pick<Coordinators, 'fetchOffsets' | 'partitionOf'>
  readonly peers: Pick<ClusterPeers, 'call'>
  /** null for a single broker. */
  readonly network: Pick<PeerNetwork, 'handle'> | null
}

export interface LogBounds {
  readonly logStart: number
  readonly highWatermark: number
}

const timeoutMs = 10_000

export class PeerOffsets {
  readonly #options: PeerOffsetsOptions

  constructor(options: PeerOffsetsOptions) {
    this.#options = options
    const { network } = options
    network?.handle(callKinds.logStart, async (_from, payload) => {
      const { topicId, index, offset } = decodePayload(logStart, payload)
      return encodePayload(logStartAnswer, await this.#advanceHere(topicId, index, offset))
    })
    network?.handle(callKinds.committedOffset, async (_from, payload) => {
      const { groupId, topic, index } = decodePayload(committedOffset, payload)
      return encodePayload(committedOffsetAnswer, {
        offset: await this.#committedHere(groupId, topic, index),
      })
    })
  }

  /**
   * Advances the log start of a partition to `offset`, at most to the high watermark; 0 changes nothing.
   * @throws Refused NOT_LEADER_OR_FOLLOWER and others while the leader is not known or not reached
   */
  async advanceLogStart(topicId: string, index: number, offset: number): Promise<LogBounds> {
    const { leaders, nodeId, peers } = this.#options
    const leader = leaders.leaderOf(topicId, index)
    if (leader === undefined || leader === nodeId) return await this.#advanceHere(topicId, index, offset)
    const payload = encodePayload(logStart, { topicId, index, offset })
    return decodePayload(logStartAnswer, await peers.call(leader, callKinds.logStart, payload, timeoutMs))
  }

  /** The offset that a group has committed for a partition; -1 for none. @throws Refused as above */
  async committed(groupId: string, topic: string, index: number): Promise<number> {
    const { image, leaders, nodeId, peers, coordinators } = this.#options
    const groups = image.topics.byName(groupsTopicName)
    if (groups === undefined) return -1
    const leader = leaders.leaderOf(groups.id, coordinators.partitionOf(groupId))
    if (leader === undefined || leader === nodeId) return await this.#committedHere(groupId, topic, index)
    const payload = encodePayload(committedOffset, { groupId, topic, index })
    const answer = await peers.call(leader, callKinds.committedOffset, payload, timeoutMs)
    return decodePayload(committedOffsetAnswer, answer).offset
  }

  async #advanceHere(topicId: string, index: number, offset: number): Promise<LogBounds> {
    const partition = this.#options.partitions.get(topicId, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    // A leader that was replaced without knowing it has an old high watermark.
    await partition.replica.confirmLeadership()
    const start = await partition.deleteRecords(Math.min(offset, partition.highWatermark))
    return { logStart: start, highWatermark: partition.highWatermark }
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
