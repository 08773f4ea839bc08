import t from 'tap'
import * as batch from '../../src/records/batch.ts'
import { emptyBatch, joinEmptyBatches } from '../../src/records/empty-batch.ts'
import { BatchBuilder } from '../../src/records/records.ts'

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

t.test('buffers without adjacent empty batches are passed on as they are, even damaged ones', async (t) => {
  const damaged = recordAt(2)
  damaged.writeInt32BE(-12, 8)
  const runs = [Buffer.concat([recordAt(0), emptyBatch(1, 2, 1)]), damaged]
  const joined = joinEmptyBatches(runs)
  t.ok(joined.length === 2 && joined.every((run, at) => run === runs[at]))
})
