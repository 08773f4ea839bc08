// @slow starts the executable
import t from 'tap'
import { fileWriter, topicsFile } from '../../../operations/declaration/fixture.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { clientFor, clusterFor, valuesOf } from '../../../testkit/embedded/fixture.ts'
import { jsonLines, lograft, outcomeOf, start } from '../executable.ts'
import { lograftLine, noTerminal, PseudoTerminal } from '../pseudo-terminal.ts'

const cluster = await clusterFor(t, { http: true })
const client = clientFor(t, cluster)
const admin = client.admin()
const write = fileWriter(t)
const address = ['-b', cluster.bootstrap.join()]
const apply = (text: string | Buffer, ...flags: string[]) =>
  lograft(['apply', write(text), ...address, ...flags])

async function shortened(name: string): Promise<string> {
  await admin.createTopics([{ name }])
  await client.producer().send({ topic: name, value: 'a' })
  await cluster.clock.advance('2h')
  return topicsFile(`${name}-new`, `{ name: ${name}, configs: { retention.ms: 1h } }`)
}

t.test('records go only after a confirmation, and until then nothing changes', async (t) => {
  const file = await shortened('clicks')
  const stdout =
    /^\+ topic clicks-new.*\n~ topic clicks\n.*7d \(default\) -> 1h\n {2}! this would delete 1 record now\n/
  t.match(await apply(file, '--check'), { code: 3, stdout, stderr: /the cluster differs/ })
  t.match(await apply(file, '--dry-run', '--yes'), { code: 0, stdout })
  t.match(await apply(file), { code: 2, stdout, stderr: /nothing was changed.*--yes/ })
  t.match(await outcomeOf(start(['apply', write(file), ...address])), { code: 2 }, 'with stdin left open')
  t.match(await admin.listTopics(), whole([{ name: 'clicks' }]))
  t.match(
    jsonLines(await apply(file, '--yes', '--json')),
    whole([
      { topic: 'clicks-new', action: 'create' },
      {
        topic: 'clicks',
        configs: { 'retention.ms': { from: '604800000', to: '3600000' } },
        risks: [/1 record now/],
      },
    ]),
  )
  await until('the record is deleted', async () => (await valuesOf(cluster, 'clicks')).length === 0)
  t.match(await apply(file, '--check'), { code: 0, stdout: /^the cluster matches/ })
})

t.test('a confirmation covers only what was shown', { skip: noTerminal }, async (t) => {
  const line = lograftLine('apply', write(await shortened('views')), ...address)
  for (const [meanwhile, expected] of [
    [{ 'segment.ms': '1h' }, { code: 1, screen: /has changed in the meantime/ }],
    [{}, { code: 0, screen: /2 changes made/ }],
  ] as const) {
    const terminal = new PseudoTerminal(line)
    await terminal.readUntil('Type yes')
    await admin.alterConfigs({ type: 'topic', name: 'views' }, meanwhile)
    terminal.type('yes\n')
    t.match(await terminal.finished, expected)
  }
})

