/** The serdes execute no rules, so they must not write a subject whose rules encrypt. */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'

const cluster = await startCluster({ http: true })
t.teardown(() => cluster.stop())
const url = `${cluster.brokers[0]?.http}`
const registry = new SchemaRegistry({ url })

const rule = { name: 'hide', kind: 'TRANSFORM', type: 'ENCRYPT', mode: 'WRITEREAD' }
const ruleSet = { domainRules: [rule] }
const disabled = { domainRules: [{ ...rule, disabled: true }] }
const refusal = { code: 'SERDE_FAILED', message: /has the encryption rule 'hide'/ }
const user = { name: 'Ada' }
const record = '{"type":"record","name":"User","fields":[{"name":"name","type":"string"}]}'

const register = (topic: string, body: object) =>
  registry.request('POST', `/subjects/${topic}-value/versions`, body)

type SerdeOf = (registry: SchemaRegistry, schema: string, options?: { register?: boolean }) => Serde<unknown>

const formats: [string, string, SerdeOf][] = [
  ['AVRO', record, avro],
  ['PROTOBUF', 'syntax = "proto3"; message User { string name = 1; }', protobuf],
  ['JSON', '{"type":"object"}', jsonSchema],
]

for (const [schemaType, schema, serdeOf] of formats) {
  t.test(
    `${schemaType}: a rule counts even if an older version has the same schema without it`,
    async (t) => {
      const context = { topic: schemaType, part: 'value' } as const
      const before = await serdeOf(registry, schema).serialize(user, context)
      await register(schemaType, { schema, schemaType, ruleSet })
      const restarted = new SchemaRegistry({ url })
      for (const options of [{}, { register: false }])
        await t.rejects(async () => serdeOf(restarted, schema, options).serialize(user, context), refusal)
      t.match(await serdeOf(registry, schema).deserialize(before, context), user, 'reading goes on')
    },
  )
}

t.test("a rule from the subject's config counts for its first version", async (t) => {
  await registry.request('PUT', '/config/configured-value', { defaultRuleSet: ruleSet })
  const context = { topic: 'configured', part: 'value' } as const
  await t.rejects(async () => avro(registry, record).serialize(user, context), refusal)
  await registry.request('DELETE', '/config/configured-value')
  await register('configured', { schema: record, ruleSet: disabled })
  t.ok(await avro(registry, record).serialize(user, context), 'the refusal is not cached')
})

t.test('a new serde needs no request if its SchemaRegistry has served an equal one', async (t) => {
  let requests = 0
  const counted = new SchemaRegistry({
    url,
    fetch(...args) {
      requests++
      return fetch(...args)
    },
  })
  const write = () => avro(counted, record).serialize(user, { topic: 'cached', part: 'value' })
  const [bytes, before] = [await write(), requests]
  t.strictSame([await write(), requests], [bytes, before])
})

t.test(
  'under a rule of the latest version a serde registers nothing, and writes once it is disabled',
  async (t) => {
    await register('disabled', { schema: '"int"', ruleSet })
    const serde = avro(registry, '"long"')
    const context = { topic: 'disabled', part: 'value' } as const
    await t.rejects(async () => serde.serialize(1, context), refusal)
    t.strictSame(await registry.versions('disabled-value'), [1])
    await register('disabled', { schema: '"int"', ruleSet: disabled })
    t.equal((await serde.serialize(1, context))?.toString('hex', 5), '02')
  },
)
