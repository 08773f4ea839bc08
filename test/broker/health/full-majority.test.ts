// @slow starts about twenty clusters
/**
 * Tests partitions that cannot commit because their majority needs a replica whose disk is full. Checks what
 * consumers see, and that deleting records lets the partition commit again.
 */
import t from 'tap'
import type { Client, TopicMetadata } from '../../../client/client.ts'
import { groupsTopicName } from '../../../src/broker/partitions/internal-topics.ts'
import { isAheadOfManifest, uploadedEnd } from '../../../src/log/state/manifest.ts'
import { planTrim } from '../../../src/operations/trim/trim-topic.ts'
import { whole } from '../../support/whole.ts'
import { low, record, Scene } from './full-disk-scene.ts'

const orders = { topic: 'orders', partition: 0 }
const tiering = {
  settings: { 'remote.log.storage.system.enable': true, 'remote.log.manager.task.interval.ms': 500 },
}

function configure(scene: Scene, configs: Record<string, string>): Promise<unknown> {
  return scene.cluster.withClient((client) =>
    client.admin().alterConfigs({ type: 'topic', name: 'orders' }, configs),
  )
}

async function upload(scene: Scene): Promise<void> {
  await configure(scene, { 'remote.storage.enable': 'true' })
  await scene.cluster.until(() => uploadedEnd(scene.replica(3).log.manifest) === 18)
}

/** Fills the disk of broker 3, then produces 30 more records. They commit without broker 3, which falls behind. */
async function fallBehind(scene: Scene): Promise<void> {
  await scene.fill(low, 3)
  await scene.produce(30)
  await scene.cluster.until(() => scene.replica(2).highWatermark === 50)
}

async function killLeader(scene: Scene): Promise<void> {
  scene.cluster.machine(1).kill()
  await scene.cluster.until(() => scene.replica(2).isReadOnly)
}

/** The leader commits one more record, and dies before its follower has heard of the commit. */
async function killLeaderAtCommit(scene: Scene): Promise<void> {
  const { cluster } = scene
  const end = scene.replica(1).highWatermark + 1
  scene.replica(1).onChange(({ highWatermark }) => {
    if (highWatermark === end) cluster.net.isolate(cluster.machine(1).host)
  })
  await scene.tryProduce()
  await killLeader(scene)
  if (scene.replica(2).highWatermark === end) throw new Error('the follower has heard of the commit')
  cluster.net.healAll()
}

/** Resolves when the partition accepts a record again, without the test freeing disk space or restarting a broker. */
function untilAccepting(scene: Scene): Promise<void> {
  return scene.cluster.until(async () => (await scene.tryProduce()) === '')
}

/** Starts a consumer at `offset`, and collects the offsets that it receives until the client closes. */
function follow(client: Client, offset: number): { offsets: number[]; error: unknown } {
  const seen = { offsets: [] as number[], error: null as unknown }
  const consumer = client.consumer({ assignments: [{ ...orders, from: offset }] })
  const run = async (): Promise<void> => {
    for await (const one of consumer) seen.offsets.push(Number(one.offset))
  }
  run().catch((error: unknown) => (seen.error = error))
  return seen
}

t.test('a leader that cannot commit its epoch serves consumers, and rejects producers', (t) =>
  Scene.run(
    async (scene) => {
      const { cluster } = scene
      await cluster.reassign('orders', [1, 2, 3])
      await fallBehind(scene)
      await killLeader(scene)
      t.equal((await cluster.consume('orders')).length, 50)
      t.equal(await cluster.leaderNamedBy(4, 'orders'), 2, 'a broker without a replica knows the leader')
      t.match(await scene.tryProduce(), /KAFKA_STORAGE_ERROR/)
      await cluster.until(() => cluster.eventsOf(4, 'partitions.space.low').length > 0)
      t.match(cluster.eventsOf(4, 'partitions.space.low')[0]?.message, /orders-0/)
      await scene.start(1)
      await untilAccepting(scene)
    },
    { brokers: 4 },
  ),
)

