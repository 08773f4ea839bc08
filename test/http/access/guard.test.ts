import fastify from 'fastify'
import t from 'tap'
import { guard } from '../../../src/http/access/guard.ts'

t.test('the application does not load with a route that declares no access', async (t) => {
  const app = fastify()
  guard(app, {} as never, {} as never, {} as never)
  app.get('/declared', { config: { access: 'public' } }, () => '')
  await app.register(async (plugin) => void plugin.get('/forgotten', () => ''))
  await t.rejects(async () => await app.ready(), {
    message: 'the route /forgotten does not declare its access',
  })
})
