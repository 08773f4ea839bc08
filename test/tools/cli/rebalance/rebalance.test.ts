// @slow simulates minutes of a cluster's time
/** Rebalances of whole brokers in virtual time. */
import t from 'tap'
import type { Admin, Client } from '../../../../client/client.ts'
import { partitionsOf } from '../../../../client/connection/metadata.ts'
import {
  type ClusterRebalanceOptions,
  type RebalanceProgress,
  rebalance,
} from '../../../../src/tools/cli/rebalance/rebalance.ts'
import { SimulatedCluster } from '../../../support/simulated-cluster.ts'
import { whole } from '../../../support/whole.ts'

const topic = 'orders'
const throttle = 50_000
const allBrokers = { type: 'broker', name: '' } as const

class Scene {
  readonly cluster: SimulatedCluster
  readonly client: Client
  readonly warnings: string[] = []
  readonly progress: RebalanceProgress[] = []
  readonly admin: Admin
  interrupter = new AbortController()

  constructor(cluster: SimulatedCluster, client: Client) {
    this.cluster = cluster
    this.client = client
    this.admin = client.admin()
  }

  /** @param midway runs once, when something has been copied */
  rebalance(options: Partial<ClusterRebalanceOptions> = {}, midway?: () => unknown) {
    this.interrupter = new AbortController()
    let action = midway
    const observer = {
      planned: async () => {},
      warn: (message: string) => void this.warnings.push(message),
      progressed: async (progress: RebalanceProgress) => {
        this.progress.push(progress)
        if (progress.bytesCopied === 0) return
        const due = action
        action = undefined
        await due?.()
      },
    }
    const context = {
      client: this.client,
      clock: this.cluster.clock,
      signal: this.interrupter.signal,
      observer,
    }
    return rebalance(context, { concurrentMoves: 2, stallTimeout: 10, ...options })
  }

  /** The number of replicas and of leaders of each broker. */
  async loads(): Promise<string> {
    const all = partitionsOf(await this.admin.listTopics({ internal: true }))
    const loadOf = (id: number) =>
      `${all.filter(({ replicas }) => replicas.includes(id)).length}/${all.filter(({ leader }) => leader === id).length}`
    return this.cluster.ids.map(loadOf).join(' ')
  }

  /** The throttle settings and reassignments that the cluster has. */
  async leftovers(): Promise<string[]> {
    await this.cluster.pass(200)
    const topics = (await this.admin.listTopics({ internal: true })).map(
      ({ name }) => ({ type: 'topic', name }) as const,
    )
    const entries = await Promise.all([allBrokers, ...topics].map((one) => this.admin.describeConfigs(one)))
    const set = entries.flat().filter(({ name, isDefault }) => name.includes('throttled') && !isDefault)
    return [
      ...set.map(({ name }) => name),
      ...(await this.admin.listPartitionReassignments()).map((one) => one.topic),
    ]
  }
}

/** Six partitions of 100 kB on broker 1, and two empty brokers. */
const grown = (scenario: (scene: Scene) => Promise<void>) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    await cluster.start(1)
    await cluster.withClient(async (client) => {
      await client.admin().createTopics([{ name: topic, partitions: 6, replicationFactor: 1 }])
      const records = Array.from({ length: 60 }, (_, n) => ({
        topic,
        partition: n % 6,
        value: Buffer.alloc(10_000),
      }))
      await client.producer({ batchBytesMax: 11_000 }).sendAll(records)
      await cluster.start(2, 3)
      await scenario(new Scene(cluster, client))
    })
  })

t.test(
  'a dry run changes nothing, a run keeps to its throttle and its bound, and the next has nothing to do',
  (t) =>
    grown(async (scene) => {
      t.equal(await scene.rebalance({ dryRun: true, throttle }), null)
      t.strictSame([await scene.loads(), await scene.leftovers()], ['6/6 0/0 0/0', []])
      const startMs = scene.cluster.clock.monotonic()
      t.match(await scene.rebalance({ throttle }), { moved: 4, removedThrottle: true })
      const seconds = (scene.cluster.clock.monotonic() - startMs) / 1000
      t.ok(seconds > 7 && seconds < 13, `400 kB at 50 kB/s took ${seconds} s`)
      t.equal(Math.max(...scene.progress.map(({ movesRunning }) => movesRunning)), 2)
      t.ok(scene.progress.some(({ movesDone, bytesCopied }) => movesDone === 0 && bytesCopied > 0))
      t.strictSame([await scene.loads(), await scene.leftovers()], ['2/2 2/2 2/2', []])
      t.equal((await scene.cluster.consume(topic)).length, 60)
      t.strictSame(await scene.rebalance({ throttle }), { moved: 0, bytesCopied: 0, removedThrottle: false })
    }),
)

t.test('an interruption cancels the moves and removes the throttle, and a rerun completes', (t) =>
  grown(async (scene) => {
    const options = { throttle, replicationFactor: 3 }
    await t.rejects(
      scene.rebalance(options, () => scene.interrupter.abort()),
      /interrupted after 0 of 6 moves/,
    )
    t.strictSame([await scene.loads(), await scene.leftovers()], ['6/6 0/0 0/0', []])
    await scene.rebalance({ replicationFactor: 3 })
    t.equal(await scene.loads(), '6/2 6/2 6/2')
  }),
)

