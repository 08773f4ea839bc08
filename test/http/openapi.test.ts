/** The rules that every operation follows. They are checked on the OpenAPI document, so a new route is covered. */
import t from 'tap'
import { whole } from '../support/whole.ts'
import { startHttp } from './fixture.ts'

interface Schema {
  readonly type?: string
  readonly default?: unknown
  readonly properties?: Record<string, Schema>
  readonly additionalProperties?: unknown
  readonly items?: Schema
  readonly anyOf?: Schema[]
}
type Content = Record<string, { readonly schema?: Schema }>
interface Documented {
  readonly operationId?: string
  readonly summary?: string
  readonly tags?: string[]
  readonly parameters?: { in: string; name: string; required: boolean; schema: Schema }[]
  readonly requestBody?: { readonly content: Content }
  readonly responses: Record<string, { readonly content?: Content }>
}

const { request, url } = await startHttp(t)
const { paths } = (await request('GET', '/api/openapi.json')).body as {
  paths: Record<string, Record<string, Documented>>
}

const all = Object.entries(paths).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, one]) => ({
    parameters: [],
    ...one,
    method: method.toUpperCase(),
    path,
  })),
)
/** The registry's operations are as tolerant as Confluent's. */
const isOwn = ({ tags = [] }: Documented): boolean => !tags.includes('schema registry')
const failing = (holds: (one: (typeof all)[number]) => boolean): string[] =>
  all.filter((one) => !holds(one)).map(({ method, path }) => `${method} ${path}`)

t.test('every operation has a summary and an id of its own', async (t) => {
  t.strictSame(
    failing(({ operationId = '', summary = '' }) => /^[a-z]\w+$/.test(operationId) && summary !== ''),
    [],
  )
  t.equal(new Set(all.map(({ operationId }) => operationId)).size, all.length)
})

t.test(
  'the path parameters are those of the path, and no parameter with a default is required',
  async (t) => {
    const wrong = failing(({ path, parameters }) => {
      const named = parameters.filter((one) => one.in === 'path').map(({ name }) => `{${name}}`)
      return named.sort().join() === (path.match(/\{[^}]+\}/g) ?? []).sort().join()
    })
    t.strictSame(wrong, [])
    t.strictSame(
      failing(({ parameters }) =>
        parameters.every((one) => !one.required || one.schema.default === undefined),
      ),
      [],
    )
  },
)

t.test('every operation describes a success and its errors, each with a schema', async (t) => {
  const wrong = failing(({ responses }) => {
    const statuses = Object.keys(responses)
    const hasSchema = (status: string) =>
      Object.values(responses[status]?.content ?? {})[0]?.schema !== undefined
    return (
      Number(statuses[0]) < 300 &&
      statuses.includes('400') &&
      statuses.every((one) => one === '204' || hasSchema(one))
    )
  })
  t.strictSame(wrong, [])
})

t.test('every request body of our own API rejects unknown fields', async (t) => {
  const isStrict = ({ properties, additionalProperties, items, anyOf = [] }: Schema): boolean =>
    (properties === undefined || additionalProperties === false) &&
    [...Object.values(properties ?? {}), ...anyOf, ...(items === undefined ? [] : [items])].every(isStrict)
  t.strictSame(
    failing((one) => !isOwn(one) || isStrict(one.requestBody?.content['application/json']?.schema ?? {})),
    [],
  )
})

const pathOf = (path: string): string => path.replace(/\{[^}]+\}/g, '1')

t.test(
  'an unknown query parameter is rejected by name, except by probes, metrics and the registry',
  async (t) => {
    for (const { method, path, requestBody, parameters } of all
      .filter(isOwn)
      .filter(({ requestBody }) => requestBody === undefined)) {
      const required = parameters.filter((one) => one.in === 'query' && one.required)
      const query = [...required, { name: 'misspelt' }].map(({ name }) => `${name}=1`).join('&')
      const { status, body } = await request(method, `${pathOf(path)}?${query}`, requestBody)
      if (/^\/(health|metrics)/.test(path)) t.equal(status, 200, path)
      else t.match(`${status} ${JSON.stringify(body)}`, /^4\d\d .*misspelt/, `${method} ${path}`)
    }
  },
)

t.test('an operation without a body rejects one', async (t) => {
  for (const { method, path } of all
    .filter(isOwn)
    .filter(({ method, requestBody }) => method !== 'GET' && requestBody === undefined)) {
    const { status, body } = await request(method, pathOf(path), { dryRun: true })
    t.match(`${status} ${JSON.stringify(body)}`, /^4\d\d .*does not accept a body/, `${method} ${path}`)
  }
})

t.test('a base URL may end with a slash', async (t) => {
  const { request } = await startHttp(t)
  t.equal((await request('POST', '//contexts/shop/subjects/s/versions', { schema: '"int"' })).status, 200)
  t.strictSame((await request('GET', '//subjects?subjectPrefix=:*:')).body, [':.shop:s'])
})

t.test('a path may end with a slash', async (t) => {
  await request('POST', '/subjects/s/versions', { schema: '"int"' })
  const checked = await request('POST', '/compatibility/subjects/s/versions/?verbose=true', {
    schema: '"long"',
  })
  t.match(checked.body, { is_compatible: true })
  for (const path of ['/subjects/', '/config/', '/api/topics/', '/health/live/', '/console/', '/'])
    t.equal((await request('GET', path)).status, 200, path)
  t.strictSame((await request('GET', '/subjects?subjectPrefix=s/')).body, [], 'a query keeps its slash')
})

t.test('a malformed path gets a problem document', async (t) => {
  const { status, headers } = await request('GET', '/api/topics/%E0%A4%A')
  t.match([status, headers.get('content-type')], whole([400, /^application\/problem\+json/]))
})

t.test('a path that is too long for the parser gets a problem document', async (t) => {
  t.match((await request('DELETE', `/api/groups/${'x'.repeat(500_000)}`)).body, {
    status: 431,
    detail: /too long/,
  })
})

t.test('a body may have a byte-order mark or be UTF-16, and a different encoding is named', async (t) => {
  const post = (body: Buffer) =>
    fetch(`${url}/api/topics`, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
  const text = (name: string) => `\uFEFF${JSON.stringify({ name })}\r\n`
  const bodies = [
    Buffer.from(text('a')),
    Buffer.from(text('b'), 'utf16le'),
    Buffer.from(text('c'), 'utf16le').swap16(),
  ]
  for (const body of bodies) t.equal((await post(body)).status, 201)
  t.match(await (await post(Buffer.from('{"name":"é"}', 'latin1'))).json(), {
    status: 400,
    detail: /not valid UTF-8/,
  })
})
