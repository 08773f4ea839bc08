// @slow
/** What `topic retention`, HTTP and the metrics say about a partition as a whole, and what a preview warns of. */
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { send } from '../../../http/send.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor } from '../executable.ts'

const cluster = await startCluster({ http: true })
const client = new Client({ bootstrap: cluster.bootstrap })
t.teardown(async () => {
  await client.close()
  await cluster.stop()
})
const url = cluster.brokers[0]?.http ?? ''
const { run } = commandsFor(cluster.bootstrap.join(','))
const admin = client.admin()
const producer = client.producer()
const write = (topic: string, ...values: string[]) =>
  producer.sendAll(values.map((value) => ({ topic, value })))

t.test(
  'the admin accepts units, numbers and booleans, and refuses what does not fit with the reason',
  async (t) => {
    const resource = { type: 'topic', name: 'units' } as const
    await admin.createTopics([
      { name: 'units', configs: { 'retention.ms': '1d', 'min.cleanable.dirty.ratio': 0.25 } },
    ])
    await admin.alterConfigs(resource, {
      'retention.bytes': '1.5GiB',
      'segment.ms': 60_000,
      preallocate: true,
    })
    const own = (await admin.describeConfigs(resource)).filter(({ source }) => source === 'topic')
    t.strictSame(Object.fromEntries(own.map(({ name, value }) => [name, value])), {
      'retention.bytes': '1610612736',
      'retention.ms': '86400000',
      'min.cleanable.dirty.ratio': '0.25',
      'segment.ms': '60000',
      preallocate: 'true',
    })
    for (const [value, message] of [
      ['0.0001s', /whole number/],
      ['1M', /one of these units: ms, s/],
      [0.5, /whole number/],
      ['99999999999w', /too large/],
      [Infinity, /too large/],
      [Number.NaN, /must be a string, a number/],
    ] as const)
      await t.rejects(admin.alterConfigs(resource, { 'retention.ms': value }), {
        name: 'InvalidArgument',
        message,
      })
  },
)

t.test('the log start, the snapshots and a pinned group are shown', async (t) => {
  await admin.createTopics([
    {
      name: 'ledger',
      configs: {
        'cleanup.policy': 'snapshot',
        'lograft.snapshot.undo.ms': '0',
        'lograft.snapshot.pin.groups': 'audit',
      },
    },
  ])
  await write('ledger', '10', '20', '7')
  await admin.resetOffsets('audit', { topics: ['ledger'], to: 1 })
  await client.snapshots.save({ topic: 'ledger', partition: 0, offset: 2, content: '30' })
  t.match(
    (await run('topic', 'retention', 'ledger')).stdout,
    / 1-3 .*\n {2}partition 0: log start 1; oldest record .* old; 1 snapshot, at offset 2; held back by pinned group/,
  )
  t.match(
    (await send(url, 'GET', '/api/topics/ledger/retention')).body,
    whole([{ logStart: 1, snapshots: [{ offset: 2 }], outlook: { heldBy: 'pinned group' } }]),
  )
  t.match(
    (await run('topic', 'retention', 'ledger', '--set', 'lograft.snapshot.pin.groups=')).stderr,
    /group audit would lose 1 unread record/,
  )
})

t.test('a topic without prompt retention shows how late it is, and how to opt in', async (t) => {
  await admin.createTopics([
    { name: 'late', configs: { 'retention.ms': '1h', 'lograft.retention.prompt': false } },
  ])
  for (let n = 0; n < 3; n++) {
    await write('late', `${n}`)
    await cluster.clock.advance('40m')
  }
  const { stdout } = await run('topic', 'retention', 'late')
  t.match(
    stdout,
    /oldest record 2 h old; next deletion in \d+ min; overdue by 54 min; held back by newer records/,
  )
  t.match(stdout, 'lograft topic alter late --config lograft.retention.prompt=true')
  const metrics = await (await fetch(`${url}/metrics`)).text()
  t.match(metrics, /^lograft_retention_overdue_seconds\{topic="late"\} 32\d\d/m)
  t.match(metrics, /^lograft_retention_overdue_seconds\{topic="ledger"\} 0$/m)
})

t.test('a preview warns of unread records, waiting jobs and delayed jobs', async (t) => {
  await admin.createTopics([{ name: 'jobs' }])
  await write('jobs', 'a', 'b')
  await producer.send({ topic: 'jobs', value: 'reminder', delayMs: 3 * 86_400_000 })
  await admin.resetOffsets('billing', { topics: ['jobs'], to: 1 })
  await admin.resetOffsets('done', { topics: ['jobs'], to: 3 })
  const worker = client.shareConsumer({
    groupId: 'workers',
    discardFailed: true,
    topics: ['jobs'],
    from: 'beginning',
  })
  const working = worker.run(() => {})
  await until('only the reminder is left', async () => {
    const counts = await admin.jobCounts('workers').catch(() => null)
    return counts?.topics[0]?.delayed === 1 && counts.topics[0].ready + counts.topics[0].active === 0
  })
  await worker.close()
  await working
  await cluster.clock.advance('2h')
  const warnings = async (set: string) =>
    (await run('topic', 'retention', 'jobs', '--set', set)).stderr
      .replaceAll('lograft: warning: ', '')
      .split('\n')
      .filter(Boolean)
  const delayed =
    'share group workers has 1 delayed job; any that is not due within the new retention is lost'
  t.strictSame(await warnings('retention.ms=1h'), [
    'this would delete 3 records now',
    'group billing would lose 2 unread records',
    delayed,
    'share group workers would lose up to 1 waiting job',
  ])
  t.match(
    await warnings('retention.ms=150min'),
    whole([
      /^this would delete 3 records in the next 2\d min$/,
      'group billing would lose 2 unread records unless it catches up in time',
      delayed,
      'share group workers would lose up to 1 waiting job unless it catches up in time',
    ]),
  )
  t.match(
    await warnings('cleanup.policy=compact'),
    whole([/^compaction would remove every record whose key/]),
  )
  t.strictSame(await warnings('retention.ms=1d'), [delayed])
  t.strictSame(await warnings('retention.ms=30d'), [])
  t.match(
    (await send(url, 'GET', '/api/topics/jobs/timeline?set=retention.ms=1d')).body,
    whole({
      delayedJobs: [{ groupId: 'workers', jobs: 1 }],
    }),
  )

  await admin.alterConfigs({ type: 'topic', name: 'jobs' }, { 'lograft.queue': 'true' })
  t.strictSame(await warnings('retention.ms=1d'), [], 'a queue keeps its delayed jobs')
  t.match(
    (await send(url, 'GET', '/api/topics/jobs/timeline?set=retention.ms=1d')).body,
    whole({ delayedJobs: [] }),
  )
})

