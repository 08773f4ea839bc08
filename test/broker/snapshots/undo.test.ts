// @slow
/** The undo period of snapshots, and their discard. */
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { Refused } from '../../../src/base/errors.ts'
import { PeerOffsets } from '../../../src/broker/snapshots/peer-offsets.ts'
import { encodeDescription } from '../../../src/protocol/snapshot-format.ts'
import { type Stage, simulated } from '../../client/simulated.ts'
import { append, carts, load, logStart, snapshot, storage } from '../../client/snapshots/carts.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { Scene } from '../health/full-disk-scene.ts'

const undo = 'lograft.snapshot.undo.ms'
const configs = { ...snapshot, [undo]: '60000' }
const resource = { type: 'topic', name: 'carts' } as const
const day = 86_400_000

const save = (client: Client, offset: number, content = `s${offset}`) =>
  client.snapshots.save({ ...carts, offset, content })
const discard = (client: Client, offset: number) => client.admin().discardSnapshot({ ...carts, offset })
const offsets = async (client: Client) => (await client.snapshots.list('carts')).map(({ offset }) => offset)

function test(title: string, scenario: (t: Test, stage: Stage) => Promise<void>, nodes = 1): void {
  t.test(title, async (t) => {
    await simulated({ nodes, topics: [{ name: 'carts', configs }] }, async (stage) => {
      await append(stage.client, 4)
      await scenario(t, stage)
    })
  })
}

test('a snapshot deletes nothing until its period is over, which a restart does not extend', async (t, stage) => {
  const { client, sleep, cluster } = stage
  await save(client, 1)
  await sleep('30s')
  await save(client, 3)
  await cluster.brokers[0]?.restart()
  await sleep('28s')
  t.strictSame([await logStart(client), await offsets(client)], [0, [1, 3]])
  await sleep('6s')
  t.strictSame([await logStart(client), await offsets(client)], [1, [1, 3]])
  await sleep('30s')
  t.strictSame([await logStart(client), await offsets(client)], [3, [3]])
  await t.rejects(discard(client, 3), { code: 'POLICY_VIOLATION', message: /below offset 3 are deleted/ })
})

test('snapshots are discarded from the newest to the last, and their offsets are free', async (t, {
  client,
}) => {
  for (const offset of [2, 3]) await save(client, offset)
  await t.rejects(discard(client, 2), { code: 'POLICY_VIOLATION', message: /newer snapshot/ })
  await t.rejects(discard(client, 4), { code: 'SNAPSHOT_NOT_FOUND' })
  await t.rejects(discard(client, -1), { name: 'InvalidArgument' })
  await discard(client, 3)
  t.strictSame(await load(client), ['s2', '2', '3'])
  await discard(client, 2)
  t.strictSame(await load(client), ['0', '1', '2', '3'])
  await save(client, 2, 'right')
  t.strictSame(await load(client), ['right', '2', '3'])
})

test('a retry discards neither the snapshot before nor a corrected one', async (t, stage) => {
  const { client, cluster } = stage
  for (const offset of [1, 2, 3]) await save(client, offset)
  cluster.faults.dropResponses({ api: 'DiscardSnapshot', times: 1 })
  await discard(client, 3)
  t.strictSame(await offsets(client), [1, 2])
  const fault = cluster.faults.dropResponses({ api: 'DiscardSnapshot' })
  const discarded = discard(stage.connect('operator'), 2)
  await stage.until(() => fault.fired > 0)
  await save(client, 2, 'right')
  await fault.undo()
  await discarded
  t.strictSame(await load(client), ['right', '2', '3'])
})

test('a save every second keeps few snapshots, and a whole period can be undone', async (t, stage) => {
  const { client, sleep } = stage
  await append(client, 100)
  for (let offset = 1; offset <= 100; offset++) await Promise.all([save(client, offset), sleep('1s')])
  const [base = 0, ...later] = await offsets(client)
  t.ok(later.length < 16 && base > 1 && base <= 41, `${base} and ${later.join()}`)
  for (const offset of later.toReversed()) await discard(client, offset)
  const [state, ...tail] = await load(client)
  t.strictSame([state, tail.length], [`s${base}`, 104 - base])
})

test('a trim that arrives after the discard of its snapshot deletes nothing', async (t, { client }) => {
  await client.admin().alterConfigs(resource, { [undo]: '0' })
  const { advanceLogStart } = PeerOffsets.prototype
  t.teardown(() => Object.assign(PeerOffsets.prototype, { advanceLogStart }))
  const late: (() => Promise<number>)[] = []
  PeerOffsets.prototype.advanceLogStart = function (this: PeerOffsets, ...args) {
    late.push(() => advanceLogStart.apply(this, args))
    return Promise.reject(new Refused('REQUEST_TIMED_OUT'))
  }
  await save(client, 3)
  await discard(client, 3)
  await t.rejects(Promise.all(late.map((deliver) => deliver())), { code: 'NOT_LEADER_OR_FOLLOWER' })
  t.strictSame(await load(client), ['0', '1', '2', '3'])
})

