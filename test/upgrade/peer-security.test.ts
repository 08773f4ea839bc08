// @needs previous linux
// @slow restarts three brokers several times
// @release
/** A running cluster whose peer port is off loopback is secured while it is upgraded. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Client, type ClientOptions } from '../../client/client.ts'
import type { Settings } from '../support/broker-process.ts'
import { CertificateAuthority } from '../support/certificates.ts'
import { newDirectory } from '../support/directory.ts'
import { addressOf, enterOwnNetwork } from '../support/own-network.ts'
import { startProcessCluster } from '../support/process-cluster.ts'
import { executable } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { previousRelease as old } from './releases.ts'

const skip = old.skip || (await enterOwnNetwork())
const timeout = 600_000
t.setTimeout(timeout)

const directory = newDirectory(t)
function saved(name: string, content: string): string {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}
const secret = { 'lograft.peer.secret.file': saved('secret', 'known to the brokers only') }

/** Starts a cluster of the previous release. Each `roll` restarts its brokers with this build, and writes while each is down. */
async function startOld(t: Test, settings: Settings, clientOptions: Partial<ClientOptions> = {}) {
  const cluster = await startProcessCluster(
    {
      count: 3,
      executable: join(old.directory, 'build/bundle/cli/lograft.js'),
      settings,
      placeOf: (id) => ({ host: addressOf(id) }),
      readyWithinMs: 120_000,
    },
    t,
  )
  const client = new Client({ bootstrap: cluster.bootstrap, ...clientOptions })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  await client.admin().createTopics([{ name: 'orders', partitions: 1, replicationFactor: 3 }])
  const producer = client.producer()
  const written: string[] = []
  const isInSync = async () =>
    (await client.admin().describeTopics(['orders']))[0]?.partitions[0]?.inSync.length === 3
  async function roll(added: Settings): Promise<void> {
    for (const node of cluster.nodes) {
      await node.stop()
      const value = `record ${written.length}`
      await producer.send({ topic: 'orders', value })
      written.push(value)
      node.events.length = 0
      node.configure({ executable, settings: { ...settings, ...added } })
      await cluster.start(node.id)
      await until('all replicas are in sync', isInSync, 120_000)
    }
  }
  async function checkRecords(): Promise<void> {
    const read: string[] = []
    for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      read.push(String(value))
    t.strictSame(read, written)
  }
  /** The warnings about the peer port since each broker's last start. */
  const peerWarnings = () =>
    cluster.nodes
      .flatMap(({ events }) => events)
      .filter(({ event, msg }) => event.startsWith('security.') && msg.includes('port for other brokers'))
  return { roll, checkRecords, peerWarnings }
}

t.test('an open cluster gets a secret', { skip, timeout }, async (t) => {
  const { roll, checkRecords, peerWarnings } = await startOld(t, { 'lograft.peer.allow.anonymous': true })
  await roll({ ...secret, 'lograft.peer.secret.mode': 'allow' })
  await roll({ ...secret, 'lograft.peer.secret.mode': 'prefer' })
  await until('every broker warns', () => peerWarnings().length === 3)
  await roll(secret)
  await checkRecords()
  t.strictSame(peerWarnings(), [])
})

t.test('a cluster whose listeners all have TLS encrypts its replication', { skip, timeout }, async (t) => {
  const { key, cert, ca } = new CertificateAuthority().issue({ hosts: [1, 2, 3].map(addressOf) })
  const settings = {
    ...secret,
    listeners: 'SSL://:0',
    'ssl.keystore.location': saved('broker.pem', key + cert),
  }
  const { roll, checkRecords, peerWarnings } = await startOld(
    t,
    { ...settings, 'lograft.peer.tls.mode': 'allow' },
    { tls: { ca } },
  )
  await roll({ 'lograft.peer.tls.mode': 'prefer' })
  await until('every broker warns', () => peerWarnings().length === 3)
  await roll({ 'lograft.peer.tls.mode': 'require' })
  await checkRecords()
  t.strictSame(peerWarnings(), [])
})
