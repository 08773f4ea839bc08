// @slow runs simulations
/** Several services and versions on one topic, and the mistakes that they make. */
import { mock } from 'node:test'
import t from 'tap'
import { type Client, KafkaError, partitionOfKey } from '../../../client/client.ts'
import { TableSeries } from '../../../client/table/table-series.ts'
import { whole } from '../../support/whole.ts'
import { openStock, simulatedTests, snapshotOf, topic } from './fixture.ts'

const test = simulatedTests(t)
const log = { topic, partition: 0 }
const trimming = { configs: { 'lograft.snapshot.undo.ms': 0 } }
const sums = { name: 'sums', every: 1 }

async function add(
  client: Client,
  options: Parameters<typeof openStock>[1],
  ...changes: number[]
): Promise<number> {
  await using stock = await openStock(client, options)
  return await stock.update('lamp', () => changes)
}

test('a table holds the log from its start, also without snapshots or with its history', async (t, {
  client,
  cluster,
}) => {
  await add(client, trimming)
  await add(client, { snapshot: { name: 'idle', every: 100 } })
  await add(client, { snapshot: { name: 'audit', every: 1, keepHistory: true } }, 1)
  await add(client, { snapshot: { name: 'audit', every: 1 } }, 1)
  await add(client, { snapshot: sums })
  t.match(
    await client.snapshots.series(topic),
    whole(['default', 'idle', 'audit', 'sums'].map((name) => ({ name }))),
  )
  for (const name of ['idle', 'default', 'audit']) {
    t.equal((await cluster.records(topic)).length, 2)
    await client.admin().retireSnapshots({ topic, name, allowLoss: name === 'audit' })
  }
  t.strictSame(await cluster.records(topic), [])
  await t.rejects(
    openStock(client, { snapshot: { name: 'late' } }),
    /only the snapshots sums\/1 contain them/,
  )
  t.match(await client.snapshots.series(topic), whole([{ name: 'sums' }]), 'a failed start leaves no hold')
})

test('a retirement that loses the history or a state needs allowLoss', async (t, { client, cluster }) => {
  const retire = (name: string, allowLoss = false) =>
    client.admin().retireSnapshots({ topic, name, allowLoss })
  await add(client, { ...trimming, snapshot: { name: 'audit', every: 1, keepHistory: true } }, 1)
  await add(client, { snapshot: sums })
  await t.rejects(retire('audit'), /only it keeps the history/)
  t.equal((await cluster.records(topic)).length, 1)
  await retire('audit', true)
  await t.rejects(retire('sums'), /its state would be lost.* below offset 1/)
  t.equal(await add(client, { snapshot: sums }), 1)
})

const sumsOf = (version: number) => ({ ...sums, version, migrate: (count: number) => count })
const wrongVersion = { snapshot: sumsOf(2), evolve: (count: number) => count + 100 }

test('corrected code does not inherit the states of a retired version', async (t, { client }) => {
  await add(client, { ...trimming, snapshot: sums }, 1)
  await add(client, wrongVersion, 1)
  await client.admin().retireSnapshots({ topic, name: 'sums', version: 2 })
  t.equal(await add(client, { snapshot: sumsOf(3) }), 2)
  await client.admin().retireSnapshots({ topic, name: 'sums', version: 1 })
  await t.rejects(add(client, { snapshot: sums }), /too late to roll back: deploy version 3/)
})

for (const name of ['sums', 'default'])
  test(`the events of a stopped canary of ${name} stay until a later version saves them`, async (t, stage) => {
    const { client, cluster, logged } = stage
    const versionOf = (version: number) => ({
      every: 1,
      version,
      migrate: (count: number) => count,
      name,
    })
    const withFee = (count: number, change: number) => count + change - (change < 0 ? 50 : 0)
    await add(client, { ...trimming, snapshot: versionOf(1) }, 1000)
    t.equal(await add(client, { snapshot: versionOf(2), evolve: withFee }, -100), 850)
    for (let day = 0; day < 9; day++) {
      await add(client, { snapshot: versionOf(1) }, 1)
      await cluster.clock.advance('25h')
    }
    t.match(await client.snapshots.series(topic), whole([{ version: 1 }]), 'the canary has been retired')
    t.equal((await cluster.records(topic)).length, 10)
    t.match(logged.join(), /its events are kept, because version 2 has written some/)
    t.equal(await add(client, { snapshot: versionOf(3), evolve: withFee }), 859)
    await client.admin().retireSnapshots({ topic, name, version: 1 })
    t.strictSame(await cluster.records(topic), [])
  })