for (const byMs of [-day, day]) {
  test(`an application whose clock is off by ${byMs} ms gets the same period`, async (t, {
    client,
    sleep,
  }) => {
    const producer = client.producer()
    for (const offset of [1, 2]) {
      const value = encodeDescription({
        offset,
        sizeBytes: 0,
        checksum: 0,
        firstChunk: 0,
        savedAtMs: Date.now() + byMs,
      })
      await producer.send({ ...storage, key: `upload ${offset}`, value, timestamp: offset })
    }
    await sleep('58s')
    t.equal(await logStart(client), 0)
    await sleep('6s')
    t.equal(await logStart(client), 2)
  })
}

test(
  'a discard and the period outlast a failover and a move',
  async (t, { client, cluster, sleep }) => {
    const admin = client.admin()
    for (const offset of [1, 2, 3]) await save(client, offset)
    await discard(client, 3)
    const leader = (await admin.describeTopics([storage.topic]))[0]?.partitions[0]?.leader ?? 0
    await cluster.brokers[leader - 1]?.kill()
    await discard(client, 2)
    await cluster.brokers[leader - 1]?.restart()
    await admin.alterPartitionReassignments([
      { ...storage, replicas: [leader] },
      { ...carts, replicas: [(leader % 3) + 1] },
    ])
    await admin.awaitReassignments([carts, storage])
    t.strictSame([await logStart(client), await load(client)], [0, ['s1', '1', '2', '3']])
    await sleep('64s')
    t.equal(await logStart(client), 1)
  },
  3,
)

test('on a full disk, a discard works if the copy fits into the reserve', async (t, stage) => {
  const { client, cluster, sleep } = stage
  for (const offset of [1, 2]) await save(client, offset)
  await save(client, 3, 'x'.repeat(2_000_000))
  await save(client, 4)
  const full = cluster.faults.fillDisk({ freeBytes: 1_000_000 })
  await sleep('3s')
  await t.rejects(discard(client, 4), { code: 'KAFKA_STORAGE_ERROR', message: /needs 2000004 bytes/ })
  t.strictSame([await logStart(client), await offsets(client)], [0, [1, 2, 3, 4]])
  await full.undo()
  await sleep('3s')
  await discard(client, 4)
  cluster.faults.fillDisk()
  await sleep('3s')
  await discard(client, 3)
  t.strictSame(await load(client), ['s2', '2', '3'])
})

t.test('a replica that has trimmed without a commit prevents the discard, also while it is offline', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    const saved = { topic: 'orders', partition: 0, offset: 1 }
    await cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'topic', name: 'orders' }, configs),
    )
    await cluster.pass(1000)
    await cluster.withClient((client) => client.snapshots.save({ ...saved, content: 's1' }))
    const replica = scene.replica(3)
    // This is what remains of a trim on full disks when an election drops its entry.
    replica.space.accept(1, { epoch: replica.epoch, start: 1, manifest: null })
    await cluster.until(() => replica.log.start === 1)
    const refusal = () =>
      cluster.withClient((client) => client.admin().discardSnapshot(saved).catch(String), [1])
    t.match(await refusal(), /below offset 1 are deleted/)
    await cluster.stop(3)
    t.match(await refusal(), /every replica/)
  }),
)

t.test('a gap anywhere in the covered records prevents the discard, unless it is allowed', async (t) => {
  const topics = [{ name: 'carts', configs: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 500 } }]
  await simulated(
    { topics, settings: { 'log.cleaner.backoff.ms': 500 } },
    async ({ client, cluster, sleep }) => {
      for (const key of 'abbc') await client.producer().send({ ...carts, key, value: key })
      while ((await cluster.records('carts')).length > 3) await sleep(500)
      await client.admin().alterConfigs(resource, configs)
      for (const offset of [3, 4]) await save(client, offset)
      await discard(client, 4)
      await t.rejects(discard(client, 3), { code: 'POLICY_VIOLATION', message: /log has lost/ })
      await client.admin().discardSnapshot({ ...carts, offset: 3 }, { allowGaps: true })
      t.strictSame(await offsets(client), [])
    },
  )
})

t.test("the jump of a leader's clock does not end the period", (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('carts', 3, configs)
    await cluster.produce('carts', ['a'])
    await cluster.withClient((client) => save(client, 1))
    cluster.machine((await cluster.leaderNamedBy(1, storage.topic)) ?? -1).jumpClock(day)
    await cluster.pass(10_000)
    t.equal(await cluster.withClient(logStart), 0)
  }),
)
