import t from 'tap'
import type { RuleSet } from '../../src/formats/schema-rules.ts'
import { deleteSubject, deleteVersion } from '../../src/registry/deletion.ts'
import { schemaRecord } from '../../src/registry/records.ts'
import { changeMode } from '../../src/registry/settings.ts'
import { whole } from '../support/whole.ts'
import { MemoryRegistry, recordWith } from './memory-registry.ts'

const schema = recordWith('a')
const properties = (given: Record<string, string>) => ({ properties: given })
const rules = (...names: string[]): RuleSet => ({
  domainRules: names.map((name) => ({ name, kind: 'TRANSFORM', mode: 'WRITE', type: 'MASK' })),
})
const importing = async (registry = new MemoryRegistry()) => {
  await registry.write(({ state }) => changeMode(state, '', { mode: 'IMPORT', force: true }))
  return registry
}
const origin = (id: number, more = {}) => ({ id, guid: null, deleted: false, ...more })

t.test('metadata and rules are part of a schema, and are inherited unless they are given', async (t) => {
  const registry = new MemoryRegistry()
  const contract = { metadata: properties({ team: 'depot' }), ruleSet: rules('hide') }
  const first = await registry.register('s', { schema, ...contract })
  t.equal(
    (await registry.register('s', { schema })).id,
    first.id,
    'a serializer that knows no rules finds them',
  )
  t.equal((await registry.lookUp('s', { schema })).id, first.id)
  t.not((await registry.register('other', { schema })).guid, first.guid)
  t.match(await registry.register('s', { schema: recordWith('a', 'b') }), whole({ version: 2, ...contract }))
  t.match(
    await registry.register('s', { ruleSet: rules('mask') }),
    whole({
      version: 3,
      schema: recordWith('a', 'b'),
      metadata: contract.metadata,
      ruleSet: rules('mask'),
    }),
  )
  t.hasStrict(await registry.register('s', { ruleSet: {} }), { version: 4, ruleSet: undefined })
  await t.rejects(registry.register('new', contract), { errorCode: 42201, message: /empty/ })
})

t.test(
  'the order of keys and tags, and a disabled flag that is false, do not make a new schema',
  async (t) => {
    const registry = new MemoryRegistry()
    const rule = { name: 'hide', kind: 'TRANSFORM', mode: 'WRITE', type: 'MASK' }
    const register = async (metadata: object, more: object) =>
      (await registry.register('s', { schema, metadata, ruleSet: { domainRules: [{ ...rule, ...more }] } }))
        .id
    t.equal(await register(properties({ a: '1', b: '2' }), { tags: ['X', 'Y'] }), 1)
    t.equal(await register(properties({ b: '2', a: '1' }), { tags: ['Y', 'X'], disabled: false }), 1)
    t.equal(await register(properties({ b: '2', a: '1' }), { tags: ['Y', 'X'], disabled: true }), 2)
  },
)

t.test('defaults go below what is given, and overrides above it', async (t) => {
  const registry = new MemoryRegistry()
  await registry.register('s', { schema })
  await registry.configure('', {
    defaultMetadata: properties({ a: 'default', b: 'default' }),
    defaultRuleSet: rules('x', 'y'),
  })
  await registry.configure('s', {
    overrideMetadata: properties({ c: 'override' }),
    overrideRuleSet: rules('x'),
  })
  t.match(
    await registry.register('s', { schema }),
    { version: 2 },
    'the version without the rules no longer counts',
  )
  const request = { schema, metadata: properties({ b: 'own', c: 'own' }), ruleSet: rules('z') }
  for (let round = 0; round < 2; round++) {
    const { version, metadata, ruleSet } = await registry.register('s', request)
    t.strictSame(
      [version, metadata, ruleSet],
      [3, properties({ a: 'default', b: 'own', c: 'override' }), rules('y', 'z', 'x')],
    )
  }
  t.equal((await registry.lookUp('s', request)).version, 3)
  await registry.configure('bare', { defaultRuleSet: {} })
  t.equal(
    (await registry.register('bare', { schema })).ruleSet,
    undefined,
    'an empty default ends the inheritance',
  )
})

