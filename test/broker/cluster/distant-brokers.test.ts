// @slow simulates nine brokers
/**
 * Features that span brokers which share no quorum, and whose connections are therefore quiet. Brokers 1 to 3 are the
 * controllers. A quiet connection is pinged once a minute, so each scenario must end much sooner.
 */
import t from 'tap'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'

const west = [4, 5, 6]
const east = [7, 8, 9]
const common = { 'auto.leader.rebalance.enable': false }

function run(settings: SettingValues, scenario: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  return SimulatedCluster.run({ brokers: 9, settings: { ...common, ...settings } }, async (cluster) => {
    await cluster.start()
    await scenario(cluster)
  })
}

/** Moves a topic, and waits until the connections that the move has used are quiet. */
async function place(cluster: SimulatedCluster, topic: string, replicas: readonly number[]): Promise<void> {
  await cluster.reassign(topic, replicas)
  await cluster.pass(2000)
  await cluster.withClient((client) => client.admin().electLeaders([{ topic, partition: 0 }]))
  await cluster.pass(5000)
}

const holds = (cluster: SimulatedCluster, id: number, directory: string) =>
  [...cluster.files(id).keys()].some((path) => path.startsWith(directory))

for (const [who, victim] of [
  ['the leader of its partition', 7],
  ['its coordinator', 4],
] as const) {
  t.test(`a transaction commits although ${who} loses power`, (t) =>
    run({ 'transaction.state.log.num.partitions': 1 }, async (cluster) => {
      await cluster.createTopic('orders', 3)
      await place(cluster, 'orders', east)
      await cluster.withClient(async (client) => {
        const transaction = client.producer({ transactionalId: 'writer' }).transaction()
        await transaction.send({ topic: 'orders', value: 'paid' })
        await place(cluster, '__transaction_state', west)
        const startMs = cluster.clock.monotonic()
        cluster.machine(victim).losePower()
        await transaction.commit()
        await cluster.until(async () => (await cluster.consume('orders')).length > 0)
        t.ok(cluster.clock.monotonic() - startMs < 20_000, `${cluster.clock.monotonic() - startMs} ms`)
      })
      t.strictSame(await cluster.consume('orders'), ['0 paid'])
    }),
  )
}

t.test('a move to a full disk waits for space, and loses nothing', (t) =>
  run({ 'lograft.disk.free.bytes.min': 200_000, 'lograft.preallocate.bytes.max': 0 }, async (cluster) => {
    await cluster.createTopic('orders', 3)
    await place(cluster, 'orders', west)
    await cluster.produce('orders', ['a'])
    cluster.machine(7).fillDisk(100_000)
    await cluster.pass(5000)
    await cluster.startReassignment('orders', east)
    await cluster.produce('orders', ['b'])
    await cluster.pass(5000)
    t.not(await cluster.leaderNamedBy(6, 'orders'), 7)
    cluster.machine(7).fillDisk(null)
    await cluster.withClient((client) =>
      client.admin().awaitReassignments([{ topic: 'orders', partition: 0 }]),
    )
    await cluster.untilInSync()
    await cluster.stop(...west)
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
  }),
)

t.test('compaction removes tombstones on brokers that have just become neighbors', (t) =>
  run({ 'log.cleaner.backoff.ms': 200 }, async (cluster) => {
    await cluster.createTopic('users', 3, {
      'cleanup.policy': 'compact',
      'segment.bytes': '1024',
      'min.cleanable.dirty.ratio': '0.01',
      'delete.retention.ms': '1000',
    })
    await place(cluster, 'users', west)
    await cluster.produce('users', ['gone', 'kept'])
    await cluster.reassign('users', [4, 8, 9])
    await cluster.withClient((client) => client.producer().send({ topic: 'users', key: 'gone', value: null }))
    await cluster.until(async () => {
      // Only new records start a round of compaction.
      await cluster.produce('users', values('filler', 3))
      return !(await cluster.consume('users')).includes('2 null')
    })
    t.equal((await cluster.consume('users'))[0], '1 kept')
  }),
)

t.test('a move to a dead broker is cancelled, and the other targets delete their copies', (t) =>
  run({}, async (cluster) => {
    const directory = await cluster.createTopic('orders', 3)
    await place(cluster, 'orders', west)
    await cluster.produce('orders', ['a'])
    cluster.machine(9).losePower()
    await cluster.startReassignment('orders', east)
    await cluster.until(() => holds(cluster, 7, directory))
    await cluster.withClient((client) =>
      client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: null }]),
    )
    await cluster.start(9)
    await cluster.until(() => !east.some((id) => holds(cluster, id, directory)))
    await cluster.produce('orders', ['b'])
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
    cluster.assertNoAlarm(t)
  }),
)

t.test('a tiered partition moves, fails over, and keeps uploading', (t) =>
  TieredCluster.run({ brokers: 9, settings: common }, async (tier, cluster) => {
    await place(cluster, 'orders', west)
    await tier.produce(10)
    await tier.settle()
    await place(cluster, 'orders', east)
    cluster.machine(7).losePower()
    await tier.produce(10)
    await tier.settle()
    t.ok(tier.leader.replica.log.start > 10, 'the new leader has uploaded and evicted records')
    t.strictSame(await cluster.consume('orders'), tier.sent)
  }),
)

t.test('a broker that is restored from an older disk catches up, and all others accept it', (t) =>
  run({}, async (cluster) => {
    await cluster.createTopic('orders', 3)
    await place(cluster, 'orders', west)
    await cluster.produce('orders', ['a'])
    await cluster.stop(4)
    const restore = cluster.machine(4).copyDisk()
    await cluster.start(4)
    await place(cluster, 'orders', west)
    await cluster.produce('orders', ['b'])
    cluster.machine(4).losePower()
    restore()
    await cluster.start(4)
    await cluster.until(() => cluster.machine(4).isReady)
    await place(cluster, 'orders', west)
    for (const id of east) t.equal(await cluster.leaderNamedBy(id, 'orders'), 4, `broker ${id}`)
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
  }),
)
