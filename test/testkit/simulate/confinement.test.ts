import { spawn } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { EventEmitter, once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { runInThisContext } from 'node:vm'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { newDirectory } from '../../support/directory.ts'
import { whole } from '../../support/whole.ts'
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

/** Resolves with a connection to a new server, and with all that the server reads from it. */
async function realConnection(t: Test, path?: string) {
  const database = createServer()
  t.teardown(() => void database.close())
  await once(path === undefined ? database.listen(0, '127.0.0.1') : database.listen(path), 'listening')
  const { port } = database.address() as AddressInfo
  const socket = path === undefined ? connect(port, '127.0.0.1') : connect(path)
  t.teardown(() => void socket.destroy())
  const [[accepted]] = await Promise.all([once(database, 'connection'), once(socket, 'connect')])
  return { socket, port, received: text(accepted as Socket) }
}

const driver = runInThisContext(
  '(socket, method) => void socket[method]("insert")',
  '/node_modules/driver/index.js',
) as (socket: Socket, method: 'write' | 'end') => void

t.test('a write to a connection from before the seed fails it, and is not sent', async (t) => {
  for (const method of ['write', 'end'] as const) {
    const { socket, port, received } = await realConnection(t)
    socket.write('before')
    const { message } = await failureOf(quiet, () => driver(socket, method))
    t.match(message, new RegExp(`a write to a real connection at .*confinement.*, to 127.0.0.1:${port}`))
    t.ok(socket.destroyed, 'nobody can continue the conversation after the gap')
    t.equal(await received, 'before')
  }
})

t.test(
  'so does a write to a Unix socket',
  { skip: process.platform === 'win32' && 'platform: has no Unix sockets' },
  async (t) => {
    const { socket, received } = await realConnection(t, join(newDirectory(t), 'db'))
    t.match((await failureOf(quiet, () => driver(socket, 'write'))).message, 'a write to a real connection')
    t.equal(await received, '')
  },
)

t.test('a request in an HTTP/2 session from before the seed fails it, and closes the session', async (t) => {
  const api = http2.createServer((_, response) => response.end())
  await once(api.listen(0, '127.0.0.1'), 'listening')
  const session = http2.connect(`http://127.0.0.1:${(api.address() as AddressInfo).port}`)
  t.teardown(() => {
    session.destroy()
    api.close()
  })
  await text(session.request({ ':path': '/before' }))
  const { message } = await failureOf(quiet, () => void session.request({ ':path': '/simulated' }))
  t.match(message, 'a write to a real connection')
  t.ok(session.destroyed)
})

t.test('the pipes and the IPC channel of a test runner work during a seed', async (t) => {
  const script = `
    import { Socket } from 'node:net'
    import { simulate } from '${import.meta.resolve('../../../src/testkit/simulate/testing.ts')}'
    const report = new Socket({ fd: 3, readable: false })
    await simulate({ faults: [], nodes: 1, http: false, summary: false }, () => {
      console.log('log')
      process.stdout.write('out')
      process.stderr.write('err')
      report.end('report')
      process.send('message')
    })`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', script], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe', 'ipc'],
  })
  const outputs = child.stdio.slice(1, 4).map((pipe) => text(pipe as Socket))
  t.match(
    await Promise.all([...outputs, once(child, 'message'), once(child, 'exit')]),
    whole(['log\nout', /err$/, 'report', ['message', undefined], [0, null]]),
  )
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
