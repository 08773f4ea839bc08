// @slow
/** What a recovery does to the features whose state spans several partitions, each of which loses its own tail. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import type { Transaction } from '../../../client/transactions/transaction.ts'
import type { SettingValues } from '../../support/settings.ts'
import { type Files, SimulatedCluster, without } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { recover } from './offline.ts'

const transactionsTopic = '__transaction_state'
const groupsTopic = '__consumer_offsets'

/** Three brokers with the topic 'orders'. Broker 1 is the survivor. */
class Scenario {
  private readonly cluster: SimulatedCluster
  #earlier: Files = new Map()

  static run(work: (scenario: Scenario, cluster: SimulatedCluster) => Promise<void>, more?: SettingValues) {
    const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1, ...more }
    return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 3)
      await work(new Scenario(cluster), cluster)
    })
  }

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** The survivor's replicas that `strike` names will end here. */
  async fallBehind(): Promise<void> {
    const { cluster } = this
    await cluster.pass(500)
    await cluster.stop(1)
    this.#earlier = cluster.files(1)
    await cluster.start(1)
    await cluster.untilInSync()
  }

  /** Loses brokers 2 and 3, and with them the tail of these topics, and recovers. */
  async strike(...lagging: string[]): Promise<void> {
    const { cluster } = this
    const topics = await cluster.withClient((client) => client.admin().describeTopics(lagging))
    const directories = topics.map(({ topicId }) => `partitions/${topicId}-0`)
    await cluster.pass(500)
    await cluster.stop(1)
    for (const id of [2, 3]) cluster.machine(id).kill()
    const old = [...this.#earlier].filter(([path]) =>
      directories.some((directory) => path.startsWith(directory)),
    )
    await cluster.setFiles(1, new Map([...without(cluster.files(1), directories), ...old]))
    await recover(cluster.clock, [cluster.machine(1)])
    await cluster.start(1)
  }

  /** Commits each value in a transaction of its own, with one new producer. */
  commit(...values: string[]): Promise<void> {
    return this.cluster.withClient(async (client) => {
      const producer = producerOf(client)
      for (const value of values) await producer.transaction((one) => one.send({ topic: 'orders', value }))
    })
  }

  async committed(): Promise<string[]> {
    return (await this.cluster.consume('orders')).map((line) => line.replace(/^\d+ /, ''))
  }
}

const producerOf = (client: Client) => client.producer({ transactionalId: 'shop' })

/** Sends a record, and commits an offset of the group 'billing'. */
async function fill(transaction: Transaction, value: string, offset: number): Promise<Transaction> {
  await transaction.send({ topic: 'orders', value })
  await transaction.commitOffsets({
    groupId: 'billing',
    offsets: [{ topic: 'orders', partition: 0, offset }],
  })
  return transaction
}

/** Where a consumer of the group 'billing' starts. It waits while a transaction has pending offsets. */
async function resumedAt(client: Client): Promise<number | undefined> {
  const options = { groupId: 'billing', isolation: 'read_committed', autoCommit: false } as const
  for await (const { offset } of client.consumer({ topics: ['orders'], from: 'beginning', ...options }))
    return offset
  return undefined
}

t.test('a transactional id works again although its coordinator has forgotten epochs', (t) =>
  Scenario.run(async (scenario) => {
    await scenario.commit('a')
    await scenario.fallBehind()
    await scenario.commit('b', 'c', 'd', 'e')
    await scenario.strike(transactionsTopic)
    await scenario.commit('f')
    t.strictSame(await scenario.committed(), ['a', 'b', 'c', 'd', 'e', 'f'])
  }),
)

t.test('a transaction that its coordinator has forgotten is aborted, with its offsets', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await scenario.commit('a')
    await scenario.fallBehind()
    await cluster.withClient(async (client) => {
      await fill(producerOf(client).transaction(), 'open', 2)
      await scenario.strike(transactionsTopic)
    })
    await cluster.produce('orders', ['b'])
    await cluster.pass(3000)
    t.strictSame(await scenario.committed(), ['a', 'b'])
    t.equal(await cluster.withClient(resumedAt), 0)
    const reported = cluster.eventsOf(1, 'transaction.interrupted')
    t.strictSame(reported.map(({ partition }) => partition).sort(), [`${groupsTopic}-0`, 'orders-0'])
  }),
)

t.test('the next transaction does not commit one whose abort marker is lost', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await cluster.withClient(async (client) => {
      const transaction = await fill(producerOf(client).transaction(), 'aborted', 5)
      await scenario.fallBehind()
      await transaction.abort()
    })
    await scenario.strike('orders', groupsTopic)
    await scenario.commit('a')
    await cluster.pass(3000)
    t.strictSame(await scenario.committed(), ['a'])
    t.strictSame(await cluster.withClient((client) => client.admin().committedOffsets('billing')), [])
  }),
)

t.test('a producer cannot commit a transaction that has lost records', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await cluster.withClient(async (client) => {
      const transaction = producerOf(client).transaction()
      await transaction.send({ topic: 'orders', value: 'first half' })
      await scenario.fallBehind()
      await transaction.send({ topic: 'orders', value: 'second half' })
      await scenario.strike('orders')
      await t.rejects(transaction.commit(), { message: /PRODUCER_FENCED/ })
    })
    await scenario.commit('a')
    await cluster.pass(3000)
    t.strictSame(await scenario.committed(), ['a'])
  }),
)

