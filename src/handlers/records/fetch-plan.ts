/** The partitions of one Fetch request: what there is to read of each, and the reading. */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { EpochEnd } from '../../broker/partitions/epoch-end.ts'
import type { IsolationLevel, Partition } from '../../broker/partitions/partition.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { Fetch } from '../../protocol/apis/fetch.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { joinEmptyBatches } from '../../records/empty-batch.ts'
import { findPartitionOf } from '../find-partition.ts'
import type { RequestContext } from '../handler.ts'
import { LeaderHints, type NodeEndpoint } from './leader-hints.ts'

type RequestedPartition = RequestOf<typeof Fetch>['topics'][number]['partitions'][number]

export interface RequestedTopic {
  readonly topic: string
  readonly topicId: string
  /** The topic, or the error when there is none. */
  readonly found: Topic | ErrorName
  readonly partitions: readonly RequestedPartition[]
}

/** A requested partition that this broker has. */
export interface FetchedPartition {
  readonly partition: Partition
  readonly requested: RequestedPartition
  /** The available bytes, at most the partition's own limit. */
  availableBytes: number
  error: ErrorName | null
  /** Where the client's log differs from this one (KIP-595). */
  diverging: EpochEnd | null
}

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
  readonly preferredReadReplica: number
  /** Never null on the wire: old versions of librdkafka cannot read that. */
  records: readonly Buffer[]
}

