// @needs linux
// @slow starts the executable many times
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { Client } from '../../../../client/client.ts'
import { commitOffsets, outsideGroup } from '../../../../client/consumer/group-offsets.ts'
import { importedMarkersMax } from '../../../../src/protocol/apis/import-records.ts'
import type { Cluster, ClusterOptions } from '../../../../src/testkit/embedded/embedded.ts'
import { newDirectory } from '../../../support/directory.ts'
import { until } from '../../../support/until.ts'
import { clientFor, clusterFor, valuesOf } from '../../../testkit/embedded/fixture.ts'
import { jsonLines, lograft, outcomeOf, start } from '../executable.ts'
import { lograftLine, noTerminal, PseudoTerminal } from '../pseudo-terminal.ts'

t.setTimeout(300_000)

async function clusters(t: Test, sourceOptions: ClusterOptions = {}, targetOptions: ClusterOptions = {}) {
  const [source, target] = [await clusterFor(t, sourceOptions), await clusterFor(t, targetOptions)]
  const open = (cluster: Cluster) => clientFor(t, cluster, cluster.clientConfig('lograft'))
  const words = ['migrate', '--source', source.bootstrap.join(), '--bootstrap', target.bootstrap.join()]
  const migrate = (...flags: string[]) => lograft([...words, ...flags])
  const agree = async (...flags: string[]) => {
    const outcome = await migrate(...flags)
    t.equal(outcome.code, 0, `migrate ${flags.join(' ')}`, outcome)
    return outcome.stdout
  }
  return { source, target, from: open(source), to: open(target), words, migrate, agree }
}

const send = (client: Client, topic: string, ...values: string[]) =>
  client.producer().sendAll(values.map((value) => ({ topic, partition: 0, value })))

const commit = (client: Client, group: string, topic: string, offset: number, partition = 0) =>
  client
    .admin()
    .withCluster((cluster) =>
      cluster.retry('commit', () =>
        commitOffsets(cluster, outsideGroup(group), [
          { topic, partition, offset, metadata: `at ${offset}`, leaderEpoch: 1 },
        ]),
      ),
    )

const offsetsOf = async (client: Client, group: string) =>
  (await client.admin().committedOffsets(group)).map(({ offset }) => offset).join()

const configOf = async (client: Client, name: string, config: string) =>
  (await client.admin().describeConfigs({ type: 'topic', name }, [config]))[0]?.value

const topicsOf = async (client: Client) => (await client.admin().listTopics()).map(({ name }) => name)

t.test('a dry run changes nothing, a run copies everything, and a check finds what follows', async (t) => {
  const { from, to, target, migrate, agree } = await clusters(
    t,
    {
      settings: { 'log.retention.ms': -1 },
      topics: [
        { name: 'orders', partitions: 2, configs: { 'segment.ms': 5000, 'lograft.retention.prompt': false } },
      ],
    },
    { nodes: 3 },
  )
  await send(from, 'orders', 'a', 'b', 'c')
  await commit(from, 'billing', 'orders', 2)
  await commit(from, 'billing', 'orders', 0, 1)
  const plan = await agree('--dry-run')
  t.match(plan, /^topic orders: create with 2 partitions, replication factor 3, .*retention.ms=-1/m)
  t.match(plan, /^DEFAULT +SOURCE +TARGET$/m)
  t.equal(plan.match(/^retention.ms +-1 +604800000$/gm)?.length, 1)
  t.match(plan, 'topic orders: copy 3 offsets\ngroup billing: commit 2 offsets\n')
  t.match(await migrate('--check'), { code: 1, stdout: /^problem: topic orders: it differs/m })
  t.strictSame(await topicsOf(to), [])

  t.match(jsonLines(await migrate('--json')).at(-1), {
    type: 'result',
    agree: true,
    topics: 1,
    groups: 1,
    records: 3,
  })
  t.strictSame(await valuesOf(target, 'orders'), ['a', 'b', 'c'])
  t.equal(await configOf(to, 'orders', 'segment.ms'), '5000')
  t.strictSame(await to.admin().committedOffsets('billing'), [
    { topic: 'orders', partition: 0, offset: 2, leaderEpoch: -1, metadata: 'at 2' },
    { topic: 'orders', partition: 1, offset: 0, leaderEpoch: -1, metadata: 'at 0' },
  ])
  t.match(await agree('--check'), /\nthe source and the target agree: 1 topic, 2 partitions, 1 group\n$/)

  await send(from, 'orders', 'd')
  await commit(from, 'billing', 'orders', 3)
  t.match(await migrate('--check'), {
    code: 1,
    stdout: /partition orders-0: .*\nproblem: group billing: /,
    stderr: /2 problems/,
  })
})

