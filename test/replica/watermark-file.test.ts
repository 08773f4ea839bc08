/** The high watermark survives a restart of all members, and a shortage does no harm. */
import t from 'tap'
import { FilePool } from '../../src/log/files/file-pool.ts'
import { WatermarkFile } from '../../src/replica/watermark-file.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { Cluster } from './cluster.ts'
import { type Broker, propose } from './fixture.ts'

t.test(
  'a member that starts again knows what was committed, before it hears from anybody (R-36)',
  async (t) => {
    const cluster = new Cluster()
    await cluster.open()
    const leader = await cluster.leader()
    for (let round = 0; round < 5; round++) propose(leader, [], `v${round}`)
    await cluster.clock.advance(6000)
    propose(leader, [], 'late')
    await cluster.clock.advance(100)
    for (const id of cluster.ids) cluster.isolate(id)
    for (const broker of cluster.brokers) broker.kill()
    await cluster.open()
    // The file is written at most every five seconds, so it does not hold the last commit.
    for (const member of cluster.members) t.equal(member.highWatermark, 5)
    for (const member of cluster.members) t.equal(member.role, 'follower')

    // A member without the file learns the high watermark from its leader.
    const broker = cluster.brokers[2] as Broker
    broker.kill()
    broker.disk.mount().remove('/data/t-0/watermark')
    t.equal((await cluster.start(3)).highWatermark, 0)
    cluster.heal()
    await cluster.leader()
    await cluster.clock.advance(100)
    t.equal(cluster.member(3).highWatermark, 6)
  },
)

t.test('the last commit of a partition that has become quiet is stored too', async (t) => {
  const cluster = new Cluster()
  await cluster.open()
  propose(await cluster.leader(), [], 'only')
  await cluster.clock.advance(6000)
  for (const id of cluster.ids) cluster.isolate(id)
  for (const broker of cluster.brokers) broker.kill()
  await cluster.open()
  for (const member of cluster.members) t.equal(member.highWatermark, 1)
})

t.test('without a descriptor or room nothing is stored, and the next attempt succeeds', async (t) => {
  const simulated = new SimDisk()
  const disk = simulated.mount()
  const options = { disk, files: new FilePool({ disk, openMax: 2 }), directory: '' }
  const file = new WatermarkFile(options)
  simulated.openFilesMax = 0
  file.store(7)
  simulated.openFilesMax = Infinity
  simulated.fill(0)
  file.store(7)
  simulated.fill(null)
  t.equal(new WatermarkFile(options).read(), 0)
  file.store(7)
  t.equal(new WatermarkFile(options).read(), 7)
})
