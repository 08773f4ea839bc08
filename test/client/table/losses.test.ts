// @slow runs simulations
/** An update rounds no stored number, and a deletion covers every encoding of its key. */
import t from 'tap'
import { z } from 'zod'
import {
  type Client,
  json,
  nullable,
  partitionOfKey,
  SchemaRegistry,
  type TableOptions,
} from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import type { Stage } from '../simulated.ts'
import { simulatedTests, topic } from './fixture.ts'

const test = simulatedTests(t)
const move = (wallet: unknown) => ({ ...(wallet as object), city: 'Rome' })

test(
  'an update refuses to round a stored decimal, with every JSON serde',
  async (t, { client, cluster }) => {
    const registry = new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
    const serdes = {
      plain: json(),
      checked: nullable(json(z.looseObject({}))),
      schema: jsonSchema(registry, { type: 'object' }),
      zod: jsonSchema(registry, z.looseObject({})),
      doubles: json({ exactIntegers: false }),
    }
    for (const [topic, value] of Object.entries(serdes)) {
      await using wallets = await client.typed({ [topic]: { value } }).table(topic, { partitions: 1 })
      const header = (await value.serialize({}, { topic, part: 'value' }))?.subarray(0, -2) ?? Buffer.of()
      const store = (key: string, sum: string) =>
        client
          .producer()
          .send({ topic, key, value: Buffer.concat([header, Buffer.from(`{"sums":[${sum}]}`)]) })
      await store('short', '12.50,0.30000000000000004')
      t.strictSame(await wallets.update('short', move), { sums: [12.5, 0.1 + 0.2], city: 'Rome' })
      await store('long', '1234.123456789012345678')
      if (topic === 'doubles') {
        await t.resolves(wallets.update('long', move))
        continue
      }
      await t.rejects(wallets.update('long', move), {
        code: 'SERDE_FAILED',
        message: /round .* number sums\.0/,
      })
      await t.resolves(wallets.update('long', () => undefined))
      await wallets.put('long', { sums: [] })
      t.strictSame(await wallets.update('long', move), { sums: [], city: 'Rome' })
      await store('long', '1234.123456789012345678')
      t.equal(await wallets.update('long', () => null), undefined)
    }
  },
  { http: true },
)

test('an update refuses to round a decimal that an update of the same batch has written', async (t, stage) => {
  const wallets = await stage.client.typed({ [topic]: { value: json() } }).table(topic, { partitions: 1 })
  const sum = (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON('1234.123456789012345678')
  await Promise.all([
    wallets.update('first', () => 1),
    wallets.update('long', () => ({ sum })),
    t.rejects(wallets.update('long', move), { code: 'SERDE_FAILED', message: /round .* number sum\b/ }),
    wallets.update('long', () => null),
    t.resolves(wallets.update('long', move)),
  ])
})

const key = { a: 1, b: 2 }
const encodings = ['{"a":1,"b":2}', '{"b":2,"a":1}', '{ "a": 1, "b": 2.0 }'] as const

const open = (client: Client, options: TableOptions<number> = {}) =>
  client
    .typed({ [topic]: { key: json(), value: json<number>() } })
    .table(topic, { partitions: 1, ...options })

/** The keys and values that compaction would keep for good. */
async function survivors({ cluster }: Stage) {
  const records = await cluster.records(topic, { encoding: 'utf8' })
  return [...new Map(records.map(({ key, value }) => [key, value]))].filter(([, value]) => value !== null)
}

for (const way of ['delete', 'update'] as const)
  test(`${way} covers every encoding, also unread ones and those of bad values`, async (t, stage) => {
    const table = await open(stage.client, { skip: () => true })
    const producer = stage.client.producer()
    await table.put(key, 1)
    await producer.send({ topic, key: encodings[1], value: '2' })
    await producer.send({ topic, key: encodings[2], value: 'no JSON' })
    await (way === 'delete' ? table.delete(key) : table.update(key, () => null))
    t.strictSame([await survivors(stage), table.size, table.sizeBytes], [[], 0, 0])
    t.strictSame(stage.logged, [])
  })

test('delete finds a failed or unread key in the partition of its encoding', async (t, stage) => {
  const table = await open(stage.client, { partitions: 4, isolateKeys: true })
  const producer = stage.client.producer()
  for (let a = 0; a < 6; a++) {
    await producer.send({ topic, key: JSON.stringify({ b: 2, a }), value: a % 2 === 0 ? '1' : 'no JSON' })
    await table.delete({ a, b: 2 })
  }
  t.strictSame([await survivors(stage), table.size, table.failedKeys], [[], 0, []])
})

test('tombstones follow encodings that a producer has put into the partition of their key', async (t, stage) => {
  const table = await open(stage.client, { partitions: 4 })
  await table.put(key, 1)
  const partition = partitionOfKey(Buffer.from(encodings[0]), 4)
  for (const key of encodings) await stage.client.producer().send({ topic, partition, key, value: '2' })
  await table.delete(key)
  t.strictSame(await survivors(stage), [])
  await t.resolves(table.put({ a: 2 }, 1))
})

test("a producer's tombstone for one encoding causes a warning, and delete completes it", async (t, stage) => {
  await (await open(stage.client)).close()
  const producer = stage.client.producer()
  for (const key of encodings) await producer.send({ topic, key, value: '1' })
  await producer.send({ topic, key: encodings[2], value: null })
  const table = await open(stage.client)
  t.equal(table.has(key), false)
  t.match(stage.logged.join(), /tombstone at offset 3 of partition 0 deletes only one of the encodings/)
  await table.delete(key)
  t.strictSame(await survivors(stage), [])
})

test('a delete that races a new encoding reports success only if it is complete', async (t, stage) => {
  const table = await open(stage.client)
  const producer = stage.client.producer({ lingerMs: 0 })
  let conflicts = 0
  for (let a = 0; a < 12; a++) {
    await table.put({ a, b: 2 }, 1)
    const deletion = table.delete({ a, b: 2 }).catch((error: unknown) => {
      t.match(error, { message: /during its deletion/, retriable: true, mayHaveSucceeded: true })
      conflicts++
      return table.delete({ a, b: 2 })
    })
    await new Promise((resolve) => setTimeout(resolve, a / 2))
    await Promise.all([deletion, producer.send({ topic, key: JSON.stringify({ b: 2, a }), value: '2' })])
  }
  await table.refresh()
  t.equal((await survivors(stage)).length, table.size)
  t.ok(conflicts > 0)
})
