// @slow a dozen simulated clusters
/** Every kind of reader, across the boundary between the object store and the local log. */
import t from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { Partition } from '../../src/broker/partitions/partition.ts'
import { rackAwareSelector } from '../../src/config/table.ts'
import { emptyManifest, uploadedEnd } from '../../src/log/state/manifest.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../src/protocol/apis/offset-for-leader-epoch.ts'
import { restoreManifest } from '../../src/replica/restore-manifest.ts'
import { batchOf, startHandlers } from '../handlers/fixture.ts'
import { SessionClient } from '../handlers/records/session-client.ts'
import { Client } from '../server/fixture.ts'
import { hostOf, port } from '../support/machine.ts'
import { NodeClient } from '../support/node.ts'
import { type SimulatedCluster, values } from '../support/simulated-cluster.ts'
import { whole } from '../support/whole.ts'
import { perSegment, TieredCluster } from './upload/fixture.ts'

const single = { brokers: 1 }
const withTransactions = { ...single, settings: { 'transaction.state.log.num.partitions': 1 } }

async function connect(cluster: SimulatedCluster, id = 1): Promise<NodeClient> {
  return new NodeClient(
    new Client(await cluster.net.at('raw').connect({ host: hostOf(id), port, timeoutMs: 1000 })),
  )
}

const sessionOn = (client: NodeClient) =>
  new SessionClient((api, request, version) => client.ask(api, request, version))

/** Resolves with the offset and its epoch, or with the name of the error. */
async function listOffset(client: NodeClient, timestamp: number, { topic = 'orders', timeoutMs = 0 } = {}) {
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }]
  const response = await client.ask(ListOffsets, { replicaId: -1, topics, timeoutMs }, 11)
  const row = response.topics[0]?.partitions[0]
  return row?.errorCode === 0 ? [row.offset, row.leaderEpoch] : errorName(row?.errorCode ?? -1)
}

async function untilEvicted(tier: TieredCluster, offset: number): Promise<void> {
  await tier.cluster.until(() => tier.leaderId > 0 && tier.leader.localStart >= offset)
}

/** Fills four segments, waits until they are only in the store, and returns the local start. */
async function fillRemote(tier: TieredCluster): Promise<number> {
  await tier.produce(4 * perSegment + 1)
  await untilEvicted(tier, 4 * perSegment)
  await tier.settle()
  return tier.leader.localStart
}

/** Writes committed and aborted transactions that span segments. Returns the committed records. */
async function writeTransactions(cluster: SimulatedCluster, topic: string): Promise<string[]> {
  return await cluster.withClient(async (client) => {
    const producer = client.producer({ transactionalId: 'shop' })
    const committed: string[] = []
    for (const [round, count] of [1, 1, 7, 2, 1, 5, 8].entries()) {
      const transaction = producer.transaction()
      const isCommit = round % 2 === 1
      for (const value of values(isCommit ? `committed${round}` : 'aborted', count)) {
        const { offset } = await transaction.send({ topic, key: value, value })
        if (isCommit) committed.push(`${offset} ${value}`)
      }
      await (isCommit ? transaction.commit() : transaction.abort())
    }
    return committed
  })
}

async function shareConsume(cluster: SimulatedCluster, count: number, isolation = 'read_uncommitted') {
  return await cluster.withClient(async (client) => {
    await client
      .admin()
      .alterConfigs({ type: 'group', name: 'workers' }, { 'share.isolation.level': isolation })
    const received: string[] = []
    const worker = client.shareConsumer({
      groupId: 'workers',
      discardFailed: true,
      topics: ['orders'],
      from: 'beginning',
    })
    const running = worker.run(({ offset, value }) => void received.push(`${offset} ${value}`))
    await cluster.until(() => received.length >= count)
    await cluster.pass(1000)
    await worker.close()
    await running
    return received
  })
}

