/**
 * A member's share session with one broker. Its requests are numbered, so only one is in flight. The session ends with
 * its connection, and so do its plain locks. Its leases become *unclaimed* then, and whenever a request leaves their state
 * in doubt. The session with their partition's leader claims them, and sends their acknowledgements again.
 * @source KIP-932, KIP-1206, KIP-1222
 */
import { partitionPoint } from '../../src/base/binary-search.ts'
import {
  acknowledgeType,
  ShareAcknowledge,
  shareSessionEpoch,
} from '../../src/protocol/apis/share-acknowledge.ts'
import { ShareFetch, shareAcquireMode } from '../../src/protocol/apis/share-fetch.ts'
import { levelFeatureName, lograftLevelMin } from '../../src/protocol/apis/update-features.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import {
  asKafkaError,
  ClientClosed,
  expectNoError,
  type KafkaError,
  missingFromResponse,
  readError,
  refused,
  TimedOut,
} from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { PartitionId } from '../consumer/member-session.ts'
import { byTopicId, type NamedPartition, partitionKey } from '../consumer/topic-names.ts'
import { acknowledgedTopics, type PartitionAcknowledgements } from './acknowledgements.ts'
import { readAcquired } from './acquired-records.ts'
import type { FetchPlan } from './fetch-plan.ts'
import { HeldLocks, type LockListener } from './held-locks.ts'
import type { Lease, RecordLock } from './record-lock.ts'
import type { ShareSettings } from './share-settings.ts'

export interface SessionListener extends LockListener {
  /** The leases that no session holds. */
  readonly unclaimed: HeldLocks
  acquired(locks: readonly RecordLock[]): void
  /** Called before the records of a topic are delivered, if the topic is the queue of a different group. */
  queueFound(topic: string): void
  /** A request has ended, or the connection has. */
  sessionChanged(session: ShareSession, error: KafkaError | null): void
  partitionFetched(partition: NamedPartition, error: KafkaError | null): void
  /** The leases of a partition have been claimed, or have become unclaimed because of an error. */
  leasesChanged(partition: PartitionId, error: KafkaError | null): void
}

/** What all sessions of a consumer share. */
export interface SessionContext {
  readonly cluster: Cluster
  readonly settings: ShareSettings
  readonly purpose: ConnectionPurpose
  readonly member: { readonly memberId: string }
}

type FetchResponse = ResponseOf<typeof ShareFetch>
type FetchedPartition = FetchResponse['responses'][number]['partitions'][number]

/** After these errors the broker has no locks in the partition any more. */
const lockEndingCodes = new Set<string>([
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
])

/** After these errors a claim is pointless. */
const leaseEndingCodes = new Set<string>([
  'UNKNOWN_TOPIC_ID',
  'TOPIC_AUTHORIZATION_FAILED',
  'INVALID_REQUEST',
])

/** A request that is this late no longer keeps the other brokers from filling its handlers, or from taking its leases. */
const overdueMs = 2_000

export class ShareSession {
  readonly nodeId: number
  readonly locks: HeldLocks
  isBusy = false
  /** When the request in flight is overdue, in monotonic ms; Infinity without one. */
  overdueAt = Infinity
  /** Whether the broker grants leases. */
  hasLeases = false
  /** The last fetch has acquired nothing. */
  isDrained = false
  /** The most records that the fetch in flight acquires, and until when it is expected to. */
  reserved = { records: 0, until: 0 }
  readonly #context: SessionContext
  readonly #listener: SessionListener
  /** The partitions whose leases the current response leaves in doubt. */
  readonly #doubts: { readonly partition: PartitionId; readonly error: KafkaError }[] = []
  #connection: Connection | null = null
  #epoch: number = shareSessionEpoch.open
  /** The partitions that the broker fetches from, by key. That includes those of the request in flight. */
  #partitions = new Map<string, PartitionId>()
  /** The partitions that the broker fetches from, until the next fetch makes it forget them. */
  readonly #surrendered = new Map<string, PartitionId>()

  constructor(nodeId: number, context: SessionContext, listener: SessionListener) {
    this.nodeId = nodeId
    this.#context = context
    this.#listener = listener
    this.locks = new HeldLocks(listener)
  }

  get isConnected(): boolean {
    return this.#connection !== null
  }

  get isOpen(): boolean {
    return this.#epoch !== shareSessionEpoch.open
  }

