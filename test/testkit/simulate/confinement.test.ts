import { createSocket } from 'node:dgram'
import { EventEmitter, once } from 'node:events'
import http from 'node:http'
import { type AddressInfo, connect, createServer } from 'node:net'
import { runInThisContext } from 'node:vm'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { failureOf, quiet } from './failures.ts'

const peers: (number | undefined)[] = []
const server = createServer((socket) => peers.push(socket.resume().unref().remotePort))
await once(server.listen(0, '127.0.0.1').unref(), 'listening')
const { port } = server.address() as AddressInfo

t.test('a scenario that resumes after its seed has failed reaches nothing real', async (t) => {
  let resume = (): void => {}
  const outside = new Promise<void>((resolve) => {
    resume = resolve
  })
  let hasResumed = false
  await failureOf({ ...quiet, timeLimit: '1s' }, async () => {
    await outside
    hasResumed = true
    connect(port, '127.0.0.1').unref()
    await new Client({ bootstrap: `127.0.0.1:${port}`, bootstrapTimeoutMs: 0 }).admin().listTopics()
  })
  resume()
  await new Promise(setImmediate)

  // The server accepts connections in order, so it would see the scenario's first.
  const real = connect(port, '127.0.0.1')
  await Promise.all([once(real, 'connect'), once(server, 'connection')])
  t.ok(hasResumed)
  t.strictSame(peers, [real.localPort])
  real.destroy()
})

t.test('a scenario that resumes after its seed has failed cannot use a pooled HTTP connection', async (t) => {
  const paths = new Set<string | undefined>()
  const api = http.createServer(({ url }, response) => response.end(String(paths.add(url).size)))
  await once(api.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => api.close().closeAllConnections())
  const request = (path: string) => {
    const url = `http://127.0.0.1:${(api.address() as AddressInfo).port}${path}`
    return Promise.all([
      fetch(url).then((response) => response.text()),
      once(http.get(url), 'response').then(([response]) => response.toArray()),
    ])
  }
  await request('/before')
  const outside = new EventEmitter()
  await failureOf({ ...quiet, timeLimit: '1s' }, () =>
    once(outside, 'resume').then(() => request('/leftover')),
  )
  t.ok(outside.emit('resume'))
  await new Promise(setImmediate)
  await request('/after')
  t.strictSame([...paths], ['/before', '/after'])
})

t.test('a datagram fails the seed, and is not sent', async (t) => {
  const receiver = createSocket('udp4')
  t.teardown(() => void receiver.close())
  await once(receiver.bind(0, '127.0.0.1'), 'listening')
  const address = [receiver.address().port, '127.0.0.1'] as const
  const received = once(receiver, 'message')
  const { message } = await failureOf(quiet, async ({ sleep }) => {
    createSocket('udp4')
      .unref()
      .send('simulated', ...address)
    await sleep(10)
  })
  t.match(message, 'a real network connection')
  receiver.send('real', ...address)
  t.equal(String((await received)[0]), 'real')
})

t.test('a write to a connection from before the seed fails it', async (t) => {
  const database = connect(port, '127.0.0.1')
  t.teardown(() => database.destroy())
  await once(database, 'connect')
  const { message } = await failureOf(quiet, () => database.write('insert'))
  t.match(message, new RegExp(`a write to a real connection at .*confinement.*, to 127.0.0.1:${port}`))
})

t.test(
  "a library's connection names the line of the application, also after a tick or a timer",
  async (t) => {
    const libraries = [
      '(open) => { const deep = (n) => (n === 0 ? open() : deep(n - 1)); deep(50) }',
      'async (open) => { await null; open() }',
      '(open) => process.nextTick(() => open())',
      '(open) => setTimeout(() => open(), 5)',
    ]
    for (const source of libraries) {
      const library = runInThisContext(source, '/node_modules/driver/index.js') as (open: unknown) => unknown
      const { message } = await failureOf(quiet, async ({ sleep }) => {
        await library(connect.bind(null, { port, host: '127.0.0.1' } as never))
        await sleep(10)
      })
      t.match(message, /a real network connection at .*confinement\.test/, source)
    }
  },
)
