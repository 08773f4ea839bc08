// @slow starts a cluster for each case
/** `cluster recover` and `log repair` keep the remote tier, and delete nothing that a lost history has uploaded. */

import t from 'tap'
import { verify } from '../../../src/log/recovery/verify.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { hostOf } from '../../support/machine.ts'
import { recover } from '../../tools/recovery/offline.ts'
import { perSegment, TieredCluster } from './fixture.ts'

async function recoverWith(tier: TieredCluster, id: number): Promise<void> {
  const { cluster } = tier
  for (const machine of cluster.machines) machine.kill()
  cluster.net.healAll()
  await recover(cluster.clock, [cluster.machine(id)])
  await tier.start(id)
  await cluster.until(() => tier.leaderId === id)
}

/** The paths of the segments on the stopped broker 1, oldest first. */
function segmentsOf({ cluster, directory }: TieredCluster): string[] {
  return [...cluster.files(1).keys()]
    .filter((path) => path.startsWith(directory) && path.endsWith('.log'))
    .sort()
}

async function repair(tier: TieredCluster): Promise<void> {
  tier.cluster.acceptLoss(1, tier.directory)
  await tier.start()
  await tier.settle()
}

t.test('a recovered cluster continues the manifest of its survivor, and deletes no earlier object', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    const survivor = (tier.leaderId % 3) + 1
    const kept = tier.sent.length
    await cluster.stop(survivor)
    await tier.produce(3 * perSegment)
    await tier.settle()
    const old = [...tier.keys, ...tier.copyKeys]
    await recoverWith(tier, survivor)
    tier.sent.length = kept
    await tier.produce(4 * perSegment)
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent)
    await tier.deleteRecords(-1)
    await tier.settle()
    t.strictSame([...tier.keys, ...tier.copyKeys.slice(0, -1)], old)
  }),
)

t.test('a recovery does not commit an upload that a later leader has removed', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(perSegment + 1)
    await tier.settle()
    const { leaderId } = tier
    const key = new Promise<string>((resolve) => {
      tier.storeOf(leaderId).onWrite = (written) => {
        tier.storeOf(leaderId).onWrite = () => {}
        for (const id of cluster.ids) cluster.net.cut(hostOf(leaderId), hostOf(id))
        resolve(written)
      }
    })
    await tier.produce(perSegment)
    const uploaded = await key
    await cluster.until(() => !tier.keys.includes(uploaded))
    await recoverWith(tier, leaderId)
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test('log repair loses nothing if the damaged records are uploaded', (t) =>
  TieredCluster.run({ brokers: 1, configs: { 'local.retention.bytes': '4000' } }, async (tier, cluster) => {
    await tier.produce(10 * perSegment + 1)
    await tier.settle()
    await cluster.stop()
    const { mount: disk, dataDir } = cluster.machine(1)
    t.strictSame((await verify({ disk, path: dataDir, expandedBytesMax: 1 << 20 })).findings, [])
    const path = segmentsOf(tier)[2] ?? ''
    const bytes = Buffer.from(cluster.files(1).get(path) ?? '')
    cluster.write(1, path, bytes.fill(0x55, 400, 410))
    await cluster.remove(1, segmentsOf(tier)[0] ?? '')
    await repair(tier)
    t.strictSame(await tier.recordsOn(), tier.sent)
    await tier.deleteRecords(-1)
    await tier.settle()
    t.strictSame(tier.keys, [], 'the objects still belong to the log')
  }),
)

t.test('log repair keeps the remote tier when a gap reaches above it', (t) =>
  TieredCluster.run({ brokers: 1, configs: { 'local.retention.bytes': '1000' } }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    const end = uploadedEnd(tier.manifest)
    tier.setFaults({ state: 'down' })
    await tier.produce(2 * perSegment)
    await cluster.stop()
    await cluster.remove(1, ...segmentsOf(tier).slice(0, -2))
    tier.setFaults({ state: 'up' })
    await repair(tier)
    t.strictSame(await tier.recordsOn(), tier.sent.toSpliced(end, perSegment))
  }),
)

t.test('log repair without the journal leaves the objects in the store', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    const old = [...tier.keys, ...tier.copyKeys]
    await cluster.stop()
    await cluster.remove(1, `${tier.directory}/journal`)
    cluster.acceptLoss(1, tier.directory)
    await tier.start()
    await tier.produce(2 * perSegment)
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent.slice(5 * perSegment))
    t.ok(old.every((key) => tier.store.objects.has(key)))
  }),
)
