/** The preview of a retention policy, compared with what retention then deletes. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import type { ResponseFrom } from '../../../src/http/routes/all.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { send } from '../send.ts'

const cluster = await startCluster({
  http: true,
  settings: {
    'log.segment.bytes': '1500',
    'log.retention.check.interval.ms': '50',
    'offsets.topic.num.partitions': '1',
  },
})
const client = new Client({ bootstrap: cluster.bootstrap })
t.teardown(async () => {
  await client.close()
  await cluster.stop()
})
const url = cluster.brokers[0]?.http ?? ''
const producer = client.producer()

/** Six records, each in a segment of its own. */
async function filled(topic: string, configs: Record<string, string> = {}): Promise<void> {
  await client.admin().createTopics([{ name: topic, partitions: 2, configs }])
  for (let i = 0; i < 6; i++)
    await producer.send({ topic, partition: 1, value: 'x'.repeat(1024), timestamp: 1000 + i })
}

async function timeline(topic: string, configs: Record<string, string> = {}) {
  const query = Object.entries(configs).map(([name, value]) => `&set=${name}=${value}`)
  const { body } = await send(url, 'GET', `/api/topics/${topic}/timeline?partition=1${query.join('')}`)
  return (body as ResponseFrom<'GET /api/topics/:topic/timeline'>).partitions[0]!
}

/** Returns the preview, after the policy has been applied and has deleted exactly that. */
async function previewAndApply(topic: string, configs: Record<string, string>) {
  const preview = await timeline(topic, configs)
  const bytesOf = ({ segments }: typeof preview) => segments.reduce((sum, { bytes }) => sum + bytes, 0)
  await send(url, 'PATCH', `/api/topics/${topic}/configs`, { body: configs })
  await until('retention has deleted what the preview named', async () => {
    const now = await timeline(topic)
    const { logStart, bytes } = preview.deletion
    return (
      now.logStart === logStart && now.deletion.records === 0 && bytesOf(now) === bytesOf(preview) - bytes
    )
  })
  return preview
}

t.test('limits of size and time', async (t) => {
  await filled('orders')
  await client.admin().resetOffsets('billing', { partitions: [{ topic: 'orders', partition: 1 }], to: 1 })
  const before = await timeline('orders')
  t.strictSame(before.deletion, { logStart: 0, records: 0, segments: 0, bytes: 0 })
  t.hasStrict(before.segments[2], { baseOffset: 2, endOffset: 3, maxTimestamp: 1002 })
  t.hasStrict(
    await previewAndApply('orders', { 'retention.bytes': '2500' }),
    whole({
      deletion: { logStart: 3, records: 3, segments: 3 },
      groups: [{ groupId: 'billing', type: 'classic', offset: 1, unreadDeleted: 2 }],
    }),
  )
  await cluster.clock.advance('1h')
  t.hasStrict((await timeline('orders', { 'retention.ms': '1000', 'cleanup.policy': 'compact' })).deletion, {
    records: 0,
  })
  t.hasStrict(
    await previewAndApply('orders', { 'retention.ms': '1000' }),
    whole({
      deletion: { logStart: 6, records: 3, segments: 3 },
      groups: [{ unreadDeleted: 3 }],
    }),
  )
})

t.test('snapshots and pinned groups', async (t) => {
  await filled('events', {
    'cleanup.policy': 'snapshot',
    'lograft.snapshot.undo.ms': '0',
    'lograft.snapshot.keep': '3',
  })
  for (const offset of [1, 3, 5])
    await client.snapshots.save({ topic: 'events', partition: 1, offset, content: Buffer.from('state') })
  await client.admin().resetOffsets('slow', { topics: ['events'], to: 2 })
  t.hasStrict((await timeline('events')).snapshots, whole([1, 3, 5].map((offset) => ({ offset, bytes: 5 }))))
  const keepOne = (pins: string) => ({ 'lograft.snapshot.keep': '1', 'lograft.snapshot.pin.groups': pins })
  t.equal((await timeline('events', keepOne('unknown'))).deletion.records, 0)
  await client.admin().createQueue('workers')
  t.equal((await timeline('events', keepOne('workers'))).deletion.records, 0, 'a share group has no commits')
  t.hasStrict((await previewAndApply('events', keepOne('slow'))).deletion, { logStart: 2, segments: 1 })
  t.hasStrict((await previewAndApply('events', keepOne(''))).deletion, { logStart: 5, segments: 3 })
})

t.test('a preview tells what goes soon, and those records then go on time', async (t) => {
  await client.admin().createTopics([{ name: 'clicks', partitions: 2 }])
  for (const pause of ['50min', '30min', '50min', '0s']) {
    await producer.send({ topic: 'clicks', partition: 1, value: 'x'.repeat(1024) })
    await cluster.clock.advance(pause)
  }
  await client.admin().resetOffsets('audit', { partitions: [{ topic: 'clicks', partition: 1 }], to: 2 })
  // The records are 130, 80, 50 and 0 minutes old.
  const { deletionSoon, ...preview } = await previewAndApply('clicks', { 'retention.ms': '100min' })
  t.hasStrict(preview, whole({ deletion: { logStart: 1 }, groups: [{ unreadDeleted: 0, unreadSoon: 1 }] }))
  t.hasStrict(deletionSoon, { logStart: 3, records: 2, segments: 2 })
  await cluster.clock.advance(deletionSoon.inMs - 60_000)
  await until('the first is deleted', async () => (await timeline('clicks')).logStart === 2)
  await cluster.clock.advance(61_000)
  await until('both are deleted', async () => (await timeline('clicks')).logStart === deletionSoon.logStart)
})

t.test('what a queue holds back is told apart, and goes when the topic is no longer a queue', async (t) => {
  await filled('mails', { 'lograft.queue': 'true' })
  const none = { records: 0 }
  const held = { deletion: none, deletionSoon: none, deletionHeld: { records: 6, heldBy: 'unfinished jobs' } }
  t.hasStrict(await timeline('mails', { 'retention.ms': '1min' }), held)
  await cluster.clock.advance('2min')
  t.hasStrict(await previewAndApply('mails', { 'retention.ms': '1min' }), held)
  t.hasStrict(await previewAndApply('mails', { 'lograft.queue': 'false' }), { deletion: { records: 6 } })
})

t.test('a preview gives the reason for which the change is then refused', async (t) => {
  await filled('jobs', { 'lograft.queue': 'true' })
  for (const [name, value] of [
    ['cleanup.policy', 'compact'],
    ['remote.storage.enable', 'true'],
  ] as const) {
    const { body } = await send(url, 'GET', `/api/topics/jobs/timeline?set=${name}=${value}`)
    const { refusal } = body as ResponseFrom<'GET /api/topics/:topic/timeline'>
    t.type(refusal, 'string')
    const change = await send(url, 'PATCH', '/api/topics/jobs/configs', { body: { [name]: value } })
    t.match(change.body, { status: 400, detail: refusal })
  }
})

t.test('an unknown partition and an invalid config are named', async (t) => {
  const get = async (query: string) => (await send(url, 'GET', `/api/topics/orders/timeline?${query}`)).body
  t.match(await get('partition=2'), { status: 404, detail: /has 2 partitions/ })
  t.match(await get('set=retention.mss=1'), { status: 400, detail: /retention\.mss/ })
})
