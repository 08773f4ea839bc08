// @slow runs clusters of processes
/** `lograft cluster recover`, as docs/recovery.md describes it. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from '../cli/executable.ts'
import { filled, Processes } from './processes.ts'

const recover = (words: readonly string[], stdin = '') => lograft(['cluster', 'recover', ...words], { stdin })
const reuse = ['--skip-offsets', '0']

t.test('one survivor of three', async (t) => {
  const cluster = await new Processes(3).launch(t)
  const { dataDir } = cluster.node(1)
  await cluster.fill()
  t.match(await recover([dataDir]), { code: 1, stderr: /is in use by another broker process: stop it first/ })
  await cluster.node(1).stop()
  await cluster.produce('only on 2 and 3')
  await cluster.kill(2, 3)

  await t.test('nothing changes without a choice of offsets and a confirmation', async (t) => {
    const identity = () => readFileSync(`${dataDir}/identity.json`, 'utf8')
    const before = identity()
    const shown = await recover([dataDir, '--dry-run'])
    t.match(shown, { code: 0, stdout: /Lost, to be fenced: 2, 3\n/ })
    t.match(shown.stdout, /orders +0 +1 +offsets from 5 on +5\n/)
    t.match(await recover([dataDir, '--yes']), { code: 2, stderr: /nothing was changed.*--skip-offsets/ })
    t.match(await recover([dataDir, ...reuse]), { code: 2, stderr: /nothing was changed.*--yes/ })
    t.match(await recover([dataDir, ...reuse], 'no\n'), { code: 1, stderr: /not confirmed/ })
    t.equal(identity(), before)
  })

  await t.test('old members serve until they reach the survivor, and then exit with a failure', async (t) => {
    t.match(await recover([dataDir, ...reuse], 'yes\n'), {
      code: 0,
      stderr: /start brokers 2, 3 with empty data directories/,
    })
    await cluster.start(2, 3)
    await cluster.start(1)
    for (const node of [cluster.node(2), cluster.node(3)]) {
      const explanation = /lograft: .*recovered without this broker.*start with an empty one/
      await until(`broker ${node.id} has exited`, () => !node.isRunning && explanation.test(node.text))
      t.equal(node.exitCode, 1)
    }
    await t.rejects(cluster.start(2), { message: /is fenced/ })
  })

  await t.test('the survivor has all that it had', async (t) => {
    t.strictSame(await cluster.contents(), filled)
    t.equal(await cluster.produce('later'), 5)
  })

  await t.test('the lost brokers are replaced by new ones, and decommissioned', async (t) => {
    await Promise.all([4, 5].map((id) => cluster.add(id, { join: cluster.peerOf(1) }).start()))
    for (const id of ['2', '3']) await commandsFor(cluster.bootstrap).run('cluster', 'decommission', id)
    await cluster.untilInSync()
    await cluster.node(1).stop()
    t.strictSame(await cluster.contents(), { ...filled, records: [...filled.records, 'later'] })
  })
})

t.test('two survivors on different machines, and a broker that returns with an empty disk', async (t) => {
  const cluster = await new Processes(3).launch(t)
  await cluster.fill()
  await cluster.withClient(async (client) => {
    const [admin, gone] = [client.admin(), { topic: 'gone', partition: 0 }]
    await admin.createTopics([{ name: 'gone', partitions: 1, replicationFactor: 1 }])
    await admin.alterPartitionReassignments([{ ...gone, replicas: [3] }])
    await admin.awaitReassignments([gone])
  })
  await cluster.produce('a', 'gone')
  await Promise.all([1, 2].map((id) => cluster.node(id).stop()))
  await cluster.loseDisk(3)
  const [one = '', two = ''] = [1, 2].map((id) => cluster.node(id).dataDir)
  for (const directory of [one, two])
    t.match(await recover([directory, '--export', `${directory}.json`]), { code: 0 })
  const exports = ['--with', `${one}.json`, '--with', `${two}.json`]

  t.match(await recover([one, '--with', `${two}.json`, '--with', `${one}/identity.json`]), {
    code: 1,
    stderr: /identity\.json was not written by `lograft cluster recover --export`/,
  })
  writeFileSync(
    `${two}.json`,
    `\ufeff${readFileSync(`${two}.json`, 'utf8').replace('\n', '\r\n')}`,
    'utf16le',
  )
  const first = await recover([one, ...exports, '--skip-offsets', '100', '--yes', '--json'])
  t.match(first, { code: 0, stderr: /with the same files and options for broker 2\./ })
  t.match(
    jsonLines(first),
    whole([
      { survivors: [1, 2], lostBrokers: [3], unaffected: 4, partitions: [{ topic: 'gone', loss: 'all' }] },
    ]),
  )
  t.match(await recover([one, ...exports, '--yes']), { code: 0, stderr: /is complete here/ })
  t.match(await recover([two, ...exports, '--skip-offsets', '100', '--yes']), { code: 0 })
  t.notOk(existsSync(`${two}/recovery.json`))

  await cluster.start(1, 2)
  t.equal(await cluster.produce('b', 'gone'), 100)
  await cluster.start(3)
  await cluster.untilInSync()
  t.strictSame(await cluster.contents(), filled)
  t.strictSame(await cluster.consume('gone'), ['b'])
})

t.test('with a gap, no new schema gets the id of a lost one', async (t) => {
  const cluster = await new Processes(3).launch(t)
  await cluster.fill()
  await cluster.node(1).stop()
  t.equal(await cluster.register('int'), 2)
  for (const id of [2, 3]) await cluster.loseDisk(id)
  t.match(await recover([cluster.node(1).dataDir, '--skip-offsets', '100', '--yes']), { code: 0 })
  await cluster.start(1)
  await cluster.start(2, 3)
  t.equal(await cluster.register('long'), 102)
  await cluster.untilInSync()
  await cluster.node(1).stop()
  t.equal(await cluster.register('string'), 103, 'the other brokers count the gap once')
})
