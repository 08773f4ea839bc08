// @slow starts the command line many times
/** What the commands tell an operator about moves that do not complete, or that do harm. */
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, lograft, outcomeOf, start } from '../executable.ts'

const cluster = await startCluster({ nodes: 4 })
t.teardown(() => cluster.stop())
const { bootstrap } = cluster.brokers[0]!
const client = new Client({ bootstrap })
t.teardown(() => client.close())
const admin = client.admin()
const { run, json } = commandsFor(bootstrap)
const reassign = (topic: string, replicas: string, ...flags: string[]) =>
  run('cluster', 'reassign', '--topic', topic, '--replicas', replicas, ...flags)

t.test('reassign warns of fewer replicas than min.insync.replicas', async (t) => {
  const configs = { 'min.insync.replicas': '2' }
  await admin.createTopics([{ name: 'strict', partitions: 1, replicationFactor: 3, configs }])
  t.match((await reassign('strict', '1', '--wait')).stderr, /warning: .*min\.insync\.replicas.*: strict-0\n/)
  t.equal((await reassign('strict', '1,2', '--wait')).stderr, '')
})

t.test('a misspelled topic is not taken for one without reassignments', async (t) => {
  for (const flag of ['--cancel', '--list']) {
    const outcome = await lograft(['cluster', 'reassign', flag, '--topic', 'typo', '--bootstrap', bootstrap])
    t.match(outcome, { code: 1, stderr: /typo/ })
  }
})

t.test('the list and the status say what holds a reassignment back', async (t) => {
  await admin.createTopics(
    ['orders', 'single', 'stuck'].map((name) => ({ name, partitions: 1, replicationFactor: 1 })),
  )
  await reassign('orders', '1', '--wait')
  await reassign('single', '4', '--wait')
  await reassign('stuck', '4', '--wait')
  await cluster.brokers[3]!.stop()
  await until('broker 4 is down', async () => (await admin.describeCluster()).brokers.length === 3)
  await admin.alterConfigs(
    { type: 'topic', name: 'orders' },
    { 'follower.replication.throttled.replicas': '*' },
  )
  await reassign('orders', '4')
  await reassign('single', '1')
  for (const words of [['status'], ['reassign', '--list']]) {
    const { stdout } = await run('cluster', ...words)
    t.match(stdout, /REMOVING +WAITS FOR\n/)
    t.match(stdout, /\norders +0 +4,1 +4 +1 +broker 4\n/)
    t.match(stdout, /\nsingle +0 +1,4 +1 +4 +a leader\n/)
    t.match(stdout, /throttle.*: orders\n/)
  }
  t.match(await json('cluster', 'status'), whole([{ throttledTopics: ['orders'] }]))
})

t.test(
  'a waiting command names the obstacle, and says after an interruption that its moves continue',
  async (t) => {
    await admin.createTopics([{ name: 'audit', partitions: 1, replicationFactor: 1 }])
    const flags = ['--topic', 'audit', '--replicas', '4', '--wait', '--bootstrap', bootstrap]
    await reassign('audit', '1', '--wait')
    const child = start(['cluster', 'reassign', ...flags])
    const outcome = outcomeOf(child)
    let stderr = ''
    child.stderr?.on('data', (chunk) => (stderr += chunk))
    await until('it names the obstacle', () => stderr === 'lograft: waiting for broker 4: audit-0\n', 30_000)
    child.kill('SIGINT')
    t.match(await outcome, { code: 1, stderr: /^lograft: interrupted: .* continue.*--cancel/m })
  },
)

t.test('decommission and drain name a partition that cannot move without a leader', async (t) => {
  const expected = { decommission: /waiting for a leader: .*stuck-0/, drain: /broker 4 still has .*stuck-0/ }
  for (const [command, message] of Object.entries(expected)) {
    const child = start(['cluster', command, '4', '--bootstrap', bootstrap])
    const outcome = outcomeOf(child)
    let stderr = ''
    child.stderr?.on('data', (chunk) => (stderr += chunk))
    await until(`${command} names it`, () => message.test(stderr), 60_000)
    child.kill('SIGINT')
    t.match(await outcome, { code: 1 })
  }
})
