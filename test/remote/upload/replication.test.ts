// @slow starts a cluster for each case
/** The manifest survives elections, installations, moves and crashes. */
import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { parseObjectKey } from '../../../src/log/state/object-key.ts'
import { restoreManifest } from '../../../src/replica/restore-manifest.ts'
import { noStoreFaults } from '../../../src/testkit/world/sim-object-store.ts'
import { hostOf } from '../../support/machine.ts'
import type { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { intervalMs, perSegment, TieredCluster } from './fixture.ts'

function isolate(cluster: SimulatedCluster, id: number): void {
  for (const other of cluster.ids.filter((one) => one !== id)) {
    cluster.net.cut(hostOf(id), hostOf(other))
    cluster.net.cut(hostOf(other), hostOf(id))
  }
}

async function changeLeader(tier: TieredCluster): Promise<void> {
  const { leaderId, leader } = tier
  await tier.cluster.until(() => {
    leader.replica.transferLeadership((leaderId % 3) + 1)
    return ![-1, leaderId].includes(tier.leaderId)
  })
}

t.test('KAFKA-15168: the upload of a deposed leader lands late, does not count, and is removed', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(perSegment + 1)
    await tier.settle()
    const deposed = tier.storeOf(tier.leaderId)
    const late: string[] = []
    deposed.faults.latencyMs = 10_000
    deposed.onWrite = (key) => void late.push(key)
    const puts = deposed.calls.put
    await tier.produce(perSegment)
    await cluster.until(() => deposed.calls.put > puts)
    await changeLeader(tier)
    await tier.produce(perSegment)
    await tier.settle()
    t.strictSame(late, [])
    await cluster.until(() => late.length > 0)
    t.equal(parseObjectKey(late[0] ?? '')?.baseOffset, perSegment)
    await cluster.until(() => !tier.keys.includes(late[0] ?? ''))
    for (const id of cluster.ids) t.strictSame(await tier.recordsOn(id), tier.sent)
  }),
)

t.test('a leader that is deposed and elected again during an upload does not commit it', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(perSegment + 1)
    await tier.settle()
    const { leaderId } = tier
    const store = tier.storeOf(leaderId)
    const first = new Promise<string>((resolve) => {
      store.onWrite = resolve
    })
    store.faults.latencyMs = 8000
    await tier.produce(perSegment)
    const key = await first
    tier.setFaults({ state: 'down' })
    do await changeLeader(tier)
    while (tier.leaderId !== leaderId)
    await cluster.pass(5000)
    t.equal(uploadedEnd(tier.manifest), perSegment)
    tier.setFaults(noStoreFaults)
    await tier.settle()
    t.notOk(tier.keys.includes(key))
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test('an uncommitted control entry evicts nothing, and is truncated', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(perSegment + 1)
    await tier.settle()
    const { leaderId, leader, manifest } = tier
    const { log } = leader.replica
    const key = new Promise<string>((resolve) => {
      tier.storeOf(leaderId).onWrite = (written) => {
        tier.storeOf(leaderId).onWrite = () => {}
        isolate(cluster, leaderId)
        resolve(written)
      }
    })
    await tier.produce(perSegment)
    await key
    await cluster.until(() => ![-1, leaderId].includes(tier.leaderId))
    t.match(log.controlEntriesBetween(0, log.endPosition).at(-1)?.controlEntry, {
      change: { range: { key: await key } },
    })
    t.strictSame([log.manifest, log.start], [manifest, perSegment])
    await tier.settle()
    cluster.net.healAll()
    await cluster.untilInSync()
    await cluster.until(() => log.manifest.revision === tier.manifest.revision)
    t.notOk(tier.keys.includes(await key))
    t.strictSame(log.manifest, tier.manifest)
    t.strictSame(await tier.recordsOn(leaderId), tier.sent)
  }),
)

t.test('a follower that was offline for long gets the manifest and the old epochs, and keeps them', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    const epochs: number[] = []
    for (let round = 0; round < 3; round++) {
      await tier.produce(2 * perSegment)
      epochs.push(tier.leader.replica.epoch)
      await changeLeader(tier)
    }
    const follower = (tier.leaderId % 3) + 1
    await cluster.stop(follower)
    await tier.produce(12 * perSegment + 1)
    await tier.deleteRecords(1)
    await tier.settle()
    await tier.start(follower)
    await cluster.untilInSync()
    t.equal(cluster.eventsOf(follower, 'replica.installed').length, 1)
    cluster.machine(follower).losePower()
    await tier.start(follower)
    await cluster.untilInSync()
    await changeLeader(tier)
    t.equal(tier.leaderId, follower)
    t.strictSame(await tier.recordsOn(follower), tier.sent.slice(1))
    for (const id of cluster.ids) {
      const partition = tier.partitionOn(id)
      t.strictSame(
        [1, 6, 17].map((offset) => partition?.replica.log.epochOf(offset)),
        epochs,
      )
      t.strictSame(
        epochs.map((epoch) => partition?.epochEnd(epoch).endOffset),
        [6, 12, 18],
      )
      t.equal(partition?.divergence(12, epochs[1] ?? -1), null)
    }
  }),
)

