// @needs linux
// @slow starts brokers in a network namespace
// @isolated runs again in namespaces
/** The port for other brokers, off loopback. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { launch, start, temporaryDirectory } from '../security/tls/fixture.ts'
import { CertificateAuthority } from '../support/certificates.ts'
import { HostProcess } from '../support/host-process.ts'
import { addressOf, enterOwnNetwork } from '../support/own-network.ts'
import type { SettingValues } from '../support/settings.ts'
import { whole } from '../support/whole.ts'

const skip = await enterOwnNetwork()
const host = addressOf(1)
const voters = [{ id: 1, host, port: 9093 }]
const anonymous = { 'lograft.peer.allow.anonymous': true }
const refusal = /does not authenticate.*lograft.peer.secret.file/

function secretOf(text: string): SettingValues {
  const path = join(temporaryDirectory(), 'secret')
  writeFileSync(path, text)
  return { 'lograft.peer.secret.file': path }
}
const secret = secretOf('known to the brokers only')
const joining = (nodeId: number) => ({ nodeId, host: addressOf(nodeId), join: [{ host, port: 9093 }] })

async function isOpen(port: number): Promise<boolean> {
  const socket = connect({ host, port })
  const [outcome] = await Promise.allSettled([once(socket, 'connect')])
  socket.destroy()
  return outcome.status === 'fulfilled'
}

t.test('a voter among others, and a joining broker, need a secret', { skip }, async (t) => {
  const two = [...voters, { id: 2, host: addressOf(2), port: 9093 }]
  await t.rejects(launch(t, {}, { host, voters: two }).started, refusal)
  await t.rejects(launch(t, {}, joining(2)).started, refusal)
})

t.test('a broker without peers closes the port, until it has a secret', { skip }, async (t) => {
  const byKafka = { 'security.inter.broker.protocol': 'SASL_PLAINTEXT' }
  for (const [settings, own] of [
    [{}, { voters }],
    [{}, { peerPort: 9093 }],
    [byKafka, { voters }],
  ] as const) {
    const options = { host, dataDir: temporaryDirectory(), ...own }
    const closed = await start(t, settings, options)
    t.equal(closed.broker.peer, null)
    t.notOk(await isOpen(9093))
    t.match(
      closed.events.named('security.peer.closed'),
      whole([/port 9093 stays closed.*lograft.peer.secret.file/]),
    )
    await using client = new Client({ bootstrap: closed.broker.bootstrap })
    t.match(await client.producer().send({ topic: 'orders', value: 'desk' }), { offset: 0 })
    await closed.stop()
    const secured = await start(t, secret, options)
    await (await start(t, secret, joining(2))).stop()
    await secured.stop()
  }
})

t.test('a single voter is refused while another broker belongs to its cluster', { skip }, async (t) => {
  const options = { host, voters, dataDir: temporaryDirectory() }
  const first = await start(t, anonymous, options)
  await (await start(t, anonymous, joining(2))).stop()
  await first.stop()
  await t.rejects(launch(t, {}, options).started, refusal)

  const again = await start(t, anonymous, options)
  await using client = new Client({ bootstrap: again.broker.bootstrap })
  await client.admin().unregisterBroker(2)
  await again.stop()
  t.equal((await start(t, {}, options)).broker.peer, null)
})

t.test('a host that is its own only voter keeps its ports on loopback', { skip }, async (t) => {
  const flags = [
    '--brokers',
    '2',
    '--host',
    host,
    '--voters',
    `1@${host}:9093`,
    '--port',
    '19092',
    '--no-http',
  ]
  const running = new HostProcess([...flags, '--data-dir', temporaryDirectory()])
  t.teardown(() => running.stop())
  t.match((await running.ready()).brokers, whole([{ peer: /^127/ }, { peer: /^127/ }]))
  t.notOk(await isOpen(9093))
})

t.test('replication takes the TLS of the listeners, and the secret authenticates it', { skip }, async (t) => {
  // As is usual for a listener, the certificate has only the clients' name for the broker, and there is no truststore.
  const { key, cert } = new CertificateAuthority().issue({ hosts: ['kafka.example.com'], usage: 'server' })
  const withTls = (id: number) => ({
    listeners: `SSL://${addressOf(id)}:0`,
    'ssl.keystore.key': key,
    'ssl.keystore.certificate.chain': cert,
  })
  const first = await start(t, { ...withTls(1), ...secret }, { host, voters })
  await start(t, { ...withTls(2), ...secret }, joining(2))
  t.strictSame(first.events.named('security.unencrypted'), [])

  const plain = { 'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:PLAINTEXT' }
  const unencrypted = launch(t, { ...withTls(3), ...secret, ...plain }, joining(3))
  await first.events.next('peer.refused', /it does not use TLS/)
  await unencrypted.stop()
  const stranger = launch(t, { ...withTls(4), ...secretOf('a different secret of some length') }, joining(4))
  await stranger.events.next('cluster.admission.waits', /does not know the secret/)
})
