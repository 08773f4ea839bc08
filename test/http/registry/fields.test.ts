// @slow
/** The registry honours or refuses what Confluent's honours, ignores the rest, and has its error codes. */
import t from 'tap'
import { recordWith } from '../../registry/memory-registry.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

const { request } = await startHttp(t)
const send = async (method: string, path: string, body?: unknown): Promise<Record<string, unknown>> =>
  (await request(method, path, body)).body
const schema = recordWith('owner')
const rule = {
  name: 'hide',
  kind: 'TRANSFORM',
  mode: 'WRITEREAD',
  type: 'ENCRYPT',
  tags: ['PRIVATE'],
  params: { key: 'k' },
}
const contract = {
  ruleSet: { domainRules: [rule] },
  metadata: { tags: { '**.owner': ['PRIVATE'] }, properties: { team: 'depot' }, sensitive: ['team'] },
}

t.test('metadata and rules are returned wherever the schema is', async (t) => {
  const { id, guid } = await send('POST', '/subjects/a/versions', { schema, ...contract })
  const responses = await Promise.all([
    ...[`/schemas/ids/${String(id)}`, `/schemas/guids/${String(guid)}`].map((path) => send('GET', path)),
    ...['versions/1', 'metadata?key=team&value=depot'].map((path) => send('GET', `/subjects/a/${path}`)),
    ...['/subjects/a', '/subjects/a/versions'].map((path) => send('POST', path, { schema, metadata: null })),
    send('GET', '/schemas?ruleType=ENCRYPT').then((list) => list[0] as Record<string, unknown>),
  ])
  for (const { ruleSet, metadata } of responses) t.strictSame({ ruleSet, metadata }, contract)
  t.strictSame(await send('GET', '/schemas?ruleType=CEL'), [])
  t.match(await send('GET', '/subjects/a/metadata?key=team&value=other'), { error_code: 40403 })
})

t.test('a config returns all its fields, and null removes one', async (t) => {
  const config = {
    ...{ compatibilityGroup: 'major', validateFields: true, validateNewSchemas: true, normalize: true },
    ...{ defaultMetadata: contract.metadata, overrideRuleSet: contract.ruleSet },
  }
  t.strictSame(await send('PUT', '/config/b', { compatibilityLevel: 'FULL', ...config }), {
    compatibility: 'FULL',
    ...config,
  })
  t.strictSame(await send('GET', '/config/b'), { compatibilityLevel: 'FULL', ...config })
  t.match(await send('POST', '/subjects/b/versions', { schema }), whole({ schema, ...contract }))
  t.hasStrict(await send('PUT', '/config/b', { compatibilityGroup: null }), {
    compatibilityGroup: undefined,
    normalize: true,
  })
})

t.test('what the registry does not do is refused by name', async (t) => {
  const refusals: [string, string, unknown, RegExp][] = [
    [
      'POST',
      '/subjects/c/versions',
      { schema, ruleSet: { domainRules: [{ ...rule, mode: 'X' }] } },
      /mode must be one of/,
    ],
    ['POST', '/subjects/c/versions', { schema, schemaTagsToAdd: [{}] }, /tags is not supported/],
    ['POST', '/subjects/c/versions', { schema, propagateSchemaTags: true }, /tags is not supported/],
    ['GET', '/subjects/a/versions/1?findTags=*', undefined, /findTags/],
    ['GET', '/subjects/a/versions/1?format=logical', undefined, /format logical/],
    ['PUT', '/config/c', { compatibilityPolicy: 'LENIENT' }, /must be one of STRICT/],
    ['PUT', '/config/c', { defaultRuleSet: { migrationRules: [rule] } }, /cannot have the mode/],
  ]
  for (const [method, path, body, message] of refusals)
    t.match(await request(method, path, body), { status: 422, body: { message } }, String(message))
  t.match(await send('GET', '/subjects/c/versions'), { error_code: 40401 })
})

t.test("errors have Confluent's codes", async (t) => {
  for (const type of ['int', 'long']) await send('POST', '/subjects/e/versions', { schema: `"${type}"` })
  await send('DELETE', '/subjects/e/versions/1')
  const large = (length: number) => ({
    schema: JSON.stringify({ type: 'fixed', name: 'F', size: 1, doc: 'é'.repeat(length) }),
  })
  const errors: [string, string, unknown, number][] = [
    ['DELETE', '/subjects/e/versions/1', undefined, 40406],
    ['DELETE', '/subjects/e/versions/2?permanent=true', undefined, 40407],
    ['GET', '/subjects/e/versions/1', undefined, 40402],
    ['GET', '/subjects/e/versions/2147483648', undefined, 42202],
    ['GET', '/schemas/ids/first', undefined, 40403],
    ['POST', '/subjects/e/versions', { schema: '"double"', version: 9 }, 42201],
    ['PUT', '/mode/e', { mode: 'IMPORT' }, 42205],
    ['PUT', '/mode', { mode: 'IMPORT' }, 42205],
    ['POST', '/subjects/bad%0Aname/versions', { schema }, 42208],
    ['POST', '/subjects/large/versions', large(600_000), 42209],
    ['POST', '/subjects/large/versions', large(2_200_000), 42209],
  ]
  for (const [method, path, body, code] of errors)
    t.match(
      await request(method, path, body),
      { status: Math.floor(code / 100), body: { error_code: code } },
      `${method} ${path}`,
    )
  t.match(await send('GET', '/subjects/e/versions/1?deleted=true'), { deleted: true })
  t.strictSame(await send('GET', '/subjects/e/versions?deletedOnly=true'), [1])
  t.match(
    await send('POST', '/compatibility/subjects/e/versions/?verbose=true', { schema: '"none"' }),
    whole({
      is_compatible: false,
      messages: [/^Invalid schema/],
    }),
  )
})