t.test('a move copies only the local tail, and a cancelled one deletes no object', (t) =>
  TieredCluster.run({ brokers: 4, replicas: 1 }, async (tier, cluster) => {
    await cluster.reassign('orders', [1])
    await tier.produce(20 * perSegment + 1)
    await tier.settle()
    const { keys } = tier
    await cluster.stop(4)
    await cluster.startReassignment('orders', [2, 4])
    await cluster.until(() => tier.partitionOn(2)?.replica.log.end === tier.sent.length)
    await cluster.withClient((client) =>
      client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: null }]),
    )
    await cluster.until(() => tier.partitionOn(2) === undefined)
    await tier.start(4)
    await cluster.reassign('orders', [4])
    await tier.settle()
    t.equal(tier.leaderId, 4)
    t.ok(tier.leader.replica.log.sizeBytes < 1024)
    t.strictSame(tier.keys, keys)
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test(
  'a broker without the store is refused, and one that cannot reach it loses nothing as the leader',
  (t) =>
    TieredCluster.run({}, async (tier, cluster) => {
      const other = (tier.leaderId % 3) + 1
      await cluster.stop(other)
      await t.rejects(
        tier.startWith(other, { 'remote.log.storage.system.enable': false }),
        /'orders' is tiered/,
      )
      tier.storeOf(other).faults.state = 'down'
      await tier.start(other)
      await tier.produce(3 * perSegment + 1)
      await tier.settle()
      await cluster.untilInSync()
      await changeLeader(tier)
      await tier.produce(3 * perSegment)
      await cluster.pass(4 * intervalMs)
      t.match(tier, { leaderId: other, leader: { start: 0, localStart: 3 * perSegment } })
      await changeLeader(tier)
      await tier.settle()
      t.strictSame(await tier.recordsOn(other), tier.sent)
    }),
)

t.test(
  'a power loss at any disk operation of an upload, or of a rewrite of the journal, leaves both tiers whole',
  (t) =>
    TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
      const machine = cluster.machine(1)
      let rewrites = 0
      for (let round = 0; round < 40; round++) {
        tier.setFaults({ state: 'down' })
        await tier.produce(perSegment)
        let operationsLeft = round % 20
        let isRewriting = false
        machine.onDisk = ({ kind, path }) => {
          if (kind === 'read' || !path.includes(tier.directory)) return undefined
          // Cut the power during each rewrite of the journal file, each time one disk operation later than before.
          if (!isRewriting && path.endsWith('journal.tmp')) [isRewriting, operationsLeft] = [true, rewrites++]
          return operationsLeft-- === 0 ? 'powerOff' : undefined
        }
        tier.setFaults({ state: 'up' })
        await cluster.pass(1100)
        machine.onDisk = null
        machine.losePower()
        await tier.start()
        t.strictSame(await tier.recordsOn(), tier.sent)
      }
      await tier.settle()
      t.ok(rewrites >= 5, `the journal was rewritten ${rewrites} times`)
      t.strictSame(await tier.recordsOn(), tier.sent)
    }),
)

t.test(
  'an unused partition continues a manifest at its offsets, in a higher epoch, and deletes none of it',
  (t) =>
    TieredCluster.run({}, async (tier, cluster) => {
      for (let round = 0; round < 3; round++) await changeLeader(tier)
      await tier.produce(6 * perSegment + 1)
      await tier.settle()
      const { manifest, keys } = tier
      const sent = tier.sent.slice(0, -1)
      await t.rejects(restoreManifest(tier.leader.replica, { ...manifest, start: 1 }), {
        code: 'INVALID_REQUEST',
      })
      for (const replicas of [1, 3]) {
        tier.directory = await cluster.createTopic(`restored-${replicas}`, replicas, {
          'remote.storage.enable': 'true',
        })
        const restore = () =>
          restoreManifest(tier.leader.replica, manifest).then(
            () => true,
            (error: unknown) => !(error instanceof Refused),
          )
        await cluster.until(async () => tier.leaderId >= 0 && (await restore()))
        t.ok(await restore(), 'a repetition does nothing')
        t.ok(tier.leader.replica.epoch > (manifest.epochs.at(-1)?.epoch ?? Infinity))
        t.equal(await cluster.produce(`restored-${replicas}`, ['next']), sent.length)
        t.strictSame(await tier.recordsOn(), [...sent, `${sent.length} next`])
        await tier.deleteRecords(-1)
        await tier.settle()
      }
      t.ok(keys.every((key) => tier.store.objects.has(key)))
    }),
)

t.test('a new replica gets the many control entries at the end of an idle partition', (t) =>
  TieredCluster.run({ brokers: 2, controllers: 1, replicas: 1 }, async (tier, cluster) => {
    await tier.produce(24 * perSegment + 1)
    await tier.settle()
    for (let start = 1; start <= 70; start++) await tier.deleteRecords(start)
    await cluster.reassign('orders', [3 - tier.leaderId])
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent.slice(70))
  }),
)