t.test('a version in the request must be the next one, and is recorded in the metadata', async (t) => {
  const registry = new MemoryRegistry()
  const numbered = (version: number) => properties({ 'confluent:version': String(version) })
  await registry.register('s', { schema })
  t.match(await registry.register('s', { schema, version: -1 }), { version: 1 })
  await t.rejects(registry.register('s', { schema, version: 9 }), { errorCode: 42201, message: /which is 2/ })
  for (let round = 0; round < 2; round++)
    t.match(await registry.register('s', { schema, version: 2 }), { id: 2, metadata: numbered(2) })
  t.match(await registry.register('s', { schema, version: -1 }), { version: 2 })
  t.match(await registry.lookUp('s', { schema }), { version: 1 })
  t.match(await registry.lookUp('s', { schema, metadata: numbered(1) }), { version: 1 })
  t.match(await registry.register('s', { schema, metadata: numbered(-1) }), {
    version: 3,
    metadata: numbered(3),
  })
  t.match(await registry.register('s', { schema: recordWith('b') }), { version: 4, metadata: numbered(4) })
  t.match(
    await registry.register('s', { schema, version: -1 }),
    { version: 5 },
    'an old schema becomes the latest',
  )
})

t.test('a schema is compared only within its compatibility group', async (t) => {
  const registry = new MemoryRegistry()
  await registry.configure('s', { compatibilityGroup: 'major' })
  const register = (type: string, major: string) =>
    registry.register('s', { schema: `"${type}"`, metadata: properties({ major }) })
  await register('int', '1')
  await register('string', '2')
  await register('long', '1')
  await t.rejects(register('double', '2'), {
    errorCode: 409,
    message: /\(version 2\); \{oldSchemaVersion: 2\}; \{oldSchema: '"string"'\}.*compatibility: 'BACKWARD'/,
  })
})

t.test('validateFields enforces reserved fields', async (t) => {
  const registry = new MemoryRegistry()
  const reserving = (names: string) => ({ schema, metadata: properties({ 'confluent:reserved': names }) })
  await registry.register('lax', reserving('a'))
  await registry.configure('s', { validateFields: true })
  await t.rejects(registry.register('s', reserving('b, a')), { errorCode: 409, message: /'a' conflicts/ })
  await registry.register('s', reserving('b'))
  await t.rejects(registry.register('s', reserving('c')), { errorCode: 409, message: /'b' is no longer/ })
})

t.test('invalid rule sets and subjects are refused', async (t) => {
  const registry = new MemoryRegistry()
  const [rule = { name: '', kind: '', mode: '' }] = rules('a').domainRules ?? []
  for (const ruleSet of [
    rules('a', 'a'),
    rules('a b'),
    { migrationRules: [rule] },
    { domainRules: [{ ...rule, type: '' }] },
  ])
    await t.rejects(registry.register('s', { schema, ruleSet }), { name: 'RegistryError', errorCode: 42210 })
  for (const subject of ['a\nb', '__GLOBAL', ':.shop:', ':*:a', ':.__GLOBAL:a'])
    await t.rejects(
      registry.register(subject, { schema }),
      { name: 'RegistryError', errorCode: 42208 },
      subject,
    )
})

const badDefault = '{"type":"record","name":"Old","fields":[{"name":"note","type":"string","default":null}]}'

t.test('an import accepts what an older registry did, and serializers find it afterwards', async (t) => {
  const registry = new MemoryRegistry()
  await t.rejects(registry.register('s', { schema: badDefault }), { name: 'RegistryError', errorCode: 42201 })
  await importing(registry)
  await registry.register('s', { schema: badDefault, origin: origin(70) })
  await registry.write(({ state }) => changeMode(state, '', { mode: 'READWRITE', force: false }))
  t.equal((await registry.register('s', { schema: badDefault })).id, 70)
  t.equal((await registry.lookUp('s', { schema: badDefault })).id, 70)
  await registry.configure('lax', { validateNewSchemas: false })
  t.equal((await registry.register('lax', { schema: badDefault })).id, 70)
})

