/**
 * Reads the pending partitions of a fetch session into a response, and records what the client is told. Only the first
 * records are read here. The rest of a large response is deferred: it is measured now, and read while it is sent.
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { serviceListeners } from '../../base/request-origin.ts'
import type {
  FetchedPartition,
  FetchSession,
  PartitionToFetch,
  ReportedOffsets,
  SessionEntry,
  TopicToFetch,
} from '../../broker/fetch/fetch-session.ts'
import { usesImplicitSession } from '../../broker/fetch/implicit-sessions.ts'
import { noReadReplica } from '../../broker/fetch/replica-selector.ts'
import { wasEvicted } from '../../broker/partitions/both-tiers.ts'
import { isSkipped, joinEmptyBatches } from '../../broker/partitions/consumer-read.ts'
import {
  type EpochEnd,
  type IsolationLevel,
  isolationOf,
  type Partition,
  type PinnedExtent,
  type RemoteBatches,
} from '../../broker/partitions/partition.ts'
import type { ResponsePart } from '../../io/deferred-bytes.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { type Fetch, fetchSessionEpoch } from '../../protocol/apis/fetch.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import type { RequestContext } from '../handler.ts'
import type { MemoryShortage } from '../request-context.ts'
import type { FetchPlan } from './fetch-plan.ts'
import type { FetchStatus } from './fetch-status.ts'
import { LeaderHints, type NodeEndpoint } from './leader-hints.ts'

interface PartitionResponse {
  readonly partitionIndex: number
  errorCode: number
  highWatermark: number
  lastStableOffset: number
  logStartOffset: number
  divergingEpoch: EpochEnd | undefined
  currentLeader: { leaderId: number; leaderEpoch: number } | undefined
  /** Null for consumers that read everything. */
  abortedTransactions: readonly { readonly producerId: number; readonly firstOffset: number }[] | null
  preferredReadReplica: number
  /** Never null on the wire: old versions of librdkafka cannot read that. */
  records: readonly ResponsePart[]
}

export interface ResponseLimits {
  /** Of all records. */
  readonly bytes: number
  /** Of the records that are in memory until the response is sent. */
  readonly heldBytes: number
  readonly shortage: MemoryShortage | null
}

/** The records that were read from one partition. */
interface Records {
  readonly batches: Buffer[]
  bytes: number
  nextOffset: number
}

export interface FetchedTopics {
  readonly responses: readonly {
    readonly topic: string
    readonly topicId: string
    readonly partitions: readonly FetchedPartition[]
  }[]
  readonly nodeEndpoints: readonly NodeEndpoint[]
}

/**
 * The first version whose clients know KAFKA_STORAGE_ERROR, and the first that names the new leader
 * (KIP-951).
 */
const storageErrorSince = 6
const leaderHintsSince = 16

/**
 * The handler yields to the event loop after reading this many bytes. Cached records are read synchronously, at no less
 * than a third of a millisecond per MiB.
 */
const turnBytes = 1024 * 1024
/**
 * The size of one read. It exceeds the largest batch of most topics. A larger batch is returned only as the first batch
 * of a response.
 */
const partBytes = 2 * 1024 * 1024
/** A response is nearly full when its free space is less than this fraction of the bytes that it has. */
const nearlyFullShare = 1 / 4
/** A generous estimate of the heap that a deferred extent takes, with its pins. */
const extentHeapBytes = 4096

const unknownOffsets: ReportedOffsets = { highWatermark: -1, lastStableOffset: -1, logStartOffset: -1 }
const none: readonly never[] = []

export class FetchResponse {
  readonly #context: RequestContext
  readonly #plan: FetchPlan
  readonly #isolation: IsolationLevel
  readonly #mayHaveSession: boolean
  #hints: LeaderHints | null = null
  /** The response's topics in the order of reading. As in Kafka, a topic may appear more than once. */
  readonly #topics: [TopicToFetch, FetchedPartition[]][] = []
  /** Bytes read in this turn of the event loop. */
  #readBytes = 0
  readonly #limits: ResponseLimits
  /** The size of the response's records so far, and of those among them that are in memory. */
  #bytes = 0
  #heldBytes = 0
  /** Whether a partition has had the chance to fill the rest of the nearly full response. */
  #isToppedUp = false
  /** Whether a large batch may be read into memory. A response waits for that only once. */
  #admission: boolean | Promise<boolean> | undefined
  /** The extents that were pinned for this response, and those among them that it contains. */
  readonly #pinned: PinnedExtent[] = []
  readonly #deferred = new Set<PinnedExtent>()

