// @slow starts a cluster
import t from 'tap'
import { changeCount } from '../../../src/operations/declaration/execute-plan.ts'
import { customGroupConfigs, readGroupConfigs } from '../../../src/operations/declaration/queue-group.ts'
import { planLines } from '../../../src/tools/cli/plan-output.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor, valuesOf } from '../../testkit/embedded/fixture.ts'
import { applierFor, fileWriter, mistakesOf, topicsFile } from './fixture.ts'

const cluster = await clusterFor(t, { settings: { 'lograft.partitions.max': 200 } })
const client = clientFor(t, cluster)
const admin = client.admin()
const { plan, apply } = applierFor(t, client)

t.test('a file creates and changes topics, and a second run changes nothing', async (t) => {
  await admin.createTopics([{ name: 'old', configs: { 'segment.ms': '1h' } }, { name: 'other' }])
  const file = topicsFile(
    '{ name: new, partitions: 2, configs: { retention.ms: 1d }, records: [value: a] }',
    '{ name: old, partitions: 3, configs: { retention.ms: 7d, retention.bytes: 1GiB }, records: [value: b] }',
  )
  t.strictSame(planLines(await plan(file)), [
    '+ topic new: 2 partitions, replication factor 1, 1 record',
    '    retention.ms: 1d',
    '~ topic old',
    '    partitions: 1 -> 3',
    '    retention.ms: 7d (default) -> 7d',
    '    retention.bytes: -1 (default) -> 1GiB',
    '    segment.ms: 1h stays; the file omits it',
    '    the topic exists, so its records in the file are not written',
  ])
  t.strictSame([await apply(file), await apply(file)], [2, 0])
  t.strictSame([await valuesOf(cluster, 'new'), await valuesOf(cluster, 'old')], [['a'], []])
  t.equal((await admin.describeTopics(['other'])).length, 1)
})

t.test('the spelling of a value is no difference', async (t) => {
  const fileWith = (configs: string) => topicsFile(`{ name: spelt, configs: { ${configs} } }`)
  const file = fileWith(
    'cleanup.policy: [DELETE, compact], min.cleanable.dirty.ratio: 1, preallocate: TRUE, segment.ms: +1000, retention.ms: 9223372036854775807, lograft.queue: false',
  )
  t.strictSame([await apply(file), await apply(file)], [1, 0])
  t.equal(await apply(fileWith("cleanup.policy: 'compact, delete', segment.ms: 1s")), 0)
  t.equal(await apply(fileWith('retention.ms: 9223372036854775806')), 1, 'all 64 bits count')
})

