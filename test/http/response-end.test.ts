import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import fastify, { type FastifyInstance, type FastifyReply } from 'fastify'
import t, { type Test } from 'tap'
import { onResponseEnd } from '../../src/http/response-end.ts'
import { HttpShutdown } from '../../src/http/shutdown.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'

/** Pipelines two requests that get no response, and resolves when the server has seen their client leave. */
async function abandonTwo(
  t: Test,
  app: FastifyInstance,
  handle: (reply: FastifyReply) => void,
): Promise<void> {
  app.get('/*', ({ url, socket }, reply) => {
    handle(reply)
    if (url !== '/queued') return
    socket.once('close', () => app.server.emit('abandoned'))
    client.destroy()
  })
  await app.listen({ host: '127.0.0.1', port: 0 })
  t.teardown(() => app.close())
  const client = connect((app.server.address() as AddressInfo).port, '127.0.0.1')
  for (const path of ['/active', '/queued']) client.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`)
  await once(app.server, 'abandoned')
}

t.test('each response of a closed connection ends exactly once', async (t) => {
  const ended: string[] = []
  await abandonTwo(t, fastify(), ({ raw, request }) => onResponseEnd(raw, () => ended.push(request.url)))
  t.strictSame(ended, ['/active', '/queued'])
})

t.test('no response of a closed connection is kept until the shutdown', async (t) => {
  const app = fastify()
  const shutdown = new HttpShutdown(app, new VirtualClock())
  const kept: string[] = []
  app.setErrorHandler((_, { url }) => void kept.push(url))
  await abandonTwo(t, app, () => {})
  shutdown.failPending()
  t.strictSame(kept, [])
})

t.test('pipelined requests share one listener, so that they cause no warning of a leak', async (t) => {
  const counts = new Set<number>()
  await abandonTwo(t, fastify(), ({ raw, request }) => {
    onResponseEnd(raw, () => {})
    counts.add(request.socket.listenerCount('close'))
  })
  t.equal(counts.size, 1)
})
