// @slow
/** The port for other brokers with TLS and the secret, on real sockets. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { guardRenewals } from '../../../src/security/tls/peer-renewal.ts'
import { TlsContexts } from '../../../src/security/tls/tls-contexts.ts'
import { CertificateAuthority, type Identity } from '../../support/certificates.ts'
import { freePorts } from '../../support/ports.ts'
import { type SettingValues, settingsOf } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'
import { Events, inlineStores, launch, temporaryDirectory, tlsSocket } from './fixture.ts'

const ca = new CertificateAuthority()
const [one, two] = [ca.issue({ subject: 'CN=one' }), ca.issue({ subject: 'CN=two' })]
const secret = { 'lograft.peer.secret.file': join(temporaryDirectory(), 'secret') }
writeFileSync(secret['lograft.peer.secret.file'], 'known to the brokers only\n')

const withTls = (identity: Identity, more: SettingValues = {}) => ({
  'listener.security.protocol.map': 'CONTROLLER:SSL',
  ...inlineStores(identity),
  ...more,
})

/** Broker 1 is the only controller, so it starts by itself, and the others start when they have reached it. */
async function cluster(t: Test) {
  const [port = 0] = await freePorts(1)
  const directories = new Map<number, string>()
  const run = (nodeId: number, settings: SettingValues, controllerPort = port) => {
    const dataDir = directories.get(nodeId) ?? temporaryDirectory()
    directories.set(nodeId, dataDir)
    const voters = [{ id: 1, host: '127.0.0.1', port: controllerPort }]
    return launch(
      t,
      { 'controlled.shutdown.timeout.ms': 100, ...settings },
      { nodeId, dataDir, voters, peerPort: nodeId === 1 ? null : 0 },
    )
  }
  return { run, port, directories }
}

t.test(
  'brokers that know each other by their certificates replicate, and a client of the same authority cannot join',
  async (t) => {
    const { run } = await cluster(t)
    const brokers = {
      'lograft.peer.principals': 'User:CN=one; User:two',
      'ssl.principal.mapping.rules': 'RULE:CN=(.*)/$1/',
    }
    const first = run(1, withTls(one, brokers))
    const { bootstrap } = await first.started
    await run(2, withTls(two, brokers)).started
    const client = new Client({ bootstrap })
    t.teardown(() => client.close())
    await client.admin().createTopics([{ name: 'copied', partitions: 1, replicationFactor: 2 }])
    t.match(await client.producer().send({ topic: 'copied', value: Buffer.alloc(500_000) }), { offset: 0 })
    await client.close()

    const intruder = run(3, withTls(ca.issue({ subject: 'CN=alice' }), brokers))
    t.match(
      await first.events.next('peer.refused'),
      /not a broker's; if it is one, add User:alice to lograft.peer.principals/,
    )
    await intruder.stop()
    await t.rejects(intruder.started)
  },
)

t.test("by default, the broker's own subject and super.users count as brokers", async (t) => {
  const { run } = await cluster(t)
  const superUsers = { 'super.users': 'User:CN=one;User:CN=two' }
  await run(1, withTls(one, { 'super.users': 'User:CN=two' })).started
  await t.resolves(run(2, withTls(two, superUsers)).started)
  await t.resolves(run(3, withTls(ca.issue({ subject: 'CN=one' }), superUsers)).started)
})

