// @slow simulates a cluster for each test
/** Damage stays in the brokers' reports until it is gone. */
import t from 'tap'
import { onTopic } from '../../../src/protocol/acl.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
  'lograft.scrub.interval.ms': 1000,
  walRecordBytesMax: 0,
  'offsets.topic.num.partitions': 1,
}

const damageOf = async (cluster: SimulatedCluster) =>
  (await cluster.withClient((client) => client.admin().describeStorage())).flatMap(({ damage }) => damage)
const untilDamage = (cluster: SimulatedCluster, count: number) =>
  cluster.until(async () => (await damageOf(cluster)).length === count)

function flip(cluster: SimulatedCluster, path: string, at: number): void {
  const { disk, dataDir } = cluster.machine(1)
  disk.damage(`${dataDir}/${path}`, (bytes) => bytes.fill(bytes.readUInt8(at) ^ 1, at, at + 1))
}

function withLedger(test: (cluster: SimulatedCluster, directory: string) => Promise<void>): Promise<void> {
  return SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('ledger', 1, { 'segment.bytes': '1024' })
    await cluster.produce('ledger', values('v', 12))
    await test(cluster, directory)
  })
}

t.test('a damaged batch is reported after a restart too, and without the name of a hidden topic', (t) =>
  withLedger(async (cluster, directory) => {
    flip(cluster, `${directory}/${'0'.repeat(20)}.log`, 70)
    await untilDamage(cluster, 1)
    await cluster.stop(1)
    await cluster.start()
    await cluster.pass(1000)
    t.strictSame(await damageOf(cluster), [{ topic: 'ledger', partition: 0, description: 'offsets 0 to 0' }])
    const rule = {
      principal: 'User:ann',
      host: '*',
      patternType: 'Literal',
      permissionType: 'Allow',
    } as const
    await cluster.withClient((client) =>
      client.admin().createAcls([{ ...rule, ...onTopic('Read', 'ledger') }]),
    )
    t.strictSame(await damageOf(cluster), [
      { topic: null, partition: 0, description: 'a topic that you may not describe' },
    ])
  }),
)

t.test('a file is reported until there is space to store it again', (t) =>
  withLedger(async (cluster, directory) => {
    cluster.machine(1).onDisk = ({ kind, path }) =>
      kind === 'write' && path.endsWith('.tmp') ? { code: 'ENOSPC' } : undefined
    for (const path of ['identity.json', `${directory}/journal`]) flip(cluster, path, 9)
    await untilDamage(cluster, 2)
    t.strictSame(await damageOf(cluster), [
      { topic: null, partition: -1, description: 'file identity.json' },
      { topic: 'ledger', partition: 0, description: 'file journal' },
    ])
    cluster.machine(1).onDisk = null
    await untilDamage(cluster, 0)
  }),
)

t.test('a replica that a start finds damaged is reported until its topic is deleted', (t) =>
  withLedger(async (cluster, directory) => {
    await cluster.stop(1)
    flip(cluster, `${directory}/journal`, 9)
    await cluster.start()
    t.match(await damageOf(cluster), whole([{ topic: 'ledger', description: 'the replica is offline' }]))
    await cluster.withClient((client) => client.admin().deleteTopics(['ledger']))
    await untilDamage(cluster, 0)
  }),
)

t.test('a coordinator is reported if it cannot load its image, and not after a repair from memory', (t) =>
  withLedger(async (cluster) => {
    await cluster.withClient((client) =>
      client.admin().resetOffsets('billing', { topics: ['ledger'], to: 1 }),
    )
    const holder = () => [...cluster.files(1)].find(([, bytes]) => bytes?.includes('billing'))?.[0] ?? ''
    flip(cluster, holder(), 70)
    await cluster.pass(5000)
    t.strictSame(await damageOf(cluster), [])
    await cluster.stop(1)
    t.match(holder(), /\.image$/)
    flip(cluster, holder(), 30)
    await cluster.start()
    t.match(await damageOf(cluster), whole([{ topic: '__consumer_offsets' }]))
  }),
)
