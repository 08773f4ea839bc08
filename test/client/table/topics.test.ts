// @slow runs simulations
/** What other producers and operators can do to a table's topic. */
import t from 'tap'
import { Client, partitionOfKey } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { warningLogger } from '../create-client.ts'
import { openStock, simulatedTests, takeOne, topic } from './fixture.ts'

const test = simulatedTests(t)
const resource = { type: 'topic', name: topic } as const
const quickCleaner = { settings: { 'log.cleaner.backoff.ms': 500 } }
const compacting = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 500, 'delete.retention.ms': 500 }

test(
  'configs that would lose the state are refused, also later',
  async (t, { client, logged, until, sleep }) => {
    const admin = client.admin()
    await t.rejects(client.table('jobs'), /retention.ms=604800000 would delete/)
    await t.rejects(openStock(client, { configs: compacting }), /all but each key's last event/)
    const stock = await openStock(client)
    t.equal(
      (await admin.describeConfigs(resource)).find(({ name }) => name === 'lograft.snapshot.undo.ms')?.value,
      '86400000',
    )
    await t.rejects(client.table(topic), /for a table with evolve/)
    await admin.alterConfigs(resource, { 'cleanup.policy': 'delete', 'retention.bytes': 1000 })
    await until(() => logged.some((line) => line.includes('writes are rejected')))
    await t.rejects(
      stock.update('lamp', () => [1]),
      /retention.bytes=1000/,
    )
    await admin.alterConfigs(resource, { 'retention.bytes': -1 })
    await sleep('16s')
    t.equal(await stock.update('lamp', () => [1]), 1)
  },
  { topics: ['jobs'] },
)

for (const [record, message] of [
  [{ key: 'lamp', value: '{' }, /JSON/],
  [{ key: 'lamp', value: null }, /it is null/],
  [{ key: 'lamp', value: '0.5' }, /BigInt/],
  [{ value: '1' }, /the key is null/],
  [{ key: Buffer.of(255), value: '1' }, /not UTF-8/],
  [
    { key: 'lamp', value: '1', partition: 1 - partitionOfKey(Buffer.from('lamp'), 2) },
    /belongs in partition/,
  ],
] as const) {
  test(`a bad record stops the table unless it is skipped: ${message}`, async (t, { client }) => {
    const evolve = (count: number, change: number) => count + Number(BigInt(change))
    const stock = await openStock(client, { evolve, partitions: 2 })
    await client.producer().send({ topic, ...record })
    t.match(await stock.closed, { code: 'TABLE_FAILED', message })
    t.throws(() => stock.get('lamp'), /the record at offset 0/)
    await t.rejects(openStock(client, { evolve }), message)
    const skipping = await openStock(client, { evolve, skip: ({ offset }) => offset === 0 })
    t.equal(await skipping.update('lamp', () => [1]), 1)
  })
}

test('added partitions stop the table, and partitionOf keeps the keys in place', async (t, {
  client,
  connect,
}) => {
  const snapshot = { every: 1 }
  const stock = await openStock(client, { snapshot })
  await Promise.all(['a', 'b', 'c', 'd'].map((key) => stock.update(key, () => [1])))
  await (await openStock(client, { snapshot })).close()
  await connect().admin().createPartitions(topic, 5)
  await t.rejects(
    stock.update('new', () => [1]),
    /partitions were added/,
  )
  for (const options of [{}, { snapshot }])
    await t.rejects(openStock(client, options), /belongs in partition/)
  t.equal((await openStock(client, { snapshot, partitionOf: (key) => partitionOfKey(key, 1) })).size, 4)
})

test('a re-created topic with the same end confirms nothing', async (t, { client, connect }) => {
  const [writer, refuser] = [await openStock(connect()), await openStock(connect())]
  await writer.update('lamp', () => [0])
  await refuser.refresh()
  await client.admin().deleteTopics([topic])
  await (await openStock(client)).update('lamp', () => [5])
  await Promise.all([
    t.rejects(refuser.update('lamp', takeOne), /created again/),
    t.rejects(
      writer.update('lamp', () => [1]),
      /created again/,
    ),
  ])
})

test('a state beyond bytesMax is neither written nor loaded', async (t, { client }) => {
  const notes = await client.table(topic, { bytesMax: 2_000 })
  await notes.put('a', 'x'.repeat(1_000))
  await t.rejects(notes.put('b', 'x'.repeat(1_000)), { code: 'BUFFER_EXHAUSTED' })
  await t.rejects(client.table(topic, { bytesMax: 1_000 }), /needs more than 1000 bytes/)
  await notes.delete('a')
  t.equal(notes.sizeBytes, 0)
})

test(
  'a paused reader rebuilds after a missed tombstone',
  async (t, { client, connect, cluster, sleep }) => {
    const prices = await client.table(topic, { configs: compacting })
    await Promise.all([prices.put('tea', 1), prices.put('cake', 1)])
    const paused = await connect('paused').table(topic)
    const changes = new Map()
    paused.watch((key, value) => changes.set(key, value))
    const fault = cluster.faults.disconnect({ api: 'Fetch', clientId: 'paused' })
    await fault.whenFired()
    await prices.delete('tea')
    while ((await cluster.records(topic)).some(({ value }) => value === null)) {
      await prices.put('cake', 1)
      await sleep('1s')
    }
    fault.undo()
    await paused.refresh()
    t.strictSame([[...paused], [...changes]], [[['cake', 1]], [['tea', undefined]]])
  },
  quickCleaner,
)

test(
  'events that were compacted or deleted earlier are noticed',
  async (t, { client, cluster, sleep }) => {
    const admin = client.admin()
    await admin.createTopics([{ name: topic, configs: compacting }])
    for (const key of 'abb') await client.producer().send({ topic, key, value: '1' })
    while ((await cluster.records(topic)).length > 2) await sleep(500)
    await admin.alterConfigs(resource, { 'cleanup.policy': 'delete', 'retention.ms': -1 })
    await t.rejects(openStock(client), /has removed events/)
    await admin.deleteRecords([{ topic, partition: 0, before: 2 }])
    await t.rejects(openStock(client), /below offset 2 were deleted/)
  },
  quickCleaner,
)

test(
  'latest values whose retention cannot be checked are refused once records are deleted',
  async (t, { client, cluster, sleep }) => {
    const admin = client.admin()
    await admin.createTopics([{ name: topic, configs: compacting }])
    for (const key of 'aab') await client.producer().send({ topic, key, value: '1' })
    while ((await cluster.records(topic)).length > 2) await sleep(500)
    const deny = () =>
      cluster.faults.failRequests({ api: 'DescribeConfigs', error: 'TOPIC_AUTHORIZATION_FAILED' })
    const denial = deny()
    await using compacted = await client.table(topic)
    t.equal(compacted.size, 2, 'compaction is no deletion')
    await denial.undo()
    await admin.alterConfigs(resource, { 'cleanup.policy': 'compact,delete', 'retention.ms': -1 })
    await admin.deleteRecords([{ topic, partition: 0, before: 2 }])
    await t.resolves(client.table(topic), 'with safe configs, the deletion was deliberate')
    deny()
    await t.rejects(client.table(topic), { code: 'TABLE_FAILED', message: /below offset 2.*DescribeConfigs/ })
  },
  quickCleaner,
)

test('a table that may not check its retention reads, and writes nothing', async (t, { client, cluster }) => {
  const checked = await client.table(topic)
  await checked.put('tea', 1)
  cluster.faults.failRequests({ api: 'DescribeConfigs', error: 'TOPIC_AUTHORIZATION_FAILED' })
  const unchecked = await client.table(topic)
  await t.rejects(unchecked.put('tea', 2), { code: 'TABLE_FAILED', advice: /DescribeConfigs/ })
  t.equal(unchecked.get('tea'), 1)
  t.equal((await cluster.records(topic)).length, 1)
})

test('a table that has checked its retention outlasts a denial', async (t, { client, cluster, sleep }) => {
  const prices = await client.table(topic)
  const denial = cluster.faults.failRequests({ api: 'DescribeConfigs', error: 'TOPIC_AUTHORIZATION_FAILED' })
  await denial.whenFired()
  await sleep('1s')
  await t.resolves(prices.put('tea', 1))
})

t.test('a user with only Read loads a table from its snapshot, and cannot write', async (t) => {
  await using cluster = await startCluster({
    security: {
      users: { admin: 'a', reader: 'r' },
      superUsers: ['admin'],
      acls: [{ user: 'reader', allow: ['Read'], topic }],
    },
  })
  const { logger, warnings } = warningLogger()
  await using admin = new Client(cluster.clientConfig('lograft'))
  await using reader = new Client({ ...cluster.clientConfig('lograft', { user: 'reader' }), logger })
  const stock = await openStock(admin, { snapshot: { every: 1 }, configs: { 'lograft.snapshot.undo.ms': 0 } })
  await stock.update('lamp', () => [2])
  await stock.close()
  const view = await openStock(reader, { snapshot: {} })
  await t.rejects(view.update('lamp', takeOne), {
    code: 'TOPIC_AUTHORIZATION_FAILED',
    mayHaveSucceeded: false,
  })
  t.equal(view.get('lamp'), 2)
  t.strictSame(warnings, [])
})

test('latest values of an unknown partitioner can be read, unless a key is in two partitions', async (t, {
  client,
}) => {
  for (const home of [0, 1]) {
    const topic = `prices-${home}`
    const key = [...'abcdefgh'].find((one) => partitionOfKey(Buffer.from(one), 2) === home) ?? ''
    await (await client.table(topic, { partitions: 2, partitionOf: () => 1 - home })).put(key, 3)
    const prices = await client.table(topic)
    t.equal(prices.get(key), 3)
    await t.rejects(prices.put(key, 4), /belongs in partition/)
    await client.producer().send({ topic, key, value: null })
    t.match(await prices.closed, { message: /have no order/ })
    await t.rejects(client.table(topic), /have no order/)
  }
})

t.test('a consumer notices a restore before the new epoch has a record', async (t) => {
  await using cluster = await startCluster({ topics: [topic] })
  await using client = new Client({ bootstrap: cluster.bootstrap, logger: warningLogger().logger })
  const checkpoint = await cluster.checkpoint()
  await client.producer().send({ topic, value: 'lost' })
  const batches = client.consumer({ topics: [topic], from: 'beginning', offsetReset: 'none' }).batches()
  await batches.next()
  await checkpoint.restore()
  await t.rejects(batches.next(), { name: 'LogTruncated', truncation: { position: 1, divergedAt: 0 } })
})

t.test('an update is not decided on a state from before a restore', async (t) => {
  await using cluster = await startCluster()
  await using client = new Client({ bootstrap: cluster.bootstrap, logger: warningLogger().logger })
  const stock = await openStock(client)
  const checkpoint = await cluster.checkpoint()
  await stock.update('lamp', () => [9])
  await checkpoint.restore()
  cluster.faults.delayRequests({ api: 'OffsetForLeaderEpoch', ms: 300, times: 1 })
  cluster.faults.delayRequests({ api: 'Fetch', ms: 1000, times: 1 })
  await client.producer().send({ topic, key: 'lamp', value: '0' })
  await t.rejects(stock.update('lamp', takeOne), /sold out/)
})
