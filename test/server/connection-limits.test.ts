/** The settings that keep addresses out, and bound the connections of a listener. */
import t from 'tap'
import { apiVersionsHandler } from '../../src/handlers/cluster/api-versions.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { plainSocket, start as startRealBroker, whenClosed } from '../security/tls/fixture.ts'
import { type SettingValues, settingsOf } from '../support/settings.ts'
import { whole } from '../support/whole.ts'
import { Client, startServer } from './fixture.ts'
import { turns } from './world.ts'

/** Every client has the address 10.0.0.1, whose name is client.test. */
async function start(settings: SettingValues) {
  const fixture = await startServer([apiVersionsHandler(() => [])], settings)
  const other = await fixture.server.listen({ name: 'OTHER', protocol: 'PLAINTEXT', host: '', port: 0 })
  const asking = (client: Client): Client => {
    client.ask(ApiVersions, 0, {})
    return client
  }
  return {
    ...fixture,
    connect: async () => asking(await fixture.client()),
    connectOther: async () => asking(new Client(await fixture.net.connect(other))),
  }
}

async function statesOf(clients: readonly Client[]): Promise<string[]> {
  await turns()
  return clients.map(({ isClosed, unread }) => (isClosed ? 'closed' : unread > 0 ? 'served' : 'waiting'))
}

t.test('an override replaces the limit of its address, however that is spelled', async (t) => {
  const cases: [general: number, overrides: string, served: number][] = [
    [9, '10.0.0.1:0', 0],
    [9, '[::1]:5 , ::ffff:10.0.0.1:1', 1],
    [9, '[0:0:0:0:0:ffff:a00:1]:0', 0],
    [9, 'client.test:1', 1],
    [0, '10.0.0.1:2', 2],
    [0, '10.0.0.2:2', 0],
    [1, 'unknown.test:5', 1],
  ]
  for (const [general, overrides, served] of cases) {
    const { connect } = await start({
      'max.connections.per.ip': general,
      'max.connections.per.ip.overrides': overrides,
    })
    const states = await statesOf([await connect(), await connect(), await connect()])
    t.equal(states.filter((state) => state === 'served').length, served, overrides)
  }
})

t.test('an override that cannot be applied is refused', async (t) => {
  for (const overrides of ['10.0.0.1', '10.0.0.1:many', '10.0.0.0/8:0', ':0'])
    t.throws(() => settingsOf({ 'max.connections.per.ip.overrides': overrides }), /must be/, overrides)
  await t.rejects(start({ 'max.connections.per.ip.overrides': 'unknown.test:0' }), {
    code: 'INVALID_CONFIG',
    detail: /overrides' names the host unknown.test, which has no address/,
  })
})

t.test('a listener may have a max.connections of its own', async (t) => {
  const { connect, connectOther, clock } = await start({
    'listener.name.plaintext.max.connections': 1,
    'max.connections.per.ip': 2,
  })
  const [first, waiting] = [await connect(), await connect()]
  const other = await connectOther()
  t.strictSame(await statesOf([first, waiting, other]), ['served', 'waiting', 'served'])
  first.end()
  await clock.advance(1000)
  t.strictSame(await statesOf([waiting, other, await connectOther()]), ['served', 'served', 'closed'])
})

t.test('max.connection.creation.rate delays new connections, of all listeners or of one', async (t) => {
  const burst = 11
  for (const [prefix, onOther] of [
    ['', 'waiting'],
    ['listener.name.plaintext.', 'served'],
  ]) {
    const { connect, connectOther, clock } = await start({ [`${prefix}max.connection.creation.rate`]: 1 })
    for (let i = 0; i < burst; i++) await connect()
    const late = await connect()
    t.strictSame(await statesOf([late, await connectOther()]), ['waiting', onOther])
    await clock.advance(1000)
    t.strictSame(await statesOf([late]), ['served'])
  }
})

t.test('an address that is kept out does not use up the rate of the others', async (t) => {
  const { connect, events } = await start({
    'max.connections.per.ip.overrides': '10.0.0.1:0',
    'max.connection.creation.rate': 1,
  })
  for (let i = 0; i < 20; i++) t.strictSame(await statesOf([await connect()]), ['closed'])
  t.match(events[0], { event: 'connection.refused', message: /max.connections.per.ip.overrides/ })
})

t.test('the port for brokers keeps out the same addresses, and has no limits of its own', async (t) => {
  const alone = { peerPort: 0 }
  const { broker, events } = await startRealBroker(
    t,
    { 'max.connections.per.ip.overrides': '127.0.0.1:0' },
    alone,
  )
  await whenClosed(await plainSocket(t, broker.peer ?? ''))
  t.match(events.named('peer.refused'), whole([/this address may not connect/]))
  const limited = await startRealBroker(t, { 'listener.name.controller.max.connections': 9 })
  t.match(limited.events.named('config.ignored'), whole([/has fixed limits/]))
})
