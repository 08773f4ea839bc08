// @slow
/** Snapshots of an application on a broker whose power fails. The client's tests show all the rest. */
import t from 'tap'
import { crc32c } from '../../../src/base/crc32c.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { decodeDescription, type SnapshotDescription } from '../../../src/protocol/snapshot-format.ts'
import { Node } from '../../support/node.ts'

const storage = '__snapshots.carts'
const checkIntervalMs = 10_000

/**
 * Saves a snapshot with plain Produce requests: a chunk, then the description. Resolves with the offset of the
 * description, or with the name of the error that the broker answered.
 */
async function save(node: Node, offset: number, content: string): Promise<number | string> {
  // A connection that the power failure closes, so that nothing is sent after it.
  const client = await node.client
  const firstChunk = await client.produce(storage, [content], { timestamp: -1 })
  const checksum = crc32c(Buffer.from(content))
  const description = { offset, sizeBytes: content.length, checksum, firstChunk, savedAtMs: 0 }
  return await client.produce(storage, [JSON.stringify(description)], { timestamp: offset })
}

async function newest(node: Node): Promise<SnapshotDescription | null> {
  const { topics } = await node.ask(ListOffsets, {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name: storage, partitions: [{ partitionIndex: 0, timestamp: -3 }] }],
  })
  const values = await node.consume(storage, { offset: topics[0]?.partitions[0]?.offset ?? -1 })
  return decodeDescription(Buffer.from(values[0] ?? ''))
}

t.test('a power failure while a snapshot is saved loses no record that the newest one lacks', async (t) => {
  const wholeRun = async (crashAt: number): Promise<{ operations: number; found: number }> => {
    const settings = { 'log.retention.check.interval.ms': checkIntervalMs }
    const node = await Node.start(t, { seed: crashAt + 1, settings })
    await node.createTopic('carts', 1, { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' })
    for (let n = 0; n < 6; n++) await node.produce('carts', [`${n}`])
    t.type(await save(node, 3, 'three'), 'number')
    t.strictSame(await node.offsets('carts'), [3, 6])
    node.disk.syncAll()

    let operations = 0
    node.onDisk = () => (operations++ === crashAt ? 'powerOff' : undefined)
    let answer: number | string | null = null
    const saving = save(node, 5, 'fives').then(
      (answered) => {
        answer = answered
      },
      () => {},
    )
    for (let turns = 0; turns < 300 && operations <= crashAt && answer === null; turns++) {
      await new Promise((resolve) => setImmediate(resolve))
    }
    const isSaved = typeof answer === 'number'
    node.onDisk = null
    node.losePower()
    void saving
    await node.start()

    const snapshot = await newest(node)
    const { offset: found = -1, firstChunk = -1 } = snapshot ?? {}
    t.ok(
      found === 5 || (found === 3 && !isSaved),
      `crash at ${crashAt}: the snapshot at ${found} is the newest`,
    )
    const [chunk] = await node.consume(storage, { offset: firstChunk })
    t.equal(chunk, found === 5 ? 'fives' : 'three')
    const start = Number((await node.offsets('carts'))[0])
    t.ok(start <= found, `the records start at ${start}`)
    t.equal((await node.consume('carts', { offset: start })).length, 6 - start)
    await node.clock.advance(checkIntervalMs * 2)
    t.strictSame(await node.offsets('carts'), [found, 6], 'the next check completes what was interrupted')
    await node.stop()
    return { operations, found }
  }
  const outcomes = new Set<number>()
  for (let crashAt = 0; ; crashAt++) {
    const { operations, found } = await wholeRun(crashAt)
    outcomes.add(found)
    if (operations <= crashAt) break
  }
  t.strictSame([...outcomes].sort(), [3, 5], 'the power failed before and after the decision')
})
