/** Every file of a single broker goes missing: it is rebuilt, or its absence is an error with a way out. */
// @slow About 130 starts of a broker take ten seconds of CPU time.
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
  topics,
  writeEverything,
} from './missing-files.ts'

const options = { brokers: 1, settings }

async function checkLoss(t: Test, cluster: SimulatedCluster, loss: Loss, before: Content): Promise<void> {
  await cluster.setFiles(1, loss.files)
  const refusal = await cluster.machine(1).start()
  const offline = cluster.eventsOf(1, 'partition.offline')
  assertVerdict(t, loss, refusal !== null || offline.length > 0)
  if (refusal !== null) {
    t.match(refusal, { name: 'DataFolderRefused', message: /restore/i }, 'the broker says what to do')
    assertNamesFile(t, loss, refusal.message)
    t.ok(await cluster.machine(1).start(), 'the next start is refused, too')
  } else if (offline.length === 0) {
    t.strictSame(await readEverything(cluster), before, 'nothing is lost')
    t.equal(await cluster.produce('plain', ['next']), before.records.plain?.length, 'the offsets continue')
  } else {
    for (const { message } of offline) assertNamesFile(t, loss, message)
    if (!loss.kind.includes('.image')) t.ok(offline.length >= topics.length - 1, 'in every such partition')
    await cluster.stop()
    await cluster.start()
    t.equal(cluster.eventsOf(1, 'partition.offline').length, 2 * offline.length, 'a restart changes nothing')
    await checkAcceptance(t, cluster, loss, before)
  }
}

/** Follows the advice in the errors. */
async function checkAcceptance(t: Test, cluster: SimulatedCluster, loss: Loss, before: Content) {
  await cluster.stop()
  for (const { message } of cluster.events.splice(0)) {
    const file = /create the empty file \S+\/(\S+)/.exec(message)?.[1]
    if (file !== undefined) cluster.write(1, file, '')
  }
  await cluster.start()
  cluster.assertNoAlarm(t, 'every partition is served after the operator has accepted the loss')
  const after = await readEverything(cluster)
  const plain = before.records.plain ?? []
  if (/^(journal|barrier)/.test(loss.kind)) t.strictSame(after.records.plain, plain, 'with all its records')
  const invented = after.records.plain?.filter((record) => !plain.includes(record))
  t.strictSame(invented, [], 'every record that is left has its offset')
  const next = await cluster.produce('plain', ['next'])
  if (!loss.kind.startsWith('directory')) t.equal(next, plain.length, 'no offset is used again')
}

for (const end of ['a clean stop', 'a crash'] as const) {
  t.test(`after ${end}`, async (t) => {
    const { files, before } = await SimulatedCluster.run(options, async (cluster) => {
      await cluster.start()
      await createTopics(cluster)
      await writeEverything(cluster, 'last')
      const before = await readEverything(cluster)
      if (end === 'a crash') cluster.machine(1).kill()
      else await cluster.stop()
      return { files: cluster.files(1), before }
    })
    const losses = lossesOf(files)
    for (const kind of ['middle *.log', 'every *.image', 'compacted-offset', 'last *.producers'])
      t.ok(
        losses.some((loss) => loss.kind === `${kind} of the partitions`),
        `the cases include ${kind}`,
      )
    for (const loss of losses) {
      await t.test(`${loss.kind} is ${loss.how}`, (t) =>
        SimulatedCluster.run(options, (cluster) => checkLoss(t, cluster, loss, before)),
      )
    }
  })
}
