// @slow
import t from 'tap'
import type { Admin } from '../../../client/client.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const settings = {
  'lograft.heartbeat.ms': 300,
  'lograft.election.timeout.ms': 3000,
  'leader.imbalance.check.interval.seconds': 5,
}

/** Three brokers, of which the first is the preferred leader of six partitions. */
class Scene {
  readonly cluster: SimulatedCluster
  readonly admin: Admin

  constructor(cluster: SimulatedCluster, admin: Admin) {
    this.cluster = cluster
    this.admin = admin
  }

  static run(scenario: (scene: Scene) => Promise<void>): Promise<void> {
    return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
      await cluster.start()
      await cluster.withClient(
        async (client) => {
          await client.admin().createTopics([{ name: 'orders', partitions: 6, replicationFactor: 3 }])
          await client
            .admin()
            .alterPartitionReassignments(
              [0, 1, 2, 3, 4, 5].map((partition) => ({ topic: 'orders', partition, replicas: [1, 2, 3] })),
            )
          await cluster.pass(11_000)
          await scenario(new Scene(cluster, client.admin()))
        },
        [3],
      )
    })
  }

  /** How many partitions each broker leads. */
  async led(): Promise<number[]> {
    const partitions = (await this.admin.describeTopics(['orders']))[0]?.partitions ?? []
    return [1, 2, 3].map((id) => partitions.filter(({ leader }) => leader === id).length)
  }

  /** Whether the others share the first broker's partitions. The controller may count towards one share. */
  async isSpread(): Promise<boolean> {
    const [first, ...others] = await this.led()
    return first === 0 && others.every((count) => count >= 2)
  }

  get demotions() {
    return this.cluster.events.filter(({ event }) => event === 'broker.degraded')
  }

  /** Why each broker is slow, as an operator learns it. */
  async slowCauses(): Promise<(string | null)[]> {
    return (await this.admin.describeVitals()).map(({ slowCause }) => slowCause)
  }

  async setMode(broker: string, mode: string | null): Promise<void> {
    await this.admin.alterConfigs({ type: 'broker', name: broker }, { 'lograft.broker.degraded': mode })
    await this.cluster.pass(7000)
  }

  /** Lets these brokers run for 100 ms of every 500. */
  async starve(ids: number[], seconds: number): Promise<void> {
    for (let round = 0; round < 2 * seconds; round++) {
      for (const id of ids) this.cluster.machine(id).pause()
      await this.cluster.pass(400)
      for (const id of ids) this.cluster.machine(id).resume()
      await this.cluster.pass(100)
    }
  }

  /** Writes to the first partition only. */
  write(seconds: number, value = 'x'): Promise<void> {
    return this.cluster.withClient(async (client) => {
      const producer = client.producer()
      for (let n = 0; n < 5 * seconds; n++)
        await Promise.all([producer.send({ topic: 'orders', partition: 0, value }), this.cluster.pass(200)])
    })
  }
}

t.test('a starved broker gives up everything, and returns a minute after it is well', (t) =>
  Scene.run(async (scene) => {
    await scene.starve([1], 28)
    t.match(scene.demotions, whole([{ node: 1, cause: 'cpu' }]))
    t.same(await scene.slowCauses(), ['cpu', null, null])
    t.not((await scene.admin.describeQuorum()).leader, 1)
    await scene.cluster.pass(50_000)
    t.ok(await scene.isSpread())
    await scene.cluster.pass(30_000)
    t.same(await scene.led(), [6, 0, 0])
  }),
)

t.test('a slow disk loses its idle partitions too, and only probes bring them back', (t) =>
  Scene.run(async (scene) => {
    scene.cluster.machine(1).syncMaxMs = 1000
    await scene.write(25)
    t.match(scene.demotions, whole([{ node: 1, cause: 'disk' }]))
    await scene.cluster.pass(80_000)
    t.equal((await scene.led())[0], 0)
    scene.cluster.machine(1).syncMaxMs = 4
    await scene.cluster.pass(75_000)
    t.same(await scene.led(), [6, 0, 0])
  }),
)

t.test('with demotion turned off, a busy partition still leaves a slow disk for good', (t) =>
  Scene.run(async (scene) => {
    await scene.setMode('', 'never')
    scene.cluster.machine(1).syncMaxMs = 1000
    await scene.write(30)
    t.same(scene.demotions, [])
    t.equal(scene.cluster.eventsOf(1, 'replica.leader.slow').length, 1)
    t.equal((await scene.led())[0], 5)
    t.same(await scene.slowCauses(), ['disk', null, null])
  }),
)

