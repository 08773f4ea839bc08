/** Reading the write-ahead log in pieces, and selecting what a log lacks. */
import t from 'tap'
import { crc32c } from '../../../src/base/crc32c.ts'
import type { File } from '../../../src/io/world.ts'
import { continuationOf, lastWrittenEnd } from '../../../src/log/wal/replay.ts'
import { scanWalFile } from '../../../src/log/wal/stored-records.ts'
import * as batch from '../../../src/records/batch.ts'
import { BatchBuilder } from '../../../src/records/records.ts'

const fileId = Buffer.alloc(8, 7)
const mebibyte = 1 << 20

/** A batch of one record. Its CRC depends only on `size`. */
function batchAt(baseOffset: number, size = 10): Buffer {
  const builder = new BatchBuilder({ codec: 'none' })
  builder.append({ timestamp: 1, key: null, value: Buffer.alloc(size, 1), headers: [] })
  const bytes = builder.build()
  batch.stamp(bytes, 0, { baseOffset, leaderEpoch: 1 })
  return bytes
}

/** Follows the format in frames.ts. A batch's position is its offset, and the batch before it has the same CRC. */
function recordOf(name: string, batches: readonly Buffer[]): Buffer {
  const [first = Buffer.alloc(0)] = batches
  const content = Buffer.concat(batches)
  const header = Buffer.alloc(24)
  header.writeBigInt64BE(BigInt(batch.baseOffset(first, 0)))
  header.writeUInt32BE(batch.crc(first, 0), 8)
  header.writeUInt32BE(content.length, 20)
  return Buffer.concat([Buffer.from([name.length]), Buffer.from(name), header, content])
}

function frameOf(records: readonly Buffer[]): Buffer {
  const frame = Buffer.concat([Buffer.alloc(8), fileId, ...records])
  frame.writeUInt32BE(frame.length, 4)
  frame.writeUInt32BE(crc32c(frame.subarray(4)))
  return Buffer.concat([frame], Math.ceil(frame.length / 4096) * 4096)
}

/** Scans a file with these frames. `reads` has the size of each read. */
async function scanned(frames: readonly Buffer[]) {
  const content = Buffer.concat(frames)
  const reads: number[] = []
  const read = (into: Buffer, position: number): number => {
    reads.push(into.length)
    return content.copy(into, 0, position)
  }
  const file = { path: 'a.wal', read, readAsync: async (into, position) => read(into, position) } as File
  const records = await scanWalFile(file, fileId, content.length)
  return { content, reads, of: (name: string) => [records.get(name) ?? []].flat() }
}

const endAt = (offset: number, size = 10) => ({
  offset,
  position: offset,
  epoch: 1,
  lastCrc: batch.crc(batchAt(0, size), 0),
})
const offsetsIn = (chunks: Iterable<{ bytes: Buffer }[]>) =>
  [...chunks].flat().map(({ bytes }) => batch.baseOffset(bytes, 0))
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index)

t.test('a frame of any size is scanned in pieces, and a log is read in chunks', async (t) => {
  const size = 100_000
  const file = await scanned([frameOf(range(0, 100).map((offset) => recordOf('a', [batchAt(offset, size)])))])
  t.equal(Math.max(...file.reads), mebibyte)
  const chunks = [...continuationOf(endAt(0, size), file.of('a'))]
  t.same(offsetsIn(chunks), range(0, 100))
  t.same(
    chunks.map(({ length }) => length),
    [42, 42, 16],
  )
})

t.test('tiny records are found wherever a piece ends', async (t) => {
  const names = ['a', 'b'.repeat(255), 'ccc']
  const frames = range(0, 20).map((frame) =>
    frameOf(
      range(500 * frame, 500 * frame + 500).flatMap((offset) =>
        names.map((name) => recordOf(name, [batchAt(offset)])),
      ),
    ),
  )
  const file = await scanned(frames)
  for (const name of names) t.same(offsetsIn(continuationOf(endAt(0), file.of(name))), range(0, 10_000))
})

t.test('only the records that a log lacks are read', async (t) => {
  const file = await scanned(
    range(0, 50).map((at) => frameOf([recordOf('a', [batchAt(2 * at), batchAt(2 * at + 1)])])),
  )
  file.reads.length = 0
  t.same(offsetsIn(continuationOf(endAt(95), file.of('a'))), range(95, 100))
  t.equal(file.reads.length, 3)
})

t.test(
  'a later record supersedes the batches at and above its offset, also in an earlier file',
  async (t) => {
    const record = (from: number, to: number) =>
      frameOf([
        recordOf(
          'a',
          range(from, to).map((offset) => batchAt(offset)),
        ),
      ])
    const older = await scanned([record(0, 4), record(4, 6), record(6, 9)])
    const newer = await scanned([record(5, 8), record(2, 3)])
    const written = [...older.of('a'), ...newer.of('a')]
    t.same(offsetsIn(continuationOf(endAt(1), written)), [1, 2])
    t.same(offsetsIn(continuationOf(endAt(4), written)), [])
    t.equal(lastWrittenEnd(written), 3)
  },
)

t.test('a corrupt frame is found, however far away the next intact one is', async (t) => {
  const frame = frameOf([recordOf('a', [batchAt(0)])])
  await t.rejects(scanned([frame, Buffer.alloc(3 * mebibyte), frame]), { message: /corrupt at byte 4096/ })
  const large = frameOf([recordOf('a', [batchAt(1, 2 * mebibyte)])]).fill(9, 1_500_000, 1_500_001)
  await t.rejects(scanned([frame, large, frame]), { message: /corrupt at byte 4096/ })
  t.equal(lastWrittenEnd((await scanned([frame, large])).of('a')), 1, 'the last one may be torn')
})

t.test('bytes that change after the scan are not replayed', async (t) => {
  const file = await scanned([frameOf([recordOf('a', [batchAt(0)])])])
  file.content.fill(9, 110, 112)
  t.throws(() => [...continuationOf(endAt(0), file.of('a'))], { source: 'disk', message: /have changed/ })
})
