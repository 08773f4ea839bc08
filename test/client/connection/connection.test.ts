/** Errors of connections: each fault of a broker becomes a typed error within a bounded time. */
import t from 'tap'
import { ConnectFailed, ConnectionLost, NotKafka, TimedOut } from '../../../client/base/errors.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { freePorts } from '../../support/ports.ts'
import { createClient, createImpatientClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { hangUp, ScriptedBroker, silence, stall } from '../scripted-broker.ts'

t.test('no broker listens', async (t) => {
  const [port, other] = await freePorts(2)
  const error = await failure(createImpatientClient(t, `127.0.0.1:${port}`).admin().describeCluster())
  t.type(error, ConnectFailed)
  t.equal(error.message, `broker 127.0.0.1:${port} refused the connection`)
  t.equal(error.code, 'NETWORK_EXCEPTION')
  t.ok(error.retriable)
  t.match(error.cause, { code: 'ECONNREFUSED' })

  const both = await failure(
    createImpatientClient(t, `127.0.0.1:${port},127.0.0.1:${other}`).admin().describeCluster(),
  )
  t.match(both.message, /no broker can be reached: .*refused the connection; .*refused the connection/)

  const patient = createImpatientClient(t, `127.0.0.1:${port}`, {
    bootstrapTimeoutMs: 10_000,
    callTimeoutMs: 400,
  })
  const late = await failure(patient.admin().describeCluster())
  t.type(late, TimedOut, 'with a bootstrap timeout the call is retried until its own timeout')
  t.match(late.message, /within 400 ms; the last error was: .*refused/)
})

t.test('a peer that is no Kafka broker', async (t) => {
  const cases: readonly [string, string | Buffer, RegExp][] = [
    ['an HTTP server', 'HTTP/1.1 400 Bad Request\r\n\r\n', /is an HTTP server/],
    ['an SSH server', 'SSH-2.0-OpenSSH_9.2\r\n', /is an SSH server/],
    ['a TLS server', Buffer.from([0x15, 3, 1, 0, 2, 2, 22]), /speaks TLS/],
    ['noise', Buffer.alloc(64, 0xff), /a frame of -1 bytes/],
    [
      'an answer to nothing that was asked',
      Buffer.from([0, 0, 0, 8, 0, 0, 9, 9, 0, 0, 0, 0]),
      /request 2313/,
    ],
    ['a response that ends inside', Buffer.from([0, 0, 0, 5, 0, 0, 0, 1, 0]), /ApiVersions v4/],
  ]
  for (const [name, answer, sentence] of cases) {
    const broker = await ScriptedBroker.listen(t)
    broker.onSocket = (socket) => socket.once('data', () => socket.write(answer))
    const error = await failure(createImpatientClient(t, broker.bootstrap).admin().describeCluster())
    t.type(error, NotKafka, name)
    t.match(error.message, sentence, name)
    t.notOk(error.retriable)
  }
})

t.test(
  'a known broker that closes connections at once is shutting down, and the call is retried',
  async (t) => {
    const broker = await ScriptedBroker.listen(t)
    const admin = createImpatientClient(t, broker.bootstrap).admin()
    await admin.describeCluster()
    let closed = 0
    broker.onSocket = (socket) => {
      closed++
      socket.once('data', () => socket.destroy())
      if (closed === 3) broker.onSocket = null
    }
    broker.hangUp()
    await admin.describeCluster()
    t.equal(closed, 3, 'retried until the broker responded')
  },
)

t.test('a broker that does not respond', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  broker.onSocket = () => {}
  t.type(await failure(createImpatientClient(t, broker.bootstrap).admin().describeCluster()), TimedOut)

  const stalling = await ScriptedBroker.listen(t)
  stalling.on(Metadata, () => stall)
  const error = await failure(createImpatientClient(t, stalling.bootstrap).admin().describeCluster())
  t.type(error, TimedOut)
  t.match(error.message, /the cluster: no success within 1000 ms; the last error was: /)
})

t.test('a timeout without end', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  const bootstrap = `localhost:${broker.port}`
  const client = createClient(t, bootstrap, { connectTimeoutMs: Infinity })
  t.match(await client.admin().describeCluster(), { clusterId: 'scripted' })
})

t.test('connections that close before, in the middle of and instead of a response', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  broker.on(Metadata, () => hangUp)
  const error = await failure(createImpatientClient(t, broker.bootstrap).admin().describeCluster())
  t.type(error, TimedOut)
  t.type(error.cause, ConnectionLost)

  broker.on(Metadata, (_, { socket }) => {
    socket.end(Buffer.from([0, 0, 1, 0, 0, 0]))
    return silence
  })
  const half = await failure(createImpatientClient(t, broker.bootstrap).admin().describeCluster())
  t.match(half.message, /it ended in the middle of a response/)

  let calls = 0
  broker.on(Metadata, (request) => (++calls === 1 ? hangUp : broker.metadata(request)))
  t.match(
    await createImpatientClient(t, broker.bootstrap).admin().describeCluster(),
    { clusterId: 'scripted' },
    'the next try is good',
  )
})

t.test('closing a client ends all pending calls', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  broker.on(Metadata, () => stall)
  const client = createImpatientClient(t, broker.bootstrap, {
    requestTimeoutMs: 60_000,
    callTimeoutMs: 60_000,
  })
  const producer = client.producer()
  const sent = failure(producer.send({ topic: 'orders', value: 'x' }))
  const described = failure(client.admin().describeCluster())
  await client.close({ timeoutMs: 50 })
  t.equal((await sent).code, 'CLIENT_CLOSED', 'rejects pending calls')
  t.equal((await described).code, 'CLIENT_CLOSED')
  t.equal((await failure(producer.send({ topic: 'orders', value: 'x' }))).code, 'CLIENT_CLOSED')
  t.throws(() => client.producer(), { code: 'CLIENT_CLOSED' })

  const connecting = createImpatientClient(t, broker.bootstrap, { callTimeoutMs: 60_000 })
  const waiting = failure(connecting.admin().describeCluster())
  await connecting.close()
  t.equal((await waiting).code, 'CLIENT_CLOSED', 'a client can be closed while it connects')
})