t.test('a bad file changes nothing, and the error names its line', async (t) => {
  const saved = Buffer.from(
    `\uFEFF${topicsFile('valid', '{ name: a, partition: 2 }').replaceAll('\n', '\r\n')}`,
    'utf16le',
  )
  t.match(await apply(saved), { code: 2, stderr: /line 3: .* did you mean 'partitions'/ })
  t.match(await apply(topicsFile('valid', '{ name: a, configs: { colour: red } }')), {
    code: 1,
    stderr: /line 3: .*colour/,
  })
  const conflicting = topicsFile('valid', '{ name: clicks, replicationFactor: 3 }')
  t.match(await apply(conflicting), { code: 1, stderr: /line 3: .*\n.*nothing was changed/ })
  t.match(await apply(conflicting, '--check'), { code: 3, stderr: /line 3: .*replication factor of 1/ })
  await t.rejects(admin.describeTopics(['valid']), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

t.test('schemas and records are applied, or skipped on request', async (t) => {
  const fileFor = (name: string) =>
    `schemas:\n- { subject: ${name}-value, schema: int }\n${topicsFile(`{ name: ${name}, records: [value: 7] }`)}`
  t.match(await apply(fileFor('a')), { code: 2, stderr: /line 2: .*--registry.*--skip-schemas/ })
  t.match(await apply(fileFor('a'), '--skip-schemas'), { code: 2, stderr: /line 4: .*--skip-records/ })
  t.match(await apply(fileFor('a'), '--skip-schemas', '--skip-records'), { code: 0, stdout: /1 change made/ })
  t.match(await apply(fileFor('b'), '--registry', cluster.brokers[0]?.http ?? ''), { code: 0 })
  t.strictSame(await valuesOf(cluster, 'a'), [])
  t.match(await cluster.records('b', { encoding: 'schema' }), whole([{ value: 7 }]))
})

t.test('an export matches its cluster, and gives a different cluster the same 1,000 topics', async (t) => {
  await admin.createQueue('jobs')
  await admin.createTopics([{ name: 'ledger', configs: { 'cleanup.policy': 'snapshot' } }])
  await admin.createPartitions('ledger', 2)
  await admin.createTopics(
    Array.from({ length: 1000 }, (_, n) => ({ name: `${n}`, configs: { 'retention.ms': n + 1e6 } })),
  )
  const { stdout: file, stderr } = await lograft(['topic', 'export', ...address])
  t.equal(stderr, '')
  t.notMatch(file, /groupConfigs/, 'the queue has the configs of a new one')
  t.notMatch(file, /__|_schemas|initial/)
  t.notMatch(file, /replicationFactor/, 'nobody has chosen a factor')
  t.match(await apply(file, '--check', '--prune'), { code: 0, stdout: /^the cluster matches/ })
  t.match(await apply((await lograft(['topic', 'export', '--json', ...address])).stdout, '--check'), {
    code: 0,
  })
  const other = ['-b', (await clusterFor(t)).bootstrap.join()]
  t.match(await lograft(['apply', write(file), ...other]), { code: 0 })
  t.equal((await lograft(['topic', 'export', ...other])).stdout, file)
  t.match(await lograft(['topic', 'export', 'jobs', 'missing', ...address]), { code: 1, stdout: /^$/ })
})

t.test('an export gives a different cluster queues that behave the same', async (t) => {
  const [source, target] = await Promise.all([clusterFor(t), clusterFor(t)])
  const [from, to] = [clientFor(t, source).admin(), clientFor(t, target).admin()]
  await from.createQueue('mails', { attempts: 3, backoffMs: '1m', deadLetterTopic: 'dlq.unsent' })
  await from.alterConfigs({ type: 'group', name: 'mails' }, { 'lograft.share.backoff.jitter': null })
  await from.createTopics([{ name: 'bare', configs: { 'lograft.queue': true } }])
  for (const flags of [[], ['--json']]) {
    const { stdout: file } = await lograft(['topic', 'export', ...flags, '-b', source.bootstrap.join()])
    t.match(await lograft(['apply', write(file), '-b', target.bootstrap.join()]), {
      code: 0,
      stdout: flags.length === 0 ? /group config lograft.share.backoff.ms: 1min\n/ : /the cluster matches/,
    })
    for (const name of ['mails', 'bare'])
      t.strictSame(
        await to.describeConfigs({ type: 'group', name }),
        await from.describeConfigs({ type: 'group', name }),
      )
  }
  await t.rejects(to.describeTopics(['dlq.mails']), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

t.test("an export prints nothing until the user may read the configs of a queue's group", async (t) => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  }
  const secured = await clusterFor(t, { settings })
  await clientFor(t, secured).admin().createQueue('mails', { attempts: 3 })
  const run = (line: string) => lograft([...line.split(' '), '-b', secured.bootstrap.join()])
  const allow = (user: string) =>
    run(`acl add --allow-principal User:${user} --operation DescribeConfigs --group mails`)
  await allow('ann')
  t.match(await run('topic export'), { code: 1, stdout: /^$/, stderr: /GROUP_AUTHORIZATION_FAILED/ })
  await allow('ANONYMOUS')
  t.match(await run('topic export'), { code: 0, stdout: /share.delivery.count.limit: 3\n/ })
})