t.test('a rerun after the switch leaves the progress of a group alone', async (t) => {
  const { from, to, migrate, agree } = await clusters(t, { topics: ['orders'] })
  await send(from, 'orders', 'a', 'b', 'c')
  for (const group of ['joined', 'assigned']) await commit(from, group, 'orders', 1)
  await agree()
  const values = []
  const consumer = to.consumer({ topics: ['orders'], groupId: 'joined', stopAtEnd: true })
  for await (const { value } of consumer) values.push(String(value))
  await consumer.close()
  t.strictSame(values, ['b', 'c'])
  t.match(await agree(), 'note: group joined: it has continued in the target')
  await to.admin().resetOffsets('assigned', { to: 2 })
  t.match(await migrate(), { code: 1, stdout: /problem: group assigned: .*orders-0 \(source 1, target 2\)/ })
  t.strictSame([await offsetsOf(to, 'joined'), await offsetsOf(to, 'assigned')], ['3', '2'])
})

t.test('a topic with other records or more partitions is left alone, and stops no other', async (t) => {
  const { from, to, target, migrate } = await clusters(
    t,
    { topics: ['good', 'wide', { name: 'taken', partitions: 2, configs: { 'retention.ms': '1h' } }] },
    { topics: ['taken', { name: 'wide', partitions: 2 }] },
  )
  for (const topic of ['good', 'wide', 'taken']) {
    await send(from, topic, 'a', 'b')
    await commit(from, 'billing', topic, 1)
  }
  await send(to, 'taken', 'own')
  const { code, stdout } = await migrate()
  t.equal(code, 1)
  t.match(stdout, 'problem: topic taken: refusing to set retention.ms=3600000 and add 1 partition')
  t.match(stdout, 'problem: topic wide: it has 2 partitions in the target, and 1 in the source')
  t.strictSame(await Promise.all(['good', 'wide', 'taken'].map((topic) => valuesOf(target, topic))), [
    ['a', 'b'],
    [],
    ['own'],
  ])
  t.equal(await configOf(to, 'taken', 'retention.ms'), '604800000')
  t.match(stdout, 'the offsets of groups wait for the earlier records of taken-0, wide-0')
  t.equal(await offsetsOf(to, 'billing'), '')
  t.match(await migrate('--topic', 'good'), { code: 0 })
  t.strictSame(
    (await to.admin().committedOffsets('billing')).map(({ topic }) => topic),
    ['good'],
  )
})

t.test('topics and groups are selected, and a name that matches nothing is a problem', async (t) => {
  const { from, to, migrate, agree } = await clusters(t, { topics: ['orders', 'orders.tmp', 'clicks'] })
  for (const group of ['billing', 'audit'])
    for (const topic of ['orders', 'clicks']) await commit(from, group, topic, 0)
  await agree('--topic', 'orders*', '--exclude-topic', '*.tmp', '--exclude-group', 'audit')
  t.strictSame(
    [await topicsOf(to), await offsetsOf(to, 'billing'), await offsetsOf(to, 'audit')],
    [['orders'], '0', ''],
  )
  t.match(await migrate('--topic', 'order', '--group', 'bill'), {
    code: 1,
    stdout: /topic order: .*no such.*\n.*group bill: .*no such/,
  })
  t.strictSame(await topicsOf(from), ['clicks', 'orders', 'orders.tmp'], 'no topic was created in the source')
})

