// @slow
import t from 'tap'
import { Connection } from '../../../client/connection/connection.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { namesSchemas } from '../../../src/tools/migrate/schema-use.ts'
import { until } from '../../support/until.ts'
import { follow, migrate } from './fixture.ts'
import { startSides, topic } from './records/fixture.ts'

const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const valued = (...values: string[]) => values.map((value) => ({ key: null, value: hex(value), headers: [] }))
const [framed, json, count, time] = ['000000000702', '7b7d', '0000000000000007', '0000019200000000']
const problem = /problem: topic orders: its records name schemas/

t.test('records name schemas by a prefix or a header', async (t) => {
  const guid = { key: '__value_schema_id', value: hex(`01${'ab'.repeat(16)}`) }
  for (const hasRegistry of [false, true]) {
    t.ok(namesSchemas(valued(framed, framed), hasRegistry))
    t.ok(namesSchemas([{ key: hex(framed), value: null, headers: [] }], hasRegistry))
    t.ok(namesSchemas([...valued(json), { key: null, value: hex('02'), headers: [guid] }], hasRegistry))
    t.notOk(namesSchemas(valued(json, count, ''), hasRegistry))
    t.notOk(namesSchemas([], hasRegistry))
    t.equal(namesSchemas(valued(json, framed), hasRegistry), hasRegistry)
    t.equal(namesSchemas(valued(time), hasRegistry), hasRegistry)
  }
})

t.test('every run reports records without their schemas, unless it is told to leave them out', async (t) => {
  const sides = await startSides(t)
  await sides.source.admin.createTopics([{ name: '_schemas', configs: { 'cleanup.policy': 'compact' } }])
  const producer = sides.source.client.producer({ compression: 'none' })
  for (let n = 0; n < 30; n++) await producer.send({ topic, partition: 0, value: 'x'.repeat(40_000) })
  t.notMatch(await migrate(sides), 'problem')
  await producer.send({ topic, partition: 0, value: hex(framed) })
  await sides.source.transact('commit', ['a'])
  t.match(await migrate(sides), problem)
  t.match(await migrate(sides), problem, 'also one that copies nothing')
  t.notMatch(await migrate(sides, { omitsSchemas: true }), 'problem')
})

t.test('a run samples only the records that it has not copied', async (t) => {
  const sides = await startSides(t)
  const requests = t.capture(Connection.prototype, 'request', Connection.prototype.request)
  const countSamples = async (): Promise<number> => {
    t.notMatch(await migrate(sides), 'problem')
    const fetches = requests().flatMap(({ args: [api, request] }): unknown[] =>
      api === Fetch ? [request] : [],
    )
    return fetches.filter((request) => (request as { maxBytes: number }).maxBytes === 64 * 1024).length
  }
  await sides.source.send(['a=1'])
  t.equal(await countSamples(), 0)
  t.equal(await countSamples(), 1)
})

t.test('a run also samples the records after the last one that it has copied', async (t) => {
  const sides = await startSides(t)
  await sides.source.admin.createTopics([{ name: '_schemas', configs: { 'cleanup.policy': 'compact' } }])
  await sides.source.send(['a=1'])
  await sides.source.transact('abort', [`a=${hex(framed)}`])
  t.match(await migrate(sides), problem)
})

t.test('a single record with a schema is found anywhere in a topic that has a subject', async (t) => {
  const sides = await startSides(t)
  await sides.source.admin.createTopics([{ name: '_schemas', configs: { 'cleanup.policy': 'compact' } }])
  const producer = sides.source.client.producer({ compression: 'none' })
  const key = JSON.stringify({ keytype: 'SCHEMA', subject: `${topic}-value`, version: 1, magic: 1 })
  await producer.send({ topic: '_schemas', key, value: '{}' })
  const sendPlain = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) await producer.send({ topic, partition: 0, value: 'x'.repeat(40_000) })
  }
  await sendPlain(6)
  t.notMatch(await migrate(sides), 'problem', 'a subject alone is no problem')
  await producer.send({ topic, partition: 0, value: hex(framed) })
  await sendPlain(40)
  t.match(await migrate(sides), problem)
})

t.test('the run that copies a single record with a schema reports it, also without a registry', async (t) => {
  const sides = await startSides(t)
  const producer = sides.source.client.producer({ compression: 'gzip' })
  for (const value of [json, framed, json]) await producer.send({ topic, partition: 0, value: hex(value) })
  t.match(await migrate(sides), problem)
})

t.test(
  'a random key that begins like a schema id is no problem, but hides no schema of a value',
  async (t) => {
    const sides = await startSides(t)
    const producer = sides.source.client.producer()
    const send = (prefix: string, value = json) =>
      producer.send({ topic, partition: 0, key: hex(prefix.padEnd(32, '5c')), value: hex(value) })
    for (const prefix of ['0000', '9e', '0041', '00f3']) await send(prefix)
    t.notMatch(await migrate(sides), 'problem')
    await send('0041', framed)
    t.match(await migrate(sides), problem)
  },
)

t.test('a running copy reports records with schemas that follow others', async (t) => {
  const sides = await startSides(t)
  await sides.source.client.producer().send({ topic, partition: 0, value: hex(json) })
  const { output } = follow(t, sides)
  await until('the first record is copied', async () => {
    const [end] = await sides.target.admin.listOffsets([{ topic, partition: 0, at: 'end' }]).catch(() => [])
    return end?.offset === 1
  })
  await sides.source.client.producer().send({ topic, partition: 0, value: hex(framed) })
  await until('the problem is reported', () => output().includes('name schemas'))
  t.match(output(), problem)
})
