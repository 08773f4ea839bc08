// @slow
/** How an operator continues after a loss that no other replica can make up for. */
import t from 'tap'
import { clusterLog, SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const one = { brokers: 1, settings: { 'log.segment.bytes': 1024 } }
const three = { ...one, brokers: 3 }

/** Writes nine records in three segments, and stops all brokers. */
async function writeOrders(cluster: SimulatedCluster, replicas: readonly number[]) {
  await cluster.start()
  const directory = await cluster.createTopic('orders', replicas.length)
  if (replicas.length < cluster.ids.length) await cluster.reassign('orders', replicas)
  await cluster.produce('orders', values('a', 9))
  const records = await cluster.consume('orders')
  await cluster.untilInSync()
  await cluster.stop()
  const paths = [...cluster.files(replicas[0] ?? 1).keys()]
  return {
    directory,
    records,
    segments: paths.filter((path) => path.startsWith(directory) && path.endsWith('.log')),
  }
}

t.test('the only replica keeps the records around a missing segment, and can be replicated again', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const { directory, records, segments } = await writeOrders(cluster, [2])
    await cluster.remove(2, segments[1] ?? '')
    cluster.acceptLoss(2, directory)
    await cluster.start()
    t.match(
      cluster.eventsOf(2, 'partition.loss.accepted'),
      whole([{ message: /next offset is 9.* 3 to 5 are lost/ }]),
    )
    t.equal(await cluster.produce('orders', ['b']), 9)
    await cluster.reassign('orders', [1, 3])
    t.strictSame(await cluster.consume('orders'), [...records.slice(0, 3), ...records.slice(6), '9 b'])
  }),
)

t.test('the only replica keeps the intact batches of a damaged segment, and a copy of the others', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { directory, records, segments } = await writeOrders(cluster, [1])
    const files = cluster.files(1)
    const last = files.get(segments[2] ?? '') ?? Buffer.alloc(0)
    await cluster.setFiles(1, new Map(files).set(segments[2] ?? '', last.subarray(0, -1)))
    cluster.acceptLoss(1, directory)
    await cluster.start()
    t.equal(await cluster.produce('orders', ['b']), 9)
    t.strictSame(await cluster.consume('orders'), [...records.slice(0, 8), '9 b'])
    t.equal([...cluster.files(1).keys()].filter((path) => path.endsWith('.cut')).length, 1)
  }),
)

t.test('a lost directory continues at the offset in the file, and the next loss is an error again', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { directory } = await writeOrders(cluster, [1])
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory, 'many')
    await t.rejects(cluster.start(), { name: 'DataFolderRefused', message: /accept-loss.* must be empty or/ })
    cluster.acceptLoss(1, directory, '5000000000\n')
    await cluster.start()
    t.equal(await cluster.produce('orders', ['b']), 5_000_000_000)
    t.strictSame(await cluster.consume('orders'), ['5000000000 b'])
    await cluster.stop()
    await cluster.remove(1, directory)
    await cluster.start()
    t.equal(cluster.eventsOf(1, 'partition.offline').length, 1)
  }),
)

t.test('the file changes nothing in an intact replica, and is removed', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { directory } = await writeOrders(cluster, [1])
    cluster.acceptLoss(1, directory, '100')
    await cluster.start()
    t.equal(await cluster.produce('orders', ['b']), 9)
    t.notOk([...cluster.files(1).keys()].some((path) => path.startsWith('accept-loss')))
    t.match(cluster.eventsOf(1, 'partition.loss.none'), whole([{ message: /nothing was discarded/ }]))
  }),
)

