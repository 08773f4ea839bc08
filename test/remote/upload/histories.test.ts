// @slow starts a cluster for each case
/** A copy of a cluster, an old disk and a recovery each get a history of their own, and leave the other one whole. */
import t from 'tap'
import type { Client, DiscardHistoriesOptions } from '../../../client/client.ts'
import { discardHistories } from '../../../src/broker/discard-histories.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { listHistories } from '../../../src/remote/histories.ts'
import { values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { recover } from '../../tools/recovery/offline.ts'
import { perSegment, TieredCluster } from './fixture.ts'

/** The machine on which the copy of broker 1 runs. */
const copy = 2
const orders = { type: 'topic', name: 'orders' } as const

async function startCopy(tier: TieredCluster): Promise<void> {
  await tier.cluster.machine(copy).serve({ nodeId: 1, world: { objectStore: tier.storeOf(copy) } })
}

function historiesOf(tier: TieredCluster) {
  return listHistories(tier.store, { clusterId: tier.broker(1).clusterId, topicId: tier.topicId, index: 0 })
}

/** The end of each history whose objects are all in the store, oldest history first. */
async function restorableEnds(tier: TieredCluster): Promise<number[]> {
  const ends: number[] = []
  for (const manifest of (await historiesOf(tier)).flatMap((one) => one.copy?.manifest ?? [])) {
    const objects = await tier.objectsOf(manifest)
    if (objects.every(({ key }) => tier.store.objects.has(key))) ends.push(uploadedEnd(manifest))
  }
  return ends
}

const discard = ({ cluster }: TieredCluster, options: DiscardHistoriesOptions = {}) =>
  cluster.withClient((client) => client.admin().discardHistories('orders', options), [1])

const beginnings: Record<string, (tier: TieredCluster) => Promise<unknown>> = {
  async 'of a running broker'(tier) {
    await tier.cluster.setFiles(copy, tier.cluster.files(1))
    await startCopy(tier)
  },
  async 'that is behind'(tier) {
    await tier.cluster.setFiles(copy, tier.cluster.files(1))
    await tier.produce(2 * perSegment)
    await tier.settle()
    await startCopy(tier)
  },
  async 'that starts at the same moment'(tier) {
    await tier.cluster.stop(1)
    await tier.cluster.setFiles(copy, tier.cluster.files(1))
    await Promise.all([tier.start(), startCopy(tier)])
  },
  async 'that starts first'(tier) {
    await tier.cluster.stop(1)
    await tier.cluster.setFiles(copy, tier.cluster.files(1))
    await startCopy(tier)
    await tier.cluster.pass(5000)
    await tier.start()
    await tier.cluster.pass(1000)
  },
}

const actions: Record<string, (client: Client) => Promise<unknown>> = {
  async idles() {},
  async writes(client) {
    const producer = client.producer()
    for (const value of values('copy', 8 * perSegment))
      await producer.send({ topic: 'orders', key: value, value })
  },
  'has a shorter retention': (client) => client.admin().alterConfigs(orders, { 'retention.ms': '1' }),
  'turns tiering off': (client) =>
    client
      .admin()
      .alterConfigs(orders, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }),
  'deletes the topic': (client) => client.admin().deleteTopics(['orders']),
}

for (const [kind, begin] of Object.entries(beginnings)) {
  for (const [does, act] of Object.entries(actions)) {
    t.test(`a copy ${kind} ${does}, and the original keeps every record`, (t) =>
      TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
        await tier.produce(5 * perSegment + 1)
        await tier.settle()
        for (const id of [1, copy]) Object.assign(tier.storeOf(id).faults, { latencyMs: 5, jitterMs: 20 })
        await begin(tier)
        await cluster.withClient(act, [copy])
        await cluster.pass(8000)
        await tier.produce(3 * perSegment)
        await cluster.pass(25_000)
        t.strictSame(await tier.recordsOn(), tier.sent)
        t.equal(tier.leader.localStart, tier.sent.length - 1, 'it continues to upload')
        t.ok((await restorableEnds(tier)).includes(tier.sent.length - 1))
        t.ok(cluster.events.some(({ event }) => /^remote\.(history\.|topic\.kept)/.test(event)))
      }),
    )
  }
}