t.test('a group reads and commits while the full follower has used all its space for records', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    await cluster.withClient((client) =>
      client.admin().resetOffsets('billing', { topics: ['orders'], to: 7 }),
    )
    await fallBehind(scene)
    await killLeader(scene)
    await cluster.until(() => scene.replica(3).space.state === 'stalled')
    await cluster.withClient(async (client) => {
      const offsets: number[] = []
      const consumer = client.consumer({ groupId: 'billing', topics: ['orders'], stopAtEnd: true })
      for await (const { offset } of consumer) offsets.push(Number(offset))
      await consumer.close()
      t.same([offsets[0], offsets.length], [7, 43])
      t.match(
        await client.admin().groupOffsets({ groupId: 'billing', members: [] }),
        whole([{ committed: 50 }]),
      )
    })
  }),
)

t.test('a read-only leader that may have missed a commit names no end, and resets no consumer', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    await fallBehind(scene)
    await killLeaderAtCommit(scene)
    t.match(scene.replica(2), { highWatermark: 50, log: { end: 51 } })
    await cluster.withClient(async (client) => {
      const list = (at: 'beginning' | 'end' | { timestamp: number }) =>
        client.admin({ timeoutMs: 2000 }).listOffsets([{ ...orders, at }])
      t.match(await list('beginning'), whole([{ offset: 0 }]))
      t.match(await list({ timestamp: 1 }), whole([{ offset: 0 }]))
      await t.rejects(list('end'), /OFFSET_NOT_AVAILABLE/)
      await t.rejects(list({ timestamp: Math.ceil(cluster.clock.now()) }), /OFFSET_NOT_AVAILABLE/)
      const [behind, ahead] = [follow(client, 48), follow(client, 51)]
      await cluster.pass(3000)
      t.same(behind, { offsets: [48, 49], error: null })
      t.same(ahead, { offsets: [], error: null })
      await scene.start(1)
      await untilAccepting(scene)
      await cluster.until(() => behind.offsets.includes(51) && ahead.offsets.includes(51))
      t.same(behind.offsets.slice(0, 4), [48, 49, 50, 51])
      t.equal(ahead.offsets[0], 51)
    })
  }),
)

t.test('a ready leader names its end while a record waits for disk space', (t) =>
  Scene.run(async (scene) => {
    await scene.blockRecord(2, 3)
    t.equal((await scene.cluster.consume('orders')).length, 20)
  }),
)

const remedies: Record<string, (scene: Scene) => Promise<unknown>> = {
  'retention.ms': (scene) => configure(scene, { 'retention.ms': '1000' }),
  'retention.bytes': (scene) => configure(scene, { 'retention.bytes': '50000' }),
  'a deletion of all records': (scene) => scene.deleteRecords('end'),
}

for (const [name, remedy] of Object.entries(remedies)) {
  for (const isTiered of [false, true]) {
    const kind = isTiered ? 'tiered' : 'plain'
    t.test(`${name} makes the read-only leader of a ${kind} partition ready`, (t) =>
      Scene.run(
        async (scene) => {
          if (isTiered) {
            await upload(scene)
            // Stop uploads, so that freeing space requires deleting records that are not in the object store.
            await configure(scene, { 'remote.log.copy.disable': 'true' })
          }
          await fallBehind(scene)
          await killLeaderAtCommit(scene)
          await remedy(scene)
          await untilAccepting(scene)
          t.ok(scene.replica(3).log.start >= 46)
        },
        isTiered ? tiering : {},
      ),
    )
  }
}

t.test('retention deletes the committed part of a segment whose last record waits for disk space', (t) =>
  Scene.run(async (scene) => {
    await configure(scene, { 'segment.bytes': '10000000' })
    await fallBehind(scene)
    await killLeaderAtCommit(scene)
    await configure(scene, { 'retention.ms': '1000' })
    await scene.cluster.until(() => scene.replica(2).isReady)
    await untilAccepting(scene)
    t.pass('the partition accepts records')
  }),
)

t.test('retention frees disks on which not even a control log can grow', (t) =>
  Scene.run(async (scene) => {
    await scene.fill(0, 1, 2, 3)
    await configure(scene, { 'retention.ms': '1000' })
    await untilAccepting(scene)
    t.ok(scene.replica(3).log.start >= 20)
  }),
)

