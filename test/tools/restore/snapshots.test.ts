// @slow starts a dozen clusters
/** A topic with cleanup.policy=snapshot has its snapshots after all disks are lost. */

import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { TieredSnapshots } from '../../../src/broker/snapshots/tiered-snapshots.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { boundsOf, type Running, run, send, values } from '../backup/site.ts'
import { newStore, tiered, untilUploaded, withStore } from '../tiered-site.ts'

async function start(t: Test, configs: Record<string, string> = {}, nodes = 1) {
  const store = newStore()
  const site = await run(t, withStore(store, { nodes }))
  const all = { ...tiered, 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0', ...configs }
  await site.client
    .admin()
    .createTopics([{ name: 'state', partitions: 2, replicationFactor: 1, configs: all }])
  await send(site, 'state', values('r', 10))
  return { store, site }
}

function save({ client }: Running, offset: number, content: Buffer = Buffer.from(`s${offset}`)) {
  return client.snapshots.save({ topic: 'state', partition: 0, offset, content })
}

async function restoreAfterLoss(t: Test, store: SimObjectStore, lost: Running, nodes = 1): Promise<Running> {
  await lost.cluster.stop()
  const site = await run(t, withStore(store, { nodes }))
  await site.client.admin().restoreTopic('state', { clusterId: lost.cluster.clusterId })
  return site
}

/** The content of the snapshot, and the keys of the records after it. */
async function stateOf({ client }: Running): Promise<[Buffer, ...string[]]> {
  const [chunks, keys]: [Buffer[], string[]] = [[], []]
  const consumer = await client.snapshots.consumer({
    topics: ['state'],
    stopAtEnd: true,
    async restore({ content }) {
      for await (const chunk of content) chunks.push(Buffer.from(chunk))
    },
  })
  for await (const { key } of consumer) keys.push(String(key))
  return [Buffer.concat(chunks), ...keys]
}

const partsIn = (store: SimObjectStore): string[] =>
  [...store.objects.keys()].filter((key) => key.includes('/snapshots/'))

function untilNamed(store: SimObjectStore, { cluster }: Running, offset: number): Promise<void> {
  const isNamed = ([key, copy]: [string, Buffer]) =>
    key.startsWith(`${cluster.clusterId}/manifests/`) && copy.includes(`/snapshots/${offset}-`)
  return until(`a copy names the snapshot at ${offset}`, () => [...store.objects].some(isNamed))
}

t.test(
  'a large snapshot on a different broker than its records is restored, and restored again',
  async (t) => {
    const { store, site } = await start(t, {}, 3)
    const admin = site.client.admin()
    const leader = (await admin.describeTopics(['state']))[0]?.partitions[0]?.leader ?? 0
    const companion = { topic: '__snapshots.state', partition: 0 }
    await admin.alterPartitionReassignments([{ ...companion, replicas: [(leader % 3) + 1] }])
    await admin.awaitReassignments([companion])
    await untilUploaded(site, store, 'state')
    const content = Buffer.alloc(9_000_000, new SeededRandom(1).bytes(1001))
    await save(site, 7, content)
    await untilNamed(store, site, 7)
    t.equal(partsIn(store).length, 3)
    const second = await restoreAfterLoss(t, store, site, 3)
    await untilNamed(store, second, 7)
    const [restored, ...keys] = await stateOf(await restoreAfterLoss(t, store, second))
    t.ok(restored.equals(content))
    t.strictSame(keys, ['r7', 'r8'])
  },
)

t.test('the store has the kept snapshots, and none once tiering is off', async (t) => {
  const { store, site } = await start(t, { 'lograft.snapshot.keep': '2' })
  await untilUploaded(site, store, 'state')
  for (const offset of [2, 4, 6]) {
    await save(site, offset)
    await untilNamed(store, site, offset)
  }
  await until('the oldest is removed', () => partsIn(store).length === 2)
  const restored = await restoreAfterLoss(t, store, site)
  t.match(await restored.client.snapshots.list('state'), whole([{ offset: 4 }, { offset: 6 }]))
  await untilNamed(store, restored, 6)
  const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
  await restored.client.admin().alterConfigs({ type: 'topic', name: 'state' }, off)
  await until("only the lost cluster's remain", () => partsIn(store).length === 2)
})

t.test('the store follows a discard, and a restored topic can discard too', async (t) => {
  const { store, site } = await start(t, { 'lograft.snapshot.undo.ms': '3600000' })
  const discard = ({ client }: Running, offset: number) =>
    client.admin().discardSnapshot({ topic: 'state', partition: 0, offset })
  await untilUploaded(site, store, 'state')
  for (const offset of [6, 7, 8]) await save(site, offset)
  await untilNamed(store, site, 8)
  await discard(site, 8)
  await until('the discarded one is removed', () => partsIn(store).length === 2)
  const restored = await restoreAfterLoss(t, store, site)
  t.equal((await stateOf(restored)).join(), 's7,r7,r8')
  await discard(restored, 7)
  t.equal((await stateOf(restored)).join(), 's6,r6,r7,r8')
})

t.test('names are restored with their snapshots and holds, and a retired one leaves the store', async (t) => {
  const { store, site } = await start(t)
  const place = { topic: 'state', partition: 0 }
  await untilUploaded(site, store, 'state')
  await site.client.snapshots.save({ ...place, name: 'slow', version: 2, offset: 3, content: 'slow' })
  await site.client.snapshots.save({
    ...place,
    name: 'audit',
    offset: 5,
    content: 'audit',
    keepHistory: true,
  })
  await save(site, 6)
  // The last record is never uploaded, so this snapshot would cut the other names off from new records.
  await site.client.admin().alterConfigs({ type: 'topic', name: 'state' }, { 'lograft.snapshot.keep': 2 })
  await save(site, 10)
  await untilNamed(store, site, 10)
  const restored = await restoreAfterLoss(t, store, site)
  const { snapshots } = restored.client
  t.equal((await stateOf(restored)).join(), 's6,r6,r7,r8')
  t.equal(await text((await snapshots.restore({ ...place, name: 'slow', version: 2 }))!.content), 'slow')
  t.match(
    (await snapshots.series('state')).find(({ name }) => name === 'audit'),
    whole({ keepsHistory: true, snapshots: [{ offset: 5 }] }),
  )
  await untilNamed(store, restored, 5)
  const ownParts = () => partsIn(store).filter((key) => key.startsWith(restored.cluster.clusterId))
  await until('the catalog and three snapshots are uploaded again', () => ownParts().length === 4)
  await restored.client.admin().retireSnapshots({ topic: 'state', name: 'audit', allowLoss: true })
  await until('the retired one is removed', () => ownParts().length === 3)
})

t.test('new records follow a snapshot whose own records were never uploaded', async (t) => {
  const { store, site } = await start(t, {
    'segment.bytes': '1000000',
    'lograft.snapshot.pin.groups': 'idle',
  })
  await save(site, 8)
  await untilNamed(store, site, 8)
  const restored = await restoreAfterLoss(t, store, site)
  await send(restored, 'state', ['next'])
  await t.rejects(restored.client.admin().discardSnapshot({ topic: 'state', partition: 0, offset: 8 }), {
    code: 'POLICY_VIOLATION',
  })
  t.equal((await stateOf(restored)).join(), 's8,next')
})

t.test('records stay until the store has the snapshot that replaces them', async (t) => {
  const { store, site } = await start(t)
  await untilUploaded(site, store, 'state')
  store.faults.state = 'down'
  await save(site, 7)
  t.strictSame(await boundsOf(site, 'state'), [0, 10])
  store.faults.state = 'up'
  await until('the log start follows', async () => (await boundsOf(site, 'state'))[0] === 7)
  t.equal(partsIn(store).length, 1)
})

for (const fate of ['never uploaded', 'missing', 'damaged']) {
  t.test(`a consumer gets an error if the snapshot is ${fate}, until one is saved`, async (t) => {
    if (fate === 'never uploaded') t.capture(TieredSnapshots.prototype, 'areUploaded', () => false)
    const { store, site } = await start(t)
    await untilUploaded(site, store, 'state')
    await save(site, 7)
    await until('the copy has the log start', () =>
      [...store.objects.values()].some((copy) => copy.includes('"start":7')),
    )
    for (const key of partsIn(store)) {
      if (fate === 'missing') store.objects.delete(key)
      else store.objects.get(key)?.fill(0)
    }
    const restored = await restoreAfterLoss(t, store, site)
    await t.rejects(stateOf(restored), { name: 'NoOffset', message: /no snapshot contains them/ })
    await save(restored, 7)
    t.equal((await stateOf(restored)).join(), 's7,r7,r8')
  })
}

t.test('a snapshot that replaces a deleted one at the same offset replaces it in the store', async (t) => {
  const { store, site } = await start(t)
  await untilUploaded(site, store, 'state')
  await save(site, 7, Buffer.from('wrong'))
  await untilNamed(store, site, 7)
  const [wrong = ''] = partsIn(store)
  await site.client.admin().deleteRecords([{ topic: '__snapshots.state', partition: 0, before: 2 }])
  await save(site, 7)
  await until('the first one is removed', () => !store.objects.has(wrong))
  t.equal((await stateOf(await restoreAfterLoss(t, store, site))).join(), 's7,r7,r8')
})

t.test('a topic that an earlier release has restored without its snapshot gives an error', async (t) => {
  const uploads = t.capture(TieredSnapshots.prototype, 'areUploaded', () => false)
  const restores = t.capture(TieredSnapshots.prototype, 'restore', async () => 0)
  const { store, site } = await start(t)
  await save(site, 2)
  await untilUploaded(site, store, 'state')
  await until('the copy has the log start', () =>
    [...store.objects.values()].some((copy) => copy.includes('"start":2')),
  )
  const restored = await restoreAfterLoss(t, store, site)
  uploads.restore()
  restores.restore()
  await until('the loss is recorded', async () => (await boundsOf(restored, '__snapshots.state'))[0] === 1)
  await t.rejects(stateOf(restored), { name: 'NoOffset' })
})

const single = { brokers: 1, configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } }
const saved = { topic: 'orders', partition: 0, offset: 7, content: Buffer.from('s7') }