t.test('nothing moves when all brokers are starved, or were suspended', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    await scene.starve([1, 2, 3], 30)
    t.same(await scene.slowCauses(), [null, null, null])
    for (const machine of cluster.machines) machine.pause()
    await cluster.pass(60_000)
    for (const machine of cluster.machines) machine.resume()
    await cluster.pass(20_000)
    t.same(scene.demotions, [])
    t.same(await scene.led(), [6, 0, 0])
  }),
)

t.test('a distant broker keeps leading until its link stalls again and again', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    const others = ['n2', 'n3']
    for (const to of others) cluster.net.shape('n1', to, { delayMs: 100, jitterMs: 30 })
    await cluster.pass(35_000)
    t.same(await scene.slowCauses(), [null, null, null])
    t.same(scene.demotions, [])
    for (const to of others) cluster.net.shape('n1', to, { delayMs: 1, jitterMs: 0 })
    for (let round = 0; round < 45; round++) {
      for (const to of others) cluster.net.clog('n1', to, 250)
      await cluster.pass(650)
    }
    t.match(scene.demotions, whole([{ node: 1, cause: 'link' }]))
    t.same(await scene.slowCauses(), ['link', null, null])
  }),
)

t.test('slowness that follows the partitions is not passed on', (t) =>
  Scene.run(async (scene) => {
    await scene.starve([1], 28)
    await scene.starve([2], 100)
    await scene.starve([1], 40)
    t.match(scene.demotions, whole([{ node: 1 }]))
    t.same(await scene.led(), [6, 0, 0])
  }),
)

t.test('an operator sets and clears the state, which survives a restart and yields to a request', (t) =>
  Scene.run(async (scene) => {
    const { cluster, admin } = scene
    await t.rejects(scene.setMode('1', 'maybe'), /auto, always/)
    await scene.setMode('1', 'always')
    t.match(scene.demotions, whole([{ node: 1, cause: 'operator' }]))
    await cluster.stop(1)
    await cluster.start(1)
    await cluster.pass(10_000)
    t.ok(await scene.isSpread())

    await admin.transferLeadership([{ topic: 'orders', partition: 0, from: 2, to: 1, replicas: [1, 2, 3] }])
    await cluster.pass(10_000)
    t.equal((await scene.led())[0], 1)
    await scene.setMode('1', null)
    t.same(await scene.led(), [6, 0, 0])
    await scene.setMode('1', 'always')
    t.ok(await scene.isSpread(), 'the request counted for one degradation')

    await scene.setMode('3', 'always')
    t.same(await scene.led(), [0, 6, 0])
    await cluster.stop(2)
    await scene.write(1)
    const [first = 0, , third = 0] = await scene.led()
    t.equal(first + third, 6, 'degraded brokers vote, and lead if no other can')
  }),
)

t.test('a narrow uplink is blamed on the leader, and not on the followers that it keeps behind', (t) =>
  Scene.run(async (scene) => {
    for (const to of ['n2', 'n3']) scene.cluster.net.shape('n1', to, { bytesPerMs: 10 })
    await scene.write(4, 'x'.repeat(15_000))
    t.same(await scene.slowCauses(), ['link', null, null])
  }),
)

t.test('a hung disk is named although no sync ends, and a frozen broker is told from a stopped one', (t) =>
  Scene.run(async (scene) => {
    const { cluster, admin } = scene
    cluster.machine(2).syncMaxMs = 100_000_000
    await scene.write(20)
    t.same(await scene.slowCauses(), [null, 'disk', null])
    t.match((await admin.describeVitals())[1]?.explanation, /^broker 2 is slow: it has waited \d+ s/)
    cluster.machine(2).pause()
    await cluster.pass(10_000)
    t.same(await scene.slowCauses(), [null, 'frozen', null])
    cluster.machine(2).kill()
    await cluster.pass(5000)
    t.match((await admin.describeVitals())[1], { slowCause: null, acceptsLeadership: false, syncMs: -1 })
  }),
)

t.test('a frozen file system is named although no sync begins', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    cluster.machine(2).canHang = true
    await cluster.start()
    await cluster.createTopic('orders', 3)
    await cluster.pass(5000)
    const end = cluster.machine(2).hangDisk(1)
    await cluster.produce('orders', ['a'])
    await cluster.pass(25_000)
    const vitals = await cluster.withClient((client) => client.admin().describeVitals())
    t.has(vitals, whole([{ slowCause: null }, { slowCause: 'disk' }, { slowCause: null }]))
    end()
  }),
)
