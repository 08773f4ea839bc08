/** The clients of an attacked cluster: producers, consumers, and groups that commit offsets. */

import { Client } from '../../client/client.ts'
import { missing } from '../wire/clients.ts'
import { Flood, floodTopic } from './clients/flood.ts'
import { commit, join } from './clients/groups.ts'
import { LibrdkafkaReader, produceWithLibrdkafka } from './clients/librdkafka.ts'
import { produce } from './clients/producers.ts'
import { produceRaw } from './clients/raw-producers.ts'
import { read } from './clients/readers.ts'
import { TransactionalClients } from './clients/transactions.ts'
import type { NemesisCluster } from './cluster.ts'
import type { Context } from './context.ts'
import type { Recording } from './recording.ts'

export interface LoadOptions {
  readonly topic: string
  readonly partitions: number
  /** The rate of each producer of a client library. */
  readonly perSecond: number
}

export const defaultLoad: LoadOptions = { topic: 'orders', partitions: 6, perSecond: 150 }

export class Load {
  readonly context: Context
  readonly transactions: TransactionalClients
  flood: Flood | null = null
  readonly #clients: Promise<void>[]
  readonly #librdkafka: LibrdkafkaReader | null

  private constructor(context: Context, clients: Promise<void>[], librdkafka: LibrdkafkaReader | null) {
    this.context = context
    this.transactions = new TransactionalClients(context)
    this.#clients = clients
    this.#librdkafka = librdkafka
    this.add(this.transactions.run())
  }

  /**
   * Creates the topic with three replicas, or one on each broker where there are fewer, and starts the
   * clients.
   */
  static async start(cluster: NemesisCluster, recording: Recording, options = defaultLoad): Promise<Load> {
    const { topic, perSecond } = options
    await createTopic(cluster, topic, options.partitions)
    const partitions = Array.from({ length: options.partitions }, (_, partition) => ({ topic, partition }))
    let values = 0
    const context: Context = {
      cluster,
      recording,
      partitions,
      isStopping: false,
      nextValue: () => `v${++values}`,
    }
    const clients = [
      produce(context, 'library-1', { perSecond }),
      produce(context, 'library-2', { perSecond }),
      produceRaw(context, 'raw-1', { acks: -1, pauseMs: 10 }),
      produceRaw(context, 'raw-2', { acks: -1, pauseMs: 10 }),
      produceRaw(context, 'leader-1', { acks: 1, pauseMs: 50 }),
      ...partitions.map((tp) => read(context, `reader-${tp.partition}`, tp)),
      ...partitions.slice(0, 2).map((tp) => commit(context, `committer-${tp.partition}`, tp)),
      join(context, 'member-1', 'members'),
      join(context, 'member-2', 'members'),
    ]
    const hasLibrdkafka = missing('confluent_kafka') === false
    if (hasLibrdkafka) clients.push(produceWithLibrdkafka(context, 'librdkafka', perSecond))
    const librdkafka = hasLibrdkafka ? new LibrdkafkaReader(context, 'foreign') : null
    return new Load(context, clients, librdkafka)
  }

  async addFlood(): Promise<void> {
    await createTopic(this.context.cluster, floodTopic.name, floodTopic.partitions)
    this.flood = new Flood(this.context)
    this.add(this.flood.run())
  }

  /** Adds a client that ends with the others. */
  add(client: Promise<void>): void {
    this.#clients.push(client)
  }

  /** Ends all clients. Producers first settle what is in flight. */
  async stop(): Promise<void> {
    this.context.isStopping = true
    await Promise.all(this.#clients)
  }

  /** Waits until librdkafka has read everything up to these end offsets. */
  async finish(ends: readonly number[]): Promise<void> {
    await this.#librdkafka?.finish(ends)
  }
}

async function createTopic(cluster: NemesisCluster, name: string, partitions: number): Promise<void> {
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const replicationFactor = Math.min(3, cluster.nodes.length)
  await client.admin().createTopics([{ name, partitions, replicationFactor }])
}
