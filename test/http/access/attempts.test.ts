// @slow
/** The limits on guessing passwords are those of the Kafka listeners. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { basic, send } from '../send.ts'
import { passwordOf, SecuredBrokers } from './secured.ts'

const requestWith = (password: string): string =>
  `GET /api/session HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${basic('alice', password).authorization}\r\n\r\n`
const statusesOf = (responses: string): number[] =>
  [...responses.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status))

function open(t: Test, secured: SecuredBrokers): Socket {
  const socket = connect(Number(new URL(secured.url()).port), '127.0.0.1')
  t.teardown(() => socket.destroy())
  return socket
}

t.test('a wrong password ends its connection, and those behind it are not verified', async (t) => {
  const secured = await SecuredBrokers.start(t)
  const socket = open(t, secured)
  const right = passwordOf('alice')
  socket.write([right, 'first', 'second', right].map(requestWith).join(''))
  t.strictSame(statusesOf(await text(socket)), [200, 401])
  t.equal(secured.brokers.eventsOf(1, 'authentication.failed').length, 1)
})

t.test('a challenge leaves the connection open for the credentials', async (t) => {
  const socket = open(t, await SecuredBrokers.start(t))
  const withoutCredentials = 'GET /api/session HTTP/1.1\r\nHost: localhost\r\n\r\n'
  socket.write(withoutCredentials + requestWith(passwordOf('alice')) + requestWith('wrong'))
  t.strictSame(statusesOf(await text(socket)), [401, 200, 401])
})

t.test('a client that is still sending its body learns that its password is wrong', async (t) => {
  const secured = await SecuredBrokers.start(t)
  const value = 'x'.repeat(8 * 1024 * 1024)
  const response = await secured.with(basic('alice', 'wrong'))('POST', '/api/topics/t/records', { value })
  t.equal(response.status, 401)
})

t.test('the limits on connections apply to everything but the probes', async (t) => {
  for (const setting of ['max.connections.per.ip', 'listener.name.http.max.connections']) {
    const secured = await SecuredBrokers.start(t, [{}], { [setting]: 1 })
    const held = open(t, secured)
    held.write(requestWith(passwordOf('alice')))
    await once(held, 'data')
    t.match(await secured.as('alice')('GET', '/api/session'), { status: 429, text: /max\.connections/ })
    t.equal((await send(secured.url(), 'GET', '/health/live')).status, 200)
    await once(held.end(), 'close')
    t.equal((await secured.as('alice')('GET', '/api/session')).status, 200)
  }
})

t.test('an address with a limit of 0 is kept out', async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'max.connections.per.ip.overrides': '127.0.0.1:0' })
  t.equal((await secured.as('alice')('GET', '/api/session')).status, 403)
})

t.test('connections that were never admitted cannot fill the port', async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'max.connections.per.ip': 2 })
  const admitted = open(t, secured)
  const request = requestWith(passwordOf('alice'))
  // The missing body of a second request keeps the connection from its idle timeout.
  const headers = '\r\nContent-Type: application/json\r\nContent-Length: 2\r\nConnection: close\r\n\r\n'
  admitted.write(request + request.replace('GET', 'POST').replace('\r\n\r\n', headers))
  await once(admitted, 'data')
  for (let count = 0; count < 1000; count++) await once(open(t, secured), 'connect')
  t.equal((await secured.as('alice')('GET', '/api/session')).status, 200)
  admitted.write('{}')
  t.strictSame(statusesOf(await text(admitted)), [201], 'an admitted connection is not displaced')
})

t.test('connection_creation_rate bounds the attempts of an address', async (t) => {
  const secured = await SecuredBrokers.start(t)
  await secured.as('alice')('GET', '/api/session')
  await secured.client.admin().alterClientQuotas({ ip: null }, { connection_creation_rate: 1 })
  const guess = secured.with(basic('alice', 'wrong'))
  const responses = await Promise.all(Array.from({ length: 40 }, () => guess('GET', '/api/session')))
  t.ok(responses.filter(({ status }) => status === 401).length < 30)
  t.match(
    responses.find(({ status }) => status !== 401),
    { status: 429, headers: { 'retry-after': /^\d+$/ } },
  )
})
