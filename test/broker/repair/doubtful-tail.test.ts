// @slow starts three brokers for each case
/** After a power loss, a start may take damaged records for a torn write. They must not be lost silently. */
import t from 'tap'
import { segmentPath } from '../../../src/log/files/names.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { flipBit } from './flip-bit.ts'

const three = { brokers: 3, settings: { 'offsets.topic.num.partitions': 1 } }
const recent = ['b', 'c', 'd', 'e'].map((letter) => `${letter}-`.padEnd(1500, letter))
const all = ['a', ...recent].map((value, offset) => `${offset} ${value}`)

/**
 * Leaves all brokers stopped. Only the first two have the recent records, and their recovery points lie before them, as
 * after a power loss. Broker 1 has a sector of zeros in the first of those records.
 */
async function loseSector(cluster: SimulatedCluster): Promise<string> {
  const holders = cluster.ids.slice(0, 2)
  await cluster.start()
  const directory = await cluster.createTopic('orders', cluster.ids.length)
  await cluster.produce('orders', ['a'])
  await cluster.pass(500)
  await cluster.stop()
  const before = holders.map((id) => cluster.files(id))
  await cluster.start(...holders)
  await cluster.produce('orders', recent)
  await cluster.stop(...holders)
  for (const [at, id] of holders.entries()) {
    await cluster.remove(id, `${directory}/clean`, `${directory}/watermark`)
    cluster.write(id, `${directory}/barrier`, before[at]!.get(`${directory}/barrier`)!)
  }
  const { disk, dataDir } = cluster.machine(1)
  disk.damage(segmentPath(`${dataDir}/${directory}`, 0), (bytes) => bytes.fill(0, 512, 1024))
  return directory
}

const keptOn = (cluster: SimulatedCluster, id: number, value: string): boolean =>
  [...cluster.files(id)].some(([path, bytes]) => path.startsWith('damaged/') && bytes?.includes(value))

async function hasLeaderAfterAMinute(cluster: SimulatedCluster): Promise<boolean> {
  await cluster.pass(60_000)
  return ((await cluster.leaderNamedBy(1, 'orders')) ?? -1) >= 0
}

t.test('a truncated tail supplies the batch without which the newest log cannot lead', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await loseSector(cluster)
    flipBit(cluster, 2, directory, 'd-ddd')
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), all)
    t.match(cluster.eventsOf(1, 'partition.tail.doubtful'), [{ offset: 1, path: /\.tail$/ }])

    await cluster.untilInSync()
    await cluster.stop()
    t.notMatch(cluster.files(1).get('in-doubt')?.toString(), /\w/, 'catching up ends the doubt')
  }),
)

t.test('no leader is elected while a reachable replica that was set aside may have the records', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await loseSector(cluster)
    await cluster.remove(2, `${directory}/journal`)
    await cluster.start()
    t.notOk(await hasLeaderAfterAMinute(cluster))
    cluster.machine(1).losePower()
    await cluster.start(1)
    t.notOk(await hasLeaderAfterAMinute(cluster), 'the doubt survives a second power loss')

    await cluster.stop(2)
    cluster.acceptLoss(2, directory)
    await cluster.start(2)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
    t.ok(keptOn(cluster, 1, recent[3]!) && keptOn(cluster, 2, recent[0]!), 'the bytes are kept')
  }),
)

t.test('an election does not wait for a broker that is down', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await loseSector(cluster)
    await cluster.start(1, 3)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
    t.ok(keptOn(cluster, 1, recent[3]!))
  }),
)

t.test('an election does not wait for a broker with an empty disk', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await loseSector(cluster)
    cluster.machine(2).wipeDisk()
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), ['0 a'])
    await cluster.untilInSync()
  }),
)

t.test('an only replica keeps the batches that follow the damage', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await loseSector(cluster)
    await cluster.start()
    t.equal(await cluster.produce('orders', ['f']), 1)
    t.ok(keptOn(cluster, 1, recent[3]!))
  }),
)