t.test(
  'an import keeps ids, versions, GUIDs and deletions, and never gives an id a second schema',
  async (t) => {
    const registry = await importing()
    await registry.configure('', { defaultRuleSet: rules('x') })
    const guid = '01234567-89ab-cdef-0123-456789abcdef'
    const kept = { id: 5, version: 3, guid, deleted: true, registeredMs: 77, ruleSet: undefined }
    t.hasStrict(await registry.register('s', { schema, ...kept, origin: kept }), kept)
    t.match(await registry.register('s', { schema, version: 4, origin: origin(5) }), {
      id: 5,
      version: 4,
      guid,
    })
    t.match(await registry.register('s', { schema, version: 5, origin: origin(6) }), { id: 6, version: 5 })
    const refused = { name: 'RegistryError', errorCode: 42205 }
    await t.rejects(registry.register('t', { schema: '"int"', origin: origin(5) }), refused)
    await t.rejects(registry.register('t', { schema, ruleSet: rules('y'), origin: origin(5) }), refused)
    await t.rejects(registry.register('t', { schema: '"int"', origin: origin(9, { guid }) }), refused)
    await t.rejects(registry.register('s', { schema: '"int"', version: 4, origin: origin(9) }), refused)
    t.match(await registry.register(':.other:t', { schema: '"int"', origin: origin(5) }), { id: 5 })
  },
)

t.test(
  'a version cannot be deleted permanently or replaced while a soft-deleted one refers to it',
  async (t) => {
    const registry = new MemoryRegistry()
    await registry.register('part', { schema })
    const whole = {
      schema: '["null","Parcel"]',
      references: [{ name: 'Parcel', subject: 'part', version: 1 }],
    }
    await registry.register('whole', whole)
    for (const subject of ['whole', 'part'])
      await registry.write((view) => deleteSubject(view, subject, false))
    const referenced = { name: 'RegistryError', errorCode: 42206 }
    await t.rejects(
      registry.write((view) => deleteSubject(view, 'part', true)),
      { ...referenced, message: /whole version 1, which is soft-deleted/ },
    )
    await t.rejects(
      registry.write((view) => deleteVersion(view, 'part', '1', true)),
      referenced,
    )
    await t.rejects(registry.register('whole', whole), { errorCode: 42201, message: /cannot be resolved/ })
    await importing(registry)
    await t.rejects(registry.register('part', { schema: '"int"', version: 1, origin: origin(9) }), referenced)
    for (const subject of ['whole', 'part'])
      t.strictSame(await registry.write((view) => deleteSubject(view, subject, true)), [1])
  },
)

t.test(
  'a registration parses only the versions that the level checks, also on a broker that has just started',
  async (t) => {
    const writer = new MemoryRegistry()
    for (let n = 0; n < 20; n++) await writer.register('s', { schema: recordWith(`old${n}`) })
    const parsedBy = async (registry: MemoryRegistry, name: string) => {
      registry.tasks.length = 0
      await registry.register('s', { schema: recordWith(name) })
      return registry.tasks.join().match(/old\d+/g) ?? []
    }
    t.strictSame(await parsedBy(new MemoryRegistry(writer.log), 'new'), ['old19'])

    const withoutHashes = writer
      .all()
      .map(({ version, id, schema }) => schemaRecord('s', version, { id, schema }))
    const upgraded = new MemoryRegistry(withoutHashes)
    t.equal((await parsedBy(upgraded, 'first')).length, 21, 'versions of an earlier release are hashed once')
    t.strictSame(await parsedBy(upgraded, 'second'), [])
    await upgraded.configure('s', { compatibilityLevel: 'FULL_TRANSITIVE' })
    t.equal((await parsedBy(upgraded, 'third')).length, 20)
  },
)

t.test('one text of two types gets two GUIDs', async (t) => {
  const registry = new MemoryRegistry()
  const text = '{"type":"string","x":1}'
  const avro = await registry.register('a', { schema: text })
  const json = await registry.register('j', { schema: text, schemaType: 'JSON' })
  t.equal(avro.schema, json.schema)
  t.strictSame(
    [avro, json].map(({ guid }) => registry.state.byGuid(guid)?.schemaType),
    ['AVRO', 'JSON'],
  )
})

