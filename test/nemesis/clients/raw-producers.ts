/**
 * Producers with retries of their own. With acks=all they are idempotent, send a batch until it is
 * acknowledged, and sometimes again afterwards. With acks=1 they send it once.
 */

import { asKafkaError, ClientClosed } from '../../../client/base/errors.ts'
import { partitionName, type TopicPartition } from '../../../client/base/partition.ts'
import type { Cluster } from '../../../client/connection/cluster.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import type { Outcome } from '../../sim/checker/history.ts'
import { randomFor } from '../../support/random.ts'
import { type Context, pick, sleep } from '../context.ts'

const random = randomFor('raw producers')

interface Identity {
  readonly producerId: number
  readonly epoch: number
  readonly sequences: Map<string, number>
}

interface Batch {
  readonly tp: TopicPartition
  readonly values: readonly string[]
  readonly bytes: Buffer
}

/** `error` is null when there was no response. */
interface Answer {
  readonly error: string | null
  readonly baseOffset: number
}

export interface RawPace {
  readonly acks: 1 | -1
  readonly pauseMs: number
  /** The partition to produce to; random ones by default. */
  readonly tp?: TopicPartition
}

const produceVersion = 9
const retryMs = 20
const requestTimeoutMs = 1500

export async function produceRaw(context: Context, name: string, pace: RawPace): Promise<void> {
  const cluster = context.cluster.client(name)
  const partitions = pace.tp === undefined ? context.partitions : [pace.tp]
  const producer = new RawProducer(context, name, cluster, partitions)
  while (!context.isStopping) {
    await (pace.acks === 1 ? producer.sendForLeader() : producer.sendOnce())
    await sleep(pace.pauseMs)
  }
  cluster.scope.cancel(new ClientClosed(name))
}

class RawProducer {
  readonly #context: Context
  readonly #name: string
  readonly #cluster: Cluster
  readonly #partitions: readonly TopicPartition[]
  #identity: Identity | null = null

  constructor(context: Context, name: string, cluster: Cluster, partitions: readonly TopicPartition[]) {
    this.#context = context
    this.#name = name
    this.#cluster = cluster
    this.#partitions = partitions
  }

  /** Sends a batch once with acks=1. */
  async sendForLeader(): Promise<void> {
    const batch = this.#batch(null)
    const end = this.#begin(batch, 1, false)
    const { error, baseOffset } = await this.#ask(batch, 1)
    if (error === 'NONE') end('ok', baseOffset)
    else end('info', null)
  }

  /** Sends a batch with acks=all until it is acknowledged. */
  async sendOnce(): Promise<void> {
    const identity = await this.#identify()
    if (identity === null) return
    const { recording } = this.#context
    const batch = this.#batch(identity)
    const end = this.#begin(batch, -1, true)
    for (;;) {
      const { error, baseOffset } = await this.#ask(batch, -1)
      if (error === 'NONE') {
        end('ok', baseOffset)
        if (random.chance(0.1)) await this.#repeat(batch, baseOffset)
        return
      }
      if (error === 'OUT_OF_ORDER_SEQUENCE_NUMBER' || error === 'INVALID_PRODUCER_EPOCH')
        recording.violate(`${error} to a producer that sent everything in order (${partitionName(batch.tp)})`)
      else if (!this.#context.isStopping) {
        await sleep(retryMs)
        continue
      }
      end('info', null)
      // It is not known whether the sequence number is used, so the next batch gets a new producer id.
      this.#identity = null
      return
    }
  }

  async #repeat(batch: Batch, baseOffset: number): Promise<void> {
    const again = await this.#ask(batch, -1)
    // Like Kafka's brokers, the leader may recognise the batch and not know its offset any more (-1).
    if (again.error !== 'NONE' || again.baseOffset === baseOffset || again.baseOffset === -1) return
    this.#context.recording.violate(`a batch at ${baseOffset} was acknowledged again at ${again.baseOffset}`)
  }

  async #identify(): Promise<Identity | null> {
    if (this.#identity !== null) return this.#identity
    try {
      const request = { transactionalId: null, transactionTimeoutMs: 0 }
      const {
        errorCode,
        producerId,
        producerEpoch: epoch,
      } = await this.#cluster.request('any', InitProducerId, request)
      if (errorCode === 0) this.#identity = { producerId, epoch, sequences: new Map() }
    } catch {
      await sleep(retryMs)
    }
    return this.#identity
  }

  #batch(identity: Identity | null): Batch {
    const tp = pick(this.#partitions, random)
    const key = partitionName(tp)
    const values = Array.from({ length: 1 + random.below(3) }, () => this.#context.nextValue())
    const baseSequence = identity?.sequences.get(key) ?? 0
    const own =
      identity === null
        ? {}
        : { producerId: identity.producerId, producerEpoch: identity.epoch, baseSequence }
    const builder = new BatchBuilder({ codec: 'none', ...own })
    for (const value of values)
      builder.append({ timestamp: Date.now(), key: null, value: Buffer.from(value), headers: [] })
    identity?.sequences.set(key, baseSequence + values.length)
    return { tp, values, bytes: builder.build() }
  }

  #begin(batch: Batch, acks: 1 | -1, isOrdered: boolean): (outcome: Outcome, base: number | null) => void {
    const key = partitionName(batch.tp)
    const ends = batch.values.map(() => this.#context.recording.begin(this.#name))
    return (outcome, base) => {
      for (const [i, value] of batch.values.entries()) {
        const offset = base === null || base < 0 ? null : base + i
        ends[i]?.(outcome, { kind: 'send', key, value, acks, isOrdered, beganMs: 0, offset })
      }
    }
  }

  async #ask({ tp, bytes }: Batch, acks: 1 | -1): Promise<Answer> {
    const cluster = this.#cluster
    try {
      const { leader } = await cluster.metadata.leader(tp.topic, tp.partition)
      const partitionData = [{ index: tp.partition, records: [bytes] }]
      const topicData = [{ name: tp.topic, partitionData }]
      const request = { transactionalId: null, acks, timeoutMs: requestTimeoutMs, topicData }
      const options = { timeoutMs: requestTimeoutMs, cap: produceVersion }
      const answer = await cluster.request(leader, Produce, request, options)
      const row = answer.responses[0]?.partitionResponses[0]
      if (row === undefined) return { error: null, baseOffset: -1 }
      const error = errorName(row.errorCode)
      if (error !== 'NONE') cluster.metadata.invalidate()
      return { error, baseOffset: row.baseOffset }
    } catch (error) {
      cluster.dropStaleMetadata(asKafkaError(error))
      cluster.metadata.invalidate()
      return { error: null, baseOffset: -1 }
    }
  }
}
