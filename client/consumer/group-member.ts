/**
 * A member of a consumer group, by the classic protocol. It joins, receives an assignment and sends
 * heartbeats, and joins again whenever the coordinator announces a rebalance.
 *
 *     eager          stable --(rebalance)--> revoke all partitions --> join --> sync --> stable
 *     cooperative    stable --(rebalance)--> join --> sync --> revoke what moves --> stable, or join again
 *
 * Revoking waits for the application, which processes and commits its current records first. Heartbeats continue
 * meanwhile.
 * @source KIP-62, KIP-345, KIP-394, KIP-429
 */

import { errorName } from '../../src/base/error-codes.ts'
import { Heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../src/protocol/apis/leave-group.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { encodeAssignment } from '../../src/protocol/consumer-protocol.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { asKafkaError, BrokerRefused, expectNoError, refused } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Timer } from '../base/transport.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type Assignor, roundRobin } from './assignors.ts'
import { assignorNamed, type ConsumerSettings } from './consumer-settings.ts'
import type { CustomAssignor } from './extension.ts'
import { assignedCountsOf, checkTopicAccess, computeAssignment } from './group-assignment.ts'
import type { GroupMembership } from './group-offsets.ts'
import type { Member, MemberListener } from './member.ts'
import { PollWatch, warnOfHangingLoop } from './poll-watch.ts'
import { SubscribedTopics } from './subscribed-topics.ts'
import { decodeAssignedPartitions, encodeSubscriptionFor, partitionsByTopic } from './subscription.ts'

const assignmentVersion = 1
const protocolType = 'consumer'

/** After these errors the coordinator does not consider this client a member. */
const membershipLost = new Set<string>(['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION'])

/** The connection of a request: the shared one without a `purpose`. */
type Route = { readonly purpose?: ConnectionPurpose }

