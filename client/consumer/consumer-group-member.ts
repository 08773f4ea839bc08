/**
 * A member of a consumer group by the consumer protocol. It only sends heartbeats: their responses carry its
 * assignment, and the requests report which partitions it still owns. A member that is fenced gives up all partitions
 * and joins again with the same id.
 * @source KIP-848
 */

import { ConsumerGroupDescribe } from '../../src/protocol/apis/consumer-group-describe.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/apis/consumer-group-heartbeat.ts'
import { numericConfig } from '../admin/admin-configs.ts'
import { asKafkaError, expectNoError, InvalidArgument } from '../base/errors.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import type { GroupMembership } from './group-offsets.ts'
import type { Member, MemberListener } from './member.ts'
import {
  type HeartbeatResponse,
  type HeartbeatSender,
  MemberSession,
  memberEpochs,
} from './member-session.ts'
import { PollWatch, warnOfHangingLoop } from './poll-watch.ts'
import { Reconciler } from './reconciler.ts'
import { byTopicId } from './topic-names.ts'

/** The heartbeat interval of a member with `stopAtEnd` that does not have its whole assignment yet. */
const unsettledIntervalMs = 500
const int32Max = 2 ** 31 - 1

/** Kafka's defaults for a group. */
const defaultTiming = { intervalMs: 5_000, sessionMs: 45_000 }

export class ConsumerGroupMember implements Member, HeartbeatSender {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  /** Shared with the committer. It keeps the last epoch after a loss, so that the coordinator rejects commits. */
  readonly #membership: GroupMembership
  readonly #purpose: ConnectionPurpose
  readonly #listener: MemberListener
  readonly #session: MemberSession
  readonly #reconciler: Reconciler
  readonly #pollWatch: PollWatch
  /** The group's settings as far as they are known. `intervalMs` is the longest so far, and 0 before the first. */
  readonly #timing = { intervalMs: 0, sessionMs: defaultTiming.sessionMs }
  #reportedVersion = -1
  /** The member epoch in which the coordinator had nothing more to assign to this member. */
  #completeEpoch = -1
  /** Resolved after the next heartbeat. */
  #epochWaiters: (() => void)[] = []

