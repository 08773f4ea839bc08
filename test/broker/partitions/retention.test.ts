// @slow restarts the broker many times
/**
 * Records are removed by time, by size and by DeleteRecords; the logs of machines are trimmed below their
 * images.
 */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { dataDir, Node } from '../../support/node.ts'

const kib = 'x'.repeat(1024)
const day = 86_400_000
/** Each batch of 1 KiB gets a segment, and retention runs every ten seconds. */
const quick = { 'log.segment.bytes': 1500, 'log.retention.check.interval.ms': 10_000 }

async function deleteRecords(node: Node, topic: string, offset: number): Promise<number | string> {
  const { topics } = await node.ask(DeleteRecords, {
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }],
    timeoutMs: 1000,
  })
  const row = topics[0]?.partitions[0]
  return row?.errorCode === 0 ? row.lowWatermark : errorName(row?.errorCode ?? -1)
}

t.test('retention.ms: segments are removed that were not written to for that time', async (t) => {
  const node = await Node.start(t, { settings: quick })
  const id = await node.createTopic('orders', 1, { 'retention.ms': '60000' })
  const segments = () => node.files(new RegExp(`${id}-0/.*\\.log$`)).length
  await node.produce('orders', [kib])
  await node.produce('orders', [kib])
  await node.clock.advance(40_000)
  await node.produce('orders', [kib])
  t.strictSame(await node.offsets('orders'), [0, 3], 'nothing is removed yet')
  await node.clock.advance(35_000)
  t.strictSame(await node.offsets('orders'), [2, 3])
  t.equal(segments(), 1)
  t.equal(await node.consume('orders', { offset: 1 }), 'OFFSET_OUT_OF_RANGE')
  t.strictSame(await node.consume('orders', { offset: 2 }), [kib])
  await node.clock.advance(60_000)
  t.strictSame(await node.offsets('orders'), [3, 3], 'the active segment is removed, too')
  t.equal(await node.produce('orders', ['fourth']), 3, 'offsets continue')
  await node.restart()
  t.strictSame(await node.offsets('orders'), [3, 4])
  t.match(
    node.events.find(({ event }) => event === 'retention.start.raised'),
    { message: 'records [0, 2) of orders-0 were deleted by retention' },
  )
})

t.test('retention.ms goes by the clock of the broker, not by the timestamps of producers', async (t) => {
  const node = await Node.start(t, { settings: quick })
  const future = { 'retention.ms': String(day), 'message.timestamp.after.max.ms': '9223372036854775807' }
  await node.createTopic('future', 1, future)
  await node.createTopic('past', 1, { 'retention.ms': String(day) })
  const { clock } = node
  t.equal(await node.produce('future', [kib], { timestamp: clock.now() + 3650 * day }), 0)
  t.equal(await node.produce('past', [kib], { timestamp: clock.now() - 3650 * day }), 0)
  await clock.advance(day - 60_000)
  t.strictSame(await node.offsets('past'), [0, 1], 'a record with an old timestamp is kept')
  await clock.advance(120_000)
  t.strictSame(await node.offsets('past'), [1, 1])
  t.strictSame(await node.offsets('future'), [1, 1], 'a record with a timestamp in the future is removed')
})

t.test('retention.ms keeps batches that are stored without a max timestamp', async (t) => {
  const node = await Node.start(t, { settings: quick })
  await node.createTopic('events', 1, { 'retention.ms': String(day) })
  t.equal(await node.produce('events', [kib], { timestamp: -1 }), 0)
  await node.restart()
  await node.clock.advance(day - 60_000)
  t.strictSame(await node.offsets('events'), [0, 1])
  await node.clock.advance(120_000)
  t.strictSame(await node.offsets('events'), [1, 1])
})

t.test('retention.bytes: the oldest segments are removed while the rest is large enough', async (t) => {
  const node = await Node.start(t, { settings: quick })
  await node.createTopic('orders')
  for (let i = 0; i < 10; i++) await node.produce('orders', [kib])
  await node.clock.advance(20_000)
  t.strictSame(await node.offsets('orders'), [0, 10])
  await node.alter({ topic: 'orders' }, { 'retention.bytes': '3500' })
  await node.clock.advance(20_000)
  t.strictSame(await node.offsets('orders'), [6, 10], 'the new setting takes effect without a restart')
  await node.alter({ topic: 'orders' }, { 'retention.bytes': '-1' })
  for (let i = 0; i < 10; i++) await node.produce('orders', [kib])
  await node.clock.advance(20_000)
  t.strictSame(await node.offsets('orders'), [6, 20])
})

