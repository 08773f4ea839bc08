// @slow starts three brokers for each case
/** After a power loss, a start may take damaged records for a torn write. They must not be lost silently. */
import t from 'tap'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { segmentPath } from '../../../src/log/files/names.ts'
import { inspect } from '../../../src/tools/recovery/inspection.ts'
import { clusterLog, SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { recover, withStopped } from '../../tools/recovery/offline.ts'
import { flipBit } from './flip-bit.ts'

const three = { brokers: 3, settings: { 'offsets.topic.num.partitions': 1 } }
const recent = ['b', 'c', 'd', 'e'].map((letter) => `${letter}-`.padEnd(1500, letter))
const all = ['a', ...recent].map((value, offset) => `${offset} ${value}`)

/**
 * Leaves all brokers stopped. Only the first two have the recent records, and their recovery points lie before them, as
 * after a power loss.
 */
async function stopBeforeRecoveryPoint(cluster: SimulatedCluster): Promise<string> {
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
  return directory
}

/** As `stopBeforeRecoveryPoint`, and broker 1 has a sector of zeros in the first of the recent records. */
async function loseSector(cluster: SimulatedCluster): Promise<string> {
  const directory = await stopBeforeRecoveryPoint(cluster)
  const { disk, dataDir } = cluster.machine(1)
  disk.damage(segmentPath(`${dataDir}/${directory}`, 0), (bytes) => bytes.fill(0, 512, 1024))
  return directory
}

const keptOn = (cluster: SimulatedCluster, id: number, value: string): boolean =>
  [...cluster.files(id)].some(([path, bytes]) => path.startsWith('damaged/') && bytes?.includes(value))

const damageOf = async (cluster: SimulatedCluster) =>
  (await cluster.withClient((client) => client.admin().describeStorage())).flatMap(({ damage }) => damage)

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
    t.match(cluster.eventsOf(1, 'partition.tail.doubtful'), whole([{ offset: 1, path: /\.torn$/ }]))

    await cluster.untilInSync()
    await cluster.pass(3000)
    t.strictSame(cluster.eventsOf(1, 'partition.tail.missing'), [], 'the partition has the records')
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

t.test('the accepted loss of a replica in doubt is enough for a majority', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await loseSector(cluster)
    await cluster.start(1, 3)
    await cluster.stop(1, 3)
    await cluster.remove(1, directory)
    await cluster.remove(2, `${directory}/vote`)
    cluster.acceptLoss(1, directory)
    await cluster.start()
    t.ok(await hasLeaderAfterAMinute(cluster))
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

t.test('an only replica reports a flipped bit as damage, and a repair gives up only that batch', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const directory = await stopBeforeRecoveryPoint(cluster)
    flipBit(cluster, 1, directory, 'c-ccc')
    await cluster.start()
    t.match(await damageOf(cluster), whole([{ topic: 'orders' }]))
    await cluster.stop()
    cluster.acceptLoss(1, directory)
    await cluster.start()
    t.equal(await cluster.produce('orders', ['f']), 5)
    t.strictSame(await cluster.consume('orders'), [...all.toSpliced(2, 1), '5 f'])
  }),
)

t.test('a recovery gives up only the corrupt last batch of an only replica that is being moved', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1)
    const source = (await cluster.leaderNamedBy(1, 'orders'))!
    const target = (source % 3) + 1
    await cluster.produce('orders', ['a'])
    await cluster.stop(source, target)
    const barrier = cluster.files(source).get(`${directory}/barrier`)!
    await cluster.start(source)
    await cluster.withClient((client) =>
      client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: [target] }]),
    )
    for (const value of recent.slice(0, 2)) await cluster.produce('orders', [value])
    await cluster.stop(source)
    await cluster.remove(source, `${directory}/clean`, `${directory}/watermark`)
    cluster.write(source, `${directory}/barrier`, barrier)
    flipBit(cluster, source, directory, 'c-ccc')
    await cluster.start(source, target)
    await cluster.until(() => cluster.events.some(({ event }) => event === 'partition.offline'))
    await cluster.stop()
    await recover(cluster.clock, cluster.machines)
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), all.slice(0, 2))
  }),
)