  /** @param cluster ends with the consumer */
  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    membership: GroupMembership,
    purpose: ConnectionPurpose,
    listener: MemberListener,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#membership = membership
    this.#purpose = purpose
    this.#listener = listener
    this.#session = new MemberSession(cluster, membership.groupId, this)
    this.#reconciler = new Reconciler(cluster, settings.topics, this.#session, listener)
    this.#pollWatch = new PollWatch(cluster.clock, listener, settings.maxPollIntervalMs)
    membership.refreshEpoch = () => this.#refreshEpoch()
  }

  /** Only `stopAtEnd` needs this, and it is always false without that option. */
  get isStable(): boolean {
    return this.#reconciler.isReconciled && this.#completeEpoch === this.#session.epoch
  }

  async run(): Promise<void> {
    const { maxPollIntervalMs, stopAtEnd } = this.#settings
    try {
      while (!this.#session.isClosed) {
        if (this.#pollWatch.hasTimedOut()) await this.#leaveUntilLoopContinues()
        await this.#heartbeat()
        const isUnsettled = stopAtEnd && !(await this.#checkIsComplete())
        await this.#session.pause(Math.min(maxPollIntervalMs, isUnsettled ? unsettledIntervalMs : Infinity))
      }
    } catch (cause) {
      if (this.#cluster.scope.isCancelled) return
      await this.#losePartitions()
      // Leave the group, so that the others do not wait for this member. The next loop joins again.
      await this.#session.leave(this.#leaveEpoch(), 0)
      this.#listener.failed(asKafkaError(cause))
    }
  }

  leave(timeoutMs: number): Promise<void> {
    return this.#session.close(this.#leaveEpoch(), timeoutMs)
  }

  async sendHeartbeat(
    member: { memberId: string; memberEpoch: number },
    isFull: boolean,
  ): Promise<HeartbeatResponse> {
    const { groupId, groupInstanceId: instanceId } = this.#membership
    const { topics, topicPattern, remoteAssignor, rebalanceTimeoutMs } = this.#settings
    const { version } = this.#reconciler
    const reportsOwned = member.memberEpoch >= 0 && (isFull || version !== this.#reportedVersion)
    const topicPartitions = reportsOwned ? byTopicId(this.#reconciler.owned) : null
    this.#reportedVersion = version
    const subscription = isFull && {
      rebalanceTimeoutMs: Math.min(Math.ceil(rebalanceTimeoutMs), int32Max),
      subscribedTopicNames: topics,
      subscribedTopicRegex: topicPattern,
      serverAssignor: remoteAssignor,
    }
    const request = (apiVersion: number) => {
      if (apiVersion === 0 && topicPattern !== null)
        throw new InvalidArgument('topicPattern needs brokers of Kafka 4.0 or later')
      return { groupId, ...member, instanceId, ...subscription, topicPartitions }
    }
    // Use the consumer's own connection: on the shared one, a throttled producer would delay heartbeats.
    return this.#cluster.requestCoordinator(groupId, ConsumerGroupHeartbeat, request, {
      purpose: this.#purpose,
    })
  }

  async #heartbeat(): Promise<void> {
    const waiters = this.#epochWaiters.length
    const outcome = await this.#session.heartbeat()
    if (this.#session.isClosed) return
    if (outcome.type === 'confirmed') {
      this.#membership.memberId = this.#session.memberId
      this.#membership.generationId = this.#session.epoch
      const { version } = this.#reconciler
      if (outcome.assignment !== null) this.#reconciler.assign(outcome.assignment)
      this.#learnTiming(outcome.assignment === null && this.#reconciler.owned.length > 0)
      this.#listener.sessionRenewed(this.#timing.sessionMs)
      this.#settings.extension?.heartbeatSucceeded?.()
      if (this.#reconciler.version !== version) this.#settings.extension?.rebalancing?.()
    }
    for (const resolve of this.#epochWaiters.splice(0, waiters)) resolve()
    if (outcome.type === 'fenced') await this.#losePartitions()
  }

  /**
   * Heartbeats report their interval, but not the session timeout. The member looks that up only when the interval
   * shows that the settings have changed, because few consumers may describe configs, and brokers log each denial.
   * @param isSettled whether it has partitions and got no new ones. Until then, a coordinator may shorten the interval
   */
  #learnTiming(isSettled: boolean): void {
    const timing = this.#timing
    const { intervalMs } = this.#session
    if (intervalMs <= timing.intervalMs || (intervalMs < defaultTiming.intervalMs && !isSettled)) return
    timing.intervalMs = intervalMs
    if (intervalMs === defaultTiming.intervalMs) return
    timing.sessionMs = Math.max(timing.sessionMs, 3 * timing.intervalMs)
    const group = { type: 'group', name: this.#membership.groupId } as const
    void numericConfig(this.#cluster, group, 'consumer.session.timeout.ms').then((sessionMs) => {
      timing.sessionMs = sessionMs ?? timing.sessionMs
    })
  }

  #losePartitions(): Promise<void> {
    this.#completeEpoch = -1
    // Release the commits that wait for an epoch, because the revocation may be waiting for one of them.
    for (const resolve of this.#epochWaiters.splice(0)) resolve()
    return this.#reconciler.loseAll()
  }

  async #leaveUntilLoopContinues(): Promise<void> {
    warnOfHangingLoop(this.#cluster, this.#membership.groupId, this.#settings.maxPollIntervalMs)
    const lost = this.#losePartitions()
    await this.#session.leave(this.#leaveEpoch(), this.#cluster.settings.requestTimeoutMs)
    await lost
    await this.#pollWatch.untilAlive()
  }

  /** A static member keeps its partitions until it returns or its session ends. */
  #leaveEpoch(): number {
    return this.#membership.groupInstanceId === null ? memberEpochs.leave : memberEpochs.leaveTemporarily
  }

  async #refreshEpoch(): Promise<void> {
    if (this.#session.epoch <= 0 || this.#session.isClosed) return
    const refreshed = new Promise<void>((resolve) => this.#epochWaiters.push(resolve))
    this.#session.wake()
    const { scope, settings } = this.#cluster
    // Without a heartbeat in time the epoch stays as it is, and the commit reports the error.
    await scope.withTimeout(refreshed, settings.requestTimeoutMs, 'heartbeat').catch(() => {})
  }

  /**
   * An assignment does not tell whether more partitions follow when their owners have revoked them. `stopAtEnd` would
   * end the loop without those, so it asks for the target assignment.
   * @throws KafkaError that is not retriable
   */
  async #checkIsComplete(): Promise<boolean> {
    const { epoch, memberId, isClosed } = this.#session
    if (epoch === this.#completeEpoch || isClosed) return true
    if (epoch <= 0) return false
    const { groupId } = this.#membership
    try {
      const request = { groupIds: [groupId], includeAuthorizedOperations: false }
      const described = this.#cluster.requestCoordinator(groupId, ConsumerGroupDescribe, request)
      const [group] = (await this.#cluster.scope.race(described)).groups
      expectNoError(group?.errorCode ?? -1, `group ${groupId}`, group?.errorMessage)
      const member = group?.members.find((one) => one.memberId === memberId)
      if (member === undefined || group?.groupEpoch !== epoch || group.assignmentEpoch !== epoch) return false
      const { topicPartitions } = member.targetAssignment
      const count = topicPartitions.reduce((sum, { partitions }) => sum + partitions.length, 0)
      if (count !== this.#reconciler.owned.length) return false
    } catch (cause) {
      const error = asKafkaError(cause)
      if (error.retriable || error.code === 'GROUP_ID_NOT_FOUND') return false
      throw error
    }
    this.#completeEpoch = epoch
    this.#listener.reconciled()
    return true
  }
}