t.test('--follow copies new topics, partitions, configs and offsets, and outlasts the source', async (t) => {
  const { source, from, to, target, words, agree } = await clusters(t, { topics: ['orders'] })
  const child = start([...words, '--follow', '--interval', '100ms', '--json'])
  t.teardown(() => child.kill('SIGKILL'))
  const ended = outcomeOf(child)
  await send(from, 'orders', 'a', 'b')
  await commit(from, 'billing', 'orders', 2)
  await until('the offset is copied', async () => (await offsetsOf(to, 'billing')) === '2')
  await source.brokers[0]?.kill()
  await source.brokers[0]?.restart()
  await send(from, 'orders', 'after the restart')
  await until('the copy has resumed', async () => (await valuesOf(target, 'orders')).length === 3)
  await from.admin().createPartitions('orders', 2)
  await from.admin().alterConfigs({ type: 'topic', name: 'orders' }, { 'retention.ms': '30d' })
  await send(from, 'refunds', 'c')
  await commit(from, 'billing', 'orders', 1)
  await commit(from, 'billing', 'orders', 0, 1)
  await commit(from, 'billing', 'refunds', 1)
  await until(
    'the offsets are rewound and added',
    async () => (await offsetsOf(to, 'billing')).split(',').sort().join() === '0,1,1',
  )
  t.strictSame(await valuesOf(target, 'refunds'), ['c'])
  child.kill('SIGTERM')
  const outcome = await ended
  t.equal(outcome.code, 0, 'it stops cleanly', outcome)
  t.match(jsonLines(outcome).at(-1), { type: 'stopped', records: 4 })
  await agree('--check')
})

t.test('a terminal shows the progress', { skip: noTerminal }, async (t) => {
  const { from, words } = await clusters(t, { topics: ['orders'] })
  await send(from, 'orders', 'a')
  const terminal = new PseudoTerminal(`exec ${lograftLine(...words, '--follow')}`)
  await terminal.readUntil('1/1 partitions caught up')
  terminal.type('\x03')
  t.match(await terminal.finished, { code: 0, screen: /stopped after 1 record/ })
})

t.test('queues and snapshots continue in the target', async (t) => {
  const { from, to, agree } = await clusters(t, {
    topics: [{ name: 'ledger', configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } }],
  })
  await send(from, 'ledger', '10', '20', '7')
  await from.snapshots.save({ topic: 'ledger', partition: 0, offset: 2, content: '30' })
  for (const queue of ['mails', 'idle']) await from.admin().createQueue(queue, { attempts: 2 })
  await send(from, 'mails', 'done', 'open')
  await from.admin().resetOffsets('mails', { to: 1, topics: ['mails'], type: 'share' })
  await agree()
  await agree('--check')
  const state: string[] = []
  const restore = async ({ content }: { content: AsyncIterable<Buffer> }) =>
    void state.push(await text(content))
  for await (const { value } of await to.snapshots.consumer({ topics: ['ledger'], stopAtEnd: true, restore }))
    state.push(String(value))
  t.strictSame(state, ['30', '7'])
  t.strictSame(await to.admin().describeQueue('idle'), await from.admin().describeQueue('idle'))
  const firstJob = await new Promise((resolve) => {
    void to.shareConsumer({ groupId: 'mails', topics: ['mails'] }).run(({ value }) => resolve(String(value)))
  })
  t.equal(firstJob, 'open')
})

t.test('the target follows a discarded and a corrected snapshot', async (t) => {
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '3600000' }
  const { from, to, agree } = await clusters(t, { topics: [{ name: 'ledger', configs }] })
  const ledger = { topic: 'ledger', partition: 0 }
  await send(from, 'ledger', '10', '20', '7')
  for (const offset of [2, 3]) await from.snapshots.save({ ...ledger, offset, content: '{}' })
  await agree()
  for (const offset of [3, 2]) await from.admin().discardSnapshot({ ...ledger, offset })
  await from.snapshots.save({ ...ledger, offset: 2, content: '30' })
  await agree()
  const restored = await to.snapshots.restore(ledger)
  t.equal(restored && (await text(restored.content)), '30')
})

