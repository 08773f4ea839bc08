import t from 'tap'
import { joinEmptyBatches, readForConsumer } from '../../../src/broker/partitions/consumer-read.ts'
import type { Log } from '../../../src/log/log.ts'
import * as batch from '../../../src/records/batch.ts'
import { emptyBatch } from '../../../src/records/empty-batch.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { batchOf } from '../../handlers/fixture.ts'
import { FakeReplica } from '../fake-replica.ts'

/** What compaction leaves of a batch without any record that stays. */
function emptied(values: readonly string[]): Buffer {
  const header = Buffer.from(batchOf(values).subarray(0, batch.batchHeaderSize))
  header.writeInt32BE(batch.batchHeaderSize - 12, 8)
  header.writeInt32BE(0, 57)
  batch.writeCrc(header, 0)
  return header
}

t.test('a consumer never gets empty batches alone while records follow', async (t) => {
  const replica = new FakeReplica()
  const { batchHeaderSize: size } = batch
  for (const bytes of [batchOf(['a']), emptied(['b', 'c']), emptied(['d']), batchOf(['e']), emptied(['f'])])
    replica.propose(bytes)
  const read = async (offset: number, maxBytes: number, minOne = true) => {
    const { batches, nextOffset } = await readForConsumer(replica.log, offset, {
      maxBytes,
      minOne,
      boundOffset: 6,
    })
    return [batches.map((bytes) => batch.baseOffset(bytes, 0)), nextOffset]
  }
  t.strictSame(await read(0, 1000), [[0, 1, 3, 4, 5], 6], 'they are not taken out')
  t.strictSame(await read(1, size), [[4], 5])
  t.strictSame(await read(2, 2 * size), [[4], 5])
  t.strictSame(await read(3, 1000), [[3, 4, 5], 6])
  t.strictSame(await read(5, 1000), [[5], 6], 'at the end clients learn that they have reached it')
  t.strictSame(await read(1, 0, false), [[], 1])
})

t.test('a consumer with small limits gets past very many empty batches', async (t) => {
  const count = 50_000
  const [empty, full] = [emptied(['a']), batchOf(['b'])]
  const log: Pick<Log, 'read'> = {
    read: (offset) => {
      const bytes = offset < count ? empty : full
      return { batches: [bytes], bytes: bytes.length, nextOffset: offset + 1 }
    },
  }
  const limits = { maxBytes: 1, minOne: true, boundOffset: count + 1 }
  t.equal((await readForConsumer(log, 0, limits)).nextOffset, count + 1)
})

function recordAt(baseOffset: number): Buffer {
  const builder = new BatchBuilder({ codec: 'none' })
  builder.append({ key: null, value: Buffer.from('x'), timestamp: 1 })
  const bytes = builder.build()
  batch.stamp(bytes, 0, { baseOffset, leaderEpoch: 1 })
  return bytes
}

t.test('adjacent empty batches are joined, wherever the buffers end', async (t) => {
  const empty = (from: number, end: number) => emptyBatch(from, end, end)
  const batches = [
    ...[empty(0, 1), empty(1, 3), recordAt(3), empty(4, 6), recordAt(6)],
    ...[empty(7, 8), empty(8, 9), empty(9, 12)],
  ]
  const expected = Buffer.concat([empty(0, 3), recordAt(3), empty(4, 6), recordAt(6), empty(7, 12)])
  const wrong: number[] = []
  for (let ends = 0; ends < 2 ** batches.length; ends++) {
    const runs: Buffer[][] = [[]]
    for (const [at, bytes] of batches.entries()) {
      if ((ends >> at) & 1) runs.push([])
      runs.at(-1)?.push(bytes)
    }
    const joined = joinEmptyBatches(runs.map((run) => Buffer.concat(run)))
    if (!Buffer.concat(joined).equals(expected)) wrong.push(ends)
  }
  t.strictSame(wrong, [])
})

t.test('a joined batch covers no more offsets than its header can hold', async (t) => {
  const end = 2 ** 31 + 10
  const joined = joinEmptyBatches([emptyBatch(0, 2 ** 30, 1), emptyBatch(2 ** 30, end, 1)])
  t.strictSame(joined, [emptyBatch(11, end, 1)])
})

t.test('buffers without adjacent empty batches are passed on as they are', async (t) => {
  const runs = [Buffer.concat([recordAt(0), emptyBatch(1, 2, 1)]), recordAt(2)]
  const joined = joinEmptyBatches(runs)
  t.ok(joined.length === 2 && joined.every((run, at) => run === runs[at]))
})