t.test('DeleteRecords removes the records below an offset, durably when answered', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  for (let i = 0; i < 10; i++) await node.produce('orders', [`v${i}`, `w${i}`])
  t.equal(await deleteRecords(node, 'orders', 5), 5)
  t.equal(await deleteRecords(node, 'orders', 3), 5, 'the log start does not go back')
  t.equal(await deleteRecords(node, 'orders', 21), 'OFFSET_OUT_OF_RANGE')
  t.equal(await deleteRecords(node, 'orders', -2), 'OFFSET_OUT_OF_RANGE')
  t.equal(await deleteRecords(node, 'nothing', 1), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await node.consume('orders', { offset: 4 }), 'OFFSET_OUT_OF_RANGE')
  t.equal((await node.consume('orders', { offset: 5 }))[0], 'w2')
  node.losePower()
  await node.start()
  t.strictSame(await node.offsets('orders'), [5, 20])
  t.equal(await deleteRecords(node, 'orders', -1), 20, '-1 removes all committed records')
  t.strictSame(await node.offsets('orders'), [20, 20])
  t.equal(await node.produce('orders', ['next']), 20)
})

t.test('a power failure during DeleteRecords loses no record above the log start', async (t) => {
  const wholeRun = async (crashAt: number, seed: number): Promise<{ operations: number; start: number }> => {
    const node = await Node.start(t, { seed, settings: quick })
    const id = await node.createTopic('orders', 1, { 'retention.ms': '60000' })
    for (let i = 0; i < 4; i++) await node.produce('orders', [kib])
    await node.clock.advance(55_000)
    await node.produce('orders', [kib])
    node.disk.syncAll()
    let operations = 0
    node.onDisk = ({ path }) => {
      if (!path.includes(id)) return undefined
      return operations++ === crashAt ? 'powerOff' : undefined
    }
    await node.clock.advance(20_000)
    node.onDisk = null
    node.losePower()
    node.events.length = 0
    await node.start()
    const found = await node.offsets('orders')
    const start = Number(found[0])
    t.ok(start === 0 || start === 4, `crash at ${crashAt}: starts at ${start}`)
    t.strictSame(
      (await node.consume('orders', { offset: start })).length,
      5 - start,
      'all records from the log start on are there',
    )
    t.strictSame(
      node.eventNames('error').filter((event) => event === 'partition.offline'),
      [],
      'nothing is damaged',
    )
    await node.clock.advance(20_000)
    t.strictSame(await node.offsets('orders'), [4, 5], 'the next run of retention completes it')
    await node.stop()
    return { operations, start }
  }
  const { operations } = await wholeRun(-1, 1)
  t.ok(operations > 6, `${operations} operations`)
  const starts = new Set<number>()
  for (let at = 0; at < operations; at++) starts.add((await wholeRun(at, at + 1)).start)
  t.strictSame([...starts].sort(), [0, 4], 'the power failed both before and after the decision')
})

t.test('retention does not apply to the logs of machines', async (t) => {
  const node = await Node.start(t, {
    settings: { ...quick, 'log.retention.bytes': 1, 'log.retention.ms': 1000 },
  })
  await node.createTopic('orders')
  for (let i = 1; i <= 20; i++) t.equal(await node.commit('billing', 'orders', i), 'NONE')
  await node.produce('orders', [kib])
  await node.clock.advance(60_000)
  t.strictSame(await node.offsets('orders'), [1, 1])
  await node.restart()
  t.equal(await node.committed('billing', 'orders'), 20)
})

t.test('the logs of machines are trimmed, and their state is restored from images', async (t) => {
  const node = await Node.start(t, {
    settings: { imageChangesMax: 50, 'offsets.topic.num.partitions': 1 },
  })
  await node.createTopic('orders', 3, { 'retention.ms': '12345' })
  const client = await node.client
  for (let round = 1; round <= 40; round++) {
    await node.createTopic(`brief-${round}`)
    await node.deleteTopic(`brief-${round}`)
  }
  for (let i = 1; i <= 2000; i += 50) {
    await Promise.all(Array.from({ length: 50 }, (_, n) => node.commit(`group-${n % 10}`, 'orders', i + n)))
  }
  const directories = node.mount.list(`${dataDir}/partitions`)
  const groups = (await client.metadata(['__consumer_offsets'])).topics[0]?.topicId
  // The cluster's log keeps zeros ahead, so that topics can be deleted on a full disk.
  const reservedBytes = 65_536
  for (const [name, bytesMax] of [
    ['00000000-0000-0000-0000-000000000001-0', reservedBytes + 20_000],
    [`${groups}-0`, 20_000],
  ] as const) {
    t.ok(directories.includes(name))
    const files = node.files(new RegExp(`partitions/${name}/`))
    const bytes = files.reduce((sum, file) => sum + (node.mount.stat(`${dataDir}/${file}`)?.size ?? 0), 0)
    t.ok(bytes < bytesMax, `${bytes} bytes in ${files.length} files`)
    t.equal(files.filter((file) => file.endsWith('.image')).length, 1, 'only the newest image is kept')
  }
  for (const how of ['stop', 'kill', 'power'] as const) {
    if (how === 'stop') await node.stop()
    else if (how === 'kill') node.kill()
    else node.losePower()
    await node.start()
    t.strictSame(await node.topicNames(), ['__consumer_offsets', 'orders'])
    for (let group = 1; group <= 10; group++) {
      t.equal(await node.committed(`group-${group - 1}`, 'orders'), 1990 + group, how)
    }
  }
  t.strictSame(node.eventNames('error'), [])
})
