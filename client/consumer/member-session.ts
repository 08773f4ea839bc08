/**
 * The heartbeats by which a client joins a consumer group or a share group, stays in it and leaves it. The coordinator
 * computes the assignment and sends it in a response.
 * @source KIP-848, KIP-932, KIP-1082
 */
import type { ConsumerGroupHeartbeat } from '../../src/protocol/apis/consumer-group-heartbeat.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import { asKafkaError, ClientClosed, expectNoError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'

export type HeartbeatResponse = ResponseOf<typeof ConsumerGroupHeartbeat>

/** Partitions as heartbeats name them. */
export interface PartitionId {
  readonly topicId: string
  readonly partition: number
}

export interface HeartbeatSender {
  /** @param isFull the coordinator may not know the fields that are only sent when they change */
  sendHeartbeat(
    member: { memberId: string; memberEpoch: number },
    isFull: boolean,
  ): Promise<HeartbeatResponse>
}

export type HeartbeatOutcome =
  /** `assignment` is null when it has not changed. */
  | { readonly type: 'confirmed'; readonly assignment: readonly PartitionId[] | null }
  /** The coordinator has removed the member. The next heartbeat joins again. */
  | { readonly type: 'fenced' }
  | { readonly type: 'noResponse' }

export const memberEpochs = { join: 0, leave: -1, leaveTemporarily: -2 } as const

const fencingCodes = new Set<string>(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID'])

export class MemberSession {
  memberId: string
  epoch: number = memberEpochs.join
  /** The time from one heartbeat to the next. */
  intervalMs = 0
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #sender: HeartbeatSender
  /**
   * The client's disconnects when it sent the last heartbeat; null unless that has succeeded. After a reconnect, a restored
   * coordinator may have a different assignment for the same epoch, which it sends only in response to a full heartbeat.
   */
  #confirmedAt: number | null = null
  #failures = 0
  /** The coordinator may count this client as a member. */
  #mayBeMember = false
  #isClosed = false
  #inFlight: Promise<unknown> = Promise.resolve()
  #isWoken = false
  #endPause: (() => void) | null = null

  constructor(cluster: Cluster, groupId: string, sender: HeartbeatSender) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#sender = sender
    const { random } = cluster.settings.transport
    const bytes = Array.from({ length: 16 }, () => Math.floor(random.float() * 256))
    this.memberId = Buffer.from(bytes).toString('base64url')
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Sends a heartbeat, and retries it for `callTimeoutMs`. A coordinator that cannot be reached does not end the
   * membership: only the session timeout does.
   * @throws KafkaError when joining again would not help
   */
  async heartbeat(): Promise<HeartbeatOutcome> {
    this.#isWoken = false
    const wasMember = this.epoch > 0
    try {
      const response = await this.#cluster.retry(`heartbeat of group ${this.#groupId}`, () => this.#attempt())
      this.#failures = 0
      this.memberId = response.memberId ?? this.memberId
      this.epoch = response.memberEpoch
      this.intervalMs = response.heartbeatIntervalMs
      const assignment = response.assignment?.topicPartitions.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => ({ topicId, partition })),
      )
      return { type: 'confirmed', assignment: assignment ?? null }
    } catch (cause) {
      this.#cluster.scope.throwIfCancelled()
      if (this.#isClosed) return { type: 'noResponse' }
      const error = asKafkaError(cause)
      this.intervalMs = this.#cluster.retryDelayMs(error, this.#failures++)
      if (error.retriable && this.#cluster.brokers.hasConnected) return { type: 'noResponse' }
      this.epoch = memberEpochs.join
      // For a member that joins, a missing group is an id that belongs to a group of a different type.
      if (fencingCodes.has(error.code) || (wasMember && error.code === 'GROUP_ID_NOT_FOUND'))
        return { type: 'fenced' }
      throw error
    }
  }

  async #attempt(): Promise<HeartbeatResponse> {
    if (this.#isClosed) throw new ClientClosed('consumer')
    const { disconnects } = this.#cluster.brokers
    const isFull = this.#confirmedAt !== disconnects || this.epoch === memberEpochs.join
    this.#confirmedAt = null
    this.#mayBeMember = true
    const response = await this.#send(this.epoch, isFull)
    this.#confirmedAt = disconnects
    return response
  }

  async #send(memberEpoch: number, isFull: boolean): Promise<HeartbeatResponse> {
    const sent = this.#sender.sendHeartbeat({ memberId: this.memberId, memberEpoch }, isFull)
    // The caller gets the error; `#inFlight` only tells when the request has ended.
    this.#inFlight = sent.catch(() => {})
    const response = await sent
    expectNoError(response.errorCode, `group ${this.#groupId}`, response.errorMessage)
    return response
  }

  /** Waits until the next heartbeat is due, at most `maxMs`. */
  pause(maxMs = Infinity): Promise<void> {
    if (this.#isWoken) return Promise.resolve()
    return this.#cluster.scope.wait((resolve) => {
      const timer = this.#cluster.clock.setTimer(Math.min(this.intervalMs, maxMs), resolve)
      this.#endPause = resolve
      return () => {
        this.#endPause = null
        timer.cancel()
      }
    })
  }

  /** Makes the next heartbeat due now. */
  wake(): void {
    this.#isWoken = true
    this.#endPause?.()
  }

  /** Leaves the group for good. Never rejects. */
  close(memberEpoch: number, timeoutMs: number): Promise<void> {
    this.#isClosed = true
    this.wake()
    return this.leave(memberEpoch, timeoutMs)
  }

  /** Leaves the group until the next heartbeat. Never rejects: the session timeout removes the member otherwise. */
  async leave(memberEpoch: number, timeoutMs: number): Promise<void> {
    const { brokers, scope, settings } = this.#cluster
    try {
      // A join that arrived after this request would add the member again.
      await scope.race(this.#inFlight)
      this.epoch = memberEpochs.join
      if (!this.#mayBeMember) return
      this.#mayBeMember = false
      await this.#cluster.retry(`leave group ${this.#groupId}`, () => this.#send(memberEpoch, false), {
        timeoutMs,
        // An application that stops the cluster before the client must not wait here.
        isFinal: () => brokers.isUnreachable,
      })
    } catch (cause) {
      const why = asKafkaError(cause).message
      settings.logger.debug({ groupId: this.#groupId }, `consumer: could not leave the group: ${why}`)
    }
  }
}
