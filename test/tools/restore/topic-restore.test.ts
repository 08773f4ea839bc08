// @slow starts a dozen clusters, and waits for elections
/** Restoring a topic from the object store into a different cluster. */
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { objectKey, partitionPrefix } from '../../../src/log/state/object-key.ts'
import { restoreSourceConfig } from '../../../src/protocol/apis/restore-partitions.ts'
import { stamp } from '../../../src/records/batch.ts'
import { copyKey, encodeCopy } from '../../../src/remote/manifest-copy.ts'
import { buildRecordsObject } from '../../../src/remote/object-format.ts'
import type { ClusterOptions } from '../../../src/testkit/embedded/embedded.ts'
import type { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import { batchOf } from '../../handlers/fixture.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { boundsOf, consume, logger, run, send, values } from '../backup/site.ts'
import { commandsFor } from '../cli/executable.ts'
import { newStore, objectsOf, tiered, untilUploaded, withStore } from '../tiered-site.ts'

const uuid = (n: number): string => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`

interface Planted {
  readonly clusterId?: string
  /** The cluster that has uploaded the object, if the topic was restored from there. */
  readonly ownerId?: string
  readonly topicId?: string
  readonly topicName?: string
  readonly index?: number
  readonly partitions?: number
  readonly offset?: number
  readonly epoch?: number
  readonly value?: string
  readonly ageMs?: number
}

/** Stores what a cluster leaves of a partition with one record, whose value is its cluster id. Returns the copy's key. */
function plant(store: SimObjectStore, planted: Planted = {}): string {
  const { clusterId = 'old', topicId = uuid(1), topicName = 'orders', index = 0, partitions = 1 } = planted
  const { offset = 0, epoch = 1 } = planted
  const batch = batchOf([planted.value ?? clusterId])
  stamp(batch, 0, { baseOffset: offset, leaderEpoch: epoch })
  const built = buildRecordsObject({
    topicId,
    index,
    batches: [batch],
    aborted: [],
    lastAppendMs: Date.now() - (planted.ageMs ?? 0),
  })
  const name = { kind: 'records', baseOffset: offset, epoch, id: 'a' } as const
  const key = objectKey(partitionPrefix(planted.ownerId ?? clusterId, topicId, index), name)
  store.objects.set(key, Buffer.concat(built.content))
  const manifest = { start: offset, entries: [{ ...built.range, key }], epochs: [{ epoch, offset }] }
  const copy = { clusterId, topicId, index, topicName, partitions, configs: tiered, manifest }
  const content = encodeCopy(copy)
  const stored = copyKey(copy, { epoch, revision: 1, start: offset, sequence: 0 }, content)
  store.objects.set(stored, content)
  return stored
}

async function start(t: Test, options: ClusterOptions = {}) {
  const store = newStore()
  const site = await run(t, withStore(store, options))
  return { store, site, admin: site.client.admin() }
}

t.test(
  'a topic returns with its offsets, partitions and configs, and aborted records stay hidden',
  async (t) => {
    const { store, site: old, admin: oldAdmin } = await start(t)
    const configs = { ...tiered, 'max.message.bytes': '5000' }
    await oldAdmin.createTopics([{ name: 'orders', partitions: 3, configs }])
    await send(old, 'orders', values('a', 4))
    const producer = old.client.producer({ transactionalId: 'tx' })
    const aborted = producer.transaction(async (transaction) => {
      await transaction.send({ topic: 'orders', partition: 0, key: 'aborted', value: 'x' })
      throw new Error('abort')
    })
    await t.rejects(aborted, /abort/)
    await send(old, 'orders', values('b', 10))
    await send(old, 'orders', values('c', 7), 2)
    await oldAdmin.deleteRecords([{ topic: 'orders', partition: 0, before: 2 }])
    await send(old, 'orders', values('d', 3))
    const ends = [await untilUploaded(old, store, 'orders'), 0, await untilUploaded(old, store, 'orders', 2)]
    const uploaded = (await consume(old, 'orders')).filter((text) => {
      const [partition = 0, offset = 0] = text.split(/[@ ]/).map(Number)
      return offset < (ends[partition] ?? 0)
    })
    t.strictSame(await oldAdmin.listRemoteTopics(), [], 'a cluster does not list its own topics')
    await old.cluster.stop()
    const before = objectsOf(store, old.cluster.clusterId)

    const site = await run(t, withStore(store))
    const admin = site.client.admin()
    const extents = [
      { logStart: 2, endOffset: ends[0] },
      { endOffset: 0 },
      { logStart: 0, endOffset: ends[2] },
    ]
    t.match(
      await admin.listRemoteTopics(),
      whole([{ name: 'orders', clusterId: old.cluster.clusterId, partitions: extents }]),
    )
    t.match(await admin.restoreTopic('orders'), whole({ name: 'orders', partitions: extents }))
    const own = (await admin.describeConfigs({ type: 'topic', name: 'orders' })).filter(
      ({ source }) => source === 'topic',
    )
    t.strictSame(Object.fromEntries(own.map(({ name, value }) => [name, value])), configs)
    await site.cluster.brokers[0]?.restart()
    t.strictSame(await consume(site, 'orders'), uploaded)
    t.notMatch(uploaded.join(), /aborted/)

    await send(site, 'orders', values('e', 7))
    await send(site, 'orders', ['first'], 1)
    t.strictSame(await boundsOf(site, 'orders'), [2, (ends[0] ?? 0) + 7])
    t.strictSame(await boundsOf(site, 'orders', 1), [0, 1])
    const end = await untilUploaded(site, store, 'orders')

    const third = await run(t, withStore(store))
    await third.client.admin().restoreTopic('orders', { clusterId: site.cluster.clusterId, as: 'copy' })
    t.strictSame(await boundsOf(third, 'copy'), [2, end], 'a restored topic can be restored')
    const expected = (await consume(site, 'orders'))
      .filter((text) => text.startsWith('0@'))
      .slice(0, -(7 + (ends[0] ?? 0) - end))
    t.strictSame(
      (await consume(third, 'copy')).filter((text) => text.startsWith('0@')),
      expected,
    )

    const ownLogs = () =>
      [...objectsOf(store, site.cluster.clusterId).keys()].filter((key) => key.endsWith('.log'))
    await admin.deleteRecords([{ topic: 'orders', partition: 0, before: (ends[0] ?? 0) + 7 }])
    await until('the new uploads are deleted', () => ownLogs().length === 0)
    await admin.deleteTopics(['orders'])
    await until('the topic is deleted', () => objectsOf(store, site.cluster.clusterId).size === 0)
    t.strictSame(objectsOf(store, old.cluster.clusterId), before, 'nothing has changed under the old prefix')
  },
)

t.test('offsets above 2^32 and high leader epochs survive a failover', async (t) => {
  const { store, site, admin } = await start(t, { nodes: 3 })
  const offset = 2 ** 33 + 5
  plant(store, { offset, epoch: 500 })
  await admin.restoreTopic('orders', { replicationFactor: 3, configs: { 'retention.bytes': '1000000' } })
  await send(site, 'orders', ['next'])
  const [{ leader = 0, leaderEpoch = 0 } = {}] = (await admin.describeTopics(['orders']))[0]?.partitions ?? []
  t.ok(leaderEpoch > 500, 'the epoch is above that of the records')
  await site.cluster.brokers.find(({ nodeId }) => nodeId === leader)?.stop()
  t.strictSame(await consume(site, 'orders'), [`0@${offset} =old`, `0@${offset + 1} next=next`])
  t.match(
    await admin.describeConfigs({ type: 'topic', name: 'orders' }, ['retention.bytes']),
    whole([{ value: '1000000' }]),
  )
})

t.test(
  'clients wait during an interrupted restore, which a second call completes with a new leader',
  async (t) => {
    const { store, site, admin } = await start(t, { nodes: 3 })
    for (const index of [0, 1]) plant(store, { index, partitions: 2, offset: 100 })
    const interrupt = new AbortController()
    const get = store.get.bind(store)
    let copyReads = 0
    // The listing reads three copies. Partition 1 then fails, until the caller has given up.
    store.get = (key, into, position) => {
      if (++copyReads <= 3 || !key.includes('/1/') || interrupt.signal.aborted)
        return get(key, into, position)
      if (copyReads > 6) interrupt.abort()
      return get('missing', into, position)
    }
    const interrupted = site.client
      .admin({ signal: interrupt.signal })
      .restoreTopic('orders', { replicationFactor: 3 })
    await t.rejects(interrupted, { code: 'ABORTED' })
    const sent = site.client.producer().send({ topic: 'orders', partition: 1, value: 'early' })
    const consumed = consume(site, 'orders')
    await t.rejects(
      site.client.admin({ timeoutMs: 100 }).listOffsets([{ topic: 'orders', partition: 1, at: 'end' }]),
    )
    await t.rejects(admin.describeRetention([{ topic: 'orders', partition: 1 }]), /is being restored/)
    await t.rejects(admin.restoreTopic('orders', { replicationFactor: 1 }), /has replication factor 3/)

    const leader = (await admin.describeTopics(['orders']))[0]?.partitions[1]?.leader
    await site.cluster.brokers.find(({ nodeId }) => nodeId === leader)?.stop()
    t.match(
      await admin.restoreTopic('orders'),
      whole({ partitions: [{ endOffset: 101 }, { endOffset: 101 }] }),
    )
    t.match(await sent, { offset: 101 })
    t.strictSame((await consumed).slice(0, 2), ['0@100 =old', '1@100 =old'])
    await t.rejects(admin.restoreTopic('orders'), {
      code: 'TOPIC_ALREADY_EXISTS',
      message: /it exists: restore under a different name/,
    })
  },
)

t.test('one of several topics with the same name is chosen by its ids', async (t) => {
  const { store, site, admin } = await start(t)
  plant(store, { clusterId: 'east' })
  plant(store, { clusterId: 'west' })
  plant(store, { clusterId: 'west', topicId: uuid(2), offset: 7 })
  await t.rejects(admin.restoreTopic('orders'), /holds 3 topics named orders.*of cluster east/)
  await t.rejects(admin.restoreTopic('orders', { clusterId: 'north' }), /holds it only with id/)
  await t.rejects(admin.restoreTopic('other'), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await admin.restoreTopic('orders', { clusterId: 'east' })
  await admin.restoreTopic('orders', { topicId: uuid(2), as: 'west' })
  t.strictSame([await consume(site, 'orders'), await consume(site, 'west')], [['0@0 =east'], ['0@7 =west']])
})

t.test('the longest history is restored, unless the operator chooses a different one', async (t) => {
  const { store, site, admin } = await start(t)
  for (const [index, epoch, offset] of [
    [0, 1, 28],
    [0, 4, 5],
    [1, 2, 3],
    [1, 7, 9],
    [2, 1, 0],
  ] as const)
    plant(store, { partitions: 3, index, epoch, offset })
  const restore = (...words: string[]) =>
    commandsFor(site.cluster.bootstrap.join()).run('topic', 'restore', 'orders', ...words)
  t.match((await restore('--list')).stdout, /HISTORY.*\n +0 +1 +28-29 .* yes\n +0 +4 +5-6 .* no\n/)
  t.match(await restore(), { code: 0, stderr: /several histories, and the longest was restored/ })
  t.strictSame(await consume(site, 'orders'), ['0@28 =old', '1@9 =old', '2@0 =old'])
  await admin.restoreTopic('orders', { as: 'latest', history: 'latest' })
  t.strictSame(await consume(site, 'latest'), ['0@5 =old', '1@9 =old', '2@0 =old'])
  t.match(await restore('--as', 'named', '--history', '0=4', '--history', '1=2'), { code: 0 })
  t.strictSame(await consume(site, 'named'), ['0@5 =old', '1@3 =old', '2@0 =old'])

  await t.rejects(restore('--history', 'latest', '--history', '0=4'), /exit 2: .*Give either/)
  await t.rejects(
    admin.restoreTopic('orders', { history: { 0: 2 } }),
    /offers no history 2.*id 1, offsets 28-29/,
  )
  await t.rejects(admin.restoreTopic('orders', { history: { 3: 1 } }), /names partition 3/)
  await t.rejects(admin.restoreTopic('orders', { history: 'newest' as 'latest' }), /history must be/)
  await admin.createTopics([
    { name: 'interrupted', configs: { ...tiered, [restoreSourceConfig]: `old/${uuid(1)}` } },
  ])
  await t.rejects(admin.restoreTopic('orders', { as: 'interrupted' }), /different histories: delete it/)
})

t.test('there is no default if a history has skipped offsets, or is damaged', async (t) => {
  const { store, site, admin } = await start(t)
  const key = plant(store, { value: 'more records' })
  plant(store, { epoch: 2, offset: 1000 })
  await t.rejects(admin.restoreTopic('orders'), /not clear which history of partition 0/)
  store.objects.get(key)?.fill(0, 10, 20)
  await t.rejects(admin.restoreTopic('orders', { skipDamaged: true }), /not clear.*id 1, damaged/)
  await admin.restoreTopic('orders', { history: 'latest' })
  t.strictSame(await consume(site, 'orders'), ['0@1000 =old'])
})

t.test('a damaged manifest stops the restore before it begins, unless it is skipped', async (t) => {
  const { store, site, admin } = await start(t)
  const key = plant(store, { partitions: 2 })
  plant(store, { index: 1, partitions: 2 })
  store.objects.get(key)?.fill(0, 10, 20)
  const moved = plant(store, { topicId: uuid(2) })
  store.objects.set(moved.replace(uuid(2), uuid(3)), store.objects.get(moved) as Buffer)
  store.objects.delete(moved)
  t.match(
    await admin.listRemoteTopics(),
    whole([
      { name: null, partitions: [{ damage: /describes a different partition/ }] },
      { name: 'orders', partitions: [{ damage: /fails its checksum/ }, { damage: null }] },
    ]),
  )
  await t.rejects(admin.restoreTopic('orders'), /orders-0.*\.json is damaged/)
  t.strictSame(await admin.listTopics(), [])
  await admin.restoreTopic('orders', { skipDamaged: true })
  t.strictSame(await consume(site, 'orders'), ['1@0 =old'])
})

t.test('a listing has every topic once, over several pages and clusters', async (t) => {
  const { store, admin } = await start(t)
  const expected: string[] = []
  for (const clusterId of ['a', 'a-b', 'b']) {
    for (let n = 0; n < 130; n++) {
      const topic = { clusterId, topicId: uuid(n), topicName: `topic-${n}`, partitions: 3 }
      for (const index of [0, 1, 2]) plant(store, { ...topic, index })
      expected.push(`${clusterId} topic-${n} 3`)
    }
  }
  const listed = await admin.listRemoteTopics()
  t.strictSame(
    listed.map(({ clusterId, name, partitions }) => `${clusterId} ${name} ${partitions.length}`).sort(),
    expected.sort(),
  )
  t.equal((await admin.listRemoteTopics({ name: 'topic-129' })).length, 3)
})

t.test('a missing or refusing store, and a source that is no topic, are named', async (t) => {
  const plain = await run(t)
  await t.rejects(plain.client.admin().listRemoteTopics(), /has no object store/)
  const { store, admin } = await start(t)
  const configs = { ...tiered, [restoreSourceConfig]: `../${uuid(1)}` }
  await t.rejects(admin.createTopics([{ name: 'orders', configs }]), /CLUSTER-ID\/TOPIC-ID/)
  store.faults.state = 'refusing'
  await t.rejects(admin.listRemoteTopics(), { code: 'INVALID_CONFIG' })
})

t.test('a topic does not return to a cluster that owns some of its objects', async (t) => {
  const { store, site, admin } = await start(t)
  plant(store, { ownerId: site.cluster.clusterId })
  await t.rejects(admin.restoreTopic('orders'), /refers to objects of this cluster/)
})

t.test('a restore needs ClusterAction, and Read on the old name', async (t) => {
  const store = newStore()
  plant(store, { topicName: 'secret' })
  plant(store, { topicId: uuid(2), topicName: 'open' })
  const security = {
    users: { root: 'root', ann: 'ann', bob: 'bob' },
    mechanisms: ['PLAIN'],
    acls: [
      { user: '*', allow: ['All'], topic: '*' },
      { user: 'ann', allow: ['ClusterAction'], cluster: true },
      { user: 'ann', deny: ['Read'], topic: 'secret' },
    ],
  } as const
  const { cluster } = await run(t, withStore(store, { security }))
  await using ann = new Client({ ...cluster.clientConfig('lograft', { user: 'ann' }), logger })
  await using bob = new Client({ ...cluster.clientConfig('lograft', { user: 'bob' }), logger })
  await t.rejects(bob.admin().restoreTopic('open'), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
  t.strictSame(
    (await ann.admin().listRemoteTopics()).map(({ name }) => name),
    ['open'],
  )
  await t.rejects(ann.admin().restoreTopic('secret', { as: 'mine' }), /you may not read it/)

  // The topic is renamed between the listing and the restore, so that only the leader's check remains.
  const get = store.get.bind(store)
  let reads = 0
  store.get = async (key, into, position) => {
    const read = await get(key, into, position)
    if (key.includes(uuid(2)) && ++reads === 2)
      plant(store, { topicId: uuid(2), topicName: 'secret', epoch: 2 })
    return read
  }
  await t.rejects(ann.admin().restoreTopic('open'), {
    code: 'TOPIC_AUTHORIZATION_FAILED',
    message: /Read on the old name/,
  })
})

t.test('a share group that waits for the topic gets its old records only if it asks for them', async (t) => {
  const { store, site, admin } = await start(t)
  plant(store)
  const handled = { end: [] as string[], beginning: [] as string[] }
  for (const from of ['end', 'beginning'] as const) {
    const worker = site.client.shareConsumer({ groupId: from, discardFailed: true, topics: ['orders'], from })
    void worker.run(({ value }) => void handled[from].push(String(value)))
    await until(
      'the member',
      async () => (await admin.describeGroup(from).catch(() => null))?.members.length === 1,
    )
    await worker.close()
  }
  await admin.restoreTopic('orders')
  await site.client.producer().send({ topic: 'orders', value: 'new' })
  for (const groupId of ['end', 'beginning'] as const) {
    const worker = site.client.shareConsumer({ groupId, discardFailed: true, topics: ['orders'] })
    void worker.run(({ value }) => void handled[groupId].push(String(value)))
    await until('the new record', () => handled[groupId].includes('new'))
    await worker.close()
  }
  t.strictSame(handled, { end: ['new'], beginning: ['old', 'new'] })
})

t.test('a restore warns of expiring records before retention can delete them', async (t) => {
  const { store, site, admin } = await start(t)
  plant(store, { offset: 100, ageMs: 2 * 3_600_000 })
  const expired = { 'retention.ms': '1h' }
  const interrupt = (expiry: unknown): never => {
    t.strictSame(expiry, { records: 1, inMs: 0, configs: ['retention.ms'] })
    throw new RangeError('too old')
  }
  await t.rejects(admin.restoreTopic('orders', { configs: expired, onExpiry: interrupt }), /too old/)
  await admin.restoreTopic('orders', { configs: { 'retention.ms': '-1' }, onExpiry: interrupt })
  t.strictSame(await consume(site, 'orders'), ['0@100 =old'], 'the record was still there')

  const { run } = commandsFor(site.cluster.bootstrap.join(','))
  const warnings = async (as: string, config: string, ...flags: string[]) =>
    (await run('topic', 'restore', 'orders', '--as', as, '--config', config, ...flags)).stderr
  t.match(
    await warnings('now', 'retention.ms=1h', '--json'),
    /deletes 1 of them, beginning now.* --config retention.ms=-1\n/,
  )
  t.match(await warnings('soon', 'retention.ms=150min'), /deletes 1 of them, beginning in 2\d min/)
  t.match(
    await warnings('large', 'retention.bytes=0', '--config', 'local.retention.bytes=0'),
    /with --config retention.bytes=-1\n/,
  )
  t.notMatch(await warnings('later', 'retention.ms=1d'), 'keep their age')
})