/** Commits a transaction that stays prepared, because one of its partitions has no leader. */
async function prepareCommit(cluster: SimulatedCluster, transaction: Transaction): Promise<void> {
  await cluster.createTopic('remote', 1)
  await cluster.reassign('remote', [3])
  await transaction.send({ topic: 'remote', value: 'x' })
  await cluster.stop(3)
  await transaction.commit()
}

t.test('a prepared commit is completed where its marker is lost', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await cluster.withClient(async (client) => {
      const transaction = await fill(producerOf(client).transaction(), 'a', 1)
      await scenario.fallBehind()
      await prepareCommit(cluster, transaction)
    })
    await scenario.strike('orders', groupsTopic)
    await cluster.pass(3000)
    t.strictSame(await scenario.committed(), ['a'])
    t.match(
      await cluster.withClient((client) => client.admin().committedOffsets('billing')),
      whole([{ offset: 1 }]),
    )
  }),
)

t.test('a prepared commit does not commit an earlier transaction whose abort marker is lost', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await cluster.withClient(async (client) => {
      const producer = producerOf(client)
      const aborted = await fill(producer.transaction(), 'aborted', 5)
      await scenario.fallBehind()
      await aborted.abort()
      await prepareCommit(cluster, await fill(producer.transaction(), 'lost', 1))
    })
    await scenario.strike('orders', groupsTopic)
    await cluster.produce('orders', ['a'])
    await cluster.pass(3000)
    t.strictSame(await scenario.committed(), ['a'])
    t.strictSame(await cluster.withClient((client) => client.admin().committedOffsets('billing')), [])
  }),
)

t.test('a share group gets the records at the offsets of lost ones that it had accepted', (t) =>
  Scenario.run(async (scenario, cluster) => {
    const workUntil = (last: string) =>
      cluster.withClient(async (client) => {
        const handled: string[] = []
        const worker = client.shareConsumer({
          groupId: 'workers',
          discardFailed: true,
          topics: ['orders'],
          from: 'beginning',
        })
        const running = worker.run(({ value }) => void handled.push(String(value)))
        await cluster.until(() => handled.includes(last))
        await worker.close()
        await running
        return handled
      })
    await cluster.produce('orders', ['a'])
    await scenario.fallBehind()
    await cluster.produce('orders', ['lost 1', 'lost 2'])
    await workUntil('lost 2')
    await scenario.strike('orders')
    await cluster.produce('orders', ['b', 'c', 'd'])
    t.strictSame(await workUntil('d'), ['b', 'c', 'd'])
  }),
)

t.test('a consumer group gets the records at the offsets of lost ones that it had committed', (t) =>
  Scenario.run(async (scenario, cluster) => {
    const consume = () =>
      cluster.withClient(async (client) => {
        const options = { groupId: 'billing', from: 'beginning', stopAtEnd: true } as const
        const consumer = client.consumer({ topics: ['orders'], ...options })
        const read: string[] = []
        for await (const { value } of consumer) read.push(String(value))
        await consumer.close()
        return read
      })
    await cluster.produce('orders', ['a'])
    await scenario.fallBehind()
    await cluster.produce('orders', ['lost 1', 'lost 2'])
    await consume()
    await scenario.strike('orders')
    await cluster.produce('orders', ['b', 'c', 'd'])
    t.strictSame(await consume(), ['b', 'c', 'd'])
  }),
)

t.test('no partition is created that needs lost brokers for its majority', (t) =>
  Scenario.run(async (scenario, cluster) => {
    await scenario.strike()
    await t.rejects(cluster.createTopic('new', 3), { message: /recovered without [23], [23]/ })
    await cluster.createTopic('small', 1)
    // The first producer creates the topic of the transactions.
    const committing = scenario.commit('a')
    await cluster.pass(2000)
    for (const id of [2, 3]) cluster.machine(id).wipeDisk()
    await cluster.start(2, 3)
    await committing
    t.strictSame(await scenario.committed(), ['a'])
  }),
)

t.test('ACLs stay in force, also on brokers that rejoin with empty disks', (t) =>
  Scenario.run(
    async (scenario, cluster) => {
      const acl = { principal: 'User:*', resourceType: 'Topic', resourceName: 'orders' } as const
      await cluster.produce('orders', ['a'])
      await cluster.withClient((client) =>
        client.admin().createAcls([
          { ...acl, operation: 'All' },
          { ...acl, operation: 'Write', permissionType: 'Deny' },
        ]),
      )
      await scenario.strike()
      await t.rejects(cluster.produce('orders', ['b']), { code: 'TOPIC_AUTHORIZATION_FAILED' })
      for (const id of [2, 3]) cluster.machine(id).wipeDisk()
      await cluster.start(2, 3)
      await cluster.untilInSync()
      await cluster.untilControllers(1, 2, 3)
      await cluster.stop(1)
      await t.rejects(cluster.produce('orders', ['b']), { code: 'TOPIC_AUTHORIZATION_FAILED' })
      t.strictSame(await scenario.committed(), ['a'])
    },
    {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
  ),
)