test("a later version's event also stays in the middle of a batch, as in a copy of a topic", async (t, stage) => {
  const { client, cluster, logged } = stage
  await using stock = await openStock(client, { ...trimming, snapshot: sums })
  const producer = client.producer({ lingerMs: 100 })
  const send = (writer: string) =>
    producer.send({
      topic,
      key: 'lamp',
      value: '1',
      headers: { 'lograft.table.writer': writer, 'lograft.table.needs': 'sums/1' },
    })
  await Promise.all([send('sums/1'), send('sums/2')])
  t.equal(await stock.update('lamp', () => [1]), 3)
  await stock.close()
  t.match(logged.join(), /its events are kept, because version 2 has written some/)
  t.equal((await cluster.records(topic)).length, 3)
})

test('a version that keeps writing counts as used last, also between its snapshots', async (t, {
  client,
  cluster,
  sleep,
}) => {
  await add(client, { ...trimming, snapshot: sums }, 1)
  const old = await openStock(client, { snapshot: { ...sums, every: 1000 } })
  await add(client, wrongVersion, 1)
  await cluster.clock.advance('1h')
  await old.update('lamp', () => [1])
  await sleep('1s')
  t.equal(await add(client, { snapshot: sumsOf(3) }), 3)
})

test('a save continues when its predecessor is moved while it is read', async (t, { client, logged }) => {
  const stock = await openStock(client, { snapshot: sums })
  await add(client, { snapshot: sums }, 1)
  const reads = mock.method(TableSeries.prototype, 'headerOf')
  t.teardown(() => reads.mock.restore())
  reads.mock.mockImplementationOnce(() => Promise.reject(new KafkaError('SNAPSHOT_NOT_FOUND', 'moved')))
  await stock.update('lamp', () => [1])
  await stock.close()
  t.ok(reads.mock.callCount() > 1)
  t.strictSame(logged, [])
})

test('an advance of the clock has deleted the events whose undo period it ends', async (t, {
  client,
  cluster,
}) => {
  await add(client, { snapshot: sums }, 1)
  await cluster.clock.advance('2d')
  t.strictSame(await cluster.records(topic), [])
})

test(
  'an advance of the clock does not wait for snapshots that lack a majority',
  async (t, { client, cluster }) => {
    await add(client, { snapshot: sums, replicationFactor: 2 }, 1)
    const { leader, replicas } = (await client.admin().describeTopics([topic]))[0]!.partitions[0]!
    await cluster.brokers.find(({ nodeId }) => nodeId !== leader && replicas.includes(nodeId))!.kill()
    await t.resolves(cluster.clock.advance('2d'))
  },
  { nodes: 3 },
)

test('a different evolve under the same name deletes nothing until its snapshot is discarded', async (t, stage) => {
  const { client, cluster, sleep } = stage
  const options = { snapshot: { ...sums, every: 100 } }
  const owner = await openStock(client, options)
  await owner.update('lamp', () => [50, 50])
  await add(client, { snapshot: sums, evolve: (count) => count + 1 })
  await sleep('16s')
  await client.admin().alterConfigs({ type: 'topic', name: topic }, trimming.configs)
  await sleep('3s')
  t.equal(await add(client, options), 100)
  await client.admin().discardSnapshot({ ...log, name: 'sums', offset: 2 })
  t.equal(await add(client, { snapshot: sums }), 100)
  t.strictSame(await cluster.records(topic), [])
})

test('a different initial state under the same name needs the history, and saves nothing', async (t, stage) => {
  const { client, cluster, logged } = stage
  const options = { ...trimming, snapshot: { every: 100 } }
  const other = { snapshot: { every: 1 }, initial: () => 7 }
  await add(client, options, 50, 50)
  await t.rejects(add(client, other), { code: 'TABLE_FAILED', message: /different initial state/ })
  await add(client, { snapshot: { name: 'audit', keepHistory: true } })
  t.equal(await add(client, other), 107)
  t.match(logged.join(), /belong to code with a different initial state/)
  t.strictSame(await client.snapshots.list(topic), [])
  await cluster.clock.advance('2d')
  t.equal(await add(client, options), 100)
})

test('an edited initial state opens under a new version', async (t, { client }) => {
  await add(client, { snapshot: { every: 100 } }, 50, 50)
  t.equal(await add(client, { snapshot: { version: 2 }, initial: () => 7 }), 107)
})