t.test('a broker connects only to a broker, under the name in its certificate', async (t) => {
  const { run } = await cluster(t)
  const elsewhere = ca.issue({ subject: 'CN=one', hosts: ['elsewhere.test'] })
  await run(1, withTls(elsewhere, { 'super.users': 'User:CN=two' })).started
  const unchecked = { 'ssl.endpoint.identification.algorithm': '' }
  const cases: [SettingValues, RegExp][] = [
    [withTls(one), /TLS failed: its certificate is for a different host/],
    [withTls(two, unchecked), /TLS failed: its certificate is not a broker's/],
    [
      withTls(new CertificateAuthority().issue()),
      /TLS failed: its certificate is not signed by an authority/,
    ],
  ]
  await Promise.all(
    cases.map(async ([settings, expected], index) => {
      const refused = run(index + 2, settings)
      t.match(await refused.events.next('peer.unreachable'), expected)
      await refused.stop()
    }),
  )
})

t.test(
  'with the secret, certificates only encrypt, and a relay between two sessions is noticed',
  async (t) => {
    const { run, port } = await cluster(t)
    const serverOnly = (subject: string) => ca.issue({ subject, usage: 'server' })
    const asKafka = {
      ...secret,
      'inter.broker.listener.name': 'INSIDE',
      'listener.security.protocol.map': 'INSIDE:SASL_SSL',
    }
    const first = run(1, withTls(serverOnly('CN=one'), asKafka))
    await first.started
    await t.resolves(run(2, withTls(serverOnly('CN=two'), asKafka)).started)

    const plaintext = run(3, secret)
    t.match(await first.events.next('peer.refused'), /it does not use TLS/)
    await plaintext.stop()

    const relay = createServer({ key: two.key, cert: two.cert }, (near) => {
      near.on('error', () => {})
      void tlsSocket(t, `127.0.0.1:${port}`, { ca: ca.cert }).then(
        (far) => near.pipe(far).pipe(near),
        () => near.destroy(),
      )
    })
    const [relayPort = 0] = await freePorts(1)
    await new Promise<void>((resolve) => relay.listen(relayPort, '127.0.0.1', resolve))
    t.teardown(() => void relay.close())
    const relayed = run(4, withTls(serverOnly('CN=four'), asKafka), relayPort)
    t.match(await relayed.events.next('peer.refused'), /does not know the secret/)
    await relayed.stop()
  },
)

t.test('with TLS and the secret, an empty disk is admitted and HTTP requests are forwarded', async (t) => {
  const [port = 0] = await freePorts(1)
  const [settings, controller] = [withTls(one, secret), { host: '127.0.0.1', port }]
  const first = launch(t, settings, { voters: [{ id: 1, ...controller }] })
  const client = new Client({ bootstrap: (await first.started).bootstrap })
  t.teardown(() => client.close())
  await client.admin().createTopics([{ name: 'far', partitions: 1, replicationFactor: 1 }])
  const join = (own: SettingValues) =>
    launch(t, own, { nodeId: 2, peerPort: 0, join: [controller], http: { port: 0, isOptional: false } })

  const withoutSecret = join(withTls(one))
  t.match(await withoutSecret.events.next('cluster.admission.waits'), /secret/)
  await withoutSecret.stop()
  const lost = join(settings)
  await lost.started
  await lost.stop()
  const replacement = join(settings)
  const { http } = await replacement.started
  t.equal(replacement.events.named('disk.replaced').length, 1)

  const response = await fetch(`${http}/api/topics/far/records`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ partition: 0, value: 'forwarded' }),
  })
  t.equal(response.status, 200, await response.text())
  t.match(await client.producer().send({ topic: 'far', value: 'direct' }), { offset: 1 })
  await client.close()
})

t.test('a broker uses TLS already while it repairs its metadata log', async (t) => {
  const { run, directories } = await cluster(t)
  const { bootstrap } = await run(1, withTls(one)).started
  await using client = new Client({ bootstrap })
  await client.admin().createTopics([{ name: 'orders' }])
  const second = run(2, withTls(one))
  await second.started
  await second.stop()
  const partitions = `${directories.get(2)}/partitions`
  const segment = `${partitions}/${readdirSync(partitions).find((name) => name.startsWith('00000000'))}/${'0'.repeat(20)}.log`
  writeFileSync(segment, readFileSync(segment, 'latin1').replace('orders', 'ORDERS'), 'latin1')
  const repaired = run(2, withTls(one))
  await repaired.started
  t.match(repaired.events.named('cluster.log.damaged'), whole([/asks the others/]))
})

