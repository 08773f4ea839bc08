/** A client on the host that writes to a topic and reads it. */
import type { Test } from 'tap'
import { Client, type ClientOptions } from '../../client/client.ts'
import { patienceMs } from './container.ts'

export const topic = 'orders'

export class Records {
  readonly client: Client
  /** All values that were acknowledged, sorted. */
  readonly written: string[] = []
  readonly #partitions: number
  readonly #producer: ReturnType<Client['producer']>

  constructor(t: Test, bootstrap: string, partitions = 3, options: Partial<ClientOptions> = {}) {
    this.client = new Client({
      bootstrap,
      logger: { debug() {}, info() {}, warn() {}, error() {} },
      ...options,
    })
    this.#partitions = partitions
    this.#producer = this.client.producer({ deliveryTimeoutMs: patienceMs })
    t.teardown(() => this.client.close({ timeoutMs: 0 }))
  }

  async createTopic(): Promise<void> {
    await this.client.admin().createTopics([{ name: topic, partitions: this.#partitions }])
  }

  /** Writes one record to each partition. */
  async write(label: string): Promise<void> {
    const values = Array.from({ length: this.#partitions }, (_, partition) => `${label} ${partition}`)
    await Promise.all(values.map((value, partition) => this.#producer.send({ topic, partition, value })))
    this.written.push(...values)
    this.written.sort()
  }

  async read(): Promise<string[]> {
    const values: string[] = []
    for await (const { value } of this.client.consumer({
      topics: [topic],
      from: 'beginning',
      stopAtEnd: true,
    }))
      values.push(String(value))
    return values.sort()
  }
}
