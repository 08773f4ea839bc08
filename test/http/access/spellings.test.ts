// @slow takes ten seconds
/** A principal that may do everything except with a few resources never reads or changes those, however it names them. */
import assert from 'node:assert/strict'
import { subscribe } from 'node:diagnostics_channel'
import type { FastifyInstance } from 'fastify'
import t from 'tap'
import type { DeclaredRoute } from '../../../src/http/routes/route.ts'
import type {} from '../../../src/http/serve.ts'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { runs } from '../../machines/properties/hostile.ts'
import fc from '../../support/fast-check.ts'
import { spellingsOf } from '../../support/spellings.ts'
import { SecuredBrokers } from './secured.ts'

const operations = new Set<DeclaredRoute>()
subscribe('fastify.initialization', (message) => {
  ;(message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ config }) => {
    if (config?.operation !== undefined) operations.add(config.operation)
  })
})

const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
const [admin, alice] = [secured.as('admin'), secured.as('alice')]
const recordWith = (field: string) =>
  JSON.stringify({ type: 'record', name: 'Pay', fields: [{ name: field, type: 'int', default: 0 }] })
const deniedSubjects = ['pay.roll-value', ':.hr:pay.roll-value']
/** Everything that is denied contains one of these. */
const secrets = /hidden_|7654321/

await admin('POST', '/api/topics', { name: 'pay.roll', configs: { 'segment.ms': '7654321' } })
await admin('POST', '/api/topics', { name: 'open' })
await admin('POST', '/api/topics/pay.roll/records', [{ value: 'hidden_value' }, { value: 'hidden_value' }])
await admin('POST', '/api/groups/audit.ors/reset-offsets', { to: 1, topics: ['pay.roll'] })
let guid = ''
for (const subject of deniedSubjects) {
  ;({ guid } = (
    await admin('POST', `/subjects/${subject}/versions`, { schema: recordWith('hidden_field') })
  ).body)
  await admin('PUT', `/config/${subject}`, { compatibility: 'NONE', compatibilityGroup: 'hidden_group' })
  await admin('PUT', `/mode/${subject}`, { mode: 'READWRITE' })
}
await secured.allow('alice', [onTopic('All', '*'), onGroup('All', '*')])
await secured.allow('alice', [onTopic('All', 'pay.roll'), onGroup('All', 'audit.ors')], {
  permissionType: 'Deny',
})

async function deniedState(): Promise<string> {
  const paths = [
    ...['', '/configs', '/records'].map((part) => `/api/topics/pay.roll${part}`),
    '/api/groups/audit.ors',
    ...deniedSubjects.flatMap((name) => [
      `/subjects/${name}/versions`,
      `/subjects/${name}/versions/1/referencedby`,
    ]),
    ...[...deniedSubjects, ':.:', ':.hr:', ':.__GLOBAL:'].flatMap((name) => [
      `/config/${name}`,
      `/mode/${name}`,
    ]),
  ]
  const texts = await Promise.all(paths.map(async (path) => (await admin('GET', path)).text))
  return texts.join('\n').replace(/"lagSeconds":[\d.]+/, '')
}

const contextPrefixes = fc
  .array(fc.constantFrom(':.:', ':.:', ':.hr:', ':*:', ':hr:', '::', ':.__GLOBAL:'), { maxLength: 3 })
  .map((prefixes) => prefixes.join(''))
const names = fc.record({
  topic: spellingsOf('pay.roll'),
  group: spellingsOf('audit.ors'),
  subject: fc
    .tuple(
      contextPrefixes,
      fc.oneof(fc.constantFrom(...deniedSubjects, ':.hr:'), spellingsOf('pay.roll-value')),
    )
    .map(([prefix, name]) => prefix + name),
  context: fc.constantFrom<string>('.', '.hr', 'hr', ':.hr:', ':.:', '.__GLOBAL'),
  isBelowContext: fc.boolean(),
  /** Whether the path names an allowed resource, and only the query and the body a denied one. */
  isIndirect: fc.boolean(),
})
type Names = typeof names extends fc.Arbitrary<infer Value> ? Value : never

