// @slow runs simulations
/** Writers that encode the same key differently. */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import {
  type Client,
  json,
  partitionOfKey,
  SchemaRegistry,
  type TableOptions,
} from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import type { Stage } from '../simulated.ts'
import { openStock, simulatedTests, topic } from './fixture.ts'

const test = simulatedTests(t)
const http = { http: true }
const schema = { type: 'record', name: 'Key', fields: [{ name: 'id', type: 'string' }] } as const
const withDoc = { doc: 'gets a new schema id' }
const withField = { fields: [...schema.fields, { name: 'currency', type: 'string', default: 'EUR' }] }
const keys = [...'abcdefgh'].map((id) => ({ id }))
const claim = (count: number) => (count === 0 ? [1] : [])

function open({ client, cluster }: Stage, change: object, options: TableOptions<number> = {}) {
  const key = avro(new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' }), { ...schema, ...change })
  return client.typed({ [topic]: { key, value: json<number>() } }).table(topic, {
    initial: () => 0,
    evolve: (count, change) => count + change,
    snapshot: { name: 'default', keepHistory: false, every: 1 },
    partitions: 4,
    isolateKeys: true,
    ...options,
  })
}

const withoutId = { partitionOf: (key: Buffer, count: number) => partitionOfKey(key.subarray(5), count) }

for (const [title, change, options, warnings] of [
  ['the same schema', {}, {}, 0],
  ['a new doc', withDoc, {}, 1],
  ['a new doc in one partition', withDoc, { partitions: 1 }, 0],
  ['a new doc, and a rule without the id', withDoc, withoutId, 0],
  ['a new field, and a rule without the id', withField, withoutId, 1],
] as const)
  test(
    `a writer with ${title} ${warnings === 0 ? 'does not warn' : 'warns'} of its encoding`,
    async (t, stage) => {
      const old = await open(stage, {}, options)
      await Promise.all(keys.map((key) => old.update(key, claim)))
      t.equal(await (await open(stage, change, options)).update({ id: 'new' }, claim), 1)
      t.equal(stage.logged.filter((line) => /encode.*partitionOf/.test(line)).length, warnings)
    },
    http,
  )

test('JSON keys with their properties in a different order cause the warning', async (t, stage) => {
  const table = await stage.client
    .typed({ [topic]: { key: json(), value: json() } })
    .table(topic, { partitions: 4 })
  await table.put({ b: 1, a: 1 }, 1)
  await table.put({ b: 1, a: 1 }, 2)
  t.strictSame(stage.logged, [])
  await table.put({ a: 1, b: 1 }, 3)
  t.match(stage.logged, whole([/encode.*partitionOf/]))
})

test(
  'a rule with the first schema id lets one of two racing updates win on an existing topic',
  async (t, stage) => {
    const partitionOf = (key: Buffer, count: number) =>
      partitionOfKey(Buffer.concat([Buffer.from('0000000001', 'hex'), key.subarray(5)]), count)
    const old = await open(stage, {})
    await old.update({ id: 'a' }, claim)
    await old.close()
    const tables = [await open(stage, {}, { partitionOf }), await open(stage, withDoc, { partitionOf })]
    await Promise.all(tables.flatMap((table) => keys.map((key) => table.update(key, claim))))
    t.strictSame([(await stage.cluster.records(topic)).length, stage.logged], [keys.length, []])
  },
  http,
)

for (const isolateKeys of [true, false])
  test(
    `writers that race for a new key in two partitions do not both succeed, with isolateKeys ${isolateKeys}`,
    async (t, stage) => {
      const options = { isolateKeys, partitionOf: (key: Buffer) => key.readInt32BE(1) - 1 }
      const tables = [await open(stage, {}, options), await open(stage, withDoc, options)]
      const outcomes = await Promise.allSettled(tables.map((table) => table.update({ id: 'a' }, claim)))
      t.equal((await stage.cluster.records(topic)).length, 2)
      const errors = outcomes.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
      t.not(errors.length, 0)
      for (const error of errors)
        t.match(error, { mayHaveSucceeded: true, message: /has records in partitions/ })
    },
    http,
  )

test('writers do not both create a key again whose deletion only one of them has read', async (t, {
  client,
  connect,
  cluster,
}) => {
  const openOwners = (owner: Client) =>
    owner.typed({ [topic]: { key: json(), value: json<string>() } }).table(topic, {
      initial: () => '',
      evolve: (_, name) => name || null,
      snapshot: { name: 'default', keepHistory: false, every: 1 },
      partitions: 2,
      partitionOf: (key) => Number(key.toString().startsWith('{"b"')),
      isolateKeys: true,
    })
  const claimFor = (name: string) => (owner: string) => (owner === '' ? [name] : [])
  const [first, far] = [await openOwners(client), await openOwners(connect('far'))]
  cluster.faults.delayResponses({ api: 'Fetch', clientId: 'far', ms: 1_000 })
  await first.update({ a: 1, b: 1 }, () => ['first', ''])
  await first.close()
  const fromSnapshot = await openOwners(client)
  await far.refresh()
  t.equal(await fromSnapshot.update({ b: 1, a: 1 }, claimFor('near')), 'near')
  await t.rejects(far.update({ a: 1, b: 1 }, claimFor('far')), {
    mayHaveSucceeded: true,
    message: /has records in partitions/,
  })
  t.match((await cluster.records(topic)).map(({ value }) => `${value}`).join(), /"far".*"near"|"near".*"far"/)
})

test('an instance that lags decides nothing on a key that it seeks in the wrong partition', async (t, {
  client,
  connect,
  cluster,
}) => {
  const far = await connect('far')
    .typed({ [topic]: { key: json(), value: json() } })
    .table(topic, { partitions: 2, partitionOf: (key) => key.length - 1 })
  cluster.faults.delayResponses({ api: 'Fetch', clientId: 'far', ms: 1_000 })
  const send = (key: string) => client.producer().send({ topic, partition: 1, key, value: '5' })
  await send(' 0')
  await far.refresh()
  await send(' 1')
  const read = () => far.update(1, () => undefined)
  await t.rejects(read(), { code: 'OFFSET_CONFLICT', retriable: true, mayHaveSucceeded: false })
  t.equal(await read(), 5)
})

test('an update of a new key is complete when the table closes', async (t, { client }) => {
  const table = await client
    .typed({ [topic]: { key: json(), value: json() } })
    .table(topic, { partitions: 2 })
  const [value] = await Promise.all([table.update(1, () => 5), table.close()])
  t.equal(value, 5)
})

test('no snapshot replaces the events of a key in two partitions, so they can be merged', async (t, {
  client,
}) => {
  const openCounts = (options: TableOptions<number> = {}) =>
    client.typed({ [topic]: { key: json(), value: json() } }).table(topic, {
      initial: () => 0,
      evolve: (count) => count + 1,
      snapshot: { name: 'default', keepHistory: false, every: 1 },
      partitions: 2,
      partitionOf: (key) => key.length - 1,
      isolateKeys: true,
      ...options,
    })
  const table = await openCounts()
  await client
    .producer()
    .sendAll(['1', ' 1'].map((key, partition) => ({ topic, partition, key, value: '1' })))
  await table.refresh()
  t.throws(() => table.get(1), { code: 'KEY_FAILED', advice: /acknowledged writes, which skip would drop/ })
  await table.close()
  t.strictSame(await client.snapshots.list(topic), [])
  const merged = await openCounts({ partitionOf: () => 0, skip: ({ partition }) => partition === 1 })
  t.equal(await merged.update(1, () => [1]), 2)
})

for (const order of [
  [0, 1, 2, 0],
  [1, 0],
])
  test(`a key with records in the partitions ${order.join()} appears only in failedKeys`, async (t, {
    client,
  }) => {
    const stock = await openStock(client, { partitions: 3, partitionOf: () => 0, isolateKeys: true })
    await stock.update('desk', claim)
    for (const partition of order) {
      if (partition === 1) stock.watch(() => t.fail('the listener gets a failed key'))
      await client.producer().send({ topic, partition, key: 'lamp', value: '1' })
      await stock.refresh()
    }
    t.strictSame([stock.size, [...stock], stock.failedKeys.map(([key]) => key)], [1, [['desk', 1]], ['lamp']])
  })

test(
  'a dispute names a new key field as a cause',
  async (t, stage) => {
    const old = await open(stage, {}, { partitions: 1 })
    await open(stage, withField)
    await old.update({ id: 'a' }, claim)
    await stage.sleep('16s')
    t.match(stage.logged.join(), /differs from this instance's state.*the fields of the key/)
  },
  http,
)

for (const [from, to] of [
  [0, 1],
  [1, 0],
] as const)
  for (const isDeleted of [true, false])
    test(`a load ${isDeleted ? 'accepts' : 'fails'} a key in partition ${to} that ${from} has ${isDeleted ? 'deleted' : 'too'}`, async (t, {
      client,
    }) => {
      const openValues = () =>
        client
          .typed({ [topic]: { key: json(), value: json() } })
          .table(topic, { partitions: 2, partitionOf: (key) => key.length - 1 })
      await (await openValues()).close()
      const record = (partition: number, value: string | null) => ({
        topic,
        partition,
        key: `${' '.repeat(partition)}1`,
        value,
      })
      // The deletion is in a later batch, so that the key is visible in its partition for a while.
      for (const one of [record(from, '1'), ...(isDeleted ? [record(from, null)] : []), record(to, '2')])
        await client.producer().send(one)
      if (isDeleted) t.strictSame([...(await openValues())], [[1, 2]])
      else await t.rejects(openValues(), { code: 'TABLE_FAILED', message: /has records in partitions/ })
    })

test('a deleted key keeps its bytes when it is created again', async (t, { client, cluster }) => {
  const table = await client
    .typed({ [topic]: { key: json(), value: json() } })
    .table(topic, { partitions: 4 })
  await table.put({ b: 1, a: 1 }, 1)
  await table.delete({ a: 1, b: 1 })
  await table.put({ a: 1, b: 1 }, 2)
  const keys = (await cluster.records(topic)).map(({ key }) => `${key}`)
  t.strictSame(keys, Array(3).fill('{"b":1,"a":1}'))
})

for (const saved of [0, 1])
  test(`a key in the snapshot of partition ${saved} and in the log of another fails alone`, async (t, {
    client,
  }) => {
    const openCounts = () =>
      client.typed({ [topic]: { key: json(), value: json() } }).table(topic, {
        initial: () => 0,
        evolve: (count) => count + 1,
        snapshot: { name: 'counts', keepHistory: true, every: 1 },
        isolateKeys: true,
        partitions: 2,
        partitionOf: (key) => key.length - 1,
      })
    const send = (partition: number) =>
      client.producer().send({ topic, partition, key: `${' '.repeat(partition)}1`, value: '1' })
    const before = await openCounts()
    await send(saved)
    await before.refresh()
    await before.close()
    await send(1 - saved)
    t.match((await openCounts()).failedKeys, whole([[1, { code: 'KEY_FAILED' }]]))
  })