t.test('a standby keeps the records of a snapshot that it has not copied yet', async (t) => {
  const { from, to, target, words, agree } = await clusters(t, {
    topics: [{ name: 'ledger', configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } }],
  })
  const ledger = { topic: 'ledger', partition: 0 }
  const hasCopied = (value: string) =>
    until(`${value} is copied`, async () =>
      (await valuesOf(target, 'ledger').catch((): unknown[] => [])).includes(value),
    )
  await send(from, 'ledger', '10', '20')
  await agree()
  const child = start([...words, '--follow', '--interval', '1h'])
  t.teardown(() => child.kill('SIGKILL'))
  await send(from, 'ledger', '5')
  await hasCopied('5')
  await send(from, 'ledger', '6')
  await hasCopied('6')
  await from.snapshots.save({ ...ledger, offset: 2, content: '30' })
  await until(
    'the source is trimmed',
    async () => (await from.admin().listOffsets([{ ...ledger, at: 'beginning' }]))[0]?.offset === 2,
  )
  await send(from, 'ledger', '7')
  await hasCopied('7')
  const hasRecords = (await valuesOf(target, 'ledger')).includes('10')
  t.ok(hasRecords || (await to.snapshots.list('ledger')).length > 0)
  await agree()
  t.strictSame(await valuesOf(target, 'ledger'), ['5', '6', '7'])
})