t.test('TLS and the secret are turned on by rolling restarts', async (t) => {
  const { run } = await cluster(t)
  const phases = ['allow', 'prefer', 'require'].map((mode) =>
    withTls(one, { ...secret, 'lograft.peer.tls.mode': mode, 'lograft.peer.secret.mode': mode }),
  )
  let first = run(1, {})
  await first.started
  let second = run(2, {})
  await second.started
  for (const settings of phases) {
    await second.stop()
    second = run(2, settings)
    await t.resolves(second.started, 'joins a broker of the previous phase')
    await first.stop()
    first = run(1, settings)
    await first.started
  }
  t.strictSame([...first.events.named('peer.refused'), ...second.events.named('peer.refused')], [])
  const withoutSecret = run(3, withTls(one))
  t.match(await withoutSecret.events.next('peer.refused'), /secret/)
  await withoutSecret.stop()
})

t.test('a renewal that other brokers would refuse is not used', async (t) => {
  const directory = temporaryDirectory()
  const files = one.save(directory, 'broker')
  const settings = settingsOf({
    'ssl.keystore.location': files.keyAndCert,
    'ssl.truststore.location': files.ca,
  })
  const world = nodeWorld()
  const events = new Events()
  const contexts = new TlsContexts(settings, world, events.add)
  t.teardown(() => contexts.close())
  const context = await contexts.open('CONTROLLER', 'required')
  guardRenewals(context, new Set(['User:CN=one', 'User:CN=two']))
  const other = new CertificateAuthority({ subject: 'CN=other' }).issue({ subject: 'CN=one' })
  const cases: [Identity, string, RegExp][] = [
    [ca.issue({ subject: 'CN=one', usage: 'server' }), ca.cert, /extended key usage .* lacks clientAuth/],
    [ca.issue({ subject: 'CN=one', usage: 'client' }), ca.cert, /extended key usage .* lacks serverAuth/],
    [other, ca.cert, /truststore does not trust/],
    [one, other.ca, /truststore does not trust/],
    [ca.issue({ subject: 'CN=three' }), ca.cert, /CN=three is not in lograft.peer.principals/],
  ]
  for (const [identity, trusted, expected] of cases) {
    identity.save(directory, 'broker')
    writeFileSync(files.ca, trusted)
    t.throws(() => contexts.validate('CONTROLLER', settings.ofListener('CONTROLLER')), { message: expected })
    contexts.reload()
    t.match(events.named('tls.reload.failed').at(-1), expected)
  }
  t.strictSame(events.named('tls.reloaded'), [])
  for (const identity of [
    other,
    new CertificateAuthority({ subject: 'CN=middle' }, ca).issue({ subject: 'CN=two' }),
  ]) {
    identity.save(directory, 'broker')
    contexts.reload()
  }
  t.match(events.named('tls.reloaded'), whole([/CN=one/, /CN=two/]))
})

t.test('AlterConfigs rejects a keystore that other brokers would refuse', async (t) => {
  const { run } = await cluster(t)
  const directory = temporaryDirectory()
  const files = one.save(directory, 'broker')
  const { bootstrap } = await run(1, {
    'listener.security.protocol.map': 'CONTROLLER:SSL',
    'ssl.keystore.location': files.keyAndCert,
    'ssl.truststore.location': files.ca,
  }).started
  const client = new Client({ bootstrap })
  t.teardown(() => client.close())
  const { keyAndCert } = ca.issue({ subject: 'CN=one', usage: 'server' }).save(directory, 'renewed')
  const change = { 'listener.name.controller.ssl.keystore.location': keyAndCert }
  await t.rejects(client.admin().alterConfigs({ type: 'broker', name: '1' }, change), /lacks clientAuth/)
})