t.test(
  'among versions that differ only in rules, a plain schema is the one that it would be registered as',
  async (t) => {
    const registry = new MemoryRegistry()
    const rules = (name: string) => ({
      domainRules: [{ name, kind: 'TRANSFORM', mode: 'WRITE', type: 'CEL' }],
    })
    const schema = '"int"'
    await registry.register('own', { schema })
    await registry.register('own', { schema, ruleSet: rules('added') })
    await registry.configure('configured', { defaultRuleSet: rules('default') })
    await registry.register('configured', { schema })
    await registry.register('configured', { schema, ruleSet: rules('added') })
    await registry.register('numbered', { schema, ruleSet: rules('added') })
    await registry.register('numbered', { schema, version: 2 })
    for (const [subject, version] of Object.entries({ own: 1, configured: 2, numbered: 2 })) {
      t.equal((await registry.lookUp(subject, { schema })).version, version, subject)
      t.equal((await registry.register(subject, { schema })).version, version, subject)
    }
    t.equal((await registry.lookUp('configured', { schema, ruleSet: rules('default') })).version, 1)
  },
)

const spellings = {
  AVRO: [
    '{ "name": "Id", "type": "fixed", "size": 4, "z": 1, "a": 2.0 }',
    '{"type":"fixed","name":"Id","size":4,"z":1,"a":2.0}',
  ],
  JSON: ['{ "type": "object",\n  "title": "Id" }', '{"type":"object","title":"Id"}'],
  PROTOBUF: [
    'syntax="proto3"; // kept\nmessage Id { int32 b=2; int32 a=1; }',
    'syntax = "proto3"; message Id {int32 b = 2; int32 a = 1;}',
  ],
} as const

for (const [schemaType, [sent, other]] of Object.entries(spellings)) {
  t.test(`an import of ${schemaType} keeps its text, and is found in other spellings`, async (t) => {
    for (const by of ['nothing', 'config', 'query']) {
      const source = await importing()
      await source.configure('', { normalize: by === 'config' })
      const request = { schemaType, normalize: by === 'query' }
      for (const schema of [sent, other])
        t.hasStrict(
          await source.register('s', { ...request, schema, origin: origin(70) }),
          { schema: sent, version: 1 },
          by,
        )
      const registry = new MemoryRegistry(source.log)
      await registry.write(({ state }) => changeMode(state, '', { mode: 'READWRITE', force: false }))
      for (const schema of [sent, other]) {
        t.equal((await registry.lookUp('s', { ...request, schema })).id, 70)
        t.hasStrict(await registry.register('t', { schemaType, schema }), {
          id: 70,
          version: 1,
          schema: sent,
        })
      }
    }
  })
}

t.test('an import can be repeated where the normal form is stored', async (t) => {
  const registry = new MemoryRegistry()
  const request = { schemaType: 'JSON', schema: spellings.JSON[0], normalize: true }
  const stored = await registry.register('s', request)
  await importing(registry)
  t.hasStrict(await registry.register('s', { ...request, origin: origin(stored.id) }), {
    version: 1,
    schema: stored.schema,
  })
})

for (const [part, filled] of Object.entries({ ruleSet: rules('hide'), metadata: properties({ a: '1' }) })) {
  t.test(`a request without ${part} prefers the latest one to one that was stated as empty`, async (t) => {
    const registry = new MemoryRegistry()
    const found = async (subject: string, more = {}) => [
      (await registry.lookUp(subject, { schema, ...more })).version,
      (await registry.register(subject, { schema, ...more })).version,
    ]
    await registry.register('empty', { schema, [part]: {} })
    t.strictSame(await found('empty'), [1, 1])
    await registry.register('inherited', { schema: recordWith(), [part]: {} })
    for (const subject of ['empty', 'inherited', 'absent']) {
      await registry.register(subject, { schema })
      await registry.register(subject, { [part]: filled })
    }
    t.strictSame(await found('empty'), [2, 2])
    t.strictSame(await found('empty', { [part]: {} }), [1, 1])
    t.strictSame(await found('inherited'), [3, 3])
    t.strictSame(await found('absent'), [1, 1], 'a version that left it out is an exact match')
  })
}