interface Read {
  readonly responses: readonly {
    readonly topic: string
    readonly topicId: string
    readonly partitions: readonly PartitionResponse[]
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
 * Cached records are read synchronously, a MiB in a third of a millisecond or more. After this many bytes the
 * next turn of the event loop begins.
 */
const turnBytes = 1024 * 1024
/**
 * The size of one read. It is larger than the largest batch of most topics; a larger batch is returned only
 * as the first of a response.
 */
const partBytes = 2 * 1024 * 1024

export class FetchPlan {
  /** In the order of the request, which is the order of reading. */
  readonly #partitions: readonly FetchedPartition[]
  readonly #context: RequestContext
  /** The topics of the request, and for each of their partitions the one found or an error. */
  readonly #topics: readonly {
    readonly requested: RequestedTopic
    readonly found: readonly (FetchedPartition | ErrorName)[]
  }[]
  readonly #isolation: IsolationLevel
  readonly #hints: LeaderHints
  #availableBytes = 0
  /** Bytes read in this turn of the event loop. */
  #readBytes = 0
  #hasError: boolean
  /** Time has passed since `#update` was called for all partitions. */
  #hasWaited = false

  constructor(context: RequestContext, topics: readonly RequestedTopic[], isolation: IsolationLevel) {
    this.#context = context
    this.#isolation = isolation
    this.#hints = new LeaderHints(context)
    const partitions: FetchedPartition[] = []
    let hasError = false
    this.#topics = topics.map((requested) => ({
      requested,
      found: requested.partitions.map((requestedPartition) => {
        const found =
          typeof requested.found === 'string'
            ? requested.found
            : findPartitionOf(context.broker, requested.found, requestedPartition.partition)
        if (typeof found === 'string') {
          hasError = true
          return found
        }
        const fetched = {
          partition: found,
          requested: requestedPartition,
          availableBytes: 0,
          error: null,
          diverging: null,
        }
        partitions.push(fetched)
        return fetched
      }),
    }))
    this.#partitions = partitions
    this.#hasError = hasError
    for (const fetched of partitions) this.#update(fetched)
  }

  /** The available bytes, of each partition at most its own limit. */
  get availableBytes(): number {
    return this.#availableBytes
  }

  /** The most bytes that can become available: the sum of the partitions' own limits. */
  get possibleBytes(): number {
    return this.#partitions.reduce((sum, { requested }) => sum + limitOf(requested), 0)
  }

  /**
   * Whether the request need not wait any longer: because of an error, without partitions, or with enough to
   * read. @source KIP-74, Kafka's DelayedFetch
   */
  isDue(minBytes: number): boolean {
    return this.#hasError || this.#partitions.length === 0 || this.#availableBytes >= minBytes
  }

  /** Resolves when the request is due or its time is over; with false when the client has disconnected. */
  async wait(maxWaitMs: number, minBytes: number): Promise<boolean> {
    const { broker, connection } = this.#context
    const woken = await broker.purgatory.park({
      connection,
      maxWaitMs,
      partitions: this.#partitions,
      isDue: (fetched) => {
        this.#update(fetched)
        return this.isDue(minBytes)
      },
    })
    this.#hasWaited = true
    return woken !== 'abandoned'
  }

  #update(fetched: FetchedPartition): void {
    const { partition, requested } = fetched
    fetched.error = partition.refusal(requested.currentLeaderEpoch)
    fetched.diverging = null
    if (fetched.error === null && partition.isOutOfRange(requested.fetchOffset))
      fetched.error = 'OFFSET_OUT_OF_RANGE'
    if (fetched.error === null && requested.lastFetchedEpoch >= 0) this.#findDivergence(fetched)
    if (fetched.error !== null || fetched.diverging !== null) this.#hasError = true
    const bytes = partition.bytesFrom(requested.fetchOffset, this.#isolation)
    const available = Math.min(bytes, limitOf(requested))
    this.#availableBytes += available - fetched.availableBytes
    fetched.availableBytes = available
  }

  #findDivergence(fetched: FetchedPartition): void {
    try {
      fetched.diverging = fetched.partition.divergence(
        fetched.requested.fetchOffset,
        fetched.requested.lastFetchedEpoch,
      )
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      fetched.error = error.code
    }
  }

  /**
   * Reads the partitions in order, up to `bytesMax` in all. The first batch of the first partition with
   * records is returned whatever the limits are: otherwise a larger batch would stop its consumer forever
   * (KIP-74).
   */
  async read(bytesMax: number): Promise<Read> {
    const responses = []
    let left = bytesMax
    let hasRecords = false
    for (const { requested, found } of this.#topics) {
      const partitions: PartitionResponse[] = []
      for (const [at, fetched] of found.entries()) {
        const response = emptyResponse(requested.partitions[at]?.partition ?? -1, this.#isolation)
        partitions.push(response)
        if (typeof fetched === 'string') this.#fail(requested.found, response, fetched)
        else if (this.#prepare(fetched, response) && (left > 0 || !hasRecords)) {
          const bytes = await this.#readPartition(fetched, response, { left, minOne: !hasRecords })
          this.#hasWaited = true
          left -= bytes
          hasRecords ||= bytes > 0
        }
      }
      responses.push({ topic: requested.topic, topicId: requested.topicId, partitions })
    }
    return { responses, nodeEndpoints: this.#hints.endpoints }
  }

  /** Fills in all fields but the records. Returns whether there are any to read. */
  #prepare(fetched: FetchedPartition, response: PartitionResponse): boolean {
    const { partition } = fetched
    if (this.#hasWaited) this.#update(fetched)
    // Every client retries after NOT_LEADER_OR_FOLLOWER. OFFSET_NOT_AVAILABLE would be more precise, but is
    // newer than many clients.
    if (fetched.error === null && !partition.isReady) fetched.error = 'NOT_LEADER_OR_FOLLOWER'
    if (fetched.error !== null) {
      this.#fail(fetched.partition.topic, response, fetched.error)
      return false
    }
    response.highWatermark = partition.highWatermark
    response.lastStableOffset = partition.lastStableOffset
    response.logStartOffset = partition.start
    response.divergingEpoch = fetched.diverging ?? undefined
    return fetched.diverging === null && fetched.availableBytes > 0
  }

  async #readPartition(
    fetched: FetchedPartition,
    response: PartitionResponse,
    limits: { left: number; minOne: boolean },
  ): Promise<number> {
    const { partition, requested } = fetched
    const maxBytes = Math.max(0, Math.min(requested.partitionMaxBytes, limits.left))
    // The bounds from the moment when this broker was known to lead.
    const boundOffset =
      this.#isolation === 'read_committed' ? response.lastStableOffset : response.highWatermark
    const records: Buffer[] = []
    let bytes = 0
    let offset = requested.fetchOffset
    try {
      for (let parts = Math.max(1, Math.ceil(maxBytes / partBytes)); parts > 0; parts--) {
        // Reads of cached records are synchronous, and are awaited only when they have to be: requests start
        // one after the other, and the listener measures how long each takes.
        if (this.#readBytes >= turnBytes) {
          await this.#context.broker.loopBudget.nextTurn()
          this.#readBytes = 0
        }
        const reading = partition.read(offset, {
          maxBytes: Math.ceil((maxBytes - bytes) / parts),
          minOne: limits.minOne && bytes === 0,
          boundOffset,
        })
        const read = reading instanceof Promise ? await reading : reading
        this.#context.transfer(read.batches)
        records.push(...read.batches)
        bytes += read.bytes
        this.#readBytes += read.bytes
        offset = read.nextOffset
        if (read.bytes === 0 || offset >= boundOffset) break
      }
    } catch (error) {
      if (!(error instanceof Refused) && !(error instanceof Faulted)) throw error
      // The records read before the error are valid. The next fetch gets the error.
      if (bytes === 0) return this.#readFailed(partition, response, error)
    }
    if (bytes > 0 && this.#isolation === 'read_committed') {
      try {
        const aborted = partition.abortedTransactions(requested.fetchOffset, offset)
        response.abortedTransactions = aborted instanceof Promise ? await aborted : aborted
      } catch (error) {
        return this.#readFailed(partition, response, error)
      }
    }
    response.records = joinEmptyBatches(records)
    return bytes
  }

  /** Returns that no bytes were read. */
  #readFailed(partition: Partition, response: PartitionResponse, error: unknown): 0 {
    if (!(error instanceof Refused) && !(error instanceof Faulted)) throw error
    this.#fail(partition.topic, response, error instanceof Refused ? error.code : 'KAFKA_STORAGE_ERROR')
    return 0
  }

  #known(code: ErrorName): ErrorName {
    const isNew = code === 'KAFKA_STORAGE_ERROR' && this.#context.version < storageErrorSince
    return isNew ? 'NOT_LEADER_OR_FOLLOWER' : code
  }

  #fail(topic: Topic | ErrorName, response: PartitionResponse, code: ErrorName): void {
    const { version } = this.#context
    const known = this.#known(code)
    response.errorCode = errorCode(known)
    response.highWatermark = response.lastStableOffset = response.logStartOffset = -1
    const isElsewhere = known === 'NOT_LEADER_OR_FOLLOWER' || known === 'FENCED_LEADER_EPOCH'
    if (!isElsewhere || version < leaderHintsSince || typeof topic === 'string') return
    response.currentLeader = this.#hints.of(topic, response.partitionIndex)
  }
}

/** At least one byte, because the first batch is returned whatever the limits are. */
function limitOf(requested: RequestedPartition): number {
  return Math.max(1, requested.partitionMaxBytes)
}

function emptyResponse(partitionIndex: number, isolation: IsolationLevel): PartitionResponse {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    divergingEpoch: undefined,
    currentLeader: undefined,
    abortedTransactions: isolation === 'read_committed' ? [] : null,
    preferredReadReplica: -1,
    records: [],
  }
}