t.test('a power loss at any step of a salvage leads to the same result', async (t) => {
  const { files, directory, records, segments } = await SimulatedCluster.run(one, async (cluster) => ({
    ...(await writeOrders(cluster, [1])),
    files: cluster.files(1),
  }))
  for (let step = 1, hasCrashed = true; hasCrashed; step++) {
    await SimulatedCluster.run({ ...one, seed: step }, async (cluster) => {
      const machine = cluster.machine(1)
      await cluster.setFiles(1, files)
      cluster.acceptLoss(1, directory)
      machine.remove([segments[1], `${directory}/journal`].map((path) => `${machine.dataDir}/${path}`))
      let left = step
      machine.onDisk = ({ kind, path }) =>
        kind !== 'read' && path.includes(directory) && --left === 0 ? 'powerOff' : undefined
      await Promise.race([machine.start(), cluster.pass(500)])
      machine.onDisk = null
      hasCrashed = left <= 0
      machine.losePower()
      await cluster.start()
      await cluster.produce('orders', ['b'])
      const expected = [...records.slice(0, 3), ...records.slice(6), '9 b']
      t.strictSame(await cluster.consume('orders'), expected, `step ${step}`)
    })
  }
})

t.test('one of two replicas gets the whole log from the other', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const { directory, records, segments } = await writeOrders(cluster, [1, 2])
    await cluster.remove(1, segments[0] ?? '')
    cluster.acceptLoss(1, directory)
    await cluster.start()
    t.equal(cluster.eventsOf(1, 'partition.loss.accepted').length, 1)
    await cluster.reassign('orders', [1])
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

t.test('two lost replicas of three wait, until the loss of one is accepted', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const { directory, records } = await writeOrders(cluster, [1, 2, 3])
    for (const id of [1, 2]) await cluster.remove(id, directory)
    await cluster.start()
    await cluster.pass(3000)
    const [orders] = await cluster.withClient((client) => client.admin().listTopics())
    t.equal(orders?.partitions[0]?.leader, -1)
    await cluster.stop(1)
    cluster.acceptLoss(1, directory)
    await cluster.start(1)
    await cluster.until(() => cluster.eventsOf(2, 'partition.repaired').length === 1)
    await cluster.stop(3)
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

t.test('one of three controllers fetches the cluster log again', async (t) => {
  for (const lost of [clusterLog, `${clusterLog}/journal`, `${clusterLog}/vote`]) {
    await SimulatedCluster.run(three, async (cluster) => {
      const { records } = await writeOrders(cluster, [2])
      await cluster.start()
      await cluster.stop(2)
      await cluster.remove(2, lost)
      await t.rejects(cluster.start(2), { message: /create the empty file \S+accept-loss-0{8}/ })
      cluster.acceptLoss(2, clusterLog)
      await cluster.start(2)
      t.strictSame(await cluster.consume('orders'), records, lost)
      cluster.assertNoAlarm(t)
    })
  }
})

t.test('a single broker rebuilds the journal of the cluster log', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { records } = await writeOrders(cluster, [1])
    await cluster.remove(1, `${clusterLog}/journal`)
    cluster.acceptLoss(1, clusterLog)
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

async function startWithIdentity(
  cluster: SimulatedCluster,
  voters: unknown,
  [diskId, diskEpoch]: readonly unknown[] = ['00000000-0000-0000-0000-000000000000', 0],
): Promise<Error | null> {
  await cluster.remove(1, 'identity.json')
  const identity = { version: 1, nodeId: 1, diskId, diskEpoch: Number(diskEpoch), clusterId: '', voters }
  cluster.write(1, 'identity.json', JSON.stringify(identity))
  return await cluster.machine(1).start()
}

t.test('identity.json of a single broker can be written again from what the refusal says', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    const { records } = await writeOrders(cluster, [1])
    const refusal = await startWithIdentity(cluster, [])
    const [, ...named] = /a different disk \(([\da-f-]{36}), epoch (\d+)/.exec(String(refusal)) ?? []
    t.equal(await startWithIdentity(cluster, [], named), null)
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

t.test(
  'in a cluster, a directory whose identity.json is written again keeps the records of an only replica',
  (t) =>
    SimulatedCluster.run(three, async (cluster) => {
      const { directory, records } = await writeOrders(cluster, [1])
      const { voters } = JSON.parse(String(cluster.files(3).get('identity.json')))
      await cluster.start(2, 3)
      t.equal(await startWithIdentity(cluster, voters), null)
      await cluster.stop(1)
      cluster.acceptLoss(1, directory)
      await cluster.start(1)
      t.strictSame(await cluster.consume('orders'), records)
    }),
)
