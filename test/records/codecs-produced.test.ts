// @slow
/** c-decoders.test.ts runs this file without addons too. */
import t from 'tap'
import { Refused } from '../../src/base/errors.ts'
import { cGzip } from '../../src/records/c-decoders.ts'
import { compress, expand, expandProduced } from '../../src/records/codecs.ts'
import { CorruptPayload, ExpandedTooLarge } from '../../src/records/errors.ts'
import { allocateScratch } from '../../src/records/scratch.ts'
import { expandZstd } from '../../src/records/zstd.ts'
import { huffmanLiterals, withRawLiterals } from '../../src/records/zstd-literals.ts'
import { expandZstdWasm } from '../../src/records/zstd-wasm.ts'
import { whole } from '../support/whole.ts'
import { damagedCopies, fixture, noise, text } from './plain.ts'

const maxBytes = 1 << 19
/** Without matches, so that zstd codes all of it with Huffman, and repeats the table in later blocks. */
const letters = (size: number) => Buffer.from(noise(size).toString('base64')).subarray(0, size)

function outcomeOf(decode: () => Buffer): string | null {
  try {
    return decode().toString('latin1')
  } catch (error) {
    if (error instanceof Refused) return null
    throw error
  }
}

for (const codec of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
  t.test(`${codec} is decoded into reused memory`, async (t) => {
    const kept = expand(codec, compress(codec, text(20_000)), maxBytes)
    const { records } = expandProduced(codec, compress(codec, letters(20_000)), maxBytes)
    t.equal(records.buffer === allocateScratch(1).buffer, codec !== 'gzip' || cGzip() !== null)
    t.ok(kept.equals(text(20_000)), 'a result of expand is not overwritten')
  })

  t.test(`${codec}: exactly the limit is allowed, and one byte more is not`, async (t) => {
    for (const plain of [
      text(1),
      letters(200),
      letters(900),
      text(65_536),
      letters(300_000),
      text(1_100_000),
    ]) {
      const packed = compress(codec, plain, 1)
      t.ok(expandProduced(codec, packed, plain.length).records.equals(plain))
      t.throws(() => expandProduced(codec, packed, plain.length - 1), ExpandedTooLarge)
    }
  })

  t.test(`${codec}: readers get what validation saw, whatever the reused memory held`, async (t) => {
    const isMisread = (bytes: Buffer): boolean => {
      allocateScratch(20_000).fill('an earlier batch')
      const seen = outcomeOf(() => expandProduced(codec, bytes, maxBytes).records)
      if (seen === null) return false
      allocateScratch(20_000).fill(0)
      if (seen !== outcomeOf(() => expand(codec, bytes, maxBytes))) return true
      return codec === 'zstd' && seen !== outcomeOf(() => expandZstd(bytes, maxBytes, expandZstdWasm))
    }
    for (const [size, count] of [
      [300, 300],
      [9000, 500],
      [300_000, 20],
    ] as const) {
      t.equal([...damagedCopies(compress(codec, text(size)), count)].filter(isMisread).length, 0)
    }
  })
}

t.test('an lz4 frame may have empty blocks, but Java clients read nothing after one', async (t) => {
  const [empty, letter] = ['00000080', '0100008041']
  const frameOf = (...blocks: string[]) => Buffer.from(`04224d18604082${blocks.join('')}00000000`, 'hex')
  t.equal(String(expandProduced('lz4', frameOf(letter, empty, empty), maxBytes).records), 'A')
  t.equal(String(expand('lz4', frameOf(empty, letter, empty, letter), maxBytes)), 'AA')
  t.throws(() => expandProduced('lz4', frameOf(letter, empty, letter), maxBytes), /Java clients/)
  t.throws(() => expand('lz4', frameOf(letter, '00000000', letter), maxBytes), CorruptPayload)
})

t.test(
  'lz4 blocks that only some decoders accept are refused from producers, and read when stored',
  async (t) => {
    const blocks = [
      ['a match at distance 0', '10410000504242424242', 'A\0\0\0\0BBBBB'],
      ['too few literals at the end', '104101001042', 'AAAAAB'],
    ] as const
    for (const [name, hex, content] of blocks) {
      const frame = Buffer.from(`04224d1860408200000000${hex}00000000`, 'hex')
      frame.writeUInt32LE(hex.length / 2, 7)
      t.throws(() => expandProduced('lz4', frame, maxBytes), CorruptPayload, name)
      allocateScratch(100).fill('an earlier batch')
      t.equal(String(expand('lz4', frame, maxBytes)), content, name)
    }
  },
)

t.test('zstd: validation and reading agree on a match beyond the window', async (t) => {
  const frame = compress('zstd', Buffer.alloc(600_000, noise(300_000)), 9)
  const headerBytes = (frame.readUInt8(4) & 0xc0) === 0 ? 6 : 9
  const withWindow = (log: number) =>
    Buffer.concat([frame.subarray(0, 4), Buffer.of(0, (log - 10) << 3), frame.subarray(headerBytes)])
  t.equal(expandProduced('zstd', withWindow(19), 1 << 20).records.length, 600_000)
  const seen = outcomeOf(() => expandProduced('zstd', withWindow(17), 1 << 20).records)
  t.ok(seen === null || seen === outcomeOf(() => expand('zstd', withWindow(17), 1 << 20)))
})

t.test("zstd: a frame cannot use the previous frame's Huffman table", async (t) => {
  const frame = compress('zstd', letters(140_000), 1)
  const [first, second] = huffmanLiterals(frame)
  t.match([first, second], whole([{ hasTable: true }, { hasTable: false }]))
  expandProduced('zstd', frame, maxBytes)
  const secondAlone = Buffer.concat([Buffer.from('28b52ffd0058', 'hex'), frame.subarray(second?.blockAt)])
  t.throws(() => expandProduced('zstd', secondAlone, maxBytes), CorruptPayload)
})

t.test('zstd: a frame has the same content with raw literals', async (t) => {
  const plain = Buffer.alloc(20_000, letters(900))
  const frame = compress('zstd', plain)
  const rewritten = huffmanLiterals(frame).map((section) =>
    withRawLiterals(frame, section, plain, Buffer.alloc(2000)),
  )
  t.same(
    rewritten.map((bytes) => bytes && expand('zstd', bytes, maxBytes)),
    [plain],
  )
})

t.test('zstd: validation and reading agree on a block that expands to more than 128 KiB', async (t) => {
  // The first block has one literal and a match of 131,074 bytes. The second has one literal.
  const frame = Buffer.from(['28b52ffd0058', '54000008410154010034ffff01', '1d0000084100'].join(''), 'hex')
  t.equal(
    outcomeOf(() => expandProduced('zstd', frame, maxBytes).records)?.length,
    outcomeOf(() => expand('zstd', frame, maxBytes))?.length,
  )
})

t.test('zstd: validation and reading agree on damaged literals that WebAssembly accepts', async (t) => {
  const frame = fixture('damaged-literals.bin')
  t.ok(expandZstdWasm(frame, maxBytes))
  const seen = outcomeOf(() => expandProduced('zstd', frame, maxBytes).records)
  t.ok(seen === null || seen === outcomeOf(() => expand('zstd', frame, maxBytes)))
})
