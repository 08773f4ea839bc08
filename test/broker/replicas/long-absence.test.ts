// @slow restarts simulated clusters several times
/** A broker that was offline while the others restarted cannot rule out a restore. That must do no harm, and raise no alarm. */
import t, { type Test } from 'tap'
import { keptCopiesIn } from '../../../src/broker/storage/kept-copies.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const settings = { 'lograft.disk.free.bytes.min': 0 }

async function begin(cluster: SimulatedCluster, configs: Record<string, string> = {}): Promise<void> {
  await cluster.start()
  await cluster.createTopic('orders', 3, configs)
  await cluster.produce('orders', ['early'])
  await cluster.untilInSync()
}

const trim = (cluster: SimulatedCluster, before: number) =>
  cluster.withClient((client) => client.admin().deleteRecords([{ topic: 'orders', partition: 0, before }]))

const deleteTopic = (cluster: SimulatedCluster) =>
  cluster.withClient((client) => client.admin().deleteTopics(['orders']))

const holders = (cluster: SimulatedCluster, id: number, text: string): string[] =>
  [...cluster.files(id)].filter(([, bytes]) => bytes?.includes(text)).map(([name]) => name)

function keptOn(cluster: SimulatedCluster, id: number): string[] {
  const { mount, dataDir } = cluster.machine(id)
  return keptCopiesIn(mount, dataDir).map(({ reason }) => reason)
}

function assertQuiet(t: Test, cluster: SimulatedCluster): void {
  const isAlarm = ({ event, level }: { event: string; level: string }) =>
    event === 'partition.diverged' || (event.endsWith('.kept') && level !== 'info')
  t.strictSame(cluster.events.filter(isAlarm), [], 'no alarm')
}

/** Leaves the leader with a record that no other broker has, and restarts the others without it. Resolves with its id. */
async function crashWithTail(cluster: SimulatedCluster): Promise<number> {
  const leader = (await cluster.leaderNamedBy(1, 'orders')) ?? 1
  const others = cluster.ids.filter((id) => id !== leader)
  await cluster.withClient(async (client) => {
    const producer = client.producer({ acks: 1 })
    await producer.send({ topic: 'orders', value: 'replicated' })
    await cluster.pass(200)
    for (const id of others) cluster.machine(id).kill()
    await producer.send({ topic: 'orders', value: 'in doubt'.padEnd(50_000) })
  })
  await cluster.pass(100)
  cluster.machine(leader).kill()
  await cluster.pass(2000)
  await cluster.start(...others)
  await cluster.produce('orders', ['since'])
  return leader
}

void t.test('a broker that returns after its records were deleted keeps none of them', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    for (const machine of cluster.machines) machine.kill()
    await cluster.start(1, 2)
    await trim(cluster, await cluster.produce('orders', ['trimmed', 'trimmed', 'kept']))
    await cluster.start(3)
    await cluster.untilInSync()
    await cluster.pass(3000)
    t.equal(cluster.eventsOf(3, 'replica.installed').length, 1)
    t.strictSame([holders(cluster, 3, 'early'), keptOn(cluster, 3)], [[], []])
    assertQuiet(t, cluster)
  }),
)

const endings: Record<string, (cluster: SimulatedCluster, id: number) => Promise<unknown>> = {
  'the deletion of its topic': deleteTopic,
  'a log start above its offsets': (cluster) => trim(cluster, 3),
  'a retention that is shorter than its age': (cluster) =>
    cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'topic', name: 'orders' }, { 'retention.ms': '1000' }),
    ),
  'a shortage of disk space': async (cluster, id) => cluster.machine(id).fillDisk(60_000),
}

for (const [ending, act] of Object.entries(endings)) {
  void t.test(`a tail in doubt is kept quietly, also over a restart, and goes with ${ending}`, (t) =>
    SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
      await begin(cluster)
      const id = await crashWithTail(cluster)
      await cluster.start(id)
      await cluster.untilInSync()
      await cluster.stop(id)
      await cluster.start(id)
      await cluster.pass(3000)
      t.strictSame(keptOn(cluster, id), ['tail'])
      await act(cluster, id)
      await cluster.pass(4000)
      t.strictSame([keptOn(cluster, id), holders(cluster, id, 'in doubt')], [[], []])
      assertQuiet(t, cluster)
    }),
  )
}

