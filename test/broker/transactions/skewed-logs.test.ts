// @slow
/** After a restore from snapshots, each log may continue from a different moment. No operator acts here. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import type { Transaction } from '../../../client/transactions/transaction.ts'
import { clusterLog, type Files, SimulatedCluster, without } from '../../support/simulated-cluster.ts'

const transactionsTopic = '__transaction_state'
const groupsTopic = '__consumer_offsets'
const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 2 }

class Scenario {
  private readonly cluster: SimulatedCluster
  readonly #snapshots = new Map<number, Files>()

  static run(work: (scenario: Scenario, cluster: SimulatedCluster) => Promise<void>) {
    return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 3)
      await work(new Scenario(cluster), cluster)
    })
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  async snapshot(): Promise<void> {
    const { cluster } = this
    await cluster.pass(200)
    for (const id of cluster.ids) this.#snapshots.set(id, cluster.files(id))
  }

  /** Restarts all brokers with these topics, or `clusterLog`, as they were at the snapshot. */
  async rollBack(...names: string[]): Promise<void> {
    const { cluster } = this
    const topics = await cluster.withClient((client) => client.admin().listTopics({ internal: true }))
    const directories = names.flatMap((name) => {
      const topic = topics.find((one) => one.name === name)
      return topic?.partitions.map((_, index) => `partitions/${topic.topicId}-${index}`) ?? [name]
    })
    await cluster.pass(200)
    await cluster.stop()
    for (const [id, files] of this.#snapshots) {
      const old = [...files].filter(([path]) => directories.some((directory) => path.startsWith(directory)))
      await cluster.setFiles(id, new Map([...without(cluster.files(id), directories), ...old]))
    }
    await cluster.pass(10_000)
    await cluster.start()
  }

  /** Commits each value in a transaction of its own, with one new producer. */
  commit(...values: string[]): Promise<void> {
    return this.cluster.withClient(async (client) => {
      const producer = producerOf(client)
      for (const value of values) await producer.transaction((one) => one.send({ topic: 'orders', value }))
    })
  }

  /** The committed values and the offsets of the group 'billing', well before any transaction has timed out. */
  async outcome(): Promise<(string | number)[]> {
    const { cluster } = this
    await cluster.untilInSync()
    await cluster.pass(2500)
    const offsets = await cluster.withClient((client) => client.admin().committedOffsets('billing'))
    const records = await cluster.consume('orders')
    return [...records.map((line) => line.replace(/^\d+ /, '')), ...offsets.map(({ offset }) => offset)]
  }

  get interrupted(): unknown[] {
    return this.cluster.events
      .filter(({ event }) => event === 'transaction.interrupted')
      .map(({ partition }) => String(partition))
      .sort()
  }
}

const producerOf = (client: Client) => client.producer({ transactionalId: 'shop' })

async function fill(transaction: Transaction, value: string, offset: number): Promise<Transaction> {
  await transaction.send({ topic: 'orders', value })
  await transaction.commitOffsets({
    groupId: 'billing',
    offsets: [{ topic: 'orders', partition: 0, offset }],
  })
  return transaction
}

t.test('a restart alone leaves an open transaction to its producer', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await cluster.withClient(async (client) => {
      const transaction = await fill(producerOf(client).transaction(), 'a', 1)
      await scenario.rollBack()
      t.strictSame(await scenario.outcome(), [])
      await transaction.commit()
    })
    t.strictSame(await scenario.outcome(), ['a', 1])
    t.strictSame(scenario.interrupted, [])
  }),
)

t.test('a producer fences its predecessor although a partition cannot tell its epochs', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await cluster.createTopic('offline', 1)
    await cluster.reassign('offline', [3])
    await cluster.withClient(async (client) => {
      const transaction = await fill(producerOf(client).transaction(), 'zombie', 1)
      await cluster.stop()
      await cluster.start(1, 2)
      await scenario.commit('a')
      await t.rejects(transaction.commit(), { message: /PRODUCER_FENCED/ })
    })
    await cluster.start(3)
    t.strictSame(await scenario.outcome(), ['a'])
  }),
)

for (const lost of [transactionsTopic, clusterLog]) {
  t.test(
    `a transaction that ${lost === clusterLog ? 'is older than its' : 'is unknown to its'} coordinator is aborted, and its epoch is not used again`,
    (t) =>
      Scenario.run(async (scenario, cluster) => {
        await scenario.outcome()
        if (lost === transactionsTopic) await scenario.commit('a')
        else await cluster.produce('orders', ['a'])
        await scenario.snapshot()
        await cluster.withClient(async (client) => {
          await fill(producerOf(client).transaction(), 'open', 2)
          await scenario.rollBack(lost)
          await scenario.commit('b')
          t.strictSame(await scenario.outcome(), ['a', 'b'])
        })
        t.strictSame(scenario.interrupted, [`${groupsTopic}-0`, 'orders-0'])
      }),
  )
}

for (const [ending, later, expected] of [
  ['commit', 'abort', ['first', 'next', 1]],
  ['abort', 'commit', ['next']],
] as const) {
  t.test(`a lost ${ending} marker is written again, whatever has followed it`, (t) =>
    Scenario.run(async (scenario, cluster) => {
      await cluster.withClient(async (client) => {
        const producer = producerOf(client)
        const transaction = await fill(producer.transaction(), 'first', 1)
        await scenario.snapshot()
        await transaction[ending]()
        await (await fill(producer.transaction(), 'lost', 2))[later]()
      })
      await scenario.rollBack('orders', groupsTopic)
      await scenario.commit('next')
      t.strictSame(await scenario.outcome(), expected)
    }),
  )
}

t.test('producer ids that the metadata has forgotten are not issued again', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await scenario.snapshot()
    await cluster.produce('orders', ['a'])
    await scenario.rollBack(clusterLog)
    await cluster.produce('orders', ['b'])
    t.strictSame(await scenario.outcome(), ['a', 'b'])
  }),
)

t.test(
  'a group that is ahead of its partition gets the new records, or is reported if it has no leader epoch',
  (t) =>
    Scenario.run(async (scenario, cluster) => {
      const consume = () =>
        cluster.withClient(async (client) => {
          const consumer = client.consumer({
            groupId: 'billing',
            topics: ['orders'],
            from: 'beginning',
            stopAtEnd: true,
          })
          const values: string[] = []
          for await (const { value } of consumer) values.push(String(value))
          await consumer.close()
          return values
        })
      await cluster.produce('orders', ['a'])
      await scenario.snapshot()
      await cluster.produce('orders', ['lost', 'lost'])
      await consume()
      await cluster.withClient((client) =>
        producerOf(client).transaction(async (transaction) => {
          for (const offset of [1, 3])
            await transaction.commitOffsets({
              groupId: `at-${offset}`,
              offsets: [{ topic: 'orders', partition: 0, offset }],
            })
        }),
      )
      await scenario.rollBack('orders')
      await cluster.produce('orders', ['b', 'c', 'd'])
      t.strictSame(await consume(), ['b', 'c', 'd'])
      await cluster.pass(2000)
      t.match(
        cluster.events.filter(({ event }) => event === 'group.offset.ahead'),
        { length: 1, 0: { groupId: 'at-3', offset: 3, endOffset: 1 } },
      )
    }),
)
