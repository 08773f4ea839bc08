/**
 * A member's share session with one broker. Its requests are numbered, so only one is in flight. The session ends with
 * its connection, and the broker then releases all its records.
 * @source KIP-932, KIP-1206, KIP-1222
 */
import {
  acknowledgeType,
  ShareAcknowledge,
  shareSessionEpoch,
} from '../../src/protocol/apis/share-acknowledge.ts'
import { ShareFetch, shareAcquireMode } from '../../src/protocol/apis/share-fetch.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import {
  asKafkaError,
  ClientClosed,
  expectNoError,
  type KafkaError,
  missingFromResponse,
  readError,
  refused,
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
import type { RecordLock } from './record-lock.ts'
import type { ShareSettings } from './share-settings.ts'

export interface SessionListener extends LockListener {
  acquired(locks: readonly RecordLock[]): void
  /** A request has ended, or the connection has. */
  sessionChanged(session: ShareSession, error: KafkaError | null): void
  partitionFetched(partition: NamedPartition, error: KafkaError | null): void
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

/** A fetch that is this late no longer keeps the other brokers from filling its handlers. */
const overdueMs = 2_000

export class ShareSession {
  readonly nodeId: number
  readonly locks: HeldLocks
  isBusy = false
  /** The last fetch has acquired nothing. */
  isDrained = false
  /** The most records that the fetch in flight acquires, and until when it is expected to. */
  reserved = { records: 0, until: 0 }
  readonly #context: SessionContext
  readonly #listener: SessionListener
  #connection: Connection | null = null
  #epoch: number = shareSessionEpoch.open
  /** The partitions that the broker fetches from, by key. */
  #partitions: ReadonlyMap<string, PartitionId> = new Map()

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

  connect(): void {
    void this.#exchange(async () => {
      const { cluster, purpose } = this.#context
      const connection = await cluster.scope.race(cluster.connection(this.nodeId, purpose))
      this.locks.canRenew = connection.versionOf(ShareAcknowledge) >= 2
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
    const forgotten = [...this.#partitions].filter(([key]) => !partitions.has(key))
    const request = {
      ...this.#identity(this.#epoch),
      ...{ maxWaitMs, minBytes: 1, maxBytes: settings.fetchBytesMax, maxRecords, batchSize: maxRecords },
      shareAcquireMode: shareAcquireMode.recordLimit,
      isRenewAck: false,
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
      this.#partitions = partitions
      this.isDrained = true
      const rows = rowsOf(response)
      for (const sent of acknowledged) {
        const row = rows.get(partitionKey(sent.partition))
        this.locks.settle(sent, errorOf(sent, row?.acknowledgeErrorCode, row?.acknowledgeErrorMessage))
      }
      for (const [key, row] of rows) {
        const partition = partitions.get(key)
        if (partition !== undefined) this.#receive(partition, row, response)
      }
    })
  }

  acknowledge(): void {
    const acknowledged = this.locks.takePending()
    void this.#exchange(async () => {
      const rows = rowsOf(await this.#send(acknowledged, this.#acknowledging(acknowledged, this.#epoch)))
      for (const sent of acknowledged) {
        const row = rows.get(partitionKey(sent.partition))
        this.locks.settle(sent, errorOf(sent, row?.errorCode, row?.errorMessage))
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
        } else this.locks.notRenewed(sent, error)
      }
    })
  }

  /** Makes the broker release the records that have no outcome. */
  close(): void {
    void this.#exchange(async () => {
      await this.#send([], this.#acknowledging([], shareSessionEpoch.close))
      this.#reset(new ClientClosed('share consumer'))
    })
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

  /** @param outcomes fail with the request */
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
      for (const sent of outcomes) this.locks.settle(sent, asKafkaError(cause))
      throw cause
    }
  }

  async #exchange(work: () => Promise<void>): Promise<void> {
    this.isBusy = true
    let error: KafkaError | null = null
    try {
      await work()
      // The connection may have closed right after the response.
      if (this.#connection === null) this.#reset(new ClientClosed('connection'))
    } catch (cause) {
      error = asKafkaError(cause)
      this.#reset(error)
    }
    this.isBusy = false
    this.reserved = { records: 0, until: 0 }
    this.#listener.sessionChanged(this, error)
  }

  #reset(reason: KafkaError): void {
    this.#epoch = shareSessionEpoch.open
    this.#partitions = new Map()
    this.locks.lose(reason)
  }

  #receive(partition: NamedPartition, row: FetchedPartition, response: FetchResponse): void {
    const { cluster, settings } = this.#context
    const name = partitionName(partition)
    if (row.errorCode !== 0) {
      const error = readError(row.errorCode, `partition ${name}`, row.errorMessage)
      if (lockEndingCodes.has(error.code)) this.locks.lose(error, partition)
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
    this.#listener.acquired(this.locks.acquire(partition, records, now, response.acquisitionLockTimeoutMs))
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