for (const rerun of [{}, { throttle: 500_000 }]) {
  t.test(
    `a rerun with ${JSON.stringify(rerun)} takes over the moves and the throttle of a killed command`,
    (t) =>
      grown(async (scene) => {
        await new Promise<void>(
          (killed) => void scene.rebalance({ throttle: 5000 }, () => new Promise(() => killed())),
        )
        t.equal((await scene.leftovers()).length, 6)
        t.match(await scene.rebalance(rerun), { moved: 4, removedThrottle: true })
        t.strictSame([await scene.loads(), await scene.leftovers()], ['2/2 2/2 2/2', []])
      }),
  )
}

t.test("an operator's throttle is neither replaced nor removed", (t) =>
  grown(async (scene) => {
    const rate = 'leader.replication.throttled.rate'
    await scene.admin.alterConfigs(allBrokers, { [rate]: '1000000' })
    await t.rejects(
      scene.rebalance({ throttle }),
      /would replace \(leader.replication.throttled.rate of all brokers\)/,
    )
    await scene.rebalance()
    t.strictSame([await scene.loads(), await scene.leftovers()], ['2/2 2/2 2/2', [rate]])
  }),
)

t.test('a broker that fails for good stalls the run, and --exclude moves its replicas', (t) =>
  grown(async (scene) => {
    const { cluster } = scene
    const failing = scene.rebalance({ throttle }, () => cluster.machine(3).kill())
    await t.rejects(failing, /no progress for 10 s \(waiting for orders-.*; down: broker 3\)/)
    t.strictSame([await scene.loads(), await scene.leftovers()], ['4/4 2/2 0/0', []])
    await cluster.start(3)
    await scene.rebalance({ exclude: [2] })
    t.equal(await scene.loads(), '3/3 0/0 3/3')
    cluster.machine(3).kill()
    await cluster.pass(4000)
    await t.rejects(scene.rebalance(), /broker 3 is down: start it, or .* --exclude 3/)
  }),
)

t.test('the replicas of a dead broker are restored from the others', (t) =>
  SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
    await cluster.start()
    await cluster.withClient(async (client) => {
      const scene = new Scene(cluster, client)
      await scene.admin.createTopics([{ name: topic, partitions: 6, replicationFactor: 3 }])
      await cluster.produce(topic, ['a', 'b', 'c'])
      cluster.machine(2).kill()
      await cluster.pass(4000)
      await scene.rebalance({ exclude: [2, 9], throttle })
      t.strictSame([await scene.loads(), await scene.leftovers()], ['6/2 0/0 6/2 6/2', []])
      t.match(scene.warnings, whole([/--exclude 9 has no effect/]))
      t.equal((await cluster.consume(topic)).length, 3)
    })
  }),
)

t.test('a decommission that starts meanwhile stops the run and keeps its own moves', (t) =>
  grown(async (scene) => {
    await scene.rebalance({ exclude: [3] })
    let decommission: Promise<void> | undefined
    const running = scene.rebalance({ throttle, concurrentMoves: 1 }, () => {
      decommission = scene.admin.decommission(2)
    })
    await t.rejects(running, /another command has changed the replicas of orders-/)
    await decommission
    t.match(await scene.loads(), / 0\/0 /)
    t.strictSame(await scene.leftovers(), [])
  }),
)

t.test('a topic that is created again meanwhile is skipped', (t) =>
  grown(async (scene) => {
    await scene.rebalance({ throttle }, async () => {
      await scene.admin.deleteTopics([topic])
      await scene.admin.createTopics([{ name: topic, partitions: 6, replicationFactor: 1 }])
    })
    t.match(scene.warnings, whole([/skipped partitions of deleted topics: orders-/]))
    t.strictSame([await scene.loads(), await scene.leftovers()], ['2/2 2/2 2/2', []])
  }),
)

t.test('--topic moves a topic with its snapshots and no other', (t) =>
  grown(async (scene) => {
    const configs = { 'cleanup.policy': 'snapshot' }
    await scene.admin.createTopics([{ name: 'state', partitions: 1, replicationFactor: 1, configs }])
    await t.rejects(scene.rebalance({ topic: ['stat'] }), /there is no topic 'stat'/)
    await scene.rebalance({ topic: ['state'], replicationFactor: 3, throttle })
    const topics = await scene.admin.listTopics({ internal: true })
    t.strictSame(
      topics.map(({ name, partitions }) => `${name} ${partitions[0]?.replicas.length}`),
      ['__snapshots.state 3', 'orders 1', 'state 3'],
    )
  }),
)

t.test('a rebalance waits for the topics that grow, and leaves them three replicas', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    await cluster.start(1)
    await cluster.withClient(async (client) => {
      await client.admin().createTopics([{ name: topic, partitions: 6 }])
      await cluster.start(2, 3)
      const scene = new Scene(cluster, client)
      await scene.rebalance()
      t.match(scene.warnings, whole([/raising 1 topic to three replicas/]))
      t.equal(await scene.loads(), '6/2 6/2 6/2')
    })
  }),
)