t.test('an only controller stops at a corrupt last write of the metadata, until its loss is accepted', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const directory = `partitions/${clusterLogName}`
    await cluster.start()
    await cluster.createTopic('orders', 1)
    await cluster.produce('orders', ['a'])
    await cluster.stop()
    const barrier = cluster.files(1).get(`${directory}/barrier`)!
    await cluster.start()
    // A batch ends with a zero byte. With a name that leaves only that byte in the last sector, the write would look torn.
    await cluster.createTopic('latest-of-all-topics', 1)
    cluster.machine(1).kill()
    cluster.write(1, `${directory}/barrier`, barrier)
    flipBit(cluster, 1, directory, 'latest')
    t.match(await cluster.machine(1).start(), { message: /create the empty file/ })
    cluster.acceptLoss(1, directory)
    await cluster.start()
    await cluster.produce('orders', ['b'])
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
  }),
)

t.test(
  'the only survivor of a recovery reports a flipped bit, until another recovery gives up the batch',
  (t) =>
    SimulatedCluster.run(three, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', ['a'])
      await cluster.untilInSync()
      await cluster.stop()
      await recover(cluster.clock, [cluster.machine(1)])
      const barrier = cluster.files(1).get(`${directory}/barrier`)!
      await cluster.start(1)
      const acknowledged = await cluster.produce('orders', [recent[0]!])
      await cluster.stop(1)
      await cluster.remove(1, `${directory}/clean`, `${directory}/watermark`)
      cluster.write(1, `${directory}/barrier`, barrier)
      flipBit(cluster, 1, directory, 'b-bbb')
      await cluster.start(1)
      t.match(await damageOf(cluster), whole([{ topic: 'orders' }]))
      await cluster.stop(1)
      await recover(cluster.clock, [cluster.machine(1)])
      await cluster.start(1)
      const offset = await cluster.produce('orders', ['f'])
      t.ok(offset > acknowledged)
      t.strictSame(await cluster.consume('orders'), ['0 a', `${offset} f`])
      t.ok(
        [...cluster.files(1)].some(
          ([path, bytes]) => path.endsWith('.cut') && bytes?.includes('b'.repeat(1000)),
        ),
      )
    }),
)

t.test('an offline command that opens the log records the doubt and keeps the bytes', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await loseSector(cluster)
    flipBit(cluster, 2, directory, 'd-ddd')
    await withStopped(cluster.clock, [cluster.machine(1)], ([broker]) => inspect(broker!))
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), all)
  }),
)

t.test('a replica that cannot tell where its log ended is in doubt', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await loseSector(cluster)
    await cluster.remove(1, segmentPath(directory, 0))
    cluster.write(1, `${directory}/barrier`, Buffer.alloc(1024, 0xa5))
    await cluster.remove(2, `${directory}/journal`)
    await cluster.start()
    t.notOk(await hasLeaderAfterAMinute(cluster))
  }),
)

t.test('a full disk keeps the bytes too', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await loseSector(cluster)
    cluster.machine(1).disk.fill(0)
    await cluster.start()
    await cluster.pass(10_000)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
    t.ok(keptOn(cluster, 1, recent[3]!))
  }),
)

for (const [file, code] of [
  ['damaged/', 'ENOSPC'],
  ['damaged/', 'EMFILE'],
  ['damaged/', 'EIO'],
  ['in-doubt', 'ENOSPC'],
] as const) {
  t.test(`nothing is truncated while ${file} fails with ${code}`, (t) =>
    SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
      const directory = await loseSector(cluster)
      const machine = cluster.machine(1)
      machine.onDisk = ({ kind, path }) => (kind === 'write' && path.includes(file) ? { code } : undefined)
      await cluster.start()
      await cluster.pass(3000)
      t.ok(cluster.files(1).get(segmentPath(directory, 0))?.includes(recent[3]!))
      machine.onDisk = null
      if (code === 'EIO') await cluster.stop().then(() => cluster.start())
      t.strictSame(await cluster.consume('orders'), ['0 a'])
      t.ok(keptOn(cluster, 1, recent[3]!))
    }),
  )
}

t.test('a broker starts without space for the tail of its metadata log', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.stop()
    const machine = cluster.machine(1)
    machine.disk.damage(segmentPath(`${machine.dataDir}/${clusterLog}`, 0), (bytes) =>
      Buffer.concat([bytes, Buffer.alloc(1024), Buffer.alloc(512, 1)]),
    )
    machine.onDisk = ({ kind, path }) =>
      kind === 'write' && path.includes('damaged/') ? { code: 'ENOSPC' } : undefined
    await cluster.start()
    t.match(cluster.eventsOf(1, 'partition.tail.doubtful'), whole([{ message: /No copy is kept/ }]))
  }),
)

