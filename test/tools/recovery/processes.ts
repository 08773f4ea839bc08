/** Brokers in processes of their own, with one of everything that a recovery has to keep. */

import { rmSync } from 'node:fs'
import { Client } from '../../../client/client.ts'
import type { BrokerProcess, Settings } from '../../support/broker-process.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { until } from '../../support/until.ts'

const settings = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'lograft.election.timeout.ms': '600',
  'lograft.heartbeat.ms': '100',
  'lograft.disk.free.bytes.min': '0',
  'controlled.shutdown.timeout.ms': '500',
}
const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] })
const orders = { topic: 'orders', partition: 0 }

/** What `contents` finds after `fill`. */
export const filled = {
  records: ['plain', 'committed'],
  groupOffset: 1,
  transactionalIds: ['writer'],
  schema: JSON.parse(schema) as unknown,
}

export class Processes extends ProcessCluster {
  constructor(count: number, added: Settings = {}) {
    super({
      count,
      settings: { ...settings, ...added },
      http: true,
      readyWithinMs: 60_000,
      env: { LOGRAFT_LOG_LEVEL: 'debug' },
    })
  }

  async loseDisk(id: number): Promise<void> {
    await this.kill(id)
    rmSync(this.node(id).dataDir, { recursive: true })
  }

  get #running(): BrokerProcess[] {
    return this.nodes.filter(({ isRunning }) => isRunning)
  }

  override get bootstrap(): string {
    return this.#running.map(({ bootstrap }) => bootstrap).join()
  }

  async withClient<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const logger = { debug() {}, info() {}, warn() {}, error() {} }
    const client = new Client({ bootstrap: this.bootstrap, logger })
    try {
      return await work(client)
    } finally {
      await client.close({ timeoutMs: 0 })
    }
  }

  /** Stores a record, a committed and an aborted transaction, a group's offset and a schema on all brokers. */
  async fill(): Promise<void> {
    await this.withClient(async (client) => {
      const replicationFactor = this.#running.length
      await client.admin().createTopics([{ name: 'orders', partitions: 1, replicationFactor }])
      await client.producer().send({ ...orders, value: 'plain' })
      const writer = client.producer({ transactionalId: 'writer' })
      const aborted = writer.transaction()
      await aborted.send({ ...orders, value: 'aborted' })
      await aborted.abort()
      await writer.transaction((transaction) => void transaction.send({ ...orders, value: 'committed' }))
      await client.admin().resetOffsets('billing', { topics: ['orders'], to: 1 })
    })
    const response = await this.#registry('/subjects/orders-value/versions', { schema })
    if (!response.ok) throw new Error(await response.text())
    await until('the transaction is complete', async () =>
      (await this.consume('orders')).includes('committed'),
    )
    await this.untilInSync(this.#running.length)
  }

  async contents(): Promise<typeof filled> {
    const stored = await this.withClient(async (client) => ({
      records: await this.consume('orders'),
      groupOffset:
        (await client.admin().groupOffsets({ groupId: 'billing', members: [] }))[0]?.committed ?? -1,
      transactionalIds: (await client.admin().listTransactions())
        .map(({ transactionalId }) => transactionalId)
        .filter((id) => id === 'writer'),
    }))
    let response = new Response()
    await until('the registry responds', async () => {
      response = await this.#registry('/subjects/orders-value/versions/1/schema')
      return response.status < 500
    })
    return { ...stored, schema: await response.json() }
  }

  /** Registers a schema under its own subject, and resolves with its id. */
  async register(type: string): Promise<number> {
    let response = new Response()
    await until('the registry responds', async () => {
      response = await this.#registry(`/subjects/${type}/versions`, { schema: JSON.stringify(type) })
      return response.status < 500
    })
    return ((await response.json()) as { id: number }).id
  }

  /** Resolves with the offset. */
  produce(value: string, topic = 'orders'): Promise<number> {
    return this.withClient(
      async (client) => (await client.producer().send({ topic, partition: 0, value })).offset,
    )
  }

  consume(topic: string): Promise<string[]> {
    return this.withClient(async (client) => {
      const options = { from: 'beginning', stopAtEnd: true, isolation: 'read_committed' } as const
      const values: string[] = []
      for await (const { value } of client.consumer({ topics: [topic], ...options }))
        values.push(String(value))
      return values
    })
  }

  /** Resolves when all replicas are in sync, and `controllers` brokers vote for the controller. */
  async untilInSync(controllers = 3, timeoutMs = 60_000): Promise<void> {
    await this.withClient((client) =>
      until(
        'all replicas are in sync',
        async () => {
          const admin = client.admin()
          const partitions = (await admin.listTopics({ internal: true })).flatMap((topic) => topic.partitions)
          const quorum = await admin.describeQuorum().catch(() => null)
          return (
            quorum?.voters.length === controllers &&
            partitions.every(
              ({ leader, inSync, replicas }) => leader >= 0 && inSync.length === replicas.length,
            )
          )
        },
        timeoutMs,
      ),
    )
  }

  /** Resolves when a broker that had lost its disk votes in all of its partitions. */
  async untilRestored(id: number): Promise<void> {
    const topics = await this.withClient((client) => client.admin().listTopics({ internal: true }))
    const node = this.node(id)
    const since = () => node.events.slice(node.events.findLastIndex(({ event }) => event === 'disk.replaced'))
    const isRepaired = (name: string): boolean =>
      since().some(({ event, partition }) => event === 'partition.repaired' && partition === `${name}-0`)
    await until(
      () => `broker ${id} is restored:\n${node.tail()}`,
      () => topics.every(({ name }) => isRepaired(name)),
      60_000,
    )
  }

  #registry(path: string, body?: object): Promise<Response> {
    const post = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    }
    return fetch(`${this.#running[0]?.http}${path}`, body === undefined ? {} : post)
  }
}
