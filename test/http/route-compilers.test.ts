/** Validators and serializers of routes are compiled when a request needs them, and then work as Fastify's own. */
import fastify from 'fastify'
import t from 'tap'
import { routeCompilers } from '../../src/http/route-compilers.ts'
import { nodeWorld } from '../../src/io/node-world.ts'

const counted = { type: 'object', properties: { count: { type: 'integer' } }, required: ['count'] } as const
/** Ajv and fast-json-stringify refuse to compile it. */
const broken = { type: 'object', properties: { count: { $ref: '#/definitions/missing' } } } as const

t.test('a route is compiled with its first request', async (t) => {
  const app = fastify({ schemaController: { compilersFactory: routeCompilers(nodeWorld().clock) } })
  t.teardown(() => app.close())
  app.post('/right', { schema: { body: counted, response: { 200: counted } } }, async ({ body }) => body)
  app.post('/wrong', { schema: { body: broken } }, async () => ({}))
  await app.ready()

  for (const _ of ['compiles', 'has compiled']) {
    const answer = await app.inject({ method: 'POST', url: '/right', payload: { count: 1, more: 2 } })
    t.same([answer.statusCode, answer.json()], [200, { count: 1 }])
  }
  const refused = await app.inject({ method: 'POST', url: '/right', payload: { count: 'many' } })
  t.equal(refused.statusCode, 400)
  t.match(refused.json().message, 'body/count must be integer')
  t.equal((await app.inject({ method: 'POST', url: '/wrong', payload: { count: 1 } })).statusCode, 500)
})