t.test('snapshots return from the store when the partition that holds them is lost', (t) =>
  TieredCluster.run(single, async (tier, cluster) => {
    await tier.produce(10)
    await cluster.withClient((client) => client.snapshots.save(saved))
    t.equal(tier.leader.start, 7, 'a save waits for a quick upload')
    const directory = `partitions/${tier.broker(1).image.topics.byName('__snapshots.orders')?.id}-0`
    await cluster.stop()
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory)
    await tier.start()
    const list = () => cluster.withClient((client) => client.snapshots.list('orders'))
    await cluster.until(async () => (await list()).length > 0)
    t.match(await list(), whole([{ offset: 7 }]))
  }),
)

t.test('a lost name returns from the store although a different one has saved first', (t) =>
  TieredCluster.run(single, async (tier, cluster) => {
    const save = (name: string, offset: number) =>
      cluster.withClient((client) => client.snapshots.save({ ...saved, name, offset }))
    await tier.produce(10)
    await save('stopped', 3)
    await tier.settle()
    const directory = `partitions/${tier.broker(1).image.topics.byName('__snapshots.orders')?.id}-0`
    await cluster.stop()
    await cluster.remove(1, directory)
    cluster.acceptLoss(1, directory)
    tier.setFaults({ state: 'down' })
    await tier.start()
    await save('running', 8)
    tier.setFaults({ state: 'up' })
    await cluster.until(() => tier.manifest.snapshots?.some(({ offset }) => offset === 8) === true)
    await save('running', 9)
    const listed = await cluster.withClient((client) => client.snapshots.list('orders', { name: 'stopped' }))
    t.strictSame([tier.leader.start, listed.map(({ offset }) => offset)], [3, [3]])
  }),
)
