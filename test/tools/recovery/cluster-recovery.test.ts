// @slow
/** The recovery of clusters that have lost a majority. */
import t from 'tap'
import { inspect } from '../../../src/tools/recovery/inspection.ts'
import type { RecoveryInput, RecoveryPlan } from '../../../src/tools/recovery/recovery-plan.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { recover, withStopped } from './offline.ts'

const run = (brokers: number, scenario: (cluster: SimulatedCluster) => Promise<void>) =>
  SimulatedCluster.run(
    { brokers, settings: { 'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 1 } },
    scenario,
  )

const machinesOf = (cluster: SimulatedCluster, ids: number[]) => ids.map((id) => cluster.machine(id))

const recoverOn = (cluster: SimulatedCluster, ids: number[], input?: Partial<RecoveryInput>) =>
  recover(cluster.clock, machinesOf(cluster, ids), input)

const lossesOf = ({ partitions }: RecoveryPlan) =>
  Object.fromEntries(
    partitions.map(({ topic, loss, endOffset, source }) => [topic, `${loss} ${endOffset} on ${source}`]),
  )

async function place(cluster: SimulatedCluster, topic: string, replicas: number[]): Promise<void> {
  await cluster.createTopic(topic, replicas.length)
  await cluster.reassign(topic, replicas)
  await cluster.produce(topic, ['a'])
}

/** Broker 1 has the record 'a' of orders. The others also have 'b', and are down. */
async function loseMajority(cluster: SimulatedCluster): Promise<void> {
  await cluster.createTopic('orders', 3)
  await cluster.produce('orders', ['a'])
  await cluster.pass(1000)
  await cluster.stop(1)
  await cluster.produce('orders', ['b'])
  for (const id of [2, 3]) cluster.machine(id).losePower()
}

t.test('one survivor of three serves, and the others rejoin with empty disks', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await place(cluster, 'pair', [1, 2])
    await place(cluster, 'own', [1])
    await place(cluster, 'gone', [2, 3])
    await loseMajority(cluster)
    const plan = await recoverOn(cluster, [1])
    t.strictSame(plan.lostBrokers.toSorted(), [2, 3])
    t.strictSame(lossesOf(plan), { orders: 'tail 1 on 1', pair: 'none 1 on 1', gone: 'all 0 on 1' })
    await cluster.start(1)
    for (const topic of ['orders', 'pair', 'own', 'gone']) await cluster.produce(topic, ['c'])
    await cluster.createTopic('new', 1)

    for (const id of [2, 3]) cluster.machine(id).wipeDisk()
    await cluster.start(2, 3)
    await cluster.untilInSync()
    await cluster.untilControllers(1, 2, 3)
    for (const topic of ['pair', 'own']) t.strictSame(await cluster.consume(topic), ['0 a', '1 c'])
    t.strictSame(await cluster.consume('gone'), ['0 c'])
    cluster.machine(1).losePower()
    await cluster.pass(2000)
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 c'])
  }),
)

t.test(
  'a survivor whose loss was accepted, and that has copied nothing since, does not vouch for the log',
  (t) =>
    run(3, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('pair', 2)
      await cluster.produce('pair', ['a'])
      await cluster.stop(1, 2)
      await cluster.remove(1, directory)
      cluster.acceptLoss(1, directory)
      await cluster.start(1)
      await cluster.stop(1, 3)
      t.strictSame(lossesOf(await recoverOn(cluster, [1])), { pair: 'all 0 on 1' })
    }),
)