function requestOf({ method, path, query, tag }: DeclaredRoute, given: Names): [string, string, unknown] {
  const { topic, group, subject, context, isIndirect } = given
  const own = isIndirect ? { topic: 'open', group: 'mine', subject: 'open-value' } : { topic, group, subject }
  const params: Record<string, string> = { ...own, context, guid, version: '1', id: '1' }
  const parameters = {
    ...{ subject, subjectPrefix: subject, aliases: 'true', defaultToGlobal: 'true', verbose: 'true' },
    ...{ name: topic, recursive: 'true' },
    ...(isIndirect && { valueSubject: subject, set: `lograft.snapshot.pin.groups=${group}` }),
  }
  const search = Object.entries(parameters).filter(([name]) => name in (query?.properties ?? {}))
  const referring = { schema: '["null","Pay"]', references: [{ name: 'Pay', subject, version: 1 }] }
  const bodies: [RegExp, unknown][] = [
    [/^POST \/api\/topics$/, { name: topic }],
    [/^POST .*\/records$/, { value: { forged: 1 } }],
    [/^POST .*\/reset-offsets$/, { to: 'end', topics: [topic] }],
    [/^PATCH .*\/configs$/, { 'segment.ms': '1234567' }],
    [/^PUT \/config/, isIndirect ? { alias: subject } : { compatibility: 'FULL' }],
    [/^PUT \/mode/, { mode: 'READONLY' }],
    [/^POST .*\/subjects\//, isIndirect ? referring : { schema: recordWith('forged') }],
  ]
  const base = given.isBelowContext && tag === 'schema registry' ? `/contexts/${context}` : ''
  const filled = path.replace(/:(\w+)/g, (_, name: string) => encodeURIComponent(params[name] ?? '0'))
  const body = bodies.find(([pattern]) => pattern.test(`${method} ${path}`))?.[1]
  return [method, `${base}${filled}?${new URLSearchParams(search).toString()}`, body]
}

t.test('no spelling on any route reads or changes what is denied', async (t) => {
  const before = await deniedState()
  for (const secret of ['hidden_value', 'hidden_group', '7654321', '"committed":1']) t.match(before, secret)
  // What is created is read and changed before it is deleted.
  const order = ['POST', 'PUT', 'PATCH', 'GET', 'DELETE']
  const routes = [...operations].sort((a, b) => order.indexOf(a.method) - order.indexOf(b.method))
  const statuses = new Set<number>()
  const property = fc.property(names, async (given) => {
    for (const operation of routes) {
      const request = requestOf(operation, given)
      const { status, text } = await alice(...request)
      statuses.add(status)
      const title = `${request[0]} ${request[1]}: ${status} ${text.slice(0, 500)}`
      assert.doesNotMatch(text, secrets, title)
      assert.ok(status < 500, title)
      // A topic may have the name of a denied subject, and that topic is not denied.
      const shown = text.replaceAll(/(?<="topic":|"name":|"topics":\[[^\]]*)"pay\.roll-value"/g, '')
      if (!/pay|audit/.test(JSON.stringify(request)))
        assert.doesNotMatch(shown, /"(pay\.roll|audit\.ors|(:\.hr:)?pay\.roll-value)"/, title)
    }
    assert.equal(await deniedState(), before)
  })
  const plain = {
    topic: 'pay.roll',
    group: 'audit.ors',
    context: '.',
    isBelowContext: false,
    isIndirect: false,
  }
  const subjects = [...deniedSubjects, ':.__GLOBAL:'].flatMap((name) => [name, `:.:${name}`, `:.::.:${name}`])
  const examples = subjects.map((subject): [Names] => [{ ...plain, subject }])
  const namesake = { ...plain, topic: 'pay.roll-value', group: 'audit.ors-0', subject: 'pay.roll-value' }
  examples.push([namesake], [{ ...namesake, isIndirect: true }])
  await fc.assert(property, { ...runs(30), examples })
  t.ok(routes.length > 50 && statuses.has(200) && statuses.has(403))
})
