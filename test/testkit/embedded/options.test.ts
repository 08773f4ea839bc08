import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor, kafkajsConsumer } from './fixture.ts'

t.test('startCluster rejects unknown and mistyped options, with a suggestion', async (t) => {
  for (const [options, message] of [
    [{ brokers: 3 }, "startCluster: there is no option 'brokers'; did you mean 'nodes'?"],
    [{ datadir: '/data' }, "no option 'datadir'; did you mean 'dataDir'?"],
    [{ constructor: 1 }, 'known are nodes, topics'],
    [
      { topics: [{ name: 'a', numPartitions: 2 }] },
      "topics[0]: there is no option 'numPartitions'; did you mean 'partitions'?",
    ],
    [{ topics: [{ partitions: 2 }] }, "the option 'name' is required"],
    [{ topics: 'orders' }, "topics must be a list, not 'orders'"],
    [{ topics: ['a', { name: 'a' }] }, "names 'a' twice"],
    [{ topics: [{ name: 'a', configs: { 'retention.ms': null } }] }, "configs['retention.ms'] must be"],
    [
      { topics: [{ name: 'a', configs: { 'retention.sm': 1 } }] },
      /topic 'a' cannot be created.*retention\.sm/,
    ],
    [{ topics: [{ name: 'a', replicationFactor: 2 }] }, "topic 'a' cannot be created"],
    [{ topics: ['__consumer_offsets'] }, 'is internal'],
    [{ world: { clok: {} } }, "did you mean 'clock'?"],
    [{ nodes: '3' }, "nodes must be a whole number, at least 1, not '3'"],
    [{ security: { tls: 'true' } }, "tls must be true, false or 'mutual', not 'true'"],
    [3, 'expected an object'],
    [null, 'expected an object'],
  ] as const) {
    await t.rejects(startCluster(options as never), { message }, JSON.stringify(options))
  }
})

t.test('every method of the kit rejects unknown options', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const { faults } = cluster
  const checkpoint = await cluster.checkpoint()
  const wrong = { timeout: 1 } as never
  const calls: Record<string, () => unknown> = {
    records: () => cluster.records('orders', wrong),
    settled: () => cluster.settled(wrong),
    advance: () => cluster.clock.advance(1, wrong),
    checkpoint: () => cluster.checkpoint(wrong),
    restore: () => checkpoint.restore(wrong),
    restart: () => cluster.brokers[0]?.restart(wrong),
    whenFired: () => faults.disconnect().whenFired(wrong),
  }
  for (const [name, call] of Object.entries(calls))
    await t.rejects(
      async () => await call(),
      { name: 'TypeError', message: "'timeout'; did you mean 'timeoutMs'?" },
      name,
    )
  for (const [name, inject] of Object.entries(faults))
    if (name !== 'clear')
      t.throws(() => inject(wrong), {
        name: 'TypeError',
        message: `faults.${name}: there is no option 'timeout'`,
      })
  await t.rejects(cluster.settled({ group: 'a' } as never), { message: "did you mean 'groups'?" })
})

t.test('topics are created with their partitions, replicas and configs', async (t) => {
  const orders = { name: 'orders', partitions: 3, configs: { 'retention.ms': 1000 } }
  const cluster = await clusterFor(t, {
    nodes: 3,
    topics: [orders, 'plain', { name: 'single', replicationFactor: 1 }],
  })
  const admin = clientFor(t, cluster).admin()
  t.strictSame(
    (await admin.listTopics()).map(({ name, partitions }) => [
      name,
      partitions.map(({ replicas }) => replicas.length),
    ]),
    [
      ['orders', [3, 3, 3]],
      ['plain', [3]],
      ['single', [1]],
    ],
  )
  t.match(
    await admin.describeConfigs({ type: 'topic', name: 'orders' }, ['retention.ms']),
    whole([{ value: '1000' }]),
  )
})

t.test(
  'an empty fetch returns after emptyFetchWaitMs, so kafkajs disconnects long before its own wait ends',
  async (t) => {
    const cluster = await clusterFor(t, { topics: ['orders'] })
    const { consumer } = await kafkajsConsumer(t, cluster, { maxWaitTimeInMs: 3_600_000 })
    const fetches = cluster.faults.delayResponses({ api: 'Fetch', ms: 0 })
    const startMs = performance.now()
    await fetches.whenFired({ times: 4 })
    t.ok(performance.now() - startMs > 250, 'it does not poll busily')
    await consumer.disconnect()
  },
)

t.test('a fetch that has found less than its minimum waits as long as it asks for', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'], emptyFetchWaitMs: 1 })
  await clientFor(t, cluster).producer().send({ topic: 'orders', value: 'a' })
  const startMs = performance.now()
  await kafkajsConsumer(t, cluster, { minBytes: 10_000, maxWaitTimeInMs: 300 })
  await cluster.settled()
  t.ok(performance.now() - startMs > 290)
})

t.test("kafkajs's name of an error leads to that of the protocol guide", async (t) => {
  const { faults } = await clusterFor(t)
  const options = { api: 'Produce', error: 'NOT_LEADER_FOR_PARTITION' }
  t.throws(() => faults.failRequests(options as never), /did you mean 'NOT_LEADER_OR_FOLLOWER'/)
})
