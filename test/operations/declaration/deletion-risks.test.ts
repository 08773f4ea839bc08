// @slow starts a cluster
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { applierFor, topicsFile } from './fixture.ts'

const cluster = await clusterFor(t, {
  topics: [
    'empty',
    'plain',
    { name: 'expiring', configs: { 'retention.ms': '10.5d' } },
    { name: 'forever', configs: { 'retention.ms': -1 } },
    { name: 'one-segment', configs: { 'retention.ms': -1, 'segment.ms': '99d' } },
    { name: 'compacted', configs: { 'cleanup.policy': 'compact' } },
    { name: 'ledger', configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '30d' } },
    { name: 'covered', configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } },
    { name: 'idle-limit', configs: { 'retention.ms': '20d' } },
    { name: 'unlimited', configs: { 'cleanup.policy': 'snapshot' } },
    { name: 'capped', configs: { 'cleanup.policy': 'snapshot,delete', 'retention.ms': '90d' } },
    { name: 'former', configs: { 'cleanup.policy': 'snapshot', 'retention.ms': -1 } },
  ],
})
const client = clientFor(t, cluster)
const admin = client.admin()
const { risks, plan } = applierFor(t, client)
const producer = client.producer()
const write = (topic: string) =>
  producer.sendAll(['1', '2', '3'].map((value) => ({ topic, key: 'k', value })))

await admin.createQueue('jobs')
await admin.alterConfigs({ type: 'topic', name: 'idle-limit' }, { 'cleanup.policy': 'snapshot' })
await admin.alterConfigs({ type: 'topic', name: 'former' }, { 'cleanup.policy': 'delete' })
for (const topic of ['expiring', 'forever', 'one-segment', 'compacted', 'ledger', 'former', 'jobs'])
  await write(topic)
for (const topic of ['covered', 'idle-limit', 'unlimited', 'capped']) await write(topic)
await client.snapshots.save({ topic: 'covered', partition: 0, offset: 3, content: '6' })
await client.snapshots.save({ topic: 'ledger', partition: 0, offset: 2, content: '3' })
await cluster.clock.advance('10d11h30m')
for (const topic of ['plain', 'one-segment']) await write(topic)

const cases: [topic: string, configs: string, expected: RegExp[]][] = [
  ['empty', 'retention.ms: 1ms, cleanup.policy: [compact, delete]', []],
  ['plain', 'retention.ms: 1d, max.message.bytes: 1kB', []],
  ['plain', 'retention.ms: 10m', [/delete 3 records in the next/]],
  ['plain', 'cleanup.policy: compact', [/^compaction would remove/]],
  ['plain', 'cleanup.policy: snapshot', []],
  ['expiring', 'retention.bytes: 1TB', []],
  ['forever', 'retention.ms: 11d', []],
  ['forever', 'retention.ms: 1d', [/delete 3 records now/]],
  ['one-segment', 'retention.ms: 1d', [/up to 10 d old exceed the new retention/]],
  ['compacted', 'cleanup.policy: delete', [/delete 3 records now/, /latest record of a key/]],
  ['compacted', 'cleanup.policy: [compact, delete], retention.ms: 90d', [/latest record of a key/]],
  ['compacted', 'delete.retention.ms: 2d', []],
  ['compacted', 'delete.retention.ms: 1h', [/unknown .* does not cover delete\.retention\.ms/]],
  ['ledger', 'lograft.snapshot.undo.ms: 0', [/delete 2 records now/]],
  ['ledger', 'lograft.snapshot.undo.ms: 1d', [/delete 2 records now/]],
  ['ledger', 'lograft.snapshot.undo.ms: 10.5d', [/delete 2 records in the next (29|30) min/]],
  ['ledger', 'lograft.snapshot.undo.ms: 11d', [/deleted sooner/]],
  ['ledger', 'lograft.snapshot.undo.ms: 40d', []],
  ['ledger', 'lograft.snapshot.rollback.ms: 1h', [/unknown/]],
  ['ledger', 'cleanup.policy: delete, retention.ms: -1', [/no longer protected/]],
  ['ledger', 'cleanup.policy: [snapshot, delete], retention.ms: 90d', [/tables would refuse/]],
  [
    'ledger',
    'cleanup.policy: [snapshot, delete], retention.ms: 7d',
    [/delete 3 records now/, /no snapshot covers 1 /, /tables/],
  ],
  ['covered', 'lograft.snapshot.rollback.ms: 1h', [/unknown/]],
  ['covered', 'cleanup.policy: [snapshot, delete], retention.ms: 90d', [/tables would refuse/]],
  ['unlimited', 'cleanup.policy: [snapshot, delete]', []],
  ['former', 'cleanup.policy: snapshot', [/unknown .* snapshots from an earlier/]],
  ['jobs', 'retention.bytes: 10', [/producers would be refused/]],
  ['jobs', 'retention.bytes: 1MB', []],
  ['jobs', 'lograft.queue: false', [/also deletes unfinished jobs/, /3 records now/, /3 waiting jobs/]],
]

t.test('a change needs a confirmation if it deletes more, or if the preview cannot tell', async (t) => {
  for (const [topic, configs, expected] of cases) {
    const found = await risks(topic, configs)
    t.match(found, whole(expected), `${topic}: ${configs}`)
    if (expected.length === 0) t.strictSame(found, [], `${topic}: ${configs}`)
  }
})

t.test('a pruned config is previewed with its default', async (t) => {
  t.strictSame(await risks('forever', ''), [])
  t.match(await risks('forever', '', { prunes: true }), whole([/delete 3 records now/]))
})

t.test('the default of a pruned limit follows the new policy', async (t) => {
  const prunes = { prunes: true }
  t.match(
    await risks('capped', 'cleanup.policy: delete', prunes),
    whole([/no longer protected/, /unknown .* default of retention.ms/]),
  )
  t.strictSame(await risks('idle-limit', 'cleanup.policy: [snapshot, delete]', prunes), [])
})

t.test('more partitions for a topic with snapshots or compaction need a confirmation', async (t) => {
  const { topics } = await plan(
    topicsFile('{ name: ledger, partitions: 2 }', '{ name: compacted, partitions: 2 }'),
  )
  t.match(topics, whole([{ risks: [/stop every table/] }, { risks: [/stop every table/] }]))
})

t.test('a snapshot from a clock that is ahead is not taken for a young one', async (t) => {
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '30d' }
  await admin.createTopics([{ name: 'ahead', configs }])
  await write('ahead')
  const now = Date.now
  const { restore } = t.capture(Date, 'now', () => now() + 365 * 86_400_000)
  await client.snapshots.save({ topic: 'ahead', partition: 0, offset: 2, content: '3' }).finally(restore)
  t.match(await risks('ahead', 'lograft.snapshot.undo.ms: 1d'), whole([/deleted sooner/]))
})

t.test('a preview that fails is not taken for one that found nothing', async (t) => {
  cluster.faults.failRequests({ api: 'ListOffsets', topic: 'plain', error: 'POLICY_VIOLATION' })
  t.match(await risks('plain', 'retention.ms: 1d'), whole([/^it is unknown which records this would delete/]))
  t.strictSame(await risks('plain', 'retention.ms: 8d'), [], 'a longer retention needs no preview')
})
