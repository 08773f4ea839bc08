// @slow
/** An index that can be neither read nor rebuilt fails its own partition, and no other of the same fetch. */
import t, { type Test } from 'tap'
import { sizeOf } from '../../../src/base/bytes.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { turns } from '../../server/world.ts'
import type { Node } from '../../support/node.ts'
import { fetchFrom, fetchVersion, startWithBacklog, topic } from './backlog-fixture.ts'

/** Two partitions of several segments. `segment` is the first of partition 1, without a suffix. */
async function start(t: Test) {
  const { node, topicId } = await startWithBacklog(t, {
    partitions: 2,
    batches: Array.from({ length: 12 }, () => [5000]),
    configs: { 'segment.bytes': '21000' },
    settings: { 'lograft.scrub.bytes.per.second': 0 },
  })
  return { node, segment: `${node.directoryOf(topicId, 1)}/${'0'.repeat(20)}` }
}

async function check(t: Test, node: Node, offset: number, isRebuilt = false) {
  const found = await node
    .ask(Fetch, fetchFrom([0, offset]), fetchVersion)
    .then(
      ({ responses }) =>
        responses[0]?.partitions.map((row) =>
          sizeOf(row.records) > 0 ? 'records' : errorName(row.errorCode),
        ),
      String,
    )
  t.strictSame(found, ['records', isRebuilt ? 'records' : 'KAFKA_STORAGE_ERROR'])
  t.strictSame(node.eventNames('error'), isRebuilt ? [] : ['partition.read.failed'])
}

for (const offset of [0, 1]) {
  t.test(`an unreadable index is rebuilt, from offset ${offset}`, async (t) => {
    const { node, segment } = await start(t)
    await node.restart()
    node.onDisk = ({ kind, path }) =>
      kind === 'read' && path === `${segment}.index` ? { code: 'EIO' } : undefined
    await check(t, node, offset, true)
  })

  t.test(`a damaged index of a damaged segment, from offset ${offset}`, async (t) => {
    const { node, segment } = await start(t)
    await node.restart()
    for (const suffix of ['index', 'log']) node.disk.damage(`${segment}.${suffix}`, (bytes) => bytes.fill(7))
    await check(t, node, offset)
  })
}

t.test('an index that becomes unreadable while a fetch waits does not fail a producer', async (t) => {
  // The index has two full blocks, of which only the one that was used last is in memory.
  const { node } = await startWithBacklog(t, {
    partitions: 1,
    batches: Array.from({ length: 1030 }, () => [1]),
    configs: { 'index.interval.bytes': '0' },
  })
  const { frames } = await node.connect()
  frames.ask(Fetch, fetchVersion, { ...fetchFrom([1]), minBytes: 1_000_000, maxWaitMs: 500 })
  await turns()
  await node.ask(Fetch, fetchFrom([600], { maxBytes: 1 }), fetchVersion)
  node.onDisk = ({ kind, path }) => (kind === 'read' && path.endsWith('.index') ? { code: 'EIO' } : undefined)
  t.equal(await node.inTime(node.produce(topic, ['first'])), 1030)
  t.equal(await node.inTime(node.produce(topic, ['second'])), 1031)
})