export class GroupMember implements Member {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  /** Shared with the committer, which needs the present member id and generation. */
  readonly #membership: GroupMembership
  readonly #groupId: string
  readonly #purpose: ConnectionPurpose
  readonly #scope: CancellationScope
  readonly #listener: MemberListener
  readonly #assignors: readonly Assignor[]
  /** These replace `#assignors`. */
  readonly #customAssignors: readonly CustomAssignor[]
  readonly #isCooperative: boolean
  readonly #pollWatch: PollWatch
  readonly #topics: SubscribedTopics
  /** The topics with which the member has last joined. */
  #joinedTopics: readonly string[] = []
  #isStable = false
  #isLeaving = false
  /** The last assignment. The sticky assignor needs it even after eager members have revoked it. */
  #owned: readonly TopicPartition[] = []
  /** The partition counts that this member used as the leader; empty in other members. */
  #assignedCounts: ReadonlyMap<string, number> = new Map()

  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    membership: GroupMembership,
    purpose: ConnectionPurpose,
    scope: CancellationScope,
    listener: MemberListener,
  ) {
    this.#cluster = cluster.within(scope)
    this.#settings = settings
    this.#membership = membership
    this.#groupId = membership.groupId
    this.#purpose = purpose
    this.#scope = scope
    this.#listener = listener
    this.#topics = new SubscribedTopics(this.#cluster, settings)
    this.#pollWatch = new PollWatch(cluster.clock, listener, settings.maxPollIntervalMs)
    this.#customAssignors = settings.extension?.assignors ?? []
    this.#assignors = settings.assignors.flatMap((name) => assignorNamed(name) ?? [])
    // The group may agree on any of the assignors. A mixed list lets a group migrate in two rolling restarts
    // (KIP-429).
    this.#isCooperative = this.#assignors.every((assignor) => assignor.isCooperative)
  }

  /** True while the member has its assignment and no rebalance is in progress. */
  get isStable(): boolean {
    return this.#isStable
  }

  /**
   * Takes part in the group until it leaves or the scope is cancelled. Never rejects: final errors go to the
   * listener.
   */
  async run(): Promise<void> {
    try {
      // After a failure the member still has its partitions, which others may have read since.
      if (!this.#isCooperative && this.#owned.length > 0) await this.#revoke(this.#owned, false)
      while (!this.#isLeaving) {
        if (await this.#leaveIfHanging()) await this.#losePartitions()
        await this.#pollWatch.untilAlive()
        await this.#join()
        const isLost = await this.#sendHeartbeats()
        this.#isStable = false
        if (this.#isLeaving) return
        this.#settings.extension?.rebalancing?.()
        if (isLost) await this.#losePartitions()
        else if (!this.#isCooperative) await this.#revoke(this.#owned, false)
      }
    } catch (cause) {
      this.#isStable = false
      if (!this.#scope.isCancelled) this.#listener.failed(asKafkaError(cause))
    }
  }

  /** The member's partitions may have other owners now. */
  async #losePartitions(): Promise<void> {
    await this.#revoke(this.#owned, true)
    if (this.#isCooperative) this.#owned = []
    this.#membership.generationId = -1
  }

  /**
   * Tells the coordinator that the member leaves, so that the group need not wait for the session timeout. A
   * static member stays silent, because it keeps its partitions until it returns. Never rejects.
   */
  async leave(timeoutMs: number): Promise<void> {
    // Heartbeats will now fail, and the member must not join again because of that.
    this.#isLeaving = true
    await this.#sendLeave(timeoutMs, 'the consumer is closed')
  }

  async #sendLeave(timeoutMs: number, reason: string): Promise<void> {
    const { memberId } = this.#membership
    if (memberId === '' || this.#settings.groupInstanceId !== null) return
    this.#membership.memberId = ''
    await this.#cluster
      .retry(
        `leave group ${this.#groupId}`,
        (remainingMs) => this.#requestLeave(memberId, reason, remainingMs),
        {
          timeoutMs: Math.min(timeoutMs, this.#settings.sessionTimeoutMs),
          // An application that stops the cluster before the client must not wait here.
          isFinal: () => this.#cluster.brokers.isUnreachable,
        },
      )
      .catch((cause: unknown) => {
        // Do not retry, because the coordinator removes the member after the session timeout anyway.
        this.#cluster.settings.logger.debug(
          { groupId: this.#groupId },
          `consumer: could not leave the group: ${asKafkaError(cause).message}`,
        )
      })
  }

  async #requestLeave(memberId: string, reason: string, timeoutMs: number): Promise<void> {
    const { errorCode, members } = await this.#cluster.requestCoordinator(
      this.#groupId,
      LeaveGroup,
      (version) =>
        version >= 3
          ? { groupId: this.#groupId, members: [{ memberId, reason }] }
          : { groupId: this.#groupId, memberId },
      { timeoutMs },
    )
    for (const code of [errorCode, ...members.map((member) => member.errorCode)]) {
      expectNoError(code, `group ${this.#groupId}`)
    }
  }

  /** Joins the next generation and applies its assignment. */
  async #join(): Promise<void> {
    for (;;) {
      try {
        const joined = await this.#keepingSession(this.#requestJoin())
        this.#membership.memberId = joined.memberId
        this.#membership.generationId = joined.generationId
        const assignments = await this.#assignAsLeader(joined)
        const assignment = await this.#keepingSession(this.#requestSync(joined, assignments))
        this.#listener.sessionRenewed(this.#settings.sessionTimeoutMs)
        const { extension } = this.#settings
        const partitions = decodeAssignedPartitions(assignment).filter(
          (one) => extension?.accepts?.(one) ?? true,
        )
        if (!(await this.#applyAssignment(partitions))) continue
        extension?.joined?.({ leaderId: joined.leader, protocolName: joined.protocolName ?? '', assignment })
        return
      } catch (cause) {
        const error = asKafkaError(cause)
        this.#scope.throwIfCancelled()
        if (this.#isLeaving) return
        if (error.code === 'UNKNOWN_MEMBER_ID') this.#membership.memberId = ''
        else if (error.code !== 'REBALANCE_IN_PROGRESS' && error.code !== 'ILLEGAL_GENERATION') throw error
        if (this.#isCooperative && membershipLost.has(error.code)) await this.#losePartitions()
        await this.#scope.sleep(this.#cluster.settings.retryBackoffMs)
      }
    }
  }

  /** @returns false when partitions were revoked: their new owners receive them in another rebalance */
  async #applyAssignment(partitions: readonly TopicPartition[]): Promise<boolean> {
    const names = new Set(partitions.map(partitionName))
    const revoked = this.#isCooperative
      ? this.#owned.filter((partition) => !names.has(partitionName(partition)))
      : []
    if (revoked.length > 0) await this.#revoke(revoked, false)
    this.#owned = partitions
    this.#isStable = revoked.length === 0
    await this.#withHeartbeats(this.#listener.partitionsAssigned(partitions))
    return revoked.length === 0
  }

  #requestJoin(): Promise<ResponseOf<typeof JoinGroup>> {
    const { sessionTimeoutMs, rebalanceTimeoutMs, groupInstanceId } = this.#settings
    const previous = { owned: this.#owned, generationId: this.#membership.generationId }
    // The coordinator responds when all members have joined, or after the rebalance timeout.
    const timeoutMs = rebalanceTimeoutMs + 5_000
    return this.#cluster.retry(
      `join group ${this.#groupId}`,
      async () => {
        await this.#topics.update()
        const topics = this.#topics.names
        this.#joinedTopics = topics
        await checkTopicAccess(this.#cluster, topics)
        const protocols =
          this.#customAssignors.length > 0
            ? this.#customAssignors.map((assignor) => assignor.subscribe(topics))
            : this.#assignors.map((assignor) => ({
                name: assignor.name,
                metadata: encodeSubscriptionFor(assignor, topics, previous),
              }))
        const response = await this.#cluster.requestCoordinator(
          this.#groupId,
          JoinGroup,
          (version) => ({
            groupId: this.#groupId,
            sessionTimeoutMs,
            rebalanceTimeoutMs,
            memberId: this.#membership.memberId,
            ...(version >= 5 && { groupInstanceId }),
            protocolType,
            protocols,
          }),
          { purpose: this.#purpose, timeoutMs },
        )
        if (errorName(response.errorCode) === 'MEMBER_ID_REQUIRED') {
          this.#membership.memberId = response.memberId
          return this.#requestJoin()
        }
        expectNoError(response.errorCode, `group ${this.#groupId}`)
        return response
      },
      { timeoutMs: Math.max(timeoutMs, this.#cluster.settings.callTimeoutMs) },
    )
  }

  /** Computes the assignments of all members if this member is the leader. */
  async #assignAsLeader(joined: ResponseOf<typeof JoinGroup>) {
    this.#assignedCounts = new Map()
    if (joined.leader !== joined.memberId) return []
    const custom = this.#customAssignors.find(({ name }) => name === joined.protocolName)
    if (custom !== undefined) return this.#assignWith(custom, joined)
    const assignor = assignorNamed(joined.protocolName ?? '')
    if (assignor === undefined) {
      throw new BrokerRefused(
        'INCONSISTENT_GROUP_PROTOCOL',
        `group ${this.#groupId}`,
        `its members agreed on the assignor '${joined.protocolName}', which this client does not have`,
      )
    }
    if (joined.skipAssignment) {
      this.#assignedCounts = await assignedCountsOf(this.#cluster, this.#groupId, assignor, joined.members)
      return []
    }
    const { assignment, partitionCounts } = await computeAssignment(this.#cluster, assignor, joined.members)
    this.#assignedCounts = partitionCounts
    return [...assignment].map(([memberId, partitions]) => ({
      memberId,
      assignment: encodeAssignment({ assignedPartitions: partitionsByTopic(partitions) }, assignmentVersion),
    }))
  }

  async #assignWith(assignor: CustomAssignor, joined: ResponseOf<typeof JoinGroup>) {
    const names = this.#joinedTopics
    const { topics } = await this.#cluster.retry('topics of the group', () =>
      this.#cluster.metadata.refresh(names),
    )
    this.#assignedCounts = new Map(names.map((name) => [name, topics.get(name)?.partitions.length ?? 0]))
    if (!joined.skipAssignment) return assignor.assign(joined.members, names)
    this.#assignedCounts = await assignedCountsOf(this.#cluster, this.#groupId, roundRobin, joined.members)
    return []
  }

  async #requestSync(
    joined: ResponseOf<typeof JoinGroup>,
    assignments: readonly { memberId: string; assignment: Buffer }[],
  ): Promise<Buffer> {
    const { groupInstanceId, rebalanceTimeoutMs } = this.#settings
    return this.#cluster.retry(`sync group ${this.#groupId}`, async () => {
      const response = await this.#cluster.requestCoordinator(
        this.#groupId,
        SyncGroup,
        (version) => ({
          groupId: this.#groupId,
          generationId: this.#membership.generationId,
          memberId: this.#membership.memberId,
          ...(version >= 3 && { groupInstanceId }),
          protocolType,
          protocolName: joined.protocolName,
          assignments,
        }),
        { purpose: this.#purpose, timeoutMs: rebalanceTimeoutMs + 5_000 },
      )
      expectNoError(response.errorCode, `group ${this.#groupId}`)
      return response.assignment
    })
  }

  /** Sends heartbeats until the group rebalances. @returns whether the membership is lost */
  async #sendHeartbeats(): Promise<boolean> {
    const { heartbeatIntervalMs, maxPollIntervalMs } = this.#settings
    for (;;) {
      await this.#scope.sleep(Math.min(heartbeatIntervalMs, maxPollIntervalMs))
      if (await this.#leaveIfHanging()) return true
      if (this.#havePartitionCountsChanged() || this.#topics.names !== this.#joinedTopics) return false
      // Update the topics in the background, so that heartbeats do not wait for it.
      void this.#topics.tryUpdate()
      // Use the consumer's own connection: on the shared one, a throttled producer would delay heartbeats.
      const code = await this.#sendHeartbeat({ purpose: this.#purpose })
      if (code === 'REBALANCE_IN_PROGRESS') return false
      if (membershipLost.has(code)) return true
    }
  }

  /** Leaves the group if the application's loop hangs. The member joins again when the loop continues. */
  async #leaveIfHanging(): Promise<boolean> {
    if (!this.#pollWatch.hasTimedOut()) return false
    if (this.#membership.memberId === '') return true
    const { sessionTimeoutMs, maxPollIntervalMs } = this.#settings
    this.#isStable = false
    warnOfHangingLoop(this.#cluster, this.#groupId, maxPollIntervalMs)
    await this.#sendLeave(sessionTimeoutMs, 'the loop exceeded maxPollIntervalMs')
    return true
  }

  /**
   * Returns the code of the response, or of a retriable error: a coordinator that cannot be reached does not
   * end the membership, only the session timeout does.
   */
  async #sendHeartbeat(route: Route): Promise<string> {
    try {
      const { groupInstanceId } = this.#settings
      const request = (version: number) => ({
        groupId: this.#groupId,
        generationId: this.#membership.generationId,
        memberId: this.#membership.memberId,
        ...(version >= 3 && { groupInstanceId }),
      })
      const responded = this.#cluster.requestCoordinator(this.#groupId, Heartbeat, request, route)
      const response = await this.#scope.race(responded)
      if (response.errorCode === 0 || errorName(response.errorCode) === 'REBALANCE_IN_PROGRESS')
        this.#listener.sessionRenewed(this.#settings.sessionTimeoutMs)
      if (response.errorCode !== 0) throw refused(response.errorCode, `group ${this.#groupId}`)
      this.#settings.extension?.heartbeatSucceeded?.()
      return 'NONE'
    } catch (cause) {
      this.#scope.throwIfCancelled()
      const error = asKafkaError(cause)
      if (error.code === 'REBALANCE_IN_PROGRESS' || membershipLost.has(error.code)) return error.code
      if (!error.retriable) throw error
      this.#cluster.dropStaleMetadata(error)
      return error.code
    }
  }

  #revoke(partitions: readonly TopicPartition[], isLost: boolean): Promise<void> {
    const revoked = this.#listener.partitionsRevoked(partitions, isLost)
    return isLost ? revoked : this.#withHeartbeats(revoked)
  }

  /**
   * A cooperative member reads on while it waits for the others, which may take longer than a session. Its heartbeats
   * use the shared connection then, because the pending request blocks its own.
   */
  #keepingSession<T>(response: Promise<T>): Promise<T> {
    return this.#isCooperative && this.#owned.length > 0 ? this.#withHeartbeats(response, {}) : response
  }

  /** Sends heartbeats until the work is done. */
  async #withHeartbeats<T>(work: Promise<T>, route: Route = { purpose: this.#purpose }): Promise<T> {
    const schedule = (): Timer =>
      this.#scope.setTimer(this.#settings.heartbeatIntervalMs, () => {
        // The next JoinGroup reports the same error.
        this.#sendHeartbeat(route).catch(() => {})
        timer = schedule()
      })
    let timer = schedule()
    try {
      return await work
    } finally {
      timer.cancel()
    }
  }

  /** Whether a topic has gained partitions since this member, as the leader, assigned them. */
  #havePartitionCountsChanged(): boolean {
    for (const [topic, count] of this.#assignedCounts) {
      const current = this.#cluster.metadata.lastKnownTopic(topic)?.partitions.length
      if (current !== undefined && current !== count) return true
      if (this.#cluster.metadata.cachedTopic(topic) === undefined) {
        this.#cluster.metadata.refresh([topic]).catch((cause: unknown) => {
          this.#cluster.settings.logger.debug({ topic }, `consumer: ${asKafkaError(cause).message}`)
        })
      }
    }
    return false
  }
}