test('snapshot needs a name and keepHistory, and a later version needs minVersion', async (t, { client }) => {
  const open = (snapshot: object) =>
    client.table(topic, { initial: () => 0, evolve: () => 1, snapshot: snapshot as never })
  for (const [snapshot, message] of [
    [{ every: 1 }, /snapshot.name is required.*name: 'default'.*snapshot.keepHistory is required/],
    [{ keepHistory: true, name: undefined }, /^snapshot.name is required/],
    [{ name: 'sums', keepHistory: undefined }, /^snapshot.keepHistory is required/],
    [{ name: 'sums', keepHistory: null }, /keepHistory must be/],
    [{ name: null, keepHistory: true }, /name of a snapshot must/],
    [{ name: 'sums', keepHistory: false, version: 2 }, /^snapshot.minVersion is required with version 2/],
  ] as const)
    await t.rejects(open(snapshot), { code: 'INVALID_ARGUMENT', message })
  t.strictSame(await client.admin().listTopics(), [])
})

test('the order of properties and the time of a Date do not make an initial state different', async (t, {
  client,
}) => {
  const open = (initial: () => { count: number; at: Date }) =>
    client.table(topic, {
      initial,
      evolve: (state: ReturnType<typeof initial>) => ({ ...state, count: state.count + 1 }),
      snapshot: snapshotOf(sums),
      ...trimming,
    })
  const first = await open(() => ({ count: 0, at: new Date(1) }))
  await first.update('lamp', () => [1])
  await first.close()
  t.equal((await open(() => ({ at: new Date(2), count: 0 }))).get('lamp').count, 1)
})

test('a deleted key leaves a quiet partition', async (t, { client, cluster }) => {
  const options = {
    ...trimming,
    evolve: (_: number, value: number) => value || null,
    snapshot: { ...sums, every: 2 },
  }
  await add(client, options, 1, 4711)
  await add(client, options, 0)
  const stored = [...(await cluster.records(topic)), ...(await cluster.records(`__snapshots.${topic}`))]
  t.notMatch(stored.map(({ value }) => String(value)).join(), /lamp/)
})

test('on a full disk, a table opens and saves, and a retirement frees the log', async (t, {
  client,
  cluster,
  sleep,
}) => {
  await add(client, { ...trimming, snapshot: { name: 'gone', every: 100 } }, 1, 2)
  cluster.faults.fillDisk()
  await sleep('3s')
  t.equal(await add(client, { snapshot: sums }), 3)
  await client.admin().retireSnapshots({ topic, name: 'gone' })
  t.strictSame([await cluster.records(topic), await add(client, { snapshot: sums })], [[], 3])
})

test('a bad value fails only its key, and a correct one heals it', async (t, { client, logged }) => {
  const flags = await client.table(topic, { isolateKeys: true })
  await Promise.all([flags.put('dark', true), flags.put('beta', true)])
  await client.producer().send({ topic, key: 'dark', value: 'off' })
  await flags.refresh()
  t.throws(() => flags.get('dark'), { code: 'KEY_FAILED' })
  t.strictSame([[...flags], flags.failedKeys.map(([key]) => key)], [[['beta', true]], ['dark']])
  t.match(logged.join(), /a key has failed because the record at offset 2.*table.failedKeys/)
  await t.rejects(client.table(topic), { code: 'TABLE_FAILED' })
  await flags.put('dark', false)
  t.strictSame(
    [flags.failedKeys, flags.get('dark'), (await client.table(topic)).get('dark')],
    [[], false, false],
  )
})

test('a bad event fails only its key, and no snapshot replaces it', async (t, { client }) => {
  const stock = await openStock(client, { isolateKeys: true, snapshot: sums, ...trimming })
  await client
    .producer()
    .sendAll([{ topic, value: '' }, ...['2', '{', '3'].map((value) => ({ topic, key: 'lamp', value }))])
  await t.rejects(
    stock.update('lamp', () => [1]),
    { code: 'KEY_FAILED' },
  )
  t.equal(await stock.update('desk', () => [1]), 1)
  await stock.close()
  t.equal(await add(client, { snapshot: sums, skip: () => true }), 5)
})

test('no option hides the keys that were produced before partitions were added', async (t, { client }) => {
  await add(client, {})
  await client.producer().sendAll([...'abcd'].map((key) => ({ topic, key, value: '1' })))
  await client.admin().createPartitions(topic, 4)
  for (const options of [{ skip: () => true }, { isolateKeys: true }])
    await t.rejects(openStock(client, options), /belongs in partition/)
  t.equal((await openStock(client, { partitionOf: (key) => partitionOfKey(key, 1) })).size, 4)
})
