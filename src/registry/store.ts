/**
 * The topic `_schemas`, read to its end before each answer and written only at the end that was read. So
 * every broker can serve the registry, and of two that write at once one reads again and decides anew.
 */
import { KafkaError } from '../../client/client.ts'
import type { BrokerEvent } from '../base/event.ts'
import { brokerPrincipal } from '../base/request-origin.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { GatewayClient } from '../gateway/gateway-client.ts'
import { RegistryError } from './errors.ts'
import { type RegistryRecord, RegistryState } from './state.ts'

const topic = '_schemas'
const partition = 0
const replicasMax = 3
const attemptsMax = 20

/** What a request changes, and what it is answered. */
export interface RegistryDecision<Reply> {
  readonly records: readonly RegistryRecord[]
  readonly reply: Reply
}

export class SchemaStore {
  /** As of the last read. */
  readonly state = new RegistryState()
  readonly #gateway: Gateway
  readonly #client: GatewayClient
  readonly #onEvent: (event: BrokerEvent) => void
  #position = 0
  #reading: Promise<void> | null = null
  /** Writes of this broker follow each other, instead of competing. */
  #writing: Promise<unknown> = Promise.resolve()

  constructor(gateway: Gateway, onEvent: (event: BrokerEvent) => void) {
    // The store serves all users of the registry, so it acts on the broker's own behalf.
    const origin = { listener: 'REGISTRY', principal: brokerPrincipal(gateway.nodeId), address: '127.0.0.1' }
    this.#gateway = gateway
    this.#client = new GatewayClient(gateway, {
      origin,
      clientId: 'lograft-schemas',
      event: 'registry.client',
      onEvent,
    })
    this.#onEvent = onEvent
  }

  /** The state after everything that was written before the call. */
  async read(): Promise<RegistryState> {
    // A reading that is under way may have missed the last record.
    if (this.#reading !== null) await this.#reading.catch(() => {})
    this.#reading ??= this.#readToEnd().finally(() => {
      this.#reading = null
    })
    await this.#reading
    return this.state
  }

  /** `decide` only reads the state. It is called again when another broker has written meanwhile. */
  write<Reply>(decide: (state: RegistryState) => RegistryDecision<Reply>): Promise<Reply> {
    const outcome = this.#writing.then(() => this.#write(decide))
    this.#writing = outcome.catch(() => {})
    return outcome
  }

  close(): Promise<void> {
    return this.#client.close()
  }

  async #write<Reply>(decide: (state: RegistryState) => RegistryDecision<Reply>): Promise<Reply> {
    await this.#createTopic()
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { records, reply } = decide(await this.read())
      if (records.length === 0) return reply
      if (await this.#append(records)) return reply
    }
    throw new RegistryError(50001, 'Other brokers keep writing to the registry: try again')
  }

  /** false when the topic ends elsewhere by now. */
  async #append(records: readonly RegistryRecord[]): Promise<boolean> {
    const texts = records.map(({ key, value }) => ({
      topic,
      key: JSON.stringify(key),
      value: value === null ? null : JSON.stringify(value),
    }))
    try {
      await this.#client.conditional.append({
        topic,
        partition,
        expectedEnd: this.#position,
        records: texts,
        awaitsTopic: true,
      })
      return true
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      if (error.code === 'OFFSET_OUT_OF_RANGE') return false
      const code = error.code === 'REQUEST_TIMED_OUT' ? 50002 : 50001
      throw new RegistryError(code, `Register operation failed: ${error.message}`)
    }
  }

  async #createTopic(): Promise<void> {
    if (this.#gateway.hasTopic(topic)) return
    const replicationFactor = Math.min(replicasMax, this.#gateway.brokerCount)
    try {
      const configs = { 'retention.ms': '-1', 'retention.bytes': '-1' }
      await this.#client.admin().createTopics([{ name: topic, partitions: 1, replicationFactor, configs }])
    } catch (error) {
      if (!(error instanceof KafkaError) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error
    }
  }

  async #readToEnd(): Promise<void> {
    if (!this.#gateway.hasTopic(topic)) return
    const [end] = await this.#client.admin().listOffsets([{ topic, partition, at: 'end' }])
    if (end === undefined || end.offset <= this.#position) return
    const consumer = this.#client.consumer({
      assignments: [{ topic, partition, from: this.#position }],
      offsetReset: 'earliest',
      stopAtEnd: true,
    })
    try {
      for await (const { key, value, offset } of consumer) {
        if (offset >= this.#position && key !== null) this.#apply(key.toString(), value?.toString() ?? null)
        this.#position = Math.max(this.#position, offset + 1)
      }
      // The last offsets may belong to no record: those of a transaction's marker, for one.
      this.#position = Math.max(this.#position, end.offset)
    } finally {
      await consumer.close()
    }
  }

  #apply(key: string, value: string | null): void {
    try {
      this.state.apply({ key: JSON.parse(key), value: value === null ? null : JSON.parse(value) })
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error
      this.#onEvent({
        level: 'warn',
        event: 'registry.record.ignored',
        message: `a record in ${topic} is not JSON and is ignored: it was not written by a schema registry`,
      })
    }
  }
}
