/**
 * The topic `_schemas`, read to its end before each answer and written only at the end that was read. So
 * every broker can serve the registry, and of two that write at once one reads again and decides anew.
 */
import { CancellationScope } from '../../client/base/cancellation-scope.ts'
import { nodeTransport } from '../../client/base/transport.ts'
import { KafkaError } from '../../client/client.ts'
import type { BrokerEvent } from '../base/event.ts'
import { brokerPrincipal } from '../base/request-origin.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { GatewayClient } from '../gateway/gateway-client.ts'
import { RegistryError, storeFailed } from './errors.ts'
import { type RegistryRecord, RegistryState } from './state.ts'

const topic = '_schemas'
const partition = 0
const replicasMax = 3
const attemptsMax = 20
/** How long a read waits for a leader, and then for each batch of records. */
const leaderWaitMs = 5000
const createTimeoutMs = 10_000

/** The changes that a request causes, and its response. */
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
  /** The last failure to create or read the topic. */
  #failure: KafkaError | null = null
  readonly #scope = new CancellationScope(nodeTransport.clock)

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
    // A read in progress may have missed the last record. Its failure is shared, so that timeouts do not add up.
    if (this.#reading !== null) await this.#reading
    await this.#startReading()
    return this.state
  }

  /**
   * A state in which to look up the id. An id never passes to a different schema, so a known one needs no leader. A
   * read in the background notices if another broker has deleted it permanently.
   */
  async readForId(id: number): Promise<RegistryState> {
    if (this.state.byId(id) === undefined) return await this.read()
    this.#startReading().catch(() => {})
    return this.state
  }

  /** `decide` only reads the state. It is called again when another broker has written meanwhile. */
  write<Reply>(decide: (state: RegistryState) => RegistryDecision<Reply>): Promise<Reply> {
    const earlierFailure = this.#failure
    const outcome = this.#writing.then(() => {
      // Queued writes fail together, instead of each after its own timeout.
      if (this.#failure !== earlierFailure) throw this.#failure
      return this.#write(decide)
    })
    this.#writing = outcome.catch(() => {})
    return outcome
  }

  close(): Promise<void> {
    return this.#client.close()
  }

  #startReading(): Promise<void> {
    this.#reading ??= this.#readToEnd()
      .catch((error: unknown) => this.#fail(error))
      .finally(() => {
        this.#reading = null
      })
    return this.#reading
  }

  #fail(error: unknown): never {
    if (error instanceof KafkaError) this.#failure = error
    throw error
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
    const expectedEnd = this.#position
    const texts = records.map(({ key, value }) => ({
      topic,
      key: JSON.stringify(key),
      value: value === null ? null : JSON.stringify(value),
    }))
    try {
      await this.#client.conditional.append({
        topic,
        partition,
        expectedEnd,
        records: texts,
        awaitsTopic: true,
      })
      // `readForId` does not read first, yet has to see the changes of this broker.
      for (const [at, { key, value }] of texts.entries()) this.#advance(expectedEnd + at, key, value)
      return true
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      if (error.code === 'OFFSET_OUT_OF_RANGE') return false
      throw storeFailed(error, `Register operation failed: ${error.message}`)
    }
  }

  async #createTopic(): Promise<void> {
    if (this.#gateway.hasTopic(topic)) return
    const replicationFactor = Math.min(replicasMax, this.#gateway.brokerCount)
    try {
      const configs = { 'retention.ms': '-1', 'retention.bytes': '-1' }
      await this.#client
        .admin({ timeoutMs: createTimeoutMs })
        .createTopics([{ name: topic, partitions: 1, replicationFactor, configs }])
    } catch (error) {
      if (!(error instanceof KafkaError) || error.code !== 'TOPIC_ALREADY_EXISTS') this.#fail(error)
    }
  }

  async #readToEnd(): Promise<void> {
    if (!this.#gateway.hasTopic(topic)) return
    const [end] = await this.#client
      .admin({ timeoutMs: leaderWaitMs })
      .listOffsets([{ topic, partition, at: 'end' }])
    if (end === undefined || end.offset <= this.#position) return
    const consumer = this.#client.consumer({
      assignments: [{ topic, partition, from: this.#position }],
      offsetReset: 'earliest',
      stopAtEnd: true,
    })
    try {
      const batches = consumer.batches()
      for (;;) {
        const next = await this.#scope.withTimeout(batches.next(), leaderWaitMs, `reading ${topic}`)
        if (next.done === true) break
        for (const { offset, key, value } of next.value.records)
          this.#advance(offset, key?.toString() ?? null, value?.toString() ?? null)
      }
      // The last offsets may belong to no record: those of a transaction's marker, for one.
      this.#position = Math.max(this.#position, end.offset)
    } finally {
      await consumer.close()
    }
  }

  /** Applies the record at this offset, unless a read or an append has done so. */
  #advance(offset: number, key: string | null, value: string | null): void {
    if (offset < this.#position) return
    if (key !== null) this.#apply(key, value)
    this.#position = offset + 1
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