t.test('consumers read one log, through indexes, DeleteRecords, failovers and old epochs', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    const [first, firstEpoch] = [tier.leaderId, tier.leader.replica.epoch]
    await tier.produce(10)
    await cluster.stop(first)
    await tier.produce(30)
    await untilEvicted(tier, 36)
    await tier.start(first)
    await tier.deleteRecords(2)
    await tier.settle()
    t.ok(tier.manifest.entries.some(({ kind }) => kind === 'index'))
    t.strictSame(await cluster.consume('orders'), tier.sent.slice(2))

    const client = await connect(cluster, tier.leaderId)
    t.equal(await client.fetch('orders', { offset: 1 }), 'OFFSET_OUT_OF_RANGE')
    t.strictSame(await listOffset(client, -2), [2, firstEpoch])
    const asked = [{ topic: 'orders', partitions: [{ partition: 0, leaderEpoch: firstEpoch }] }]
    const { topics } = await client.ask(OffsetForLeaderEpoch, { replicaId: -1, topics: asked })
    t.match(topics[0]?.partitions[0], { leaderEpoch: firstEpoch, endOffset: 10 })
    const divergenceAt = async (fetchOffset: number) => {
      const partitions = [{ partition: 0, fetchOffset, lastFetchedEpoch: firstEpoch, partitionMaxBytes: 1 }]
      const request = {
        maxWaitMs: 500,
        minBytes: 1,
        topics: [{ topic: 'orders', partitions }],
        forgottenTopicsData: [],
      }
      const row = (await client.ask(Fetch, request, 12)).responses[0]?.partitions[0]
      return [row?.errorCode, row?.divergingEpoch.endOffset]
    }
    t.strictSame(
      [await divergenceAt(10), await divergenceAt(11)],
      [
        [0, -1],
        [0, 10],
      ],
    )
  }),
)

t.test('read_committed consumers and share groups skip aborted transactions in both tiers', (t) =>
  TieredCluster.run(withTransactions, async (tier, cluster) => {
    const committed = await writeTransactions(cluster, 'orders')
    await untilEvicted(tier, 25)
    tier.setFaults({ latencyMs: 50 })
    t.strictSame(await shareConsume(cluster, committed.length, 'read_committed'), committed)
    t.strictSame(await cluster.consume('orders'), committed)
    const aborted = await tier.leader.abortedTransactions(2, tier.leader.highWatermark)
    t.strictSame(
      aborted.map(({ firstOffset }) => firstOffset),
      [4, 15, 23],
    )
  }),
)

t.test('ListOffsets knows both tiers, also exactly at the boundary', (t) =>
  TieredCluster.run(single, async (tier, cluster) => {
    const client = await connect(cluster)
    await cluster.createTopic('plain', 1)
    const offsets = (timestamps: number[], topic = 'orders') =>
      Promise.all(timestamps.map(async (timestamp) => (await listOffset(client, timestamp, { topic }))[0]))
    t.strictSame(await offsets([-2, -4, -5, -6]), [0, 0, -1, 0])
    t.strictSame(await offsets([-2, -4, -5, -6], 'plain'), [0, 0, -1, -1])
    const baseMs = Math.floor(cluster.clock.now())
    const produce = (ms: number) => client.produce('orders', ['x'.repeat(200)], { timestamp: baseMs + ms })
    for (let i = 0; i < 10; i++) await produce(10 * i)
    await untilEvicted(tier, 9)
    t.strictSame(await offsets([-1, -2, -3, -4, -5, -6]), [10, 0, 9, 9, 8, 9])
    t.strictSame(await offsets([0, 1, 79, 80, 81, 90, 91].map((ms) => baseMs + ms)), [0, 1, 8, 8, 9, 9, -1])
    for (const ms of [500, 500, 1, 1, 1, 500]) await produce(ms)
    await untilEvicted(tier, 15)
    t.strictSame(
      await listOffset(client, -3),
      [10, tier.leader.replica.epoch],
      'the first of equal timestamps',
    )
    await tier.deleteRecords(4)
    t.strictSame(await offsets([-2, baseMs]), [4, 4])
    await cluster.pass(40_000)
    tier.setFaults({ state: 'hanging' })
    t.equal(await listOffset(client, baseMs, { timeoutMs: 300 }), 'REQUEST_TIMED_OUT')
  }),
)

t.test('a slow store delays neither local records nor a fetch beyond its wait', (t) =>
  TieredCluster.run(single, async (tier, cluster) => {
    await fillRemote(tier)
    await cluster.createTopic('local', 1)
    await cluster.produce('local', ['near'])
    tier.setFaults({ latencyMs: 4000 })
    const session = sessionOn(await connect(cluster))
    const timed = async (offsets: Record<string, number>, maxWaitMs: number, minBytes = 1) => {
      const beforeMs = cluster.clock.monotonic()
      const lines = await session.fetch(offsets, { maxWaitMs, minBytes })
      return [lines, Math.round((cluster.clock.monotonic() - beforeMs) / 500) * 500]
    }
    t.strictSame(await timed({ 'orders-0': 0, 'local-0': 0 }, 60_000), [
      ['orders-0 0/13/13', 'local-0 0/1/1 near'],
      0,
    ])
    t.strictSame(await timed({ 'local-0': 1 }, 0), [[], 0])
    t.strictSame(await timed({}, 500), [[], 500])
    const [lines, waitedMs] = await timed({}, 60_000, 0)
    t.match(lines, whole([/^orders-0 0\/13\/13 v0-0/]))
    t.ok(Number(waitedMs) < 12_000, 'the download that the first fetch began wakes the last one')
  }),
)

