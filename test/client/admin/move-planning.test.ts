// @slow
/** `decommission` and `rebalance` on brokers whose disks are nearly full. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { partitionsOf } from '../../../client/connection/metadata.ts'
import { type ClusterRebalanceOptions, rebalance } from '../../../src/tools/cli/rebalance/rebalance.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

/** What no move uses of a large disk. */
const headroomBytes = 16 * 2 ** 30

class Scene {
  readonly cluster: SimulatedCluster
  readonly client: Client
  readonly warnings: string[] = []

  constructor(cluster: SimulatedCluster, client: Client) {
    this.cluster = cluster
    this.client = client
  }

  fill(id: number, percent: number): void {
    const machine = this.cluster.machine(id)
    machine.fillDisk(Math.floor(machine.disk.totalBytes() * (1 - percent / 100)))
  }

  rebalance(options: Partial<ClusterRebalanceOptions> = {}) {
    const warn = (message: string) => void this.warnings.push(message)
    const observer = { planned: async () => {}, progressed: async () => {}, warn }
    const { signal } = new AbortController()
    return rebalance(
      { client: this.client, clock: this.cluster.clock, signal, observer },
      { concurrentMoves: 1, stallTimeout: 30, ...options },
    )
  }

  async replicaCounts(): Promise<number[]> {
    await this.cluster.pass(200)
    const all = partitionsOf(await this.client.admin().listTopics())
    return this.cluster.ids.map((id) => all.filter(({ replicas }) => replicas.includes(id)).length)
  }
}

/** Three brokers with two partitions of 100 kB each. */
const withScene = (scenario: (scene: Scene) => Promise<void>, settings = {}) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1, settings }, async (cluster) => {
    await cluster.start()
    await cluster.withClient(
      async (client) => {
        await client.admin().createTopics([{ name: 'orders', partitions: 6, replicationFactor: 1 }])
        const value = Buffer.alloc(100_000)
        await client
          .producer()
          .sendAll([0, 1, 2, 3, 4, 5].map((partition) => ({ topic: 'orders', partition, value })))
        await scenario(new Scene(cluster, client))
      },
      [1],
    )
  })

const commands: Record<string, (scene: Scene) => Promise<unknown>> = {
  decommission: ({ client }) => client.admin().decommission(3, { concurrentMoves: 1 }),
  'rebalance --exclude': (scene) => scene.rebalance({ exclude: [3] }),
}

for (const [name, emptyBroker] of Object.entries(commands)) {
  t.test(`${name} avoids a disk that the balancer would relieve`, (t) =>
    withScene(
      async (scene) => {
        scene.fill(2, 60)
        await emptyBroker(scene)
        t.strictSame(await scene.replicaCounts(), [4, 2, 0])
      },
      { 'lograft.balancer.disk.percent': 50 },
    ),
  )

  t.test(`${name} fills a disk up to its headroom, and moves nothing if that is too little`, (t) =>
    withScene(async (scene) => {
      scene.cluster.machine(1).fillDisk(headroomBytes + 150_000)
      scene.cluster.machine(2).fillDisk(headroomBytes + 50_000)
      await t.rejects(emptyBroker(scene), /disk space for .*orders-\d/)
      t.strictSame(await scene.replicaCounts(), [2, 2, 2])
      scene.cluster.machine(1).fillDisk(headroomBytes + 280_000)
      await emptyBroker(scene)
      t.strictSame(await scene.replicaCounts(), [4, 2, 0])
    }),
  )
}

t.test(
  'rebalance names a broker that is too full for its share, and evens out disks that are all as full',
  (t) =>
    withScene(async (scene) => {
      await scene.rebalance({ exclude: [3] })
      scene.fill(3, 85)
      await scene.rebalance()
      t.strictSame(await scene.replicaCounts(), [3, 3, 0])
      t.match(scene.warnings.splice(0), whole([/disk space .* broker 3/]))
      for (const id of [1, 2]) scene.fill(id, 85)
      await scene.rebalance()
      t.strictSame([await scene.replicaCounts(), scene.warnings], [[2, 2, 2], []])
    }),
)

t.test('decommission avoids a broker that has just failed', (t) =>
  withScene(async (scene) => {
    scene.cluster.machine(2).kill()
    await scene.client.admin().decommission(3)
    t.strictSame(await scene.replicaCounts(), [4, 2, 0])
  }),
)
