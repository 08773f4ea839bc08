/**
 * Produces finished batches. Unlike a Producer, it never joins the records of two calls in a batch, so they cannot
 * fail each other, and it reports the outcome of every batch. Each `send` in progress has a producer id of its own,
 * which makes its retries idempotent.
 */
import { ClientClosed, KafkaError } from '../../client/client.ts'
import {
  type Appended,
  CancellationScope,
  type ClientSettings,
  isSequenceGap,
  produceAtLeader,
  produceIfAtLeader,
  refused,
} from '../../client/internal.ts'
import { putInt64 } from '../base/big-endian.ts'
import { InitProducerId } from '../protocol/apis/init-producer-id.ts'
import { recordCount, writeCrc } from '../records/batch.ts'
import type { Gateway, KnownTopic } from './gateway.ts'
import { GatewayLeaders, type PartQuery } from './leaders.ts'

export interface OutgoingBatch {
  readonly partition: number
  /** The encoded batch. Its producer id, epoch and sequence are overwritten in place. */
  readonly bytes: Buffer
}

export type BatchOutcome =
  | ({ readonly state: 'stored' } & Appended)
  | { readonly state: 'refused' | 'unknown'; readonly error: KafkaError }
  | { readonly state: 'unsent' }

interface Attempt extends OutgoingBatch {
  outcome: BatchOutcome
}

interface Identity {
  readonly producerId: number
  /** The producer epoch and the next sequence number, by topic id and partition. */
  readonly sequences: Map<string, { epoch: number; next: number }>
}

/** How long a batch is retried: long enough for several elections. */
const retryTimeoutMs = 20_000
/** The wait for a response exceeds the 30 s for which a partition with a single replica waits for its disk. */
const timeouts = { commitMs: 10_000, responseMs: 35_000 }
/** A conditional append has `commitMs` for finding a leader, and then again for the commit. */
const conditionalTimeouts = { commitMs: 10_000, responseMs: 15_000 }
/** Bounds the time for which one request blocks the leader's event loop. */
const roundBytes = 1024 * 1024
const inFlightMax = 64
const idleIdentitiesMax = 256
/** A producer id that has written to this many partitions is not reused, so sequences of deleted topics are freed. */
const sequencesMax = 4096
/** Records without a key stay on one partition for this many bytes (KIP-794). */
const stickyBytes = 64 * 1024
/** After these errors a conditional append is safe to retry: nothing was appended, and a leader is expected soon. */
const whileLeaderMoves: ReadonlySet<string> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'BROKER_NOT_AVAILABLE',
  'NETWORK_EXCEPTION',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
])

export class BatchProducer {
  readonly leaders: GatewayLeaders
  readonly #gateway: Gateway
  readonly #settings: ClientSettings
  readonly #scope: CancellationScope
  readonly #idle: Identity[] = []
  #sticky: number
  #stickyBytes = 0