t.test('a power loss at any step of the start keeps the bytes and the doubt', async (t) => {
  const [files, directory] = await SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const directory = await loseSector(cluster)
    return [cluster.files(1), directory] as const
  })
  for (let step = 1, isDone = false; !isDone; step++) {
    await SimulatedCluster.run({ brokers: 1, seed: step }, async (cluster) => {
      const machine = cluster.machine(1)
      await cluster.setFiles(1, files)
      machine.syncDisk()
      const open = () => withStopped(cluster.clock, [machine], ([broker]) => inspect(broker!))
      let steps = 0
      machine.onDisk = ({ kind }) => (kind !== 'read' && ++steps === step ? 'powerOff' : undefined)
      await Promise.race([Promise.allSettled([open()]), cluster.pass(1000)])
      isDone = steps < step
      machine.onDisk = null
      machine.losePower()
      await open()
      const isInDoubt = cluster.files(1).get('in-doubt')?.includes(directory.replace('partitions/', ''))
      t.ok(isInDoubt && keptOn(cluster, 1, recent[3]!), `step ${step}`)
    })
  }
})

t.test('a disk that hangs while the tail is stored delays the truncation', async (t) => {
  for (const file of ['in-doubt', '.torn']) {
    await SimulatedCluster.run(three, async (cluster) => {
      await loseSector(cluster)
      const machine = cluster.machine(1)
      let lateCalls = 0
      machine.canHang = true
      machine.onDisk = ({ path }) => {
        if (path.includes(file)) machine.isCallLate = () => ++lateCalls === 1
        return undefined
      }
      await cluster.start()
      t.strictSame(await cluster.consume('orders'), all)
      await cluster.untilInSync()
      t.equal(cluster.eventsOf(1, 'disk.hung').length, 1)
      t.ok(keptOn(cluster, 1, recent[3]!))
    })
  }
})

t.test('the torn copy of a replica whose loss is accepted still supplies the newest log', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await loseSector(cluster)
    // Opening the log truncates its tail, and keeps a copy.
    await withStopped(cluster.clock, [cluster.machine(1)], ([broker]) => inspect(broker!))
    flipBit(cluster, 2, directory, 'd-ddd')
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory)
    await cluster.start()
    await cluster.pass(20_000)
    t.strictSame(await cluster.consume('orders'), all)
  }),
)

t.test('an accepted loss does not set aside the only replica that has records after a damaged batch', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 3)
    await cluster.produce('orders', ['a'])
    await cluster.untilInSync()
    await cluster.stop(3)
    await cluster.produce('orders', recent)
    await cluster.pass(6000)
    await cluster.stop()
    flipBit(cluster, 2, directory, 'd-ddd')
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory)
    await cluster.start()
    await cluster.pass(20_000)
    t.ok(cluster.files(2).get(segmentPath(directory, 0))?.includes(recent[3]!))
    t.ok(cluster.events.some(({ node, event }) => node === 2 && event === 'partition.repair.waiting'))

    await cluster.stop(2)
    cluster.acceptLoss(2, directory)
    await cluster.start(2)
    await cluster.untilInSync()
    t.strictSame(await cluster.consume('orders'), all.slice(0, 3), 'until its loss is accepted too')
    t.ok(keptOn(cluster, 2, recent[3]!))
  }),
)

t.test('a torn copy keeps its damaged last batch until the log start has passed it', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const directory = await loseSector(cluster)
    flipBit(cluster, 1, directory, 'e-eee')
    await cluster.start()
    await cluster.produce('orders', ['1', '2', '3', '4'])
    for (const before of [3, 4, 5]) {
      await cluster.withClient((client) =>
        client.admin().deleteRecords([{ topic: 'orders', partition: 0, before }]),
      )
      await cluster.pass(5000)
      t.equal(keptOn(cluster, 1, 'e'.repeat(1000)), before < 5, `at log start offset ${before}`)
    }
  }),
)

t.test('a recovery from the one survivor of two reports a loss if that replica is in doubt', (t) =>
  SimulatedCluster.run({ ...three, brokers: 2 }, async (cluster) => {
    await loseSector(cluster)
    const { partitions } = await recover(cluster.clock, [cluster.machine(1)], { skipOffsets: 1000 })
    t.match(partitions, whole([{ topic: 'orders', loss: 'tail', endOffset: 1, nextOffset: 1001 }]))
  }),
)