t.test('a ready leader spares its only remaining follower the records that are being deleted', (t) =>
  Scene.run(async (scene) => {
    await fallBehind(scene)
    scene.cluster.machine(2).kill()
    await scene.cluster.until(() => scene.replica(3).space.state === 'stalled')
    await scene.deleteRecords(50)
    await untilAccepting(scene)
    t.equal(scene.replica(3).log.start, 50)
  }),
)

t.test('local retention frees a full majority of a tiered partition, and loses no record', (t) =>
  Scene.run(async (scene) => {
    await upload(scene)
    await scene.blockRecord(2, 3)
    await configure(scene, { 'local.retention.bytes': '0' })
    await untilAccepting(scene)
    t.match((await scene.cluster.consume('orders')).slice(0, 20), whole(Array(20).fill(record)))
    t.equal(scene.replica(1).log.manifest.start, 0)
  }, tiering),
)

t.test('a tiered replica that has deleted ahead of a lost control entry makes the others follow', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    await upload(scene)
    await configure(scene, { 'remote.log.copy.disable': 'true' })
    await scene.blockRecord(2, 3)
    await scene.blockRecord(1)
    cluster.net.isolate(cluster.machine(1).host)
    await t.rejects(scene.replica(1).advanceLogStart(20))
    t.ok(isAheadOfManifest(scene.replica(1).log))
    t.equal(scene.broker(1).partition(scene.topicId, 0)?.start, 20)
    cluster.machine(1).kill()
    cluster.net.healAll()
    for (const id of cluster.ids) cluster.machine(id).fillDisk(null)
    await scene.produce(1)
    t.equal(scene.replica(2).log.manifest.start, 0, 'the control entry is lost')
    await scene.start(1)
    await cluster.until(() => scene.leader === 1)
    await cluster.until(() => cluster.ids.every((id) => scene.replica(id).log.manifest.start === 20))
    t.match((await cluster.consume('orders'))[0], /^20 /)
  }, tiering),
)

t.test('a coordinator that cannot commit its epoch returns no offset until retention has freed space', (t) =>
  Scene.run(
    async (scene) => {
      const { cluster } = scene
      // The long group name makes each offset commit large.
      const group = 'g'.repeat(12_000)
      const commit = (offset: number) =>
        cluster.withClient((client) => client.admin().resetOffsets(group, { topics: ['orders'], to: offset }))
      const committed = () =>
        cluster.withClient((client) =>
          client.admin({ timeoutMs: 3000 }).groupOffsets({ groupId: group, members: [] }),
        )
      await commit(0)
      await cluster.reassign(groupsTopicName, [1, 2, 3])
      const topicId = scene.broker(2).image.topics.byName(groupsTopicName)?.id ?? ''
      await cluster.until(() => scene.broker(1).partition(topicId, 0)?.isReady === true)
      await scene.fill(0, 3)
      for (let offset = 1; offset <= 20; offset++) await commit(offset)
      cluster.machine(1).kill()
      await cluster.until(() => scene.broker(2).partition(topicId, 0)?.replica.isReadOnly === true)
      await t.rejects(committed(), /COORDINATOR/)
      t.equal((await cluster.consume('orders')).length, 20, 'a consumer without a group is served')
      await configure(scene, { 'retention.ms': '1000' })
      await cluster.until(() => scene.broker(2).partition(topicId, 0)?.isReady === true)
      t.match(await committed(), whole([{ committed: 20 }]))
    },
    { settings: { 'offsets.topic.num.partitions': 1 } },
  ),
)

t.test('`topic empty` plans to delete what a read-only leader knows to be committed', (t) =>
  Scene.run(async (scene) => {
    await fallBehind(scene)
    await killLeaderAtCommit(scene)
    const { trims } = await scene.cluster.withClient(async (client) => {
      const [topic] = await client.admin().describeTopics(['orders'])
      return await planTrim(client.admin(), topic as TopicMetadata, { before: 'end' })
    })
    t.match(trims, whole([{ ...orders, from: 0, to: 50, end: 50 }]))
  }),
)