t.test('every mistake is found before the first change, and names its line', async (t) => {
  await admin.createTopics([{ name: 'wide', partitions: 2 }])
  const cases: [topics: string[], expected: RegExp[]][] = [
    [['name: a\n  configs:\n    segment.ms: 1h\n    retention.sm: 1'], [/^line 6: .*retention\.sm/]],
    [
      ['name: wide\n  configs:\n    cleanup.policy: never', "'a b'"],
      [/^line 5: .*never/, /^line 6: .*INVALID_TOPIC/],
    ],
    [
      ['name: a\n  configs:\n    cleanup.policy: snapshot\n    retention.ms: 1d'],
      [/^line 6: .*retention\.ms=86400000 has no effect/],
    ],
    [['name: a\n  replicationFactor: 2'], [/^line 4: .*INVALID_REPLICATION_FACTOR/]],
    [['name: wide\n  partitions: 1'], [/^line 4: topic 'wide' exists with 2 partitions/]],
    [['name: wide\n  replicationFactor: 3'], [/^line 4: .* a replication factor of 1; .*rebalance/]],
    [['a.b', 'a_b'], [/^line 4: 'a_b' collides with the topic 'a.b'/]],
    [
      ['{ name: a, partitions: 120 }', '{ name: b, partitions: 120 }'],
      [/^line 4: .*partitions\.max allows 200/],
    ],
    [['__snapshots.wide'], [/^line 3: .* is internal/]],
    [['name: a\n  records:\n  - { value: x, partition: 1 }'], [/^line 5: .* none with number 1/]],
    [
      [`name: a\n  configs: { max.message.bytes: 99 }\n  records:\n  - value: ${'x'.repeat(50)}`],
      [/^line 6: .* larger than/],
    ],
    [
      ['{ name: a, configs: { lograft.queue: true, cleanup.policy: compact } }'],
      [/^line 3: .*must be delete/],
    ],
  ]
  for (const [topics, expected] of cases)
    t.match(
      mistakesOf(await plan(topicsFile('valid', ...topics))),
      whole(expected),
      topics.join().slice(0, 60),
    )
  await t.rejects(admin.describeTopics(['valid']), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

t.test('a new queue gets its group and dead letters, and pruning leaves what protects records', async (t) => {
  const file = topicsFile(
    '{ name: jobs, configs: { lograft.queue: true, segment.ms: 1h } }',
    '{ name: dlq.jobs, partitions: 2, configs: { retention.ms: 90d } }',
    '{ name: events, configs: { cleanup.policy: snapshot, lograft.snapshot.undo.ms: 30d } }',
  )
  t.strictSame([await apply(file), await apply(file, { prunes: true })], [3, 0])
  t.match(await admin.describeQueue('jobs'), { deadLetterTopic: 'dlq.jobs', backoffMs: 5000 })
  await admin.createPartitions('events', 2)
  await admin.alterConfigs({ type: 'topic', name: 'jobs' }, { 'leader.replication.throttled.replicas': '*' })
  const bare = topicsFile('jobs', 'dlq.jobs', 'events')
  const changes = (await plan(bare, { prunes: true })).topics.flatMap(({ configs }) => configs)
  t.match(changes, whole([{ name: 'segment.ms', to: null }]))
  t.strictSame(
    [await apply(bare), await apply(bare, { prunes: true }), await apply(bare, { prunes: true })],
    [0, 1, 0],
  )
})

t.test('a queue that ends is pruned in the same run', async (t) => {
  await admin.createQueue('ended')
  const file = topicsFile('{ name: ended, configs: { lograft.queue: false } }')
  t.strictSame([await apply(file, { prunes: true }), await apply(file, { prunes: true })], [1, 0])
})

t.test('a limit without effect is pointed out', async (t) => {
  const file = topicsFile('{ name: a, configs: { cleanup.policy: compact, retention.ms: 1d } }')
  t.match((await plan(file)).topics, whole([{ notes: [/^retention\.ms=86400000 has no effect/] }]))
})

t.test('the replicas that a reassignment adds for a while are no difference', async (t) => {
  const two = await clusterFor(t, { nodes: 2, topics: [{ name: 'moved', replicationFactor: 1 }] })
  const mover = clientFor(t, two)
  const [{ partitions: [first] = [] } = {}] = await mover.admin().describeTopics(['moved'])
  await mover.producer().send({ topic: 'moved', value: 'x'.repeat(500_000) })
  for (const side of ['leader', 'follower']) {
    await mover
      .admin()
      .alterConfigs({ type: 'topic', name: 'moved' }, { [`${side}.replication.throttled.replicas`]: '*' })
    await mover
      .admin()
      .alterConfigs({ type: 'broker', name: '' }, { [`${side}.replication.throttled.rate`]: 1 })
  }
  await mover
    .admin()
    .alterPartitionReassignments([{ topic: 'moved', partition: 0, replicas: [first?.leader === 1 ? 2 : 1] }])
  t.equal(
    await applierFor(t, mover).apply(topicsFile('{ name: moved, replicationFactor: 1 }'), { prunes: true }),
    0,
  )
  t.match(await mover.admin().listPartitionReassignments(), whole([{ topic: 'moved' }]))
})

t.test('a cluster that starts with a file gets the queue that applying the file makes', async (t) => {
  const file = topicsFile(
    '{ name: invoices, configs: { lograft.queue: true }, groupConfigs: { share.delivery.count.limit: 3 }, records: [value: a] }',
  )
  await apply(file)
  const started = clientFor(t, await clusterFor(t, { file: fileWriter(t)(file) }))
  const queue = await started.admin().describeQueue('invoices')
  t.match(queue, { deadLetterTopic: 'dlq.invoices', attempts: 3, backoffMs: 5000, jobs: { ready: 1 } })
  t.strictSame(queue, await admin.describeQueue('invoices'))
  t.equal(await applierFor(t, started).apply(file), 0)
})

t.test('a queue without the configs of its group is pointed out', async (t) => {
  await admin.createTopics([{ name: 'half', configs: { 'lograft.queue': true } }])
  t.match(
    (await plan(topicsFile('half'))).topics,
    whole([{ configs: [], notes: [/lograft queue create half/] }]),
  )
})

t.test("a queue's deleted dead-letter topic is a difference, and is created again", async (t) => {
  await admin.createQueue('mails', { deadLetterTopic: 'dlq.unsent', attempts: 3 })
  const before = await admin.describeQueue('mails')
  const file = topicsFile('{ name: mails, configs: { lograft.queue: true } }')
  await admin.deleteTopics(['dlq.unsent'])
  t.equal(changeCount(await plan(file, { needsRights: false })), 1)
  t.strictSame([await apply(file), await apply(file)], [1, 0])
  t.equal((await admin.describeTopics(['dlq.unsent'])).length, 1)
  t.strictSame(await admin.describeQueue('mails'), before)
  await admin.deleteTopics(['dlq.unsent'])
  t.equal(
    await apply(topicsFile('mails', '{ name: dlq.unsent, partitions: 2 }')),
    1,
    'the file may declare it',
  )
})

t.test("a queue's group gets the declared configs, and the others stay unless they are pruned", async (t) => {
  await admin.createQueue('tuned', { attempts: 3, backoffMs: '1m' })
  const fileWith = (configs: string, ...others: string[]) =>
    topicsFile(`{ name: tuned, configs: { lograft.queue: true }, groupConfigs: { ${configs} } }`, ...others)
  const custom = async () => customGroupConfigs('tuned', await readGroupConfigs(admin, 'tuned'))
  const undeclared = topicsFile('{ name: tuned, configs: { lograft.queue: true } }')
  t.match(
    (await plan(undeclared, { prunes: true })).topics,
    whole([{ group: undefined }]),
    'a file without the key leaves the group alone',
  )
  await admin.deleteTopics(['dlq.tuned'])
  const file = fileWith(
    'share.delivery.count.limit: 4, errors.deadletterqueue.topic.name: dlq.late, lograft.share.backoff.jitter: 1',
    '{ name: dlq.late, partitions: 2 }',
  )
  t.strictSame([await apply(file), await apply(file)], [2, 0])
  t.match(await admin.describeQueue('tuned'), { attempts: 4, backoffMs: 60_000, deadLetterTopic: 'dlq.late' })
  t.equal((await admin.describeTopics(['dlq.late']))[0]?.partitions.length, 2)
  await t.rejects(admin.describeTopics(['dlq.tuned']), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  t.strictSame([await apply(fileWith('')), await apply(fileWith(''), { prunes: true })], [0, 1])
  t.strictSame(await custom(), { 'errors.deadletterqueue.topic.name': 'dlq.late' })
})

t.test('a mistake in the configs of a group names its line', async (t) => {
  const queue = 'name: faulty\n  configs: { lograft.queue: true }\n  groupConfigs:\n    '
  for (const config of ['share.delivery.count.limit: 9999', 'attempts: 3'])
    t.match(mistakesOf(await plan(topicsFile(queue + config))), whole([/^line 5: .*INVALID_CONFIG/]), config)
  t.throws(() => plan(topicsFile(`${queue}errors.deadletterqueue.topic.name:`)), /line 5: .*not empty/)
  t.throws(() => plan(topicsFile('{ name: plain, groupConfigs: {} }')), /line 2: .*needs lograft.queue: true/)
})

t.test('no config of a new queue counts as custom', async (t) => {
  await admin.createQueue('fresh')
  t.strictSame(customGroupConfigs('fresh', await readGroupConfigs(admin, 'fresh')), {})
})

t.test('after a failure halfway, a second run makes the rest', async (t) => {
  const file = topicsFile('first', '{ name: second, configs: { lograft.queue: true }, records: [value: a] }')
  const fault = cluster.faults.failRequests({ api: 'Produce', topic: 'second', error: 'POLICY_VIOLATION' })
  await t.rejects(apply(file), {
    message:
      /line 3: .*\n1 of 2 changes completed; run the command again.*\nfirst delete topic second, whose records/,
  })
  await fault.undo()
  await admin.deleteTopics(['second'])
  t.equal(await apply(file), 1)
  t.strictSame(await valuesOf(cluster, 'second'), ['a'])
})

t.test(
  'missing rights are found before the first change, and a hidden topic is not called missing',
  async (t) => {
    const secured = await clusterFor(t, {
      topics: ['seen', 'hidden'],
      security: {
        users: { ann: 'secret' },
        acls: [
          { user: 'ann', allow: ['Describe', 'DescribeConfigs'], topic: 'seen*' },
          { user: 'ann', allow: ['All'], topic: 'own*' },
        ],
      },
    })
    const ann = applierFor(t, clientFor(t, secured, secured.clientConfig('lograft', { user: 'ann' })))
    const file = topicsFile(
      'own',
      '{ name: seen, partitions: 2 }',
      'seen2',
      '{ name: own2, configs: { lograft.queue: true } }',
    )
    t.match(
      mistakesOf(await ann.plan(file)),
      whole([/^line 3: .*TOPIC_AUTH/, /^line 4: .*TOPIC_AUTH/, /^line 5: .*GROUP_AUTH/]),
    )
    const checked = await ann.plan(file, { needsRights: false })
    t.strictSame([mistakesOf(checked), checked.topics.length], [[], 4])
    t.match(
      mistakesOf(await ann.plan(topicsFile('hidden'), { needsRights: false })),
      whole([/^line 2: .*TOPIC_AUTH/]),
    )
    t.equal(await ann.apply(topicsFile('own', 'seen')), 1)
  },
)

t.test(
  'a file that sets every config, as the export of a cloned topic does, is applied in one run',
  async (t) => {
    const entries = await admin.describeConfigs({ type: 'topic', name: 'other' })
    const configs = Object.fromEntries(
      entries.flatMap((one) => (one.isReadOnly ? [] : [[one.name, one.value]])),
    )
    const file = topicsFile(JSON.stringify({ name: 'clone', configs }))
    t.strictSame([await apply(file), await apply(file)], [1, 0])
  },
)
