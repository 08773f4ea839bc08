/**
 * Produces finished batches. Unlike a Producer, it never joins the records of two calls in a batch, so they cannot
 * fail each other, and it reports the outcome of every batch. Each call in progress has a producer id of its own,
 * which makes its retries idempotent.
 */
import { ClientClosed, KafkaError } from '../../../client/client.ts'
import {
  CancellationScope,
  type ClientSettings,
  type Connection,
  isSequenceGap,
  refused,
} from '../../../client/internal.ts'
import { putInt64 } from '../../base/big-endian.ts'
import { InitProducerId } from '../../protocol/apis/init-producer-id.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import { recordCount, writeCrc } from '../../records/batch.ts'
import type { Gateway, KnownTopic } from './gateway.ts'
import { GatewayLeaders } from './leaders.ts'

export interface OutgoingBatch {
  readonly partition: number
  /** The encoded batch. Its producer id, epoch and sequence are overwritten in place. */
  readonly bytes: Buffer
}

export type BatchOutcome =
  | { readonly state: 'stored'; readonly baseOffset: number; readonly logAppendTimeMs: number }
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
const commitTimeoutMs = 10_000
/** The wait for a response. It exceeds the 30 s for which a partition with a single replica waits for its disk. */
const responseTimeoutMs = 35_000
/** Bounds the time for which one request blocks the leader's event loop. */
const roundBytes = 1024 * 1024
const inFlightMax = 64
const idleIdentitiesMax = 256
/** A producer id that has written to this many partitions is not reused, so sequences of deleted topics are freed. */
const sequencesMax = 4096
/** This version names the topic by its id, so that a retry never reaches a later topic with the same name. */
const produceVersion = 13
/** Records without a key stay on one partition for this many bytes (KIP-794). */
const stickyBytes = 64 * 1024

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
      const { errors } = await this.leaders.send(topic, round, retryTimeoutMs, async (leader, queries) =>
        this.#produce(
          await this.leaders.connection(leader),
          topic,
          identity,
          queries.map(({ part }) => part),
        ),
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

  close(): void {
    this.#scope.cancel(new ClientClosed('client'))
  }

  async #newIdentity(): Promise<Identity> {
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + retryTimeoutMs
    const request = { transactionalId: null, transactionTimeoutMs: commitTimeoutMs }
    for (;;) {
      const connection = await this.leaders.connection(this.#gateway.nodeId)
      const { errorCode, producerId } = await connection.request(InitProducerId, request, responseTimeoutMs)
      if (errorCode === 0) return { producerId, sequences: new Map() }
      const error = refused(errorCode, 'a producer id')
      if (!error.retriable) throw error
      if (clock.monotonic() >= deadlineMs)
        throw new KafkaError('COORDINATOR_NOT_AVAILABLE', `${error.message}; no record was stored`)
      await this.#scope.sleep(100)
    }
  }

  async #produce(
    connection: Connection,
    topic: KnownTopic,
    { producerId, sequences }: Identity,
    attempts: readonly Attempt[],
  ): Promise<(true | KafkaError)[]> {
    const stamped = attempts.map((attempt) => {
      const key = `${topic.id} ${attempt.partition}`
      const sequence = sequences.get(key) ?? { epoch: 0, next: 0 }
      sequences.set(key, sequence)
      setProducer(attempt.bytes, producerId, sequence.epoch, sequence.next)
      return { attempt, sequence }
    })
    const partitionData = attempts.map(({ partition, bytes }) => ({ index: partition, records: [bytes] }))
    const topicData = [{ name: topic.name, topicId: topic.id, partitionData }]
    const { responses } = await connection
      .send(Produce, { acks: -1, timeoutMs: commitTimeoutMs, topicData }, produceVersion, responseTimeoutMs)
      .catch((error: KafkaError) => {
        if (error.mayHaveSucceeded)
          for (const attempt of attempts) attempt.outcome = { state: 'unknown', error }
        throw error
      })
    const rows = new Map(responses[0]?.partitionResponses.map((row) => [row.index, row]))
    return stamped.map(({ attempt, sequence }) => {
      const row = rows.get(attempt.partition)
      if (row?.errorCode === 0) {
        attempt.outcome = {
          state: 'stored',
          baseOffset: row.baseOffset,
          logAppendTimeMs: row.logAppendTimeMs,
        }
        sequence.next = (sequence.next + recordCount(attempt.bytes, 0)) % 2 ** 31
        return true
      }
      const error = refused(row?.errorCode ?? -1, `${topic.name}-${attempt.partition}`, row?.errorMessage)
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
