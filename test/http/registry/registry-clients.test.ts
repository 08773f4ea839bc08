// @slow
/** Requests as Confluent's clients and people with curl send them, where they differ from the documentation's. */
import fastify from 'fastify'
import t from 'tap'
import { KafkaError } from '../../../client/client.ts'
import type { HttpIdentity } from '../../../src/http/access/authentication.ts'
import { type CallerEnvironment, HttpCaller, setCaller } from '../../../src/http/access/caller.ts'
import { registryRoutes } from '../../../src/http/registry/routes.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { Workers } from '../../../src/io/workers.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

t.test('a content type without a body is no mistake, and null is as good as nothing', async (t) => {
  const { request } = await startHttp(t)
  const headers = { 'content-type': 'application/vnd.schemaregistry.v1+json' }
  const schema = { schema: '"int"', schemaType: null, references: null }
  t.match(await request('POST', '/subjects/a/versions', schema), { status: 200, body: { id: 1 } })
  t.strictSame((await request('DELETE', '/subjects/a', undefined, headers)).body, [1])
  t.match(await request('POST', '/subjects/a/versions', '', headers), {
    status: 422,
    body: { error_code: 42201, message: /body must be object/ },
  })
})

t.test('numbers that JavaScript would round are returned as they came', async (t) => {
  const { request, url } = await startHttp(t)
  const schemas = ['-9223372036854775808', '9223372036854775807', '9007199254740993'].flatMap((long) => [
    ['AVRO', `{"type":"record","name":"A","fields":[{"name":"at","type":"long","default":${long}}]}`],
    ['JSON', `{"type":"integer","maximum":${long},"title":"\\"1234567890123456789\\""}`],
  ])
  for (const [n, [schemaType, schema]] of schemas.entries()) {
    const body = { schemaType, schema }
    const { id }: { id: number } = (await request('POST', `/subjects/${n}/versions`, body)).body
    t.equal(await (await fetch(`${url}/schemas/ids/${id}/schema`)).text(), schema)
    t.match(await request('POST', `/subjects/${n}`, body), { status: 200, body: { id } })
  }
})

t.test('in import mode schemas keep the ids and versions that records refer to', async (t) => {
  const { request } = await startHttp(t)
  const versions = '/subjects/orders/versions'
  const refused = { status: 422, body: { error_code: 42205 } }
  t.match(await request('POST', versions, { schema: '"int"', id: 70, version: 3 }), refused)
  await request('PUT', '/mode', { mode: 'IMPORT' })
  t.match(await request('POST', versions, { schema: '"int"' }), refused, 'its id could be that of another')
  t.match((await request('POST', versions, { schema: '"int"', id: 70, version: 3 })).body, { id: 70 })
  t.match((await request('POST', versions, { schema: '"int"', id: 70, version: 3 })).body, { id: 70 })
  t.match(await request('POST', versions, { schema: '"string"', id: 70, version: 4 }), refused)
  t.match(await request('POST', versions, { schema: '"string"', id: 71, version: 3 }), refused)
  t.match((await request('POST', versions, { schema: '"string"', id: 9, version: 1 })).body, { id: 9 })
  t.strictSame((await request('GET', versions)).body, [1, 3])
  await request('PUT', '/mode', { mode: 'READWRITE' })
  t.match((await request('POST', '/subjects/new/versions', { schema: '"long"' })).body, { id: 71 })
})

t.test('read-only mode keeps what there is, and a deleted subject leaves no settings', async (t) => {
  const { request } = await startHttp(t)
  await request('POST', '/subjects/orders/versions', { schema: '"int"' })
  await request('PUT', '/config/orders', { compatibility: 'NONE' })
  await request('PUT', '/mode', { mode: 'READONLY' })
  const writes: [string, string, unknown?][] = [
    ['DELETE', '/subjects/orders'],
    ['DELETE', '/subjects/orders/versions/1'],
    ['DELETE', '/config/orders'],
    ['PUT', '/config/orders', { compatibility: 'FULL' }],
  ]
  for (const [method, path, body] of writes) {
    t.match(await request(method, path, body), { status: 422, body: { error_code: 42205 } }, path)
  }
  await request('PUT', '/mode', { mode: 'READWRITE' })
  t.strictSame((await request('DELETE', '/subjects/orders')).body, [1])
  t.match(await request('GET', '/config/orders'), { status: 404, body: { error_code: 40408 } })
})

t.test('lists come in pages, by prefix in all contexts, and with what is deleted', async (t) => {
  const { request } = await startHttp(t)
  const names = ['a-key', 'a-value', ':.shop:a-value', 'b-value']
  for (const name of names) {
    await request('POST', `/subjects/${encodeURIComponent(name)}/versions`, { schema: '"int"' })
  }
  await request('DELETE', '/subjects/b-value')
  const lists: [string, string[]][] = [
    ['/subjects?subjectPrefix=:*:', [':.shop:a-value', 'a-key', 'a-value']],
    ['/subjects?subjectPrefix=:*:a-v', [':.shop:a-value', 'a-value']],
    ['/subjects?subjectPrefix=a-v', ['a-value']],
    ['/subjects?offset=1&limit=1', ['a-key']],
    ['/subjects?offset=3&limit=-1', []],
    ['/schemas/ids/1/subjects', ['a-key', 'a-value']],
    ['/schemas/ids/1/subjects?deleted=true', ['a-key', 'a-value', 'b-value']],
    ['/subjects?deletedOnly=true', ['b-value']],
    ['/subjects?deleted=False&deleted_only=True', ['b-value']],
  ]
  for (const [path, expected] of lists) t.strictSame((await request('GET', path)).body, expected, path)
  t.match((await request('GET', '/schemas?offset=1&limit=5')).body, whole([{ subject: 'a-value' }]))
  t.strictSame((await request('GET', '/schemas?offset=2&limit=5')).body, [], 'a client that pages has an end')
})

t.test('a first schema is compatible, and a mistake of the broker is none of the client', async (t) => {
  const { request } = await startHttp(t)
  const check = '/compatibility/subjects/new/versions'
  const body = { schema: '"int"' }
  t.strictSame((await request('POST', `${check}/latest`, body)).body, { is_compatible: true })
  t.match(await request('POST', `${check}/latest`, { schema: '"none"' }), { status: 422 })
  t.match(await request('POST', `${check}/1`, body), { status: 404 })

  const app = fastify()
  app.addHook('onRequest', async (request, reply) => {
    const withoutAcls = { authorizer: () => null } as CallerEnvironment
    setCaller(
      request,
      new HttpCaller(withoutAcls, reply, { principal: 'User:ANONYMOUS' } as HttpIdentity, request.ip),
    )
  })
  const fail = () => Promise.reject(new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the partition has no leader'))
  const schemas = { read: fail, readUnless: fail, write: fail }
  const { clock } = nodeWorld()
  const migrationFence = {
    admit: async <T>(write: () => T | Promise<T>) => await write(),
    isCopying: () => true,
  }
  registryRoutes(app, { schemas, clock, migrationFence, workers: new Workers({ clock }) })
  const answer = await app.inject({ method: 'POST', url: '/subjects/a/versions', payload: body })
  t.equal(answer.statusCode, 500)
  t.match(answer.json(), { error_code: 50001, message: /no leader/ })
})