  constructor(
    request: RequestOf<typeof Fetch>,
    context: RequestContext,
    plan: FetchPlan,
    limits: ResponseLimits,
  ) {
    this.#limits = limits
    this.#context = context
    this.#plan = plan
    this.#isolation = isolationOf(request)
    this.#mayHaveSession = request.sessionEpoch !== fetchSessionEpoch.none || usesImplicitSession(request)
  }

  /**
   * Reads the partitions in order, up to the limits. The first batch of the first partition with
   * records is returned whatever the limits are: otherwise a larger batch would stop its consumer forever
   * (KIP-74).
   * @param listed the partitions that the response must have, in order. By default it has those with news.
   */
  async read(session: FetchSession, listed?: readonly SessionEntry[]): Promise<FetchedTopics> {
    try {
      for (const entry of listed ?? [...session.pending]) {
        const { requested, reported } = entry
        if (reported !== null && !session.pending.has(entry)) {
          this.#add(entry.topic, reported)
          continue
        }
        const status = this.#plan.statusOf(entry)
        const response = emptyResponse(requested.partition, this.#isolation, unknownOffsets)
        const partition = this.#prepare(status, response)
        let bytes = 0
        if (partition !== null && status.availableBytes === 0) {
          if (this.#mayHaveSession && !status.isDownloading) session.markIdle(entry, partition)
        } else if (partition !== null && (this.#bytesLeft > 0 || this.#bytes === 0)) {
          bytes = await this.#readPartition(partition, requested, response, status.availableBytes)
          this.#plan.timePassed()
          this.#bytes += bytes
          if (bytes > 0) session.markServed(entry)
        }
        const isUrgent = status.isUrgent || response.errorCode !== 0
        if (listed !== undefined || isUrgent || bytes > 0 || !haveSameOffsets(reported, response))
          this.#report(entry, response, isUrgent)
      }
    } catch (error) {
      this.#deferred.clear()
      throw error
    } finally {
      for (const pinned of this.#pinned) if (!this.#deferred.has(pinned)) pinned.release()
    }
    const responses = this.#topics.map(([{ topic, topicId }, partitions]) => ({
      topic,
      topicId,
      partitions,
    }))
    return { responses, nodeEndpoints: this.#hints?.endpoints ?? [] }
  }

  #report(entry: SessionEntry, response: PartitionResponse, isUrgent: boolean): void {
    // After an error, forget the reported offsets, so that the next response lists the partition and shows that the
    // error is over.
    entry.reported = isUrgent ? null : emptyResponse(response.partitionIndex, this.#isolation, response)
    this.#add(entry.topic, response)
  }

  #add(topic: TopicToFetch, response: FetchedPartition): void {
    const last = this.#topics.at(-1)
    if (last?.[0] === topic) last[1].push(response)
    else this.#topics.push([topic, [response]])
  }

  /** Fills in all fields but the records. Returns the partition if the client may read it. */
  #prepare(status: FetchStatus, response: PartitionResponse): Partition | null {
    const { topic, partition } = status
    response.preferredReadReplica = status.readReplica
    if (partition === null && status.error === null) return null
    if (partition === null || !partition.isReadable || suggestsWrongEnd(status, partition)) {
      // Report a leader that is not ready as NOT_LEADER_OR_FOLLOWER: many clients do not know OFFSET_NOT_AVAILABLE.
      this.#fail(topic, response, status.error ?? 'NOT_LEADER_OR_FOLLOWER')
      return null
    }
    response.highWatermark = partition.highWatermark
    response.lastStableOffset = partition.lastStableOffset
    response.logStartOffset = partition.start
    response.divergingEpoch = status.diverging ?? undefined
    return status.isUrgent ? null : partition
  }