t.test('a follower serves remote records to the consumers in its rack', (t) =>
  TieredCluster.run({ settings: { 'replica.selector.class': rackAwareSelector } }, async (tier, cluster) => {
    await fillRemote(tier)
    const follower = (tier.leaderId % 3) + 1
    await cluster.stop(follower)
    await tier.startWith(follower, { 'broker.rack': 'near' })
    await cluster.untilInSync()
    tier.storeOf(tier.leaderId).faults.state = 'down'
    const records = await cluster.withClient(async (client) => {
      const read: string[] = []
      const consumer = client.consumer({
        topics: ['orders'],
        from: 'beginning',
        stopAtEnd: true,
        rack: 'near',
      })
      for await (const { offset, value } of consumer) read.push(`${offset} ${value}`)
      return read
    })
    t.strictSame(records, tier.sent)
  }),
)

t.test('a missing object fails its consumers, and touches nothing else', (t) =>
  TieredCluster.run(single, async (tier, cluster) => {
    await fillRemote(tier)
    await tier.produce(perSegment)
    await untilEvicted(tier, 5 * perSegment)
    const lost = (await tier.objectsOf(tier.manifest)).findLast(({ kind }) => kind === 'records')
    tier.store.objects.delete(lost?.key ?? '')
    const intact = tier.sent.slice(0, lost?.baseOffset)
    const received: string[] = []
    const slowly = cluster.withClient(async (client) => {
      for await (const { offset, value } of client.consumer({ topics: ['orders'], from: 'beginning' })) {
        received.push(`${offset} ${value}`)
        await cluster.pass(200)
      }
    })
    await t.rejects(slowly, { code: 'CORRUPT_MESSAGE', retriable: false })
    t.strictSame(received, intact, 'the records before it are delivered first')
    t.strictSame(await shareConsume(cluster, intact.length), intact, 'a share group stops before it')
    t.match(cluster.eventsOf(1, 'remote.object.damaged'), whole([{ level: 'error', partition: 'orders-0' }]))
    t.ok(Number(cluster.machine(1).broker?.figures().remote?.damagedReads) > 0)
    cluster.assertNoAlarm(t)
    await tier.produce(1)
    await tier.deleteRecords(lost?.endOffset ?? 0)
    t.strictSame(await cluster.consume('orders'), tier.sent.slice(lost?.endOffset))
  }),
)

t.test('consumers wait out an outage of the store', (t) =>
  TieredCluster.run(single, async (tier, cluster) => {
    const localStart = await fillRemote(tier)
    tier.setFaults({ state: 'down' })
    const client = await connect(cluster)
    t.equal(await client.fetch('orders', { maxWaitMs: 5000 }), 'KAFKA_STORAGE_ERROR')
    t.match(await client.fetch('orders', { offset: localStart }), { nextOffset: localStart + 1 })
    const reading = Promise.all([cluster.consume('orders'), shareConsume(cluster, tier.sent.length)])
    await cluster.pass(5000)
    tier.setFaults({ state: 'up' })
    t.strictSame(await reading, [tier.sent, tier.sent])
    t.equal(cluster.eventsOf(1, 'remote.read.failed').length, 1)
  }),
)

t.test('a broker without a store says so, and does not report an offset out of range', async (t) => {
  const { replicas, ask } = startHandlers()
  const range = { kind: 'records', key: 'k', baseOffset: 0, endOffset: 2, bytes: 9, objectBytes: 99 } as const
  const entries = [{ ...range, lastAppendMs: 0, maxTimestamp: 0 }]
  replicas[0].propose(batchOf(['a', 'b']))
  replicas[0].commit()
  Object.assign(replicas[0], { start: 2, manifest: { ...emptyManifest, revision: 1, entries } })
  const session = new SessionClient((api, request, version) => ask(api, version, request))
  t.strictSame(await session.fetch({ 'events-0': 0 }), ['events-0 KAFKA_STORAGE_ERROR'])
})