t.test('a limit on a topic with snapshots is previewed, or reported as having no effect', async (t) => {
  await run('topic', 'create', 'events', '--config', 'retention.bytes=1GiB')
  const altered = await run('topic', 'alter', 'events', '--config', 'cleanup.policy=snapshot')
  const refusal = /retention.ms=1000 has no effect/
  t.match(await send(url, 'PATCH', '/api/topics/events/configs', { body: { 'retention.ms': '1s' } }), {
    status: 400,
  })
  t.match((await send(url, 'GET', '/api/topics/events/timeline?set=retention.ms=1000')).body, { refusal })
  t.match(
    (await run('topic', 'retention', 'events', '--set', 'retention.ms=1000')).stderr,
    /would be refused/,
  )
  t.match(altered.stderr, /retention.bytes=1073741824 has no effect/)
  t.match((await run('topic', 'retention', 'events')).stderr, /retention.bytes=1073741824 has no effect/)
  const timeline = await send(url, 'GET', '/api/topics/events/timeline')
  t.match(timeline.body, whole({ warnings: [/has no effect/] }))
  await write('events', '1', '2', '3')
  await admin.alterConfigs({ type: 'topic', name: 'events' }, { 'lograft.snapshot.undo.ms': 0 })
  await client.snapshots.save({ topic: 'events', partition: 0, offset: 1, content: '1' })
  const preview = (...sets: string[]) =>
    run(
      'topic',
      'retention',
      'events',
      ...['cleanup.policy=snapshot,delete', ...sets].flatMap((set) => ['--set', set]),
    )
  t.match((await preview()).stdout, /retention.ms=-1/)
  t.match(
    (await preview('retention.ms=90d')).stdout,
    /kept contains it; at the latest in (89|90) d.*, by retention.ms/,
  )
  const { stderr } = await preview('retention.ms=1min')
  t.match(stderr, /would delete 2 records in the next.*no snapshot covers 2 of these.*tables would refuse/s)
})

t.test('a preview of a queue tells what its jobs hold back, and what would be refused', async (t) => {
  await run('queue', 'create', 'mails')
  await write('mails', 'a', 'b')
  const warnings = async (set: string) => (await run('topic', 'retention', 'mails', '--set', set)).stderr
  t.match(await warnings('retention.ms=1min'), /delete 2 records after the hold by unfinished jobs/)
  t.match(await warnings('lograft.queue=false'), /retention also deletes unfinished jobs/)
  t.match(
    await warnings('cleanup.policy=compact'),
    /this change would be refused: .*must be delete in a queue/,
  )
})

t.test('a snapshot whose following records are deleted causes warnings', async (t) => {
  const configs = { 'cleanup.policy': 'snapshot,delete', 'retention.ms': '1min' }
  await admin.createTopics([{ name: 'gap', configs }])
  await write('gap', '1', '2', '3')
  await client.snapshots.save({ topic: 'gap', partition: 0, offset: 1, content: '1' })
  await cluster.clock.advance('3min')
  const warning = /snapshot of gap-0 is at offset 1, but the log starts at 3.* lacks 2 deleted records/
  t.match((await run('topic', 'retention', 'gap')).stderr, warning)
  t.match(await run('snapshot', 'restore', 'gap', '--partition', '0', '--file', '-'), {
    stdout: '1',
    stderr: warning,
  })
})

t.test('a group that retention has overtaken is told what it has lost', async (t) => {
  await admin.createTopics([{ name: 'invoices' }])
  await write('invoices', '1', '2', '3', '4', '5')
  await admin.resetOffsets('accounting', { topics: ['invoices'], to: 1 })
  await admin.deleteRecords([{ topic: 'invoices', partition: 0, before: 2 }])
  const { stdout, stderr } = await run('group', 'describe', 'accounting', '--json')
  t.match(
    JSON.parse(stdout).partitions,
    whole([{ lag: 4, overtaken: { logStart: 2, deleted: 1, retained: 3 } }]),
  )
  t.match(stderr, /includes 1 deleted record, which the group has not read\n$/)
  await admin.resetOffsets('accounting', { to: 'beginning' })
  t.equal((await run('group', 'describe', 'accounting')).stderr, '')
})