  /** Puts the partition's records into its response, and returns their size. */
  async #readPartition(
    partition: Partition,
    { fetchOffset, partitionMaxBytes }: Pick<PartitionToFetch, 'fetchOffset' | 'partitionMaxBytes'>,
    response: PartitionResponse,
    availableBytes: number,
  ): Promise<number> {
    const maxBytes = Math.max(0, Math.min(partitionMaxBytes, this.#bytesLeft))
    // Use the bounds that `#prepare` captured, when this broker was known to serve the partition.
    const boundOffset =
      this.#isolation === 'read_committed' ? response.lastStableOffset : response.highWatermark
    const needsAdmission = this.#needsAdmission(availableBytes, partitionMaxBytes)
    if (partition.isRemote(fetchOffset)) {
      if (needsAdmission && !(await this.#admitBatch(partition))) return 0
      const limits = { maxBytes: this.#holdable(maxBytes), minOne: this.#bytes === 0, boundOffset }
      let read: RemoteBatches
      try {
        read = partition.readDownloaded(fetchOffset, limits)
      } catch (error) {
        return this.#readFailed(partition, fetchOffset, response, error)
      }
      this.#context.transfer(read.batches)
      if (!isSkipped(read, limits) || partition.isRemote(read.nextOffset))
        return await this.#putRemote(read, response)
      const local = { fetchOffset: read.nextOffset, partitionMaxBytes }
      return await this.#readPartition(partition, local, response, availableBytes)
    }
    let pinned = this.#extentToDefer(partition, fetchOffset, { maxBytes, boundOffset }, availableBytes)
    if (pinned === null && needsAdmission && !(await this.#admitBatch(partition))) return 0
    const freeBytes = this.#holdable(this.#bytesLeft)
    if (pinned === null && freeBytes < availableBytes && freeBytes < this.#bytes * nearlyFullShare) {
      // Only the first such partition may fill the remaining space. Less than a batch is free after it, so a read of
      // each later partition would delay the response and rarely add a record.
      if (this.#isToppedUp) return 0
      this.#isToppedUp = true
    }
    const records: Records = { batches: [], bytes: 0, nextOffset: fetchOffset }
    try {
      if (pinned === null) await this.#readInto(records, partition, maxBytes, boundOffset)
      else if (pinned.extent.offset > fetchOffset)
        await this.#readInto(records, partition, pinned.extent.bytesBefore, pinned.extent.offset)
    } catch (error) {
      if (!(error instanceof Refused) && !(error instanceof Faulted)) throw error
      // Return the records that were read before the error, if any. The next fetch gets the error.
      if (records.bytes === 0) return this.#readFailed(partition, fetchOffset, response, error)
    }
    if (pinned !== null && records.nextOffset !== Math.max(fetchOffset, pinned.extent.offset)) pinned = null
    const extent = pinned?.extent
    const bytes = records.bytes + (extent?.bytes ?? 0)
    if (bytes > 0 && this.#isolation === 'read_committed') {
      try {
        const aborted = partition.localAbortedTransactions(fetchOffset, (extent ?? records).nextOffset)
        response.abortedTransactions = aborted instanceof Promise ? await aborted : aborted
      } catch (error) {
        return this.#readFailed(partition, fetchOffset, response, error)
      }
    }
    const held = joinEmptyBatches(records.batches)
    response.records = pinned === null ? held : [...held, partition.defer(pinned, held)]
    if (pinned !== null) this.#deferred.add(pinned)
    return bytes
  }

  async #putRemote(read: RemoteBatches, response: PartitionResponse): Promise<number> {
    this.#heldBytes += read.bytes
    const abortedTransactions = this.#isolation === 'read_committed' ? read.aborted : null
    Object.assign(response, { records: joinEmptyBatches(read.batches), abortedTransactions })
    await this.#context.broker.loopBudget.yieldIfSpent()
    return read.bytes
  }

  /** Whether memory is short, and a read may return a large first batch, to which no limit applies. */
  #needsAdmission(availableBytes: number, partitionMaxBytes: number): boolean {
    if (this.#limits.shortage === null || this.#bytes > 0) return false
    return (
      availableBytes >= Math.min(partitionMaxBytes, this.#context.broker.settings.knobs.fetchDeferredBytesMin)
    )
  }

  /** The partition may close during the wait. It then yields no records, and the next fetch gets the error. */
  async #admitBatch(partition: Partition): Promise<boolean> {
    this.#admission ??= this.#limits.shortage?.admitBatch() ?? true
    return (await this.#admission) && partition.isReadable
  }

  get #bytesLeft(): number {
    return this.#limits.bytes - this.#bytes
  }

  /** How many of these bytes the response may still hold in memory. */
  #holdable(bytes: number): number {
    return Math.max(0, Math.min(bytes, this.#limits.heldBytes - this.#heldBytes))
  }

  /** null when the partition is to be read at once: the response is still small, or little can be deferred. */
  #extentToDefer(
    partition: Partition,
    offset: number,
    limits: { maxBytes: number; boundOffset: number },
    availableBytes: number,
  ): PinnedExtent | null {
    const { fetchImmediateBytes, fetchDeferredBytesMin } = this.#context.broker.settings.knobs
    const bytes = Math.min(availableBytes, limits.maxBytes)
    const immediateBytes = Math.min(fetchImmediateBytes, this.#limits.heldBytes)
    if (bytes < fetchDeferredBytesMin || this.#heldBytes + bytes <= immediateBytes) return null
    // The broker's own services decode a whole response at once, so deferring would save no memory.
    if (serviceListeners.includes(this.#context.listener)) return null
    const { shortage } = this.#limits
    if (shortage !== null && this.#deferred.size * extentHeapBytes >= shortage.windowBytes) return null
    const minOne = shortage !== null && this.#bytes === 0
    const pinned = partition.deferrableExtent(offset, { ...limits, minOne })
    if (pinned === null) return null
    this.#pinned.push(pinned)
    return pinned.extent.bytes >= fetchDeferredBytesMin ? pinned : null
  }

  /** Reads into memory. `records` keeps what was read before an error. @throws Refused, Faulted */
  async #readInto(
    records: Records,
    partition: Partition,
    bytesMax: number,
    boundOffset: number,
  ): Promise<void> {
    const maxBytes = this.#holdable(bytesMax)
    if (maxBytes === 0 && this.#bytes > 0) return
    for (let parts = Math.max(1, Math.ceil(maxBytes / partBytes)); parts > 0; parts--) {
      // Await only when necessary, so that cached records are read synchronously: the listener measures the
      // synchronous part of each request to limit the length of a turn.
      if (this.#readBytes >= turnBytes) {
        await this.#context.broker.loopBudget.nextTurn()
        this.#readBytes = 0
      }
      const reading = partition.readLocal(records.nextOffset, {
        maxBytes: Math.ceil((maxBytes - records.bytes) / parts),
        minOne: this.#bytes + records.bytes === 0,
        boundOffset,
      })
      const read = reading instanceof Promise ? await reading : reading
      this.#context.transfer(read.batches)
      records.batches.push(...read.batches)
      records.bytes += read.bytes
      records.nextOffset = read.nextOffset
      this.#readBytes += read.bytes
      this.#heldBytes += read.bytes
      if (read.bytes === 0 || read.nextOffset >= boundOffset) return
    }
  }

  /** Puts the error into the response, and returns 0 as the number of bytes read. */
  #readFailed(partition: Partition, offset: number, response: PartitionResponse, error: unknown): 0 {
    if (!(error instanceof Refused) && !(error instanceof Faulted)) throw error
    // Report no error for records that have left the disk during the read. The next fetch downloads them.
    if (wasEvicted(partition, offset, error)) return 0
    this.#fail(partition.topic, response, error instanceof Refused ? error.code : 'KAFKA_STORAGE_ERROR')
    return 0
  }

  #known(code: ErrorName): ErrorName {
    const isNew = code === 'KAFKA_STORAGE_ERROR' && this.#context.version < storageErrorSince
    return isNew ? 'NOT_LEADER_OR_FOLLOWER' : code
  }

  #fail(topic: Topic | null, response: PartitionResponse, code: ErrorName): void {
    const { version } = this.#context
    const known = this.#known(code)
    response.errorCode = errorCode(known)
    response.highWatermark = response.lastStableOffset = response.logStartOffset = -1
    const isElsewhere = known === 'NOT_LEADER_OR_FOLLOWER' || known === 'FENCED_LEADER_EPOCH'
    if (!isElsewhere || version < leaderHintsSince || topic === null) return
    this.#hints ??= new LeaderHints(this.#context)
    response.currentLeader = this.#hints.of(topic, response.partitionIndex)
  }
}

/**
 * Whether an empty response would wrongly tell the client that it has reached the end of the partition. That can happen
 * on a read-only leader, which may not know how far the previous leader had committed.
 */
function suggestsWrongEnd(status: FetchStatus, partition: Partition): boolean {
  return status.availableBytes === 0 && partition.isEndUnknown && !status.isUrgent && !status.isDownloading
}

function haveSameOffsets(reported: ReportedOffsets | null, current: ReportedOffsets): boolean {
  return (
    reported?.highWatermark === current.highWatermark &&
    reported.lastStableOffset === current.lastStableOffset &&
    reported.logStartOffset === current.logStartOffset
  )
}

function emptyResponse(
  partitionIndex: number,
  isolation: IsolationLevel,
  { highWatermark, lastStableOffset, logStartOffset }: ReportedOffsets,
): PartitionResponse {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    divergingEpoch: undefined,
    currentLeader: undefined,
    abortedTransactions: isolation === 'read_committed' ? none : null,
    preferredReadReplica: noReadReplica,
    records: none,
  }
}
