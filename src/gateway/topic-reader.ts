/**
 * Reads offsets and undecoded batches of one topic. Unlike a Consumer it keeps no position, fetches nothing ahead
 * and leaves decompression to its user. It has its own connections, because a fetch may wait.
 */
import { KafkaError } from '../../client/client.ts'
import {
  type CancellationScope,
  type FetchedLog,
  fetchFromLeader,
  type Isolation,
  listOffsetsAtLeader,
  specialTimestamps,
} from '../../client/internal.ts'
import type { KnownTopic } from './gateway.ts'
import type { GatewayLeaders, OfPartition, PartQuery } from './leaders.ts'

export interface FetchPart extends OfPartition {
  readonly offset: number
  readonly maxBytes: number
}

/** `bytes` is empty at the end of the log, and when the first batch exceeds `maxBytes` and other parts have records. */
export type FetchedBatches = Pick<FetchedLog, 'bytes' | 'aborted'>

/** A part is missing when a quota has left it out, or after a failed poll. */
export type FetchResults<Part> = Map<Part, FetchedBatches | 'out of range'>

/** How long a reader waits for the leaders of its partitions, which a restart or an election brings back. */
const leaderWaitMs = 5000
const responseTimeoutMs = 15_000
/** How long a poll waits for records. A partition that is new or has moved joins the next poll. */
const pollMs = 500
export const fetchBytesMax = 2 * 1024 * 1024
const namedPartitionsMax = 20
const timestamps = {
  start: specialTimestamps.beginning,
  end: specialTimestamps.end,
  highWatermark: specialTimestamps.end,
}

export class TopicReader {
  /** The topic as it was when the reader was opened. */
  readonly topic: KnownTopic
  readonly leaders: GatewayLeaders
  /** Cancelling it closes the connections. */
  readonly scope: CancellationScope
  readonly #isolation: Isolation

  constructor(leaders: GatewayLeaders, scope: CancellationScope, topic: KnownTopic, isolation: Isolation) {
    this.topic = topic
    this.leaders = leaders
    this.scope = scope
    this.#isolation = isolation
  }

  /**
   * Returns an offset for each partition; -1 for a timestamp that no record reaches. With read_committed, 'end' is the
   * last stable offset.
   * @throws KafkaError
   */
  async listOffsets(
    partitions: readonly number[],
    at: keyof typeof timestamps | number,
  ): Promise<Map<number, number>> {
    const timestamp = typeof at === 'number' ? at : timestamps[at]
    const isolation = at === 'highWatermark' ? 'read_uncommitted' : this.#isolation
    const options = { isolation, searchMs: leaderWaitMs, timeoutMs: responseTimeoutMs }
    const parts = partitions.map((partition) => ({ partition }))
    const { results, errors } = await this.leaders.send(this.topic, parts, leaderWaitMs, (leader, queries) =>
      listOffsetsAtLeader(
        this.leaders,
        leader,
        queries.map(({ route }) => ({ route, timestamp })),
        options,
      ),
    )
    this.throwIfAny(errors)
    // Check that the topic was not re-created, because ListOffsets identifies topics only by name.
    this.leaders.current(this.topic)
    return new Map([...results].map(([{ partition }, { offset }]) => [partition, offset]))
  }

  /** Returns the records that are available. It waits only for records from the object store. @throws KafkaError */
  async fetch<Part extends FetchPart>(parts: readonly Part[]): Promise<FetchResults<Part>> {
    const { results, errors } = await this.leaders.send(this.topic, parts, leaderWaitMs, (leader, queries) =>
      this.#fetch(leader, queries, 0),
    )
    this.throwIfAny(errors)
    return new Map(
      [...results].flatMap(([part, fetched]) => (fetched === 'omitted' ? [] : [[part, fetched]])),
    )
  }

  /** One request that waits for records, without a retry. */
  async poll<Part extends FetchPart>(leader: number, parts: readonly Part[]) {
    const queries = parts.map((part) => ({ part, route: this.leaders.routeOf(this.topic, part.partition) }))
    const outcomes = await this.#fetch(leader, queries, 1).catch((error: unknown) => {
      this.scope.throwIfCancelled()
      if (!(error instanceof KafkaError)) throw error
      return parts.map(() => error)
    })
    const results: FetchResults<Part> = new Map()
    const errors = new Map<Part, KafkaError>()
    for (const [at, part] of parts.entries()) {
      const outcome = outcomes[at] ?? 'omitted'
      if (outcome instanceof KafkaError) errors.set(part, outcome)
      else if (outcome !== 'omitted') results.set(part, outcome)
    }
    return { results, errors }
  }

  /** Throws if any partition has failed, because without it the records of the others could not be merged in order. */
  throwIfAny(errors: ReadonlyMap<OfPartition, KafkaError>): void {
    if (errors.size === 0) return
    for (const error of errors.values()) if (!error.retriable) throw error
    const partitions = [...errors.keys()].map(({ partition }) => partition).sort((a, b) => a - b)
    const rest = partitions.length - namedPartitionsMax
    const list = partitions.slice(0, namedPartitionsMax).join(', ') + (rest > 0 ? ` and ${rest} more` : '')
    const [cause] = errors.values()
    const needed = cause?.code === 'KAFKA_STORAGE_ERROR' ? 'working storage' : 'a working leader'
    throw new KafkaError(
      'LEADER_NOT_AVAILABLE',
      `${partitions.length === 1 ? 'partition' : 'partitions'} ${list} of '${this.topic.name}' cannot be read ` +
        `without ${needed} (${cause?.code}); partition=N reads one of the others`,
    )
  }

  async #fetch(leader: number, queries: readonly PartQuery<FetchPart>[], minBytes: number) {
    // With the new leader's epoch, a former leader would respond as a follower.
    if (queries.some(({ route }) => route.leader !== leader))
      throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `broker ${leader} has lost a partition`, {
        retriable: true,
      })
    const outcomes = await fetchFromLeader(
      this.leaders,
      leader,
      queries.map(({ route, part }) => ({ route, offset: part.offset, bytesMax: part.maxBytes })),
      {
        isolation: this.#isolation,
        maxBytes: fetchBytesMax,
        minBytes,
        maxWaitMs: pollMs,
        timeoutMs: responseTimeoutMs,
      },
    )
    return outcomes.map((outcome) => {
      if (typeof outcome === 'string') return 'omitted'
      return outcome instanceof KafkaError && outcome.code === 'OFFSET_OUT_OF_RANGE'
        ? 'out of range'
        : outcome
    })
  }
}