t.test('shared objects outlive their retention until the history of a stopped copy is discarded', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    await beginnings['that is behind']?.(tier)
    await cluster.pass(2000)
    await cluster.stop(copy)
    await tier.deleteRecords(6 * perSegment)
    await cluster.pass(8000)
    t.strictSame(await restorableEnds(tier), [7 * perSegment, 5 * perSegment])
    const [own] = await historiesOf(tier)
    await t.rejects(discard(tier, { history: { 0: own?.id ?? 0 } }), { message: /offers no history/ })
    t.match(await discard(tier, { dryRun: true }), whole([{ partition: 0, endOffset: 5 * perSegment }]))
    const named = (await historiesOf(tier)).map(({ id }) => ({ partition: 0, id }))
    await t.rejects(
      discardHistories(tier.broker(1), tier.topicId, named, (name) => name !== 'orders'),
      { code: 'TOPIC_AUTHORIZATION_FAILED' },
    )
    t.equal((await historiesOf(tier)).length, 2)
    t.equal((await discard(tier)).length, 1)
    await cluster.until(() => tier.keys.filter((key) => key.endsWith('.log')).length === 1)
    t.strictSame(await tier.recordsOn(), tier.sent.slice(6 * perSegment))
  }),
)

t.test('a copy that deletes the topic and discards its histories leaves a running original whole', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    await beginnings['of a running broker']?.(tier)
    await cluster.pass(5000)
    await cluster.withClient((client) => client.admin().deleteTopics(['orders']), [copy])
    await cluster.until(() => cluster.eventsOf(copy, 'remote.topic.kept').length > 0)
    await cluster.withClient((client) => client.admin().discardHistories('orders'), [copy])
    await cluster.pass(60_000)
    t.strictSame(await tier.recordsOn(), tier.sent)
    t.strictSame(await restorableEnds(tier), [5 * perSegment])
  }),
)

t.test('deleting all copies of the manifests discards only the histories that do not run', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    await beginnings['that is behind']?.(tier)
    const discardAll = async (): Promise<number[]> => {
      await cluster.pass(5000)
      for (const key of tier.copyKeys) tier.store.objects.delete(key)
      await cluster.pass(15_000)
      return (await restorableEnds(tier)).sort((a, b) => a - b)
    }
    t.strictSame(await discardAll(), [5 * perSegment, 7 * perSegment])
    await cluster.stop(copy)
    t.strictSame(await discardAll(), [7 * perSegment])
  }),
)

t.test('a recovery reports the longer history, which outlives retention and the topic', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    const survivor = (tier.leaderId % 3) + 1
    await cluster.stop(survivor)
    await tier.produce(5 * perSegment)
    await tier.settle()
    for (const machine of cluster.machines) machine.kill()
    await recover(cluster.clock, [cluster.machine(survivor)])
    await tier.start(survivor)
    await tier.settle()
    t.match(cluster.eventsOf(survivor, 'remote.history.lost'), whole([{ message: /offsets \[0, 21\)/ }]))
    await tier.deleteRecords(-1)
    await cluster.pass(8000)
    await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
    await cluster.pass(8000)
    t.equal(cluster.eventsOf(survivor, 'remote.topic.kept').length, 1)
    t.equal((await restorableEnds(tier))[0], 7 * perSegment)
  }),
)

t.test('the history of a recovery is the latest, even if the lost brokers had clocks that were ahead', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    await cluster.stop()
    for (const id of [2, 3]) cluster.machine(id).jumpClock(3_600_000)
    await tier.start(2, 3)
    await cluster.pass(10_000)
    await cluster.stop(2, 3)
    await recover(cluster.clock, [cluster.machine(1)])
    await tier.start(1)
    await cluster.pass(10_000)
    t.match(
      (await historiesOf(tier)).map(({ id }) => id === tier.manifest.ownedEpoch),
      whole([false, true]),
    )
  }),
)

