// @slow
/** Which controllers with empty disks found a cluster. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const longMs = 8000

const run = (scenario: (cluster: SimulatedCluster) => Promise<void>) =>
  SimulatedCluster.run({ brokers: 3 }, scenario)

const serving = (cluster: SimulatedCluster) => cluster.ids.filter((id) => cluster.machine(id).isUp)

/** Brokers 1 and 2 lose their disks. Returns a function that gives them back. */
async function loseTwoDisks(cluster: SimulatedCluster): Promise<() => void> {
  await cluster.start()
  await cluster.createTopic('orders', 3)
  await cluster.produce('orders', ['old'])
  await cluster.stop(1, 2)
  const undo = [1, 2].map((id) => cluster.machine(id).wipeDisk())
  return () => {
    for (const id of [1, 2]) cluster.machine(id).kill()
    for (const giveBack of undo) giveBack()
  }
}

t.test('three new controllers found a cluster at once', (t) =>
  run(async (cluster) => {
    await cluster.start()
    t.ok(cluster.clock.monotonic() < 1000)
  }),
)

t.test('two new controllers wait for the third, and name it', async (t) => {
  for (const isPoweredOff of [false, true]) {
    await run(async (cluster) => {
      if (isPoweredOff) cluster.net.powerOff('n3')
      const started = cluster.start(1, 2)
      await cluster.pass(2 * longMs)
      t.strictSame(serving(cluster), [])
      t.match(
        cluster.eventsOf(1, 'cluster.founding.waits'),
        whole([{ message: /^this broker waits for controller 3 at n3:\d+\./, peers: [3] }]),
      )
      await Promise.all([started, cluster.start(3)])
      await cluster.createTopic('orders', 3)
      t.equal(await cluster.produce('orders', ['a']), 0)
    })
  }
})

t.test('four of five new controllers found no cluster', (t) =>
  SimulatedCluster.run({ brokers: 5, controllers: 5 }, async (cluster) => {
    const started = cluster.start(1, 2, 3, 4)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [])
    await Promise.all([started, cluster.start(5)])
  }),
)

t.test('a founded cluster starts with a majority', (t) =>
  run(async (cluster) => {
    await cluster.start()
    await cluster.stop()
    await cluster.start(1, 2)
    t.strictSame(serving(cluster), [1, 2])
  }),
)

t.test('two empty disks found no cluster when the third controller refuses them', (t) =>
  run(async (cluster) => {
    const giveDisksBack = await loseTwoDisks(cluster)
    void cluster.start(1, 2)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [3])
    t.match(
      cluster.eventsOf(1, 'cluster.founding.refused'),
      whole([{ level: 'warn', message: /a different disk/ }]),
    )

    await cluster.stop(3)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [], 'nor when that controller has stopped since')
    for (const id of [1, 2]) cluster.machine(id).losePower()
    void cluster.start(1, 2)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [], 'nor after a restart')

    giveDisksBack()
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), ['0 old'], 'the old disks continue the cluster')
  }),
)

t.test('two removed controllers with empty disks found no cluster, and are told why', (t) =>
  SimulatedCluster.run({ brokers: 5 }, async (cluster) => {
    await cluster.start()
    for (const id of [1, 2]) await cluster.withClient((client) => client.admin().decommission(id), [3, 4, 5])
    await cluster.untilControllers(3, 4, 5)
    await cluster.stop(1, 2, 3)
    await cluster.pass(2000)
    await cluster.start(3)
    for (const id of [1, 2]) cluster.machine(id).wipeDisk()
    const starts = [1, 2].map((id) => t.rejects(cluster.start(id), /was removed from this cluster/))
    await Promise.all(starts)
    t.strictSame(serving(cluster), [3, 4, 5])
  }),
)

t.test('a refusal of one empty disk is enough', (t) =>
  run(async (cluster) => {
    await loseTwoDisks(cluster)
    void cluster.start(1)
    await cluster.until(() => cluster.eventsOf(1, 'cluster.founding.refused').length > 0)
    await cluster.stop(3)
    void cluster.start(2)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [])
  }),
)

t.test('two empty disks wait for a third controller that is stalled', (t) =>
  run(async (cluster) => {
    await loseTwoDisks(cluster)
    cluster.machine(3).pause()
    void cluster.start(1, 2)
    await cluster.pass(longMs)
    t.equal(cluster.eventsOf(2, 'cluster.founding.waits').length, 1)
    cluster.machine(3).resume()
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [3])
  }),
)

t.test('two empty disks wait for a third controller that starts a little later', (t) =>
  run(async (cluster) => {
    await loseTwoDisks(cluster)
    await cluster.stop(3)
    void cluster.start(1, 2)
    await cluster.pass(500)
    void cluster.start(3)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [])
  }),
)

t.test('refused controllers found a new cluster once the third has an empty disk, too', (t) =>
  run(async (cluster) => {
    await loseTwoDisks(cluster)
    const started = cluster.start(1, 2)
    await cluster.pass(2000)
    await cluster.stop(3)
    cluster.machine(3).wipeDisk()
    await Promise.all([started, cluster.start(3)])
    t.strictSame(await cluster.withClient((client) => client.admin().listTopics()), [])
    t.notMatch(String(cluster.files(1).get('identity.json')), /hasRefused/)
  }),
)

t.test('two empty disks found no cluster while the third controller is down', (t) =>
  run(async (cluster) => {
    const giveDisksBack = await loseTwoDisks(cluster)
    await cluster.stop(3)
    void cluster.start(1, 2)
    await cluster.pass(longMs)
    t.strictSame(serving(cluster), [])
    giveDisksBack()
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), ['0 old'])
  }),
)
