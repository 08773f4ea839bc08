// @slow waits for real elections and timeouts
/** Statistics, consumers and lag on three brokers, also while one of them is lost. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import type { ResponseFrom } from '../../../src/http/routes/all.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { send } from '../send.ts'

const cluster = await startCluster({
  nodes: 3,
  http: true,
  settings: { 'offsets.topic.num.partitions': '3' },
  topics: [
    { name: 'orders', partitions: 3, replicationFactor: 3 },
    { name: 'Single', partitions: 3, replicationFactor: 1 },
    { name: 'empty', partitions: 1, replicationFactor: 1 },
  ],
})
const client = new Client({ bootstrap: cluster.bootstrap })
t.teardown(async () => {
  await client.close()
  await cluster.stop()
})
const get = async (path: string, broker = 0): Promise<never> =>
  (await send(cluster.brokers[broker]?.http ?? '', 'GET', path)).body
const topicStats = (query: string): Promise<ResponseFrom<'GET /api/stats/topics'>> =>
  get(`/api/stats/topics?${query}`)
const clusterStats = (broker = 0): Promise<ResponseFrom<'GET /api/stats/cluster'>> =>
  get('/api/stats/cluster', broker)
/** The sum of a metric's samples that have a label, on each of the first brokers. */
const scraped = (metric: string, label: string, brokers: number): Promise<number[]> =>
  Promise.all(
    cluster.brokers.slice(0, brokers).map(async (_, broker) =>
      String(await get('/metrics', broker))
        .split('\n')
        .filter((line) => line.startsWith(`${metric}{`) && line.includes(label))
        .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0),
    ),
  )
const total = (numbers: number[]): number => numbers.reduce((a, b) => a + b)

const producer = client.producer()
const produce = (topic: string, count: number) =>
  producer.sendAll(
    Array.from({ length: count }, (_, i) => ({ topic, partition: i % 3, value: 'x'.repeat(100) })),
  )
await clusterStats()
await produce('orders', 30)
await produce('Single', 6)
await client.admin().resetOffsets('billing', { topics: ['orders'], to: 4 })
await client.admin().resetOffsets('audit', { topics: ['orders', 'Single'], to: 'beginning' })
await client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 2 }])
await cluster.settled()

t.test('every broker has the totals of the whole cluster', async (t) => {
  for (const broker of [0, 1, 2]) {
    const stats = await clusterStats(broker)
    t.hasStrict(stats, { topics: 4, partitions: 10, leaderlessPartitions: 0, groups: 2, lag: 18 + 36 })
    t.strictSame([stats.brokers.length, stats.unreportedBrokers], [3, []])
    t.ok(stats.bytes > 3 * 3000 + 600, 'of all replicas')
  }
  await until('there is a point', async () => (await clusterStats()).history.length > 0)
  const { history } = await clusterStats()
  t.ok(
    history.some(
      (point) => point.recordsInPerSecond > 0 && point.bytesInPerSecond > 0 && point.produceP99Ms !== null,
    ),
  )
})

t.test('topics have a size, a record count and a rate, and are sorted, filtered and paged', async (t) => {
  const names = async (query: string) => (await topicStats(query)).items.map(({ name }) => name)
  await produce('orders', 3)
  const [orders] = (await topicStats('name=orders')).items
  t.hasStrict(orders, { name: 'orders', partitions: 3, replicationFactor: 3, records: 31 })
  t.ok((orders?.bytes ?? 0) > 3300 && (orders?.bytes ?? 0) < 2 * 3300, 'of one replica each')
  t.ok((orders?.recordsInPerSecond ?? 0) > 0)
  t.strictSame(await names('internal=false&sort=records&order=desc'), ['orders', 'Single', 'empty'])
  t.strictSame(await names('search=sING'), ['Single'])
  t.match(
    await topicStats('internal=false&sort=bytes&offset=1&limit=1'),
    whole({
      total: 3,
      items: [{ name: 'Single' }],
    }),
  )
  t.match(await topicStats('sort=size'), { status: 400, detail: /sort must be one of name, partitions/ })
  t.match(await get('/api/topics?search=ORD&limit=1'), whole({ items: [{ name: 'orders' }], next: null }))
})

t.test("groups are listed with their lag, and as a topic's consumers", async (t) => {
  t.strictSame((await get('/api/stats/groups?sort=lag', 1)) as unknown, {
    items: [
      { groupId: 'billing', type: 'classic', state: 'Empty', members: 0, topics: ['orders'], lag: 21 },
      {
        groupId: 'audit',
        type: 'classic',
        state: 'Empty',
        members: 0,
        topics: ['Single', 'orders'],
        lag: 39,
      },
    ],
    total: 2,
    unreportedBrokers: [],
  })
  const partitions = [0, 1, 2].map((partition) => ({ partition, committed: 0, end: 2, lag: 2 }))
  t.strictSame((await get('/api/topics/Single/consumers', 2)) as unknown, {
    items: [{ groupId: 'audit', type: 'classic', state: 'Empty', members: 0, lag: 6, partitions }],
    unreportedBrokers: [],
  })
})

t.test('a lost broker holds up no request, changes no counter, and what is unknown says so', async (t) => {
  const counted = await scraped('lograft_records_committed_total', 'topic="orders"', 3)
  t.equal(total(counted), 33)
  const lost =
    (await client.admin().describeTopics(['Single']))[0]?.partitions.findIndex(
      ({ leader }) => leader === 3,
    ) ?? -1

  // The others still take it for the leader, and their requests to it get no response.
  cluster.faults.isolateBroker({ broker: 3 })
  // A request that waited for the lost broker would outlast this signal.
  const signal = AbortSignal.timeout(30_000)
  const [topic, quorums, timeline] = await Promise.all(
    ['', '/quorums', '/timeline'].map(async (path) => {
      const response = await fetch(`${cluster.brokers[0]?.http}/api/topics/Single${path}`, { signal })
      return (await response.json()) as never
    }),
  )
  const ends = (topic as unknown as ResponseFrom<'GET /api/topics/:topic'>).partitions.map(
    ({ highWatermark }) => highWatermark,
  )
  t.strictSame(ends, [2, 2, 2].with(lost, -1))
  t.match([quorums, timeline], whole([{ length: 2 }, { unavailablePartitions: [lost] }]))

  await cluster.brokers[2]?.kill()
  await until('the others lead', async () => {
    const { leaderlessPartitions, groups, underReplicatedPartitions } = await clusterStats()
    return leaderlessPartitions <= 2 && groups === 2 && underReplicatedPartitions === 6
  })
  t.strictSame(await scraped('lograft_records_committed_total', 'topic="orders"', 2), counted.slice(0, 2))
  t.equal(total(await scraped('lograft_group_lag_records', 'group="audit"', 2)), 33 + 4)
  t.equal(total(await scraped('lograft_group_lag_unknown_partitions', 'group="audit"', 2)), 1)
  t.hasStrict(
    await clusterStats(),
    whole({
      unreportedBrokers: [3],
      brokers: [{}, {}, { isReachable: false, bytes: null }],
    }),
  )
  t.hasStrict(
    (await topicStats('name=Single')).items,
    whole([{ leaderlessPartitions: 1, bytes: null, records: null }]),
  )
  t.hasStrict(
    await get('/api/stats/groups?sort=lag&order=desc'),
    whole({
      items: [
        { groupId: 'billing', lag: 21 },
        { groupId: 'audit', lag: null },
      ],
    }),
  )
})