void t.test("one broker's wrong clock does not remove a copy", (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const id = await crashWithTail(cluster)
    await cluster.reassign('orders', [(id % 3) + 1, ((id + 1) % 3) + 1, id])
    await cluster.start(id)
    await cluster.untilInSync()
    cluster.machine(id).jumpClock(8 * 86_400_000)
    await cluster.pass(4000)
    t.strictSame(keptOn(cluster, id), ['tail'])
  }),
)

void t.test('a copy that was made while the clock was behind stays when the clock is corrected', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const id = await crashWithTail(cluster)
    await cluster.reassign('orders', [(id % 3) + 1, ((id + 1) % 3) + 1, id])
    cluster.machine(id).jumpClock(-8 * 86_400_000)
    await cluster.start(id)
    await cluster.untilInSync()
    cluster.machine(id).jumpClock(8 * 86_400_000)
    await cluster.pass(4000)
    t.strictSame(keptOn(cluster, id), ['tail'])
  }),
)

void t.test("a queue's copy outlasts retention, as unfinished jobs do", (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster, { 'lograft.queue': 'true', 'retention.ms': '1000' })
    const id = await crashWithTail(cluster)
    await cluster.start(id)
    await cluster.untilInSync()
    await cluster.pass(4000)
    t.strictSame(keptOn(cluster, id), ['tail'])
    await trim(cluster, 3)
    await cluster.pass(4000)
    t.strictSame(keptOn(cluster, id), [])
  }),
)

void t.test('a replica catches up although its tail cannot be copied', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await begin(cluster)
    const id = await crashWithTail(cluster)
    const machine = cluster.machine(id)
    machine.onDisk = ({ path }) => (path.includes('.tail/') ? { code: 'EIO' } : undefined)
    await cluster.start(id)
    await cluster.untilInSync()
    t.match(
      cluster.eventsOf(id, 'partition.tail.kept'),
      whole([{ message: /No copy is kept/, path: undefined }]),
    )
    assertQuiet(t, cluster)
  }),
)

for (const hasTail of [false, true]) {
  void t.test(
    `a replica that was moved away meanwhile is ${hasTail ? 'kept for its tail' : 'deleted'}`,
    (t) =>
      SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
        await begin(cluster)
        const id = hasTail ? await crashWithTail(cluster) : 3
        const others = cluster.ids.filter((other) => other !== id)
        await cluster.stop()
        await cluster.start(...others)
        await cluster.reassign('orders', others)
        await cluster.start(id)
        await cluster.pass(4000)
        t.strictSame(keptOn(cluster, id), hasTail ? ['doubt'] : [])
        t.equal(cluster.eventsOf(id, 'partition.leftover.kept').length, Number(hasTail))
        await deleteTopic(cluster)
        await cluster.pass(4000)
        t.strictSame(holders(cluster, id, 'early'), [])
        assertQuiet(t, cluster)
      }),
  )
}

void t.test('the records of a deleted topic leave the write-ahead log while other topics are written', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    for (const name of ['orders', 'busy']) await cluster.createTopic(name, 1)
    await cluster.produce('orders', ['secret-1', 'secret-2', 'secret-3'])
    t.ok(holders(cluster, 1, 'secret').some((name) => name.startsWith('wal/')))
    await deleteTopic(cluster)
    for (let round = 0; round < 8; round++) {
      await cluster.produce('busy', ['filler', 'filler'])
      await cluster.pass(400)
    }
    t.strictSame(holders(cluster, 1, 'secret'), [])
  }),
)

void t.test('the records of a deleted topic leave the write-ahead log after a crash too', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1)
    await cluster.produce('orders', ['secret-1', 'secret-2', 'secret-3'])
    await deleteTopic(cluster)
    await cluster.pass(400)
    cluster.machine(1).kill()
    t.match(holders(cluster, 1, 'secret'), whole([/^wal\//]))
    await cluster.start()
    await cluster.pass(3000)
    t.strictSame(holders(cluster, 1, 'secret'), [])
  }),
)

void t.test('a broker whose metadata log has fallen behind an image installs that quietly', (t) =>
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
    t.ok(cluster.eventsOf(4, 'replica.installed').length > 0)
    assertQuiet(t, cluster)
  }),
)
