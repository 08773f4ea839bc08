/**
 * A member of a share group. Its assignment only tells it where to fetch: members share partitions, and locks belong to
 * share sessions, so nothing has to be revoked.
 * @source KIP-932
 */

import { errorName } from '../../src/base/error-codes.ts'
import { ShareGroupHeartbeat } from '../../src/protocol/apis/share-group-heartbeat.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import {
  type HeartbeatResponse,
  type HeartbeatSender,
  MemberSession,
  memberEpochs,
  type PartitionId,
} from '../consumer/member-session.ts'
import { type NamedPartition, nameTopics } from '../consumer/topic-names.ts'
import { noDeadLetterTopic } from './dead-letter-check.ts'
import { needsDeadLetters, type ShareSettings } from './share-settings.ts'
import { offsetResetOf } from './start-position.ts'

/** A coordinator assigns partitions only after it has initialized them, which usually takes a moment. */
const firstHeartbeatMs = 50

export class ShareMember implements HeartbeatSender {
  readonly #cluster: Cluster
  readonly #settings: ShareSettings
  readonly #purpose: ConnectionPurpose
  readonly #session: MemberSession
  #hasJoined = false

  constructor(cluster: Cluster, settings: ShareSettings, purpose: ConnectionPurpose) {
    this.#cluster = cluster
    this.#settings = settings
    this.#purpose = purpose
    this.#session = new MemberSession(cluster, settings.groupId, this)
  }

  get memberId(): string {
    return this.#session.memberId
  }

  /** Takes part in the group until `leave`. @throws KafkaError */
  async run(assign: (partitions: readonly NamedPartition[]) => void): Promise<void> {
    let target: readonly PartitionId[] = []
    let named: readonly NamedPartition[] | null = []
    let pauseMs = firstHeartbeatMs
    while (!this.#session.isClosed) {
      const outcome = await this.#session.heartbeat()
      this.#hasJoined ||= outcome.type === 'confirmed'
      const assignment =
        outcome.type === 'confirmed' ? outcome.assignment : outcome.type === 'fenced' ? [] : null
      if (assignment !== null) [target, named] = [assignment, null]
      if (named?.length !== target.length) {
        named = await nameTopics(this.#cluster, target, this.#settings.topics)
        assign(named)
      }
      // Until it has partitions, the member asks early, and then less and less often.
      const isWaiting = named.length === 0 || named.length < target.length
      await this.#session.pause(isWaiting ? pauseMs : Infinity)
      pauseMs = isWaiting ? 2 * pauseMs : firstHeartbeatMs
    }
  }

  /** Never rejects. */
  leave(timeoutMs: number): Promise<void> {
    return this.#session.close(memberEpochs.leave, timeoutMs)
  }

  async sendHeartbeat(
    member: { memberId: string; memberEpoch: number },
    isFull: boolean,
  ): Promise<HeartbeatResponse> {
    const { groupId, topics } = this.#settings
    const offsetReset = offsetResetOf(this.#settings)
    const joinFields = member.memberEpoch === memberEpochs.join && {
      offsetReset,
      prefersEarliest: offsetReset === '',
      // A worker that has started keeps its failed jobs, and so need not end when it rejoins.
      needsDeadLetters: !this.#hasJoined && needsDeadLetters(this.#settings),
    }
    const subscribedTopicNames = isFull ? topics : null
    const request = { groupId, ...member, subscribedTopicNames, ...joinFields, wantsEveryPartition: true }
    const response = await this.#cluster.requestCoordinator(groupId, ShareGroupHeartbeat, request, {
      purpose: this.#purpose,
    })
    if (errorName(response.errorCode) === 'INVALID_CONFIG') throw noDeadLetterTopic(groupId)
    return response
  }
}