t.test('two lost brokers are decommissioned one after the other', (t) =>
  run(5, async (cluster) => {
    await cluster.start(1, 2, 3)
    await loseMajority(cluster)
    await recoverOn(cluster, [1])
    await cluster.start(1, 4, 5)
    await cluster.withClient(async (client) => {
      for (const id of [2, 3]) await client.admin().decommission(id)
    })
    await cluster.untilInSync()
    await cluster.untilControllers(1, 4, 5)
    await cluster.stop(1)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('old members are fenced as soon as they reach a survivor, also after they have served', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await loseMajority(cluster)
    await recoverOn(cluster, [1])
    await cluster.start(2, 3)
    await cluster.start(1)
    await cluster.until(() => !cluster.machine(2).isRunning && !cluster.machine(3).isRunning)
    t.match(cluster.eventsOf(2, 'broker.fenced'), whole([{ message: /recovered without this broker/ }]))
    t.strictSame(await cluster.consume('orders'), ['0 a'])
    await cluster.stop(1)
    await t.rejects(cluster.start(2), { name: 'DataFolderRefused', message: /is fenced/ })
    await t.rejects(recoverOn(cluster, [2]), { message: /is fenced/ })
  }),
)

t.test('two separate recoveries of one cluster do not mix', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await loseMajority(cluster)
    for (const id of [1, 2]) await recoverOn(cluster, [id])
    await cluster.start(1, 2)
    await cluster.pass(3000)
    t.match(cluster.eventsOf(1, 'peer.refused')[0], { message: /recovered separately|a different cluster/ })
    await cluster.stop(2)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('survivors on several machines continue from the newest copy of each log', (t) =>
  run(5, async (cluster) => {
    await cluster.start()
    await place(cluster, 'wide', [1, 2, 3, 4, 5])
    await place(cluster, 'safe', [1, 4, 5])
    await cluster.pass(1000)
    await cluster.stop(4)
    await cluster.produce('wide', ['b'])
    await place(cluster, 'late', [2, 3, 5])
    await cluster.pass(1000)
    for (const id of [1, 2, 3, 5]) cluster.machine(id).losePower()
    const survivors = await withStopped(cluster.clock, machinesOf(cluster, [4, 5]), (all) =>
      Promise.all(all.map(inspect)),
    )
    const plan = await recoverOn(cluster, [5], { survivors, skipOffsets: 1000 })
    t.strictSame(lossesOf(plan), { wide: 'tail 2 on 5', late: 'tail 1 on 5' })
    await cluster.start(5)
    await t.rejects(cluster.start(4), { message: /is fenced/ }, 'one that starts too early')
    await recoverOn(cluster, [4], { survivors, skipOffsets: 1000 })
    await cluster.start(4)
    await cluster.produce('wide', ['c'])
    t.strictSame(await cluster.consume('wide'), ['0 a', '1 b', '1002 c'])
    t.strictSame(await cluster.consume('safe'), ['0 a'])
    for (const id of [1, 2, 3]) cluster.machine(id).wipeDisk()
    await cluster.start(1, 2, 3)
    await cluster.untilInSync()
    await cluster.untilControllers(1, 2, 3)
  }),
)

t.test('a producer id that the lost brokers have issued is not issued again', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await loseMajority(cluster)
    const next = () =>
      withStopped(cluster.clock, machinesOf(cluster, [1, 2]), (all) =>
        Promise.all(all.map(async (one) => (await one.clusterState()).nextProducerId)),
      )
    await recoverOn(cluster, [1])
    const [recovered = 0, lost = 0] = await next()
    t.ok(recovered > lost)
  }),
)

t.test('a power loss at any step leaves a directory that refuses to start, or a finished recovery', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await place(cluster, 'gone', [2])
    await loseMajority(cluster)
    const survivor = cluster.machine(1)
    const before = cluster.files(1)
    let interruptions = 0
    for (let operations = 1; ; operations += 7) {
      await cluster.setFiles(1, before)
      survivor.syncDisk()
      let left = operations
      survivor.onDisk = ({ kind }) => (kind !== 'read' && --left <= 0 ? { code: 'EIO' } : undefined)
      const isDone = await recoverOn(cluster, [1]).then(
        () => true,
        () => false,
      )
      survivor.onDisk = null
      survivor.losePower()
      if (cluster.files(1).has('recovery.json')) {
        interruptions++
        await t.rejects(cluster.start(1), { message: /was interrupted/ })
      }
      if (!isDone) await recoverOn(cluster, [1])
      await cluster.start(1)
      t.strictSame([await cluster.consume('orders'), await cluster.consume('gone')], [['0 a'], []])
      survivor.kill()
      if (isDone) break
    }
    t.ok(interruptions > 2)
  }),
)

t.test('partitions that start empty on a survivor outlast a power loss right after the recovery', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await cluster.withClient((client) =>
      client.admin().createTopics([{ name: 'single', partitions: 12, replicationFactor: 1 }]),
    )
    await loseMajority(cluster)
    await recoverOn(cluster, [1])
    cluster.machine(1).losePower()
    await cluster.start(1)
    t.strictSame(cluster.eventsOf(1, 'partition.offline'), [])
  }),
)

t.test('an export that no longer describes its directory is refused', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    await cluster.stop(1)
    const survivors = await withStopped(cluster.clock, machinesOf(cluster, [1]), (all) =>
      Promise.all(all.map(inspect)),
    )
    await cluster.start(1)
    await t.rejects(recoverOn(cluster, [1], { survivors }), { message: /in use by another broker process/ })
    await cluster.stop(1)
    await t.rejects(recoverOn(cluster, [1], { survivors }), { message: /has changed since its export/ })
  }),
)
