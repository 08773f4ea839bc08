/** The probes in each phase of a broker's life. */
import { subscribe } from 'node:diagnostics_channel'
import t from 'tap'
import { apiHandlers } from '../../src/handlers/table.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { freePort } from '../support/ports.ts'
import { RealTimeCluster } from '../support/real-time-cluster.ts'
import { whole } from '../support/whole.ts'
import { send } from './send.ts'

const statusOf = (url: string, path: string): Promise<number | null> =>
  send(url, 'GET', path).then(
    ({ status }) => status,
    () => null,
  )

for (const isOptional of [false, true]) {
  t.test(
    `a broker that waits for its peers is live and unready, on ${isOptional ? 'the default' : 'a chosen'} port`,
    async (t) => {
      const brokers = new RealTimeCluster()
      t.teardown(() => brokers.stop())
      const port = await freePort()
      const url = `http://127.0.0.1:${port}`
      const started = brokers.start(1, { http: { port, isOptional } })
      await brokers.until(async () => (await statusOf(url, '/health/live')) === 200)
      t.match(await send(url, 'GET', '/health/ready/?from=balancer'), {
        status: 503,
        body: { status: 'starting' },
      })
      t.match(await send(url, 'HEAD', '/health/live'), { status: 200, text: '' })
      for (const path of ['/metrics', '/api/topics', '/subjects', '/health/lively'])
        t.match(await send(url, 'GET', path), {
          status: 503,
          headers: { 'retry-after': '1' },
          body: { title: 'Starting' },
        })
      await Promise.all([started, brokers.start(2), brokers.start(3)])
      await brokers.until(async () => (await statusOf(url, '/health/ready')) === 200)
    },
  )
}

t.test('a broker is live and unready while it stops, and then releases the port', async (t) => {
  const brokers = await RealTimeCluster.start(t, 0, { controllers: 0 })
  const seen: unknown[] = []
  let url = ''
  const broker = await brokers.start(1, {
    http: { port: 0 },
    peerPort: null,
    embedding: {
      handlers: [],
      serving: () => {},
      opened: (local) => {
        const close = local.close.bind(local)
        local.close = async () => {
          for (const path of ['/health/live', '/health/ready', '/api/topics'])
            seen.push(await send(url, 'GET', path))
          await close()
        }
      },
    },
  })
  url = broker.http ?? ''
  await brokers.stop(1)
  t.match(
    seen,
    whole([
      { status: 200 },
      { status: 503, body: { status: 'stopping' } },
      { status: 503, body: { title: 'Stopping' } },
    ]),
  )
  t.equal(await statusOf(url, '/health/live'), null)
})

t.test('the port is open before the data directory is, and a start that fails releases it', async (t) => {
  const brokers = await RealTimeCluster.start(t, 0, { controllers: 0 })
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const disk = brokers.diskOf(1).mount()
  let live: number | null = null
  disk.syncFolder = async () => {
    live = await statusOf(url, '/health/live')
    throw new Error('the disk is gone')
  }
  const world = { ...nodeWorld(), disk }
  await t.rejects(brokers.start(1, { http: { port }, world }), /the disk is gone/)
  t.equal(live, 200)
  t.equal(await statusOf(url, '/health/live'), null)
})

t.test('probes do not load the routes', async (t) => {
  const brokers = await RealTimeCluster.start(t, 0, { controllers: 0 })
  const url = (await brokers.start(1, { http: { port: 0 }, peerPort: null })).http ?? ''
  let loads = 0
  subscribe('fastify.initialization', () => loads++)
  t.strictSame(
    [await statusOf(url, '/health/live'), await statusOf(url, '/health/ready'), loads],
    [200, 200, 0],
  )
  t.strictSame([await statusOf(url, '/health/%72eady'), loads], [200, 1], 'unless their path needs decoding')
})

t.test('a fenced broker serves only probes and metrics, and ends its live tails', async (t) => {
  const brokers = await RealTimeCluster.start(t, 0, { controllers: 0 })
  let setFenced = (_isFenced: boolean): void => {}
  const broker = await brokers.start(1, {
    http: { port: 0 },
    peerPort: null,
    embedding: {
      handlers: apiHandlers,
      serving: () => {},
      opened: (local) => {
        setFenced = (isFenced) => local.membership.fenced.announce(isFenced)
      },
    },
  })
  const url = broker.http ?? ''
  await send(url, 'POST', '/api/topics', { body: { name: 'orders' } })
  const headers = { accept: 'text/event-stream' }
  const tail = await fetch(`${url}/api/topics/orders/records`, {
    headers,
    signal: AbortSignal.timeout(10_000),
  })

  setFenced(true)
  const refusal = { status: 503, text: /disk/ }
  for (const path of ['/api/topics', '/api/session', '/subjects', '/console/', '/health/ready'])
    t.match(await send(url, 'GET', path), refusal, path)
  for (const path of ['/health/live', '/metrics']) t.equal(await statusOf(url, path), 200, path)
  t.match(await tail.text(), /event: problem\ndata: .*disk/)

  setFenced(false)
  t.equal(await statusOf(url, '/api/topics'), 200)
})
