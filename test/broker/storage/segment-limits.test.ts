// @slow
/** Tests that the default segments are small enough for retention and compaction to free space on a full disk. */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'

const capacityBytes = 8_000_000
const valueBytes = 40_000
/**
 * The broker keeps some space available: its minimum of free space, plus an emergency allowance for a full disk. With
 * this many keys, the records that survive compaction need more than twice that space.
 */
const keys = 60

/** Resolves with whether the record was accepted. */
async function produce(node: Node, key: number): Promise<boolean> {
  const builder = new BatchBuilder({ codec: 'none' })
  const value = Buffer.alloc(valueBytes)
  builder.append({ timestamp: node.clock.now(), key: Buffer.from(`${key}`), value, headers: [] })
  const topicData = [{ name: 'large', partitionData: [{ index: 0, records: [builder.build()] }] }]
  const { responses } = await node.inTime(node.ask(Produce, { acks: -1, timeoutMs: 1000, topicData }))
  return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1) === 'NONE'
}

/** Produces until the broker refuses a record. Resolves with the number of accepted records. */
async function fillDisk(node: Node, configs: Record<string, string> = {}): Promise<number> {
  await node.createTopic('large', 1, configs)
  let count = 0
  while (count < capacityBytes / valueBytes && (await produce(node, count % keys))) count++
  return count
}

async function trim(node: Node, offset: number): Promise<void> {
  const topics = [{ name: 'large', partitions: [{ partitionIndex: 0, offset }] }]
  await node.inTime(node.ask(DeleteRecords, { topics, timeoutMs: 1000 }))
}

/** Advances the clock in steps, so that background work proceeds between the checks of the free space. */
async function passSeconds(node: Node): Promise<void> {
  for (let second = 0; second < 5; second++) await node.clock.advance(1000)
}

const messagesOf = (node: Node, name: string): string[] =>
  node.events.filter(({ event }) => event === name).map(({ message }) => message)

/** Writes one segment that takes most of the disk, as earlier releases did, and restarts with default settings. */
async function startWithLargeSegment(node: Node, configs: Record<string, string>): Promise<void> {
  node.settings = { 'lograft.disk.free.bytes.min': 0, walRecordBytesMax: 0 }
  await node.restart()
  await node.createTopic('large', 1, configs)
  for (let count = 0; count < 180; count++) await produce(node, count % keys)
  await node.stop()
  node.disk.fill(300_000)
  node.settings = {}
  await node.start()
}

t.test('a compacted topic that has filled the disk recovers by itself', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await fillDisk(node, { 'cleanup.policy': 'compact' })
  t.ok(node.eventNames('error').includes('disk.low'))
  await passSeconds(node)
  t.ok(node.disk.freeBytes() > capacityBytes / 3)
  t.ok(await produce(node, 0))
})

t.test('deleting two thirds of the records frees a full disk', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await trim(node, Math.floor(((await fillDisk(node)) * 2) / 3))
  await passSeconds(node)
  t.ok(node.disk.freeBytes() > capacityBytes / 2)
  t.ok(await produce(node, 0))
})

t.test('retention.bytes at half the size of a topic frees a full disk', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  const bytes = (await fillDisk(node)) * valueBytes
  await node.inTime(node.alter({ topic: 'large' }, { 'retention.bytes': `${bytes / 2}` }))
  await passSeconds(node)
  t.ok(node.disk.freeBytes() > capacityBytes / 3)
})

t.test('compaction names the bytes that an oversized segment needs', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await startWithLargeSegment(node, { 'cleanup.policy': 'compact' })
  await passSeconds(node)
  t.match(
    messagesOf(node, 'log.compaction.failed'),
    whole([/needs 24\d{5} bytes, but only \d+ bytes of disk/]),
  )
})

t.test('deleted records in an oversized segment are reported once, with the bytes it needs', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await startWithLargeSegment(node, {})
  await trim(node, 120)
  await passSeconds(node)
  const messages = messagesOf(node, 'log.reclaim.failed')
  t.equal(messages.length, 1)
  t.match(messages[0], /needs 24\d{5} bytes, but only \d+ bytes of disk/)
})

for (const policy of ['delete', 'compact']) {
  t.test(
    `a small disk does not reduce an explicit segment size, with cleanup.policy=${policy}`,
    async (t) => {
      const segmentsWith = async (configs: Record<string, string>, settings = {}) => {
        const node = await Node.start(t, { capacityBytes, settings })
        const topicId = await node.createTopic('large', 1, { 'cleanup.policy': policy, ...configs })
        for (let key = 0; key < 25; key++) await produce(node, key)
        return node.files(new RegExp(`${topicId}-0/.*\\.log$`)).length
      }
      t.ok((await segmentsWith({})) > 1, 'the default size is reduced')
      t.equal(await segmentsWith({ 'segment.bytes': '2000000' }), 1)
      t.equal(await segmentsWith({}, { 'log.segment.bytes': 2_000_000 }), 1)
    },
  )
}

t.test('an open log gets larger segments when its disk grows', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  const topicId = await node.createTopic('large', 1)
  node.disk.totalBytes = () => 10 * capacityBytes
  await passSeconds(node)
  for (let key = 0; key < 25; key++) t.ok(await produce(node, key))
  t.equal(node.files(new RegExp(`${topicId}-0/.*\\.log$`)).length, 1)
})
