import { once } from 'node:events'
import { connect, createServer, Socket } from 'node:net'
import tls from 'node:tls'
import t from 'tap'
import { replayed } from './failures.ts'

const textOf = async (socket: Socket): Promise<string> => Buffer.concat(await socket.toArray()).toString()

t.test('sockets of node:net and node:tls reach a server of the simulation', async (t) => {
  const value = await replayed(async () => {
    createServer((socket) => socket.once('data', (data) => socket.end(`got ${data}`))).listen(6379, 'redis')
    const plain = connect(6379, 'redis')
    await once(plain, 'connect')
    const sockets = [
      connect({ host: 'redis', port: 6379 }),
      new Socket().connect(6379, 'redis'),
      tls.connect(6379, 'redis'),
      tls.connect({ socket: plain }),
    ]
    await once(sockets[3] as Socket, 'secureConnect')
    for (const [index, socket] of sockets.entries()) socket.write(`${index}`)
    return await Promise.all(sockets.map(textOf))
  })
  t.strictSame(value, ['got 0', 'got 1', 'got 2', 'got 3'])
})

t.test('a socket times out in virtual time, is reset by a crash, and is then refused', async (t) => {
  const value = await replayed(async ({ start }) => {
    const cache = await start('cache', () => createServer().listen(6379))
    const startMs = Date.now()
    const socket = connect({ host: 'cache', port: 6379, timeout: 5000 })
    await once(socket, 'timeout')
    const waitedMs = Date.now() - startMs
    cache.crash()
    const closed = new Promise((resolve) => socket.on('close', resolve))
    const [[reset], [refused]] = await Promise.all([
      once(socket, 'error'),
      once(connect(6379, 'cache'), 'error'),
    ])
    return [waitedMs, reset.code, await closed, refused.code]
  })
  t.strictSame(value, [5000, 'ECONNRESET', true, 'ECONNREFUSED'])
})