  /** Whether the member may hold leases of the partition through this session, or be about to. */
  mayHoldLeases(key: string): boolean {
    return this.hasLeases && (this.locks.has(key) || this.#partitions.has(key))
  }

  /** The partitions for which `mayHoldLeases` holds. */
  leasedPartitions(): PartitionId[] {
    return this.hasLeases ? [...this.locks.partitions, ...this.#partitions.values()] : []
  }

  /** Makes the leases of a partition unclaimed. No request may be in flight, unless this is part of handling its response. */
  surrender(partition: PartitionId): void {
    this.locks.moveTo(this.#listener.unclaimed, partition)
    if (this.#partitions.delete(partitionKey(partition)))
      this.#surrendered.set(partitionKey(partition), partition)
  }

  /** Gives up on an overdue request, and with it on the session. */
  abandon(): void {
    this.#connection?.close(new TimedOut(`share session with broker ${this.nodeId}`, overdueMs))
  }

  connect(): void {
    void this.#exchange(async () => {
      const { cluster, purpose } = this.#context
      const connection = await cluster.scope.race(cluster.connection(this.nodeId, purpose))
      this.locks.canRenew = connection.versionOf(ShareAcknowledge) >= 2
      this.hasLeases ||= (connection.features.get(levelFeatureName) ?? 0) >= lograftLevelMin
      this.#connection = connection
      connection.onSessionEnd = (reason) => {
        this.#connection = null
        // A request in flight reports the error itself.
        if (this.isBusy) return
        this.#reset(reason)
        this.#listener.sessionChanged(this, reason)
      }
    })
  }

  /** Sends the pending acknowledgements, which must belong to these partitions, and acquires records. */
  fetch(partitions: ReadonlyMap<string, NamedPartition>, { maxRecords, maxWaitMs }: FetchPlan): void {
    const { cluster, settings } = this.#context
    const acknowledged = this.locks.takePending()
    const keys = new Set(acknowledged.map(({ partition }) => partitionKey(partition)))
    const added = [...partitions].filter(([key]) => !this.#partitions.has(key) && !keys.has(key))
    const forgotten = [...this.#partitions, ...this.#surrendered].filter(([key]) => !partitions.has(key))
    this.#surrendered.clear()
    this.#partitions = new Map(partitions)
    const request = {
      ...this.#identity(this.#epoch),
      ...{ maxWaitMs, minBytes: 1, maxBytes: settings.fetchBytesMax, maxRecords, batchSize: maxRecords },
      shareAcquireMode: shareAcquireMode.recordLimit,
      isRenewAck: false,
      wantsLeases: true,
      prefersCommitted: true,
      topics: acknowledgedTopics([
        ...acknowledged,
        ...added.map(([, partition]) => ({ partition, items: [] })),
      ]),
      forgottenTopicsData: byTopicId(forgotten.map(([, partition]) => partition)),
    }
    this.reserved = { records: maxRecords, until: cluster.clock.monotonic() + maxWaitMs + overdueMs }
    void this.#exchange(async () => {
      const timeoutMs = maxWaitMs + cluster.settings.requestTimeoutMs
      const response = await this.#send(acknowledged, (to) => to.request(ShareFetch, request, timeoutMs))
      this.hasLeases ||= response.leaseTerms !== null
      this.isDrained = true
      const rows = rowsOf(response)
      for (const sent of acknowledged) {
        const row = rows.get(partitionKey(sent.partition))
        this.#settle(sent, errorOf(sent, row?.acknowledgeErrorCode, row?.acknowledgeErrorMessage))
      }
      for (const topic of response.otherQueues) this.#listener.queueFound(topic)
      for (const [key, row] of rows) {
        const partition = partitions.get(key)
        if (partition !== undefined) this.#receive(partition, row, response)
      }
    }, maxWaitMs)
  }

  /** Takes over the unclaimed leases of partitions that this broker leads. */
  claim(partitions: readonly PartitionId[]): void {
    const { clock, settings } = this.#context.cluster
    this.hasLeases = true
    for (const partition of partitions) {
      this.#listener.unclaimed.moveTo(this.locks, partition)
      this.#partitions.set(partitionKey(partition), partition)
      this.#surrendered.delete(partitionKey(partition))
    }
    const request = {
      ...this.#identity(this.#epoch),
      ...{ maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 },
      ...{ wantsLeases: true, prefersCommitted: true },
      topics: [...Map.groupBy(partitions, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
        topicId,
        partitions: ofTopic.map((one) => ({
          partitionIndex: one.partition,
          acknowledgementBatches: [],
          claimed: this.locks.claim(one),
        })),
      })),
      forgottenTopicsData: [],
    }
    const sentAt = clock.monotonic()
    void this.#exchange(async () => {
      const response = await this.#send([], (to) =>
        to.request(ShareFetch, request, settings.requestTimeoutMs),
      )
      const rows = rowsOf(response)
      for (const partition of partitions) {
        const row = rows.get(partitionKey(partition))
        const what = `claim of leases in partition ${partition.partition} of topic ${partition.topicId}`
        if (row === undefined) this.#doubt(partition, missingFromResponse(what))
        else if (row.errorCode !== 0) this.#doubt(partition, refused(row.errorCode, what, row.errorMessage))
        else {
          this.locks.claimed(partition, row.lost, sentAt, response.acquisitionLockTimeoutMs)
          this.#listener.leasesChanged(partition, null)
        }
      }
    })
  }

  acknowledge(): void {
    const acknowledged = this.locks.takePending()
    void this.#exchange(async () => {
      const rows = rowsOf(await this.#send(acknowledged, this.#acknowledging(acknowledged, this.#epoch)))
      for (const sent of acknowledged) {
        const row = rows.get(partitionKey(sent.partition))
        this.#settle(sent, errorOf(sent, row?.errorCode, row?.errorMessage))
      }
    })
  }

  /** Renewals have a request of their own, so that a refusal does not fail any outcome. */
  renew(renewals: readonly PartitionAcknowledgements[]): void {
    const { cluster, settings } = this.#context
    const sentAt = cluster.clock.monotonic()
    void this.#exchange(async () => {
      const response = await this.#send([], this.#acknowledging(renewals, this.#epoch, true))
      const rows = rowsOf(response)
      for (const sent of renewals) {
        const row = rows.get(partitionKey(sent.partition))
        const error = errorOf(sent, row?.errorCode, row?.errorMessage)
        if (error === null) this.locks.renewed(sent, sentAt, response.acquisitionLockTimeoutMs)
        // Only the message tells share.renew.acknowledge.enable=false from a lost lock.
        else if (/renew.*enable/i.test(error.message)) {
          this.locks.canRenew = false
          const consequence = 'handlers must finish within share.record.lock.duration.ms'
          cluster.delays.warn(
            { groupId: settings.groupId },
            `share consumer: ${error.message}; ${consequence}`,
          )
        } else if (this.hasLeases) this.#doubt(sent.partition, error)
        else this.locks.notRenewed(sent, error)
      }
    })
  }

  /** Makes the broker release the records that have no outcome. */
  close(): void {
    void this.#exchange(async () => {
      await this.#send([], this.#acknowledging([], shareSessionEpoch.close))
      this.locks.lose(new ClientClosed('share consumer'))
      this.locks.prune()
      this.#partitions.clear()
      this.#reset(new ClientClosed('share consumer'))
    })
  }

  /** After a timeout the broker keeps trying to store the acknowledgements, so they are not sent again. */
  #settle(sent: PartitionAcknowledgements, error: KafkaError | null): void {
    if (
      error === null ||
      !this.hasLeases ||
      error.code === 'REQUEST_TIMED_OUT' ||
      leaseEndingCodes.has(error.code)
    )
      this.locks.settle(sent, error)
    else {
      this.locks.putBack(sent, error)
      this.#doubt(sent.partition, error)
    }
  }

  /** The leases are surrendered when the whole response has been handled, because it may add to them. */
  #doubt(partition: PartitionId, error: KafkaError): void {
    if (leaseEndingCodes.has(error.code)) this.locks.lose(error, partition)
    else this.#doubts.push({ partition, error })
  }

  #identity(shareSessionEpoch: number) {
    return {
      groupId: this.#context.settings.groupId,
      memberId: this.#context.member.memberId,
      shareSessionEpoch,
    }
  }

  #acknowledging(partitions: readonly PartitionAcknowledgements[], epoch: number, isRenewAck = false) {
    const request = { ...this.#identity(epoch), isRenewAck, topics: acknowledgedTopics(partitions) }
    return (to: Connection) =>
      to.request(ShareAcknowledge, request, this.#context.cluster.settings.requestTimeoutMs)
  }

  get #keepsLeases(): boolean {
    return this.hasLeases && !this.#context.cluster.scope.isCancelled
  }

  /** @param outcomes fail with the request, unless they can be sent again */
  async #send<Response extends { errorCode: number; errorMessage: string | null }>(
    outcomes: readonly PartitionAcknowledgements[],
    request: (connection: Connection) => Promise<Response>,
  ): Promise<Response> {
    try {
      if (this.#connection === null) throw new ClientClosed('connection')
      const response = await request(this.#connection)
      expectNoError(response.errorCode, `share session with broker ${this.nodeId}`, response.errorMessage)
      this.#epoch = this.#epoch === 2 ** 31 - 1 ? 1 : this.#epoch + 1
      return response
    } catch (cause) {
      for (const sent of outcomes) {
        if (this.#keepsLeases) this.locks.putBack(sent, asKafkaError(cause))
        else this.locks.settle(sent, asKafkaError(cause))
      }
      throw cause
    }
  }

  async #exchange(work: () => Promise<void>, waitMs = 0): Promise<void> {
    this.isBusy = true
    this.overdueAt = this.#context.cluster.clock.monotonic() + waitMs + overdueMs
    let error: KafkaError | null = null
    try {
      await work()
      for (const doubt of this.#doubts.splice(0)) {
        this.surrender(doubt.partition)
        this.#listener.leasesChanged(doubt.partition, doubt.error)
      }
      // The connection may have closed right after the response.
      if (this.#connection === null) this.#reset(new ClientClosed('connection'))
    } catch (cause) {
      error = asKafkaError(cause)
      this.#reset(error)
    }
    this.isBusy = false
    this.overdueAt = Infinity
    this.locks.prune()
    this.reserved = { records: 0, until: 0 }
    this.#listener.sessionChanged(this, error)
  }

  #reset(reason: KafkaError): void {
    this.#epoch = shareSessionEpoch.open
    if (this.#keepsLeases) for (const partition of this.leasedPartitions()) this.surrender(partition)
    this.#partitions.clear()
    this.#surrendered.clear()
    this.locks.lose(reason)
  }

  #receive(partition: NamedPartition, row: FetchedPartition, response: FetchResponse): void {
    const { cluster, settings } = this.#context
    const name = partitionName(partition)
    if (row.errorCode !== 0) {
      const error = readError(row.errorCode, `partition ${name}`, row.errorMessage)
      if (this.hasLeases) this.#doubt(partition, error)
      else if (lockEndingCodes.has(error.code)) this.locks.lose(error, partition)
      this.#listener.partitionFetched(partition, error)
      return
    }
    this.#listener.partitionFetched(partition, null)
    if (row.acquiredRecords.length === 0) return
    this.isDrained = false
    const bytes = row.records[0] ?? Buffer.alloc(0)
    const { records, gaps, unreadable } = readAcquired(
      partition,
      bytes,
      row.acquiredRecords,
      settings.expandedBytesMax,
    )
    this.locks.skip(partition, gaps, acknowledgeType.gap)
    // The damage may have happened on the way, or another member may have a higher limit.
    this.locks.skip(partition, unreadable, acknowledgeType.release)
    for (const { firstOffset, lastOffset, why } of unreadable) {
      cluster.settings.logger.error(
        {
          code: 'CORRUPT_MESSAGE',
          topic: partition.topic,
          partition: partition.partition,
          firstOffset,
          lastOffset,
        },
        `share consumer: offsets ${firstOffset} to ${lastOffset} of ${name} cannot be read and are released; the group ` +
          `discards them at its delivery limit: ${why}`,
      )
    }
    const now = cluster.clock.monotonic()
    const { acquisitionLockTimeoutMs: durationMs, leaseTerms, discardsFailed } = response
    const ranges = row.acquiredRecords.map(({ lastOffset, crashes, hasCrashedAlone }) => ({
      lastOffset,
      lease: leaseTerms && { ...leaseTerms, discardsFailed, crashes, hasCrashedAlone },
    }))
    const leaseOf = (offset: number): Lease | null =>
      ranges[partitionPoint(ranges.length, (at) => (ranges[at]?.lastOffset ?? Infinity) < offset)]?.lease ??
      null
    this.#listener.acquired(this.locks.acquire(partition, records, now, durationMs, leaseOf))
  }
}

function rowsOf<Row extends { partitionIndex: number }>(response: {
  responses: readonly { topicId: string; partitions: readonly Row[] }[]
}): Map<string, Row> {
  return new Map(
    response.responses.flatMap(({ topicId, partitions }) =>
      partitions.map((row) => [partitionKey({ topicId, partition: row.partitionIndex }), row] as const),
    ),
  )
}

function errorOf(
  { items }: PartitionAcknowledgements,
  code: number | undefined,
  message: string | null | undefined,
): KafkaError | null {
  if (code === 0) return null
  const record = items.find(({ lock }) => lock !== null)?.lock?.record
  const what = record === undefined ? 'acknowledgement' : `acknowledgement in ${partitionName(record)}`
  return code === undefined ? missingFromResponse(what) : refused(code, what, message)
}
