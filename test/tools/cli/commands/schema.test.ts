// @slow starts the executable many times
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { whole } from '../../../support/whole.ts'
import { clusterFor } from '../../../testkit/embedded/fixture.ts'
import { jsonLines, lograft } from '../executable.ts'

const order = (...fields: object[]) => JSON.stringify({ type: 'record', name: 'Order', fields })
const id = { name: 'id', type: 'long' }

function commandFor(url: string | null | undefined, cwd = '.') {
  const run = (line: string, stdin = '') =>
    lograft(['schema', ...line.split(' ')], {
      cwd,
      stdin,
      env: { SCHEMA_REGISTRY_URL: `${url}`, LOGRAFT_RUN_ADDRESSES: `${url}` },
    })
  return { run, json: async (line: string, stdin = '') => jsonLines(await run(`${line} --json`, stdin)) }
}

t.test('the life of a subject', async (t) => {
  const { run, json } = commandFor((await clusterFor(t, { http: true })).brokers[0]?.http)
  const subject = 'a/b?c@1'
  t.match(await run(`check ${subject} -`, order(id)), { code: 0, stderr: /no versions/ })
  t.match(await run(`check ${subject} -`, '{"type":'), { code: 1, stdout: /Invalid schema/ })
  t.strictSame(await json(`register ${subject} -`, order(id)), [{ subject, version: 1, id: 1 }])
  const breaking = order(id, { name: 'item', type: 'string' })
  t.match(await run(`check ${subject} -`, breaking), { code: 1, stdout: /item/, stderr: /not compatible/ })
  t.match(await run(`register ${subject} -`, breaking), { code: 1, stderr: /incompatible/ })
  t.match(await run(`register ${subject} -`, order()), { code: 0, stdout: /version 2 .* id 2/ })
  t.equal((await run(`get ${subject} 1`)).stdout, `${order(id)}\n`)
  t.match((await run('list')).stdout, /^SUBJECT +VERSION +ID +TYPE\n\S+ +2 +2 +AVRO\n$/)
  t.match(await json(`delete ${subject} latest`), whole([{ versions: [2] }]))
  t.match(await run(`delete ${subject} latest --permanent`), { code: 2, stderr: /number of the version/ })
  t.match(await json(`delete ${subject} 2 --permanent`), whole([{ versions: [2], permanent: true }]))
  t.match(await run(`delete ${subject}`), { code: 0, stdout: /deleted \(1 version\)/ })
  t.strictSame(await json(`list ${subject} --deleted`), [{ subject, version: 1, id: 1, schemaType: 'AVRO' }])
  t.match(await json(`delete ${subject} --permanent`), whole([{ versions: [1] }]))
  t.match(await run(`delete ${subject} --permanent`), { code: 1, stderr: /not found/ })
})

t.test('types, references and bad input', async (t) => {
  const cwd = t.testdir({
    'money.proto': Buffer.from('\uFEFFsyntax = "proto3";\r\nmessage Money {}', 'utf16le'),
    'paid.proto': 'syntax = "proto3"; import "money.proto"; message Paid { Money total = 1; }',
    'text.json': '{"type":"string"}',
  })
  const { run, json } = commandFor((await clusterFor(t, { http: true })).brokers[0]?.http, cwd)
  await run('register money money.proto')
  await run('register paid paid.proto --reference money.proto=money')
  t.match(
    await json('get --id 2'),
    whole([{ schemaType: 'PROTOBUF', references: [{ name: 'money.proto', subject: 'money', version: 1 }] }]),
  )
  t.match(await run('delete money'), { code: 1, stderr: /references exist/ })
  t.match(await run('register text text.json'), { code: 2, stderr: /pass --type/ })
  await run('register text text.json --type json')
  t.match(await json('get text'), whole([{ schemaType: 'JSON' }]))
  t.match(await json('delete text 1 --permanent'), whole([{ versions: [1], permanent: true }]))
  t.match(await run('register text gone.json'), { code: 2, stderr: /gone.json/ })
  t.match(await run('get text --id 1'), { code: 2, stderr: /either/ })
})

t.test('a user who may only describe', async (t) => {
  const cwd = t.testdir({
    'kafka.yaml': 'schemas: [{ subject: orders-value, schema: int }]',
    'alice.properties': 'basic.auth.credentials.source=USER_INFO\nbasic.auth.user.info=alice:secret',
  })
  const security = {
    users: { alice: 'secret' },
    acls: [{ user: 'alice', allow: ['Describe'], topic: 'orders' }],
  } as const
  const url = (await clusterFor(t, { file: `${cwd}/kafka.yaml`, security })).brokers[0]?.http
  const { run, json } = commandFor(url, cwd)
  const asAlice = `--registry ${url} --command-config alice.properties`
  t.match(await run('list'), { code: 1, stderr: /401/ })
  t.strictSame(await json(`list ${asAlice}`), [
    { subject: 'orders-value', version: null, id: null, schemaType: null },
  ])
  t.match(await run(`delete orders-value ${asAlice}`), { code: 1, stderr: /403/ })
})

t.test('a registry that responds with the id alone, and compares with one version only', async (t) => {
  const routes: Record<string, unknown> = {
    'GET /subjects/a/versions': [3],
    'POST /subjects/a/versions': { id: 7 },
    'POST /subjects/a': { id: 7, version: 3 },
    'POST /compatibility/subjects/a/versions/latest?verbose=true': { is_compatible: false },
  }
  const server = createServer(({ method, url = '' }, response) => {
    const body = routes[`${method} ${url}`]
    response
      .writeHead(body ? 200 : 404)
      .end(JSON.stringify(body ?? { error_code: url.includes('/new/') ? 40401 : 404 }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  const { json } = commandFor(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  t.strictSame(await json('register a -', '"int"'), [{ subject: 'a', version: 3, id: 7 }])
  t.strictSame(await json('check a -', '"int"'), [{ subject: 'a', compatible: false, messages: [] }])
  t.match(await json('check new -', '"int"'), whole([{ compatible: true }]))
})

t.test('a level for a subject without versions gets a warning', async (t) => {
  const { run } = commandFor((await clusterFor(t, { http: true })).brokers[0]?.http)
  t.match(await run('compatibility a --set FULL'), { code: 0, stderr: /warning: a has no versions/ })
  await run('register a -', order(id))
  t.notMatch((await run('compatibility a --set FULL')).stderr, /warning/)
})

t.test('the error for a missing registry says why the context does not apply', async (t) => {
  const { bootstrap } = await clusterFor(t)
  const env = { KAFKA_BROKERS: bootstrap.join(), LOGRAFT_CONTEXT: 'prod' }
  t.match(await lograft(['schema', 'list'], { env }), {
    code: 2,
    stderr: /KAFKA_BROKERS .* no context applies.*SCHEMA_REGISTRY_URL.*--context/,
  })
})
