/** Reads and appends the records of `_schemas` at its leader. */
import { KafkaError } from '../../client/client.ts'
import { CancellationScope } from '../../client/internal.ts'
import type { BrokerEvent } from '../base/event.ts'
import { brokerPrincipal } from '../base/request-origin.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { GatewayClient } from '../gateway/gateway-client.ts'
import { schemasTopicName as topic } from '../protocol/schemas-topic.ts'
import { BatchBuilder } from '../records/records.ts'
import type { RawRecord } from './host.ts'

const partition = 0
/** How long a read waits for a leader, and then for each batch of records. */
const leaderWaitMs = 5000
const createTimeoutMs = 10_000

export class SchemasLog {
  readonly #gateway: Gateway
  readonly #client: GatewayClient
  readonly #scope: CancellationScope

  constructor(gateway: Gateway, onEvent: (event: BrokerEvent) => void) {
    // The registry serves all its users, so it acts on the broker's own behalf.
    const origin = { listener: 'REGISTRY', principal: brokerPrincipal(gateway.nodeId), address: '127.0.0.1' }
    this.#gateway = gateway
    this.#scope = new CancellationScope(gateway.runtime.clock)
    this.#client = new GatewayClient(gateway, {
      origin,
      clientId: 'lograft-schemas',
      event: 'registry.client',
      onEvent,
    })
  }

  /** @throws KafkaError */
  async create(): Promise<void> {
    if (this.#gateway.hasTopic(topic)) return
    const configs = { 'retention.ms': '-1', 'retention.bytes': '-1' }
    try {
      await this.#client
        .admin({ timeoutMs: createTimeoutMs })
        .createTopics([{ name: topic, partitions: 1, configs }])
    } catch (error) {
      if (!(error instanceof KafkaError) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error
    }
  }

  /** The leader's high watermark. @throws KafkaError */
  async end(): Promise<number> {
    const [end] = await this.#client
      .admin({ timeoutMs: leaderWaitMs })
      .listOffsets([{ topic, partition, at: 'end' }])
    return end?.offset ?? 0
  }

  /** Reads from the leader, to the end. @throws KafkaError */
  async *read(from: number): AsyncGenerator<RawRecord> {
    const assignments = [{ topic, partition, from }]
    // An open transaction must not stop the read before `end()`, at which appends are expected.
    const isolation = 'read_uncommitted'
    const consumer = this.#client.consumer({
      assignments,
      isolation,
      offsetReset: 'earliest',
      stopAtEnd: true,
    })
    const batches = consumer.batches()
    try {
      for (;;) {
        const next = await this.#scope.withTimeout(batches.next(), leaderWaitMs, `reading ${topic}`)
        if (next.done === true) return
        yield* next.value.records
      }
    } finally {
      await batches.return?.()
      await consumer.close()
    }
  }

  /** Returns false when the topic ends elsewhere by now. @throws KafkaError */
  async append(expectedEnd: number, encoded: readonly Pick<RawRecord, 'key' | 'value'>[]): Promise<boolean> {
    const { batches } = this.#client
    const builder = new BatchBuilder({ codec: 'none' })
    const timestamp = this.#gateway.runtime.clock.now()
    for (const { key, value } of encoded) builder.append({ key, value, timestamp })
    // The topic may have just been created, so that this broker does not know it yet.
    const known = await batches.leaders.findTopic(topic, false, createTimeoutMs)
    try {
      await batches.sendIf(known, { partition, bytes: builder.build() }, expectedEnd)
      return true
    } catch (error) {
      if (error instanceof KafkaError && error.code === 'OFFSET_OUT_OF_RANGE') return false
      throw error
    }
  }

  close(): Promise<void> {
    return this.#client.close()
  }
}