t.test('schemas keep their ids, versions, references, deletions and configs', async (t) => {
  const { source, target, migrate, agree } = await clusters(t, { http: true }, { http: true })
  const [from = '', to = ''] = [source, target].map(({ brokers }) => String(brokers[0]?.http))
  const call = async (url: string, method = 'GET', body?: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(url, { method, ...(body && { headers, body: JSON.stringify(body) }) })
    t.equal(response.status, 200, `${method} ${url}`)
    return response.json()
  }
  const register = (url: string, subject: string, body: object) =>
    call(`${url}/subjects/${subject}/versions`, 'POST', body)
  await call(`${from}/config`, 'PUT', { compatibility: 'NONE' })
  for (const schema of ['"int"', '"long"', '"string"']) await register(from, 'a%2Fb', { schema })
  await call(`${from}/subjects/a%2Fb/versions/1`, 'DELETE')
  await call(`${from}/subjects/a%2Fb/versions/1?permanent=true`, 'DELETE')
  await call(`${from}/subjects/a%2Fb/versions/2`, 'DELETE')
  await register(from, 'money', { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message Money {}' })
  await register(from, 'invoice', {
    schemaType: 'PROTOBUF',
    schema: 'syntax = "proto3"; import "money.proto"; message Invoice { Money total = 1; }',
    references: [{ name: 'money.proto', subject: 'money', version: 1 }],
  })
  await register(from, ':.shop:cart', {
    schemaType: 'JSON',
    schema: '{ "type": "object" }',
    metadata: { properties: { owner: 'shop' } },
  })
  await call(`${from}/config/money`, 'PUT', { compatibility: 'FULL' })
  await call(`${from}/config/cash`, 'PUT', { alias: 'money' })
  t.match(await agree(), 'note: topic _schemas: the schemas are copied only with --source-registry')

  const flags = ['--source-registry', from, '--registry', to]
  await agree(...flags)
  await call(`${from}/subjects/invoice`, 'DELETE')
  await call(`${to}/mode/money?force=true`, 'PUT', { mode: 'IMPORT' })
  t.match(await agree(...flags), 'subject money: leave the import mode')
  for (const path of [
    '/schemas?deleted=true&subjectPrefix=:*:',
    '/config',
    '/config/money',
    '/config/cash',
    '/mode/money?defaultToGlobal=true',
  ])
    t.strictSame(await call(to + path), await call(from + path))
  t.match(await register(to, 'new', { schema: '"boolean"' }), { id: 6 })
  await register(from, 'new', { schema: '"double"' })
  t.match(await migrate(...flags), {
    code: 1,
    stdout: /problem: subject new: version 1 has a different schema/,
  })

  t.match(await migrate('--source-registry', from), {
    code: 2,
    stderr: /--registry URL, or pass --no-schemas/,
  })
  t.match(await migrate('--source-registry', to, '--registry', to), {
    code: 2,
    stderr: /names the target's registry/,
  })
  t.match(await migrate('--source-registry', to, '--registry', from), {
    code: 2,
    stderr: /does not belong to the target/,
  })
})

/** Writes a properties file for the cluster in the way that a Windows editor would save it. */
function propertiesFor(t: Test, cluster: Cluster, user: string): string {
  const directory = newDirectory(t)
  const { 'ssl.ca.pem': ca, ...settings } = cluster.clientConfig('librdkafka', { user })
  if (ca !== undefined) {
    settings['ssl.ca.location'] = join(directory, 'ca.pem')
    writeFileSync(settings['ssl.ca.location'], ca)
  }
  const path = join(directory, 'client.properties')
  writeFileSync(
    path,
    `\uFEFF${Object.entries(settings)
      .map(([name, value]) => `${name} = ${value} \r\n`)
      .join('')}`,
  )
  return path
}

t.test('each side gets its own credentials, and needs only the documented rights', async (t) => {
  const superUsers = ['admin']
  const { source, target, from, to, migrate, agree } = await clusters(
    t,
    {
      topics: ['orders', 'secret'],
      security: {
        tls: true,
        users: { admin: 'source-a', reader: 'source-r', weak: 'source-w', shop: 'source-s' },
        mechanisms: ['SCRAM-SHA-512'],
        superUsers,
        quotas: [{ user: 'shop', producerByteRate: 1000 }],
        acls: [
          { user: 'reader', allow: ['Read', 'DescribeConfigs'], topic: '*' },
          { user: 'reader', allow: ['Describe'], group: '*' },
          { user: 'reader', allow: ['Describe', 'DescribeConfigs'], cluster: true },
          { user: 'weak', allow: ['Describe'], topic: 'orders' },
          { user: 'shop', deny: ['Read'], topic: 'secret' },
        ],
      },
    },
    {
      security: {
        users: { admin: 'target-a', writer: 'target-w', weak: 'target-x' },
        superUsers,
        acls: [
          {
            user: 'writer',
            allow: ['Create', 'Read', 'Write', 'Delete', 'Alter', 'DescribeConfigs', 'AlterConfigs'],
            topic: '*',
          },
          { user: 'writer', allow: ['Read'], group: '*' },
          { user: 'writer', allow: ['ClusterAction', 'Alter', 'DescribeConfigs'], cluster: true },
        ],
      },
    },
  )
  await send(from, 'orders', 'a')
  await commit(from, 'billing', 'orders', 1)
  const as = (reader: string, writer: string) => [
    ...['--source-config', propertiesFor(t, source, reader)],
    ...['--command-config', propertiesFor(t, target, writer)],
  ]
  t.match(await migrate(...as('reader', 'weak')), {
    code: 1,
    stderr: /the user of the target needs ClusterAction on the cluster/,
  })
  const { code, stdout } = await migrate(...as('weak', 'writer'))
  t.equal(code, 1)
  t.match(stdout, 'problem: topic orders: the user of the source needs DescribeConfigs on the topic')
  t.match(stdout, 'problem: cluster: the user of the source needs Describe on the cluster to list the ACLs')
  t.match(stdout, /problem: .*needs Describe on the topic '\*'/)
  t.match(await migrate(...as('reader', 'writer').slice(2)), {
    code: 1,
    stderr: /the source: .* in a file for --source-config/,
  })

  const output = await agree(...as('reader', 'writer'))
  t.match(output, 'note: user reader: its password cannot be read')
  t.match(output, 'note: quota user=shop: producer_byte_rate=1000 is not copied')
  t.strictSame(await valuesOf(target, 'orders'), ['a'])
  t.equal(await offsetsOf(to, 'billing'), '1')
  const acls = async (client: Client) =>
    (await client.admin().describeAcls())
      .filter(({ principal }) => principal !== 'User:writer')
      .map((acl) => JSON.stringify(acl))
      .sort()
  t.strictSame(await acls(to), await acls(from))
})

t.test('a target without an authorizer is a problem for a source with ACLs', async (t) => {
  const { migrate, agree } = await clusters(t, {
    security: { superUsers: ['ANONYMOUS'], acls: [{ user: 'shop', allow: ['Read'], topic: 'a' }] },
  })
  t.match(await migrate(), { code: 1, stdout: /the target has no authorizer/ })
  await agree('--no-acls')
})

t.test("the target's own ACLs are a problem until --keep-acls names them", async (t) => {
  const allowing = (user: string): ClusterOptions => ({
    security: { superUsers: ['ANONYMOUS'], acls: [{ user, allow: ['Read'], topic: 'a' }] },
  })
  const { to, migrate, agree } = await clusters(t, allowing('shop'), allowing('monitor'))
  t.match(await migrate(), { code: 1, stdout: /^problem: .*User:monitor/m })
  await agree('--keep-acls', 'User:monitor')
  const principals = (await to.admin().describeAcls()).map(({ principal }) => principal)
  t.strictSame(principals.sort(), ['User:monitor', 'User:shop'])
})

t.test('variables and the current context apply only to the target', async (t) => {
  const { source, target, from } = await clusters(
    t,
    { topics: ['orders'] },
    { http: true, security: { users: { admin: 'secret' } } },
  )
  await send(from, 'orders', 'a')
  const env = {
    XDG_CONFIG_HOME: newDirectory(t),
    LOGRAFT_CONTEXT: 'new',
    SCHEMA_REGISTRY_URL: String(target.brokers[0]?.http),
  }
  const added = await lograft(
    ['context', 'create', 'new', '--command-config', propertiesFor(t, target, 'admin')],
    { env },
  )
  t.equal(added.code, 0, added.stderr)
  // The source has no SASL, so it would refuse a client with the target's credentials.
  const outcome = await lograft(['migrate', '--source', source.bootstrap.join()], { env })
  t.equal(outcome.code, 0, outcome.stderr)
  t.strictSame(await valuesOf(target, 'orders'), ['a'])
  t.match(await lograft(['migrate'], { env }), { code: 2, stderr: /name the cluster to copy/ })
})

t.test('the same cluster on both sides and contradictory flags are refused', async (t) => {
  const { source, migrate } = await clusters(t, { nodes: 2 })
  const [first = '', second = ''] = source.bootstrap
  t.match(await lograft(['migrate', '--source', first, '--bootstrap', second]), {
    code: 2,
    stderr: /the same cluster/,
  })
  const refused = [
    '--follow --check',
    '--interval 1s',
    '--topic _schemas',
    '--topic ^a$',
    '--registry http://127.0.0.1:1',
    '--source-config absent',
  ]
  for (const flags of refused) {
    const words = flags.split(' ')
    t.match(await migrate(...words), { code: 2, stderr: words[0] })
  }
})

t.test('a table opens on the copy of a log with transactions', async (t) => {
  const { from, to, agree } = await clusters(t)
  const options = { initial: () => 0, evolve: (sum: number, change: number) => sum + change }
  const table = await from.table('ledger', options)
  const producer = from.producer({ transactionalId: 'teller' })
  const record = { topic: 'ledger', key: 'ada', value: '1' }
  await producer.transaction((transaction) => transaction.send(record))
  const aborted = producer.transaction(async (transaction) => {
    await transaction.sendAll(Array.from({ length: importedMarkersMax + 1 }, () => record))
    throw new Error('abort')
  })
  await t.rejects(aborted, /abort/)
  await table.update('ada', () => [10])
  await agree()
  t.equal(await (await to.table('ledger', options)).update('ada', () => [100]), 111)
})