t.test('the loss of an only replica is reported before the partition has a new record', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    await cluster.stop()
    await cluster.remove(1, tier.directory)
    cluster.acceptLoss(1, tier.directory)
    await tier.start()
    await cluster.until(() => cluster.eventsOf(1, 'remote.history.lost').length === 1)
    await tier.produce(perSegment + 1)
    await cluster.pass(10_000)
    t.strictSame(await restorableEnds(tier), [5 * perSegment, perSegment])
  }),
)

t.test('snapshots of three brokers from different times leave what was uploaded after them', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    const snapshots = []
    for (const id of cluster.ids) {
      await tier.produce(2 * perSegment)
      await tier.settle()
      snapshots.push({ id, files: cluster.files(id) })
    }
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    await cluster.stop()
    for (const { id, files } of snapshots) await cluster.setFiles(id, files)
    await tier.start()
    await tier.produce(4 * perSegment)
    await tier.deleteRecords(-1)
    await cluster.pass(10_000)
    t.equal((await restorableEnds(tier))[0], 8 * perSegment)
    t.ok(cluster.events.some(({ event }) => event === 'remote.history.lost'))
  }),
)

t.test('a data directory from before the topic was tiered reports and restores what the store has', (t) =>
  TieredCluster.run({ brokers: 1, configs: { 'remote.storage.enable': 'false' } }, async (tier, cluster) => {
    const files = cluster.files(1)
    await tier.alter({ 'remote.storage.enable': 'true' })
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    await cluster.stop()
    await cluster.setFiles(1, files)
    await tier.start()
    await cluster.pass(5000)
    t.strictSame(
      cluster.eventsOf(1, 'remote.history.lost').map(({ topicId }) => topicId),
      [tier.topicId],
    )
    await cluster.withClient((client) => client.admin().restoreTopic('orders', { as: 'restored' }))
    await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
    await cluster.pass(8000)
    t.strictSame(await cluster.consume('restored'), tier.sent.slice(0, 2 * perSegment))
  }),
)

for (const does of ['has a shorter retention', 'deletes the topic']) {
  t.test(`a copy ${does} while the original waits for a slow upload`, (t) =>
    TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
      const limitRate = (rate: string) =>
        cluster.withClient((client) =>
          client
            .admin()
            .alterConfigs(
              { type: 'broker', name: '1' },
              { 'remote.log.manager.copy.max.bytes.per.second': rate },
            ),
        )
      await tier.produce(5 * perSegment + 1)
      await tier.settle()
      await limitRate('1')
      await tier.produce(2 * perSegment)
      await cluster.pass(2000)
      await beginnings['of a running broker']?.(tier)
      await cluster.withClient(async (client) => await actions[does]?.(client), [copy])
      await cluster.pass(10_000)
      await limitRate('-1')
      await cluster.pass(10_000)
      t.strictSame(await tier.recordsOn(), tier.sent)
      t.ok((await restorableEnds(tier)).includes(7 * perSegment))
    }),
  )
}

t.test('a lost history outlives a topic that is deleted after its tiering was turned off', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    const files = cluster.files(1)
    await tier.produce(3 * perSegment)
    await tier.settle()
    await cluster.stop()
    await cluster.setFiles(1, files)
    await tier.start()
    for (const does of ['idles', 'turns tiering off', 'deletes the topic']) {
      await cluster.withClient(async (client) => await actions[does]?.(client))
      await cluster.pass(8000)
    }
    t.equal((await restorableEnds(tier))[0], 5 * perSegment)
  }),
)

t.test('an original restores the later history of its copy, and is not offered its own', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    await beginnings['that is behind']?.(tier)
    await cluster.pass(2000)
    await cluster.stop(copy)
    await cluster.withClient((client) => client.admin().restoreTopic('orders', { as: 'restored' }))
    await tier.deleteRecords(-1)
    await cluster.pass(8000)
    t.strictSame(await cluster.consume('restored'), tier.sent.slice(0, 5 * perSegment))
  }),
)