t.test('what GET /schemas returns can be imported as it is', async (t) => {
  const exported = (await request('GET', '/schemas?deleted=true')).body as { subject: string }[]
  const copy = await startHttp(t)
  await copy.request('PUT', '/mode', { mode: 'IMPORT' })
  for (const version of exported) await copy.request('POST', `/subjects/${version.subject}/versions`, version)
  t.equal(exported.length, 4)
  t.strictSame((await copy.request('GET', '/schemas?deleted=true')).body, exported)
  t.strictSame(await send('PUT', '/mode/e?force=true', { mode: 'IMPORT' }), { mode: 'IMPORT' })
})

t.test('a schema from a file with CRLF is the same one, and a byte-order mark is named', async (t) => {
  const saved = `${JSON.stringify(JSON.parse(schema), null, 2).replaceAll('\n', '\r\n')}\r\n`
  t.match(await send('POST', '/subjects/a', { schema: saved }), { version: 1 })
  t.match(await send('POST', '/subjects/a', { schema: `\uFEFF${saved}` }), { message: /byte-order mark/ })
})

t.test("what Confluent's registry ignores is ignored, and is no part of the schema", async (t) => {
  const { id } = await send('GET', '/subjects/a/versions/1')
  for (const query of [
    'name=shop.Address&subject=a&version=1',
    'format=pretty&referenceFormat=short&findTags=',
    'deleted=undefined',
    'deleted=&format=&format=resolved',
  ])
    t.match(await send('GET', `/subjects/a/versions/1?${query}`), { id }, query)
  const decorated = {
    ...{ schema, subject: 'elsewhere', deleted: true, ts: 1, guid: 'none', comment: 'c' },
    metadata: { ...contract.metadata, labels: { a: 'b' } },
    ruleSet: { domainRules: [{ ...rule, owner: 'o' }], otherRules: [rule] },
  }
  t.match(await send('POST', '/subjects/a/versions?verbose=true', decorated), { id, version: 1 })
  t.strictSame(await send('GET', '/subjects/a/versions?limit=0&offset='), [1])
  t.strictSame(await send('GET', '/schemas/types?a=b'), ['AVRO', 'JSON', 'PROTOBUF'])
  t.strictSame(await send('PUT', '/config/f', { aliasForDeks: 'a' }), {})
  t.equal((await request('DELETE', '/config/f', { unknown: true })).status, 200)
})

t.test("the calls of Confluent's Java client", async (t) => {
  t.match(await send('GET', '/v1/metadata/version'), { version: /^\d+\.\d+\.\d+/, commitId: String })
  t.strictSame(await send('GET', '/v1/metadata/deployment'), { attributes: ['opensource'] })
  await send('POST', '/subjects/g/versions', { schema: '"int"' })
  t.match(await send('POST', '/subjects/g/versions?force=false', { schema: '"string"' }), { error_code: 409 })
  t.match(await send('POST', '/subjects/g/versions?force=true', { schema: '"string"' }), { version: 2 })
  t.match(await send('POST', '/subjects/g/versions?force=true', { schema: '"no"' }), { error_code: 42201 })
  await send('DELETE', '/subjects/g/versions/1')
  t.strictSame(await send('GET', '/subjects/g/versions?deletedAsNegative=true'), [-1, 2])
  await send('PUT', '/mode/g', { mode: 'READONLY' })
  for (const _ of ['set', 'not set'])
    t.strictSame(await send('PUT', '/mode/g', { mode: null }), { mode: null })
  t.match(await send('GET', '/mode/g'), { error_code: 40409 })
})

t.test('with name validation off, a namespace may have a hyphen', async (t) => {
  const legacy = (...names: string[]) => ({
    schema: JSON.stringify({ ...JSON.parse(recordWith(...names)), namespace: 'my-shop.v1' }),
  })
  for (const field of ['validateNewSchemas', 'validateNames']) {
    const subject = `${field}-value`
    t.match(await send('POST', `/subjects/${subject}/versions`, legacy('a')), {
      message: /invalid name.*validateNewSchemas/,
    })
    await send('PUT', `/config/${subject}`, { [field]: false })
    t.match(await send('POST', `/subjects/${subject}/versions`, legacy('a')), { version: 1 })
    t.match(await send('POST', `/subjects/${subject}/versions?normalize=true`, legacy('a', 'b')), {
      version: 2,
    })
    const records = `/api/topics/${field}/records`
    await send('POST', `${records}?valueSubject=${subject}`, { value: { a: 1, b: 2 } })
    t.match(await send('GET', `${records}?encoding=schema`), whole([{ value: { a: 1, b: 2 } }]))
  }
})