t.test('a read continues remotely when its records are evicted meanwhile', (t) =>
  TieredCluster.run(
    { ...withTransactions, configs: { 'local.retention.bytes': '-2' } },
    async (tier, cluster) => {
      const committed = await writeTransactions(cluster, 'orders')
      await tier.settle()
      const { readLocal } = Partition.prototype
      t.teardown(() => void Object.assign(Partition.prototype, { readLocal }))
      let isEvicting: Promise<void> | undefined
      const evict = async () => {
        await tier.alter({ 'local.retention.bytes': '1' })
        await untilEvicted(tier, 25)
      }
      Partition.prototype.readLocal = async function (offset, limits) {
        isEvicting ??= evict()
        await isEvicting
        return await readLocal.call(this, offset, limits)
      }
      const direct = tier.leader.read(0, { maxBytes: 1, minOne: true, boundOffset: 10 })
      const session = sessionOn(await connect(cluster))
      t.strictSame(await session.fetch({ 'orders-0': 0 }, { isolationLevel: 1 }), ['orders-0 0/32/32'])
      t.match(await direct, { nextOffset: 1 })
      t.strictSame(await cluster.consume('orders'), committed)
    },
  ),
)

t.test(
  'in a restored topic, a transaction that the old one aborted hides nothing new of the same producer id',
  (t) =>
    TieredCluster.run(withTransactions, async (tier, cluster) => {
      const committed = await writeTransactions(cluster, 'orders')
      await tier.settle()
      const { manifest } = tier
      const end = uploadedEnd(manifest)
      t.ok(end > 23 && end < 32, 'the marker of the last aborted transaction is not uploaded')
      const directory = await cluster.createTopic('restored', 1, { 'remote.storage.enable': 'true' })
      const { replica } = tier.broker(1).partition(directory.slice('partitions/'.length, -2), 0) as Partition
      await cluster.until(() =>
        restoreManifest(replica, manifest).then(
          () => true,
          () => false,
        ),
      )
      await cluster.withClient(async (client) => {
        const transaction = client.producer({ transactionalId: 'shop' }).transaction()
        await transaction.send({ topic: 'restored', value: 'new' })
        await transaction.commit()
      })
      await cluster.pass(500)
      t.strictSame(await cluster.consume('restored'), [...committed, `${end} new`])
      const [, epoch] = await listOffset(await connect(cluster), -2, { topic: 'restored' })
      t.ok(Number(epoch) < replica.epoch && replica.log.epochEnd(Number(epoch)).endOffset === end)
    }),
)

t.test('a consumer restores a snapshot, and continues with remote records', (t) =>
  TieredCluster.run(
    { ...single, configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } },
    async (tier, cluster) => {
      await fillRemote(tier)
      const seen = await cluster.withClient(async ({ snapshots }) => {
        await snapshots.save({ topic: 'orders', partition: 0, offset: 4, content: Buffer.from('state') })
        const read: string[] = []
        const restore = ({ offset }: { offset: number }) => void read.push(`snapshot at ${offset}`)
        for await (const { offset, value } of await snapshots.consumer({
          topics: ['orders'],
          stopAtEnd: true,
          restore,
        }))
          read.push(`${offset} ${value}`)
        return read
      })
      t.strictSame(seen, ['snapshot at 4', ...tier.sent.slice(4)])
    },
  ),
)

t.test('local jobs pass a due job that waits for the object store', (t) =>
  TieredCluster.run(
    { ...single, configs: { 'local.retention.ms': '0', 'local.retention.bytes': '-1' } },
    (tier, cluster) =>
      cluster.withClient(async (client) => {
        const handled: string[] = []
        const producer = client.producer()
        const worker = client.shareConsumer({
          groupId: 'workers',
          discardFailed: true,
          topics: ['orders'],
          from: 'beginning',
        })
        void worker.run(({ value }) => void handled.push(String(value)))
        await cluster.pass(3000)
        await producer.send({ topic: 'orders', value: 'delayed', delayMs: 20_000 })
        await cluster.until(() => tier.leader.localStart === 1)
        tier.setFaults({ state: 'down' })
        await cluster.pass(21_000)
        await producer.send({ topic: 'orders', value: 'ready' })
        await cluster.pass(5000)
        t.strictSame(handled, ['ready'])
        tier.setFaults({ state: 'up' })
        await cluster.until(() => handled.includes('delayed'))
      }),
  ),
)
