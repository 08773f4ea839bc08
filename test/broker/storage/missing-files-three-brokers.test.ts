/**
 * Every file of broker 2 goes missing, while only brokers 1 and 2 have the last records. If broker 2 took its loss
 * for a fresh start, it would elect broker 3, and acknowledged records would be overwritten.
 */
// @slow About 140 clusters take half a minute of CPU time.
import t, { type Test } from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import {
  assertNamesFile,
  assertVerdict,
  type Content,
  createTopics,
  type Loss,
  lossesOf,
  readEverything,
  settings,
  writeEverything,
} from './missing-files.ts'

const options = { brokers: 3, settings }
const severalElectionsMs = 2500

async function checkLoss(t: Test, cluster: SimulatedCluster, loss: Loss, before: Content): Promise<void> {
  const third = cluster.start(3)
  const refusal = await cluster.machine(2).start()
  if (refusal !== null) {
    assertVerdict(t, loss, true)
    t.match(refusal, { name: 'DataFolderRefused', message: /restore/i }, 'the broker says what to do')
    assertNamesFile(t, loss, refusal.message)
    return
  }
  await third
  await cluster.pass(severalElectionsMs)
  const quarantined = cluster.eventsOf(2, 'partition.quarantined')
  // A replica that only lacks a closed segment stays open, and fetches those batches from the others.
  const withHoles = new Set(cluster.eventsOf(2, 'partition.read.failed').map(({ partition }) => partition))
  assertVerdict(t, loss, quarantined.length + withHoles.size > 0)
  for (const { message } of quarantined) assertNamesFile(t, loss, message)
  const all = await cluster.withClient((client) => client.admin().listTopics({ internal: true }))
  const leaderless = all
    .filter(({ partitions }) => partitions[0]?.leader === -1)
    .map(({ name }) => `${name}-0`)
  const silent = quarantined.map(({ partition }) => partition)
  t.strictSame(leaderless.sort(), silent.sort(), 'a replica votes unless it has lost something')

  await cluster.start(1)
  await cluster.until(() => {
    const repaired = cluster.eventsOf(2, 'partition.repaired').map(({ partition }) => partition)
    return [...silent, ...withHoles].every((partition) => repaired.includes(partition))
  })
  await cluster.untilInSync()
  await cluster.stop(1)
  t.strictSame(await readEverything(cluster), before, 'brokers 2 and 3 serve everything')
  t.equal(await cluster.produce('plain', ['next']), before.records.plain?.length, 'the offsets continue')
}

for (const end of ['a clean stop', 'a crash'] as const) {
  t.test(`after ${end}`, async (t) => {
    const { disks, before } = await SimulatedCluster.run(options, async (cluster) => {
      await cluster.start()
      await createTopics(cluster)
      await writeEverything(cluster, 'first')
      await cluster.stop(3)
      await writeEverything(cluster, 'last')
      const before = await readEverything(cluster)
      if (end === 'a crash') for (const id of [1, 2]) cluster.machine(id).kill()
      else await cluster.stop(1, 2)
      return { disks: new Map(cluster.ids.map((id) => [id, cluster.files(id)])), before }
    })
    const losses = lossesOf(disks.get(2) ?? new Map())
    for (const kind of ['vote', 'middle *.log', 'every *.image', 'watermark'])
      t.ok(
        losses.some((loss) => loss.kind === `${kind} of the partitions`),
        `the cases include ${kind}`,
      )
    for (const loss of losses) {
      await t.test(`${loss.kind} is ${loss.how}`, (t) =>
        SimulatedCluster.run(options, async (cluster) => {
          for (const [id, files] of disks) await cluster.setFiles(id, id === 2 ? loss.files : files)
          await checkLoss(t, cluster, loss, before)
        }),
      )
    }
  })
}
