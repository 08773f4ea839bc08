// @integration restarts simulated clusters several times
/** A broker that was offline while the others restarted cannot rule out a restore. The precautions must do it no harm. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const largeValues = Array.from({ length: 10 }, (_, n) => `${n}`.repeat(90_000))
const settings = { 'lograft.disk.free.bytes.min': 0 }

async function begin(cluster: SimulatedCluster): Promise<void> {
  await cluster.start()
  await cluster.createTopic('orders', cluster.ids.length)
}

/** Lets `absent` miss an election that skips epochs, and records that are trimmed. Resolves with the remaining record. */
async function fallBehind(cluster: SimulatedCluster, ...absent: number[]): Promise<string> {
  await cluster.produce('orders', largeValues)
  await cluster.untilInSync()
  await cluster.stop()
  await cluster.pass(15_000)
  await cluster.start(...cluster.ids.filter((id) => !absent.includes(id)))
  const before = await cluster.produce('orders', ['trimmed', 'trimmed', 'kept'])
  await cluster.withClient((client) =>
    client.admin().deleteRecords([{ topic: 'orders', partition: 0, before }]),
  )
  return `${before} kept`
}

void t.test('replicas that were emptied elect no leader that lacks a record', (t) =>
  SimulatedCluster.run({ brokers: 5, controllers: 5 }, async (cluster) => {
    await begin(cluster)
    const record = await fallBehind(cluster, 4, 5)
    const leader = (await cluster.leaderNamedBy(1, 'orders')) ?? 1
    const started = cluster.start(4, 5)
    while ([4, 5].some((id) => cluster.eventsOf(id, 'partition.diverged').length === 0)) await cluster.pass(1)
    for (const id of [leader, (leader % 3) + 1]) cluster.machine(id).losePower()
    await started
    await cluster.pass(6000)
    t.strictSame(await cluster.consume('orders'), [record])
  }),
)

void t.test('a replica whose disk is too full to set its log aside catches up when there is space', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await begin(cluster)
    await fallBehind(cluster, 3)
    const machine = cluster.machine(3)
    machine.onDisk = (operation) => {
      if (!operation.path.includes('diverged-')) return undefined
      machine.onDisk = null
      machine.fillDisk(0)
      return undefined
    }
    await cluster.start(3)
    await cluster.pass(3000)
    t.equal(machine.onDisk, null)
    machine.fillDisk(null)
    await t.resolves(cluster.untilInSync())
  }),
)

void t.test('logs that are kept as a precaution do not add up over restarts', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await begin(cluster)
    for (let round = 0; round < 3; round++) {
      await fallBehind(cluster, 3)
      cluster.machine(3).fillDisk(5_000_000)
      await cluster.start(3)
      await cluster.untilInSync()
    }
    const areKept = cluster.eventsOf(3, 'partition.diverged').map(({ path }) => path !== undefined)
    t.strictSame([areKept[0], areKept[2]], [true, false])
  }),
)

void t.test('a broker that gives up its metadata log still finds the controllers', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1, settings: { imageChangesMax: 3 } }, async (cluster) => {
    await cluster.start()
    await cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'broker', name: '' }, { 'lograft.controllers': '1,2,3' }),
    )
    await cluster.untilControllers(1, 2, 3)
    await cluster.stop()
    await cluster.start(2, 3)
    for (let n = 0; n < 12; n++) await cluster.createTopic(`topic-${n}`, 1)
    await cluster.pass(2000)
    void cluster.start(4)
    await t.resolves(cluster.until(() => cluster.machine(4).isReady))
    t.match(cluster.eventsOf(4, 'partition.diverged'), [{ level: 'warn' }])
  }),
)