  constructor(gateway: Gateway, settings: ClientSettings) {
    this.#gateway = gateway
    this.#settings = settings
    this.#scope = new CancellationScope(settings.transport.clock)
    this.leaders = new GatewayLeaders(gateway, { ...settings, inFlightMax }, this.#scope)
    this.#sticky = Math.floor(settings.transport.random.float() * 2 ** 30)
  }

  /** The partition for `bytes` of records without a key: one that has a leader, if there is any. */
  stickyPartition({ id, partitionCount }: KnownTopic, bytes: number): number {
    if (this.#stickyBytes >= stickyBytes) {
      this.#sticky = Math.floor(this.#settings.transport.random.float() * 2 ** 30)
      this.#stickyBytes = 0
    }
    this.#stickyBytes += bytes
    for (let step = 0; step < partitionCount; step++) {
      const partition = (this.#sticky + step) % partitionCount
      if (this.#gateway.topics.leaderOf(id, partition).leaderId >= 0) return partition
    }
    return 0
  }

  /**
   * The batches of a partition are stored in their order. After the first failure nothing more is sent.
   * @throws KafkaError when nothing is stored: the topic was deleted, or there is no producer id
   */
  async send(topic: KnownTopic, batches: readonly OutgoingBatch[]): Promise<BatchOutcome[]> {
    const identity = this.#idle.pop() ?? (await this.#newIdentity())
    const attempts = batches.map((batch): Attempt => ({ ...batch, outcome: { state: 'unsent' } }))
    for (const round of roundsOf(attempts)) {
      const { errors } = await this.leaders.send(topic, round, retryTimeoutMs, (leader, queries) =>
        this.#produce(leader, identity, queries),
      )
      for (const [attempt, error] of errors)
        attempt.outcome = { state: attempt.outcome.state === 'unknown' ? 'unknown' : 'refused', error }
      // After an error the producer id does not return to the pool, because its sequences are no longer certain.
      if (errors.size > 0) return attempts.map(({ outcome }) => outcome)
    }
    if (identity.sequences.size < sequencesMax && this.#idle.length < idleIdentitiesMax)
      this.#idle.push(identity)
    return attempts.map(({ outcome }) => outcome)
  }

  /**
   * Appends the batch only if its partition ends at `expectedEnd`, and resolves when it is committed.
   * @throws KafkaError OFFSET_OUT_OF_RANGE when the partition ends elsewhere; REQUEST_TIMED_OUT when the outcome is
   *   unknown; all other errors of Produce
   */
  async sendIf(topic: KnownTopic, batch: OutgoingBatch, expectedEnd: number): Promise<Appended> {
    const append = async (leader: number, queries: readonly PartQuery<OutgoingBatch>[]) => {
      // A connection of its own keeps the shorter timeout from failing the requests of `send`.
      const connection = await this.leaders.connection(leader, 'updates')
      const { route } = queries[0] as PartQuery<OutgoingBatch>
      return [
        await produceIfAtLeader(connection, { route, batch: batch.bytes, expectedEnd }, conditionalTimeouts),
      ]
    }
    const mayRetry = ({ code }: KafkaError): boolean => whileLeaderMoves.has(code)
    const { results, errors } = await this.leaders.send(
      topic,
      [batch],
      conditionalTimeouts.commitMs,
      append,
      mayRetry,
    )
    for (const error of errors.values()) throw error
    return results.get(batch) as Appended
  }

  close(): void {
    this.#scope.cancel(new ClientClosed('client'))
  }

  async #newIdentity(): Promise<Identity> {
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + retryTimeoutMs
    const request = { transactionalId: null, transactionTimeoutMs: timeouts.commitMs }
    for (;;) {
      const connection = await this.leaders.connection(this.#gateway.nodeId)
      const { errorCode, producerId } = await connection.request(InitProducerId, request, timeouts.responseMs)
      if (errorCode === 0) return { producerId, sequences: new Map() }
      const error = refused(errorCode, 'a producer id')
      if (!error.retriable) throw error
      if (clock.monotonic() >= deadlineMs)
        throw new KafkaError('COORDINATOR_NOT_AVAILABLE', `${error.message}; no record was stored`)
      await this.#scope.sleep(100)
    }
  }

  async #produce(
    leader: number,
    { producerId, sequences }: Identity,
    queries: readonly PartQuery<Attempt>[],
  ): Promise<(true | KafkaError)[]> {
    const connection = await this.leaders.connection(leader)
    const stamped = queries.map(({ route, part: attempt }) => {
      const key = `${route.topicId} ${route.partition}`
      const sequence = sequences.get(key) ?? { epoch: 0, next: 0 }
      sequences.set(key, sequence)
      setProducer(attempt.bytes, producerId, sequence.epoch, sequence.next)
      return { route, batch: attempt.bytes, attempt, sequence }
    })
    const outcomes = await produceAtLeader(connection, stamped, timeouts).catch((error: KafkaError) => {
      if (error.mayHaveSucceeded)
        for (const { attempt } of stamped) attempt.outcome = { state: 'unknown', error }
      throw error
    })
    return stamped.map(({ attempt, sequence }, at) => {
      const outcome = outcomes[at] as Appended | KafkaError
      if (!(outcome instanceof KafkaError)) {
        attempt.outcome = { state: 'stored', ...outcome }
        sequence.next = (sequence.next + recordCount(attempt.bytes, 0)) % 2 ** 31
        return true
      }
      const error = outcome
      if (error.mayHaveSucceeded) attempt.outcome = { state: 'unknown', error }
      // The partition has forgotten this producer. A new epoch begins at sequence 0 (KIP-360).
      const restarts = isSequenceGap(error) && attempt.outcome.state !== 'unknown'
      if (restarts) Object.assign(sequence, { epoch: sequence.epoch + 1, next: 0 })
      return restarts ? new KafkaError(error.code, error.message, { retriable: true }) : error
    })
  }
}

/** Splits the batches, in their order, into rounds that have at most one of each partition. */
function* roundsOf(attempts: readonly Attempt[]): Generator<Attempt[]> {
  let round = new Map<number, Attempt>()
  let bytes = 0
  for (const attempt of attempts) {
    if (round.has(attempt.partition) || bytes >= roundBytes) {
      yield [...round.values()]
      round = new Map()
      bytes = 0
    }
    round.set(attempt.partition, attempt)
    bytes += attempt.bytes.length
  }
  yield [...round.values()]
}

function setProducer(bytes: Buffer, producerId: number, epoch: number, baseSequence: number): void {
  putInt64(bytes, 43, producerId)
  bytes.writeInt16BE(epoch, 51)
  bytes.writeInt32BE(baseSequence, 53)
  writeCrc(bytes, 0)
}
