import t from 'tap'
import { crc32c, crc32cByTables, crc32cCombine } from '../../src/base/crc32c.ts'
import { Crc32cFold } from '../../src/base/crc32c-fold.ts'
import fc from '../support/fast-check.ts'

t.test('crc32c has the values of RFC 3720', async (t) => {
  const ascending = Buffer.from(Array.from({ length: 32 }, (_, i) => i))
  const vectors: [Buffer, number][] = [
    [Buffer.alloc(0), 0],
    [Buffer.from('123456789'), 0xe3069283],
    [Buffer.alloc(32), 0x8a9136aa],
    [Buffer.alloc(32, 0xff), 0x62a8ab43],
    [ascending, 0x46dd794e],
    [Buffer.from(ascending).reverse(), 0x113fdb5c],
  ]
  for (const [bytes, sum] of vectors) {
    t.equal(crc32c(bytes), sum)
    t.equal(crc32cByTables(bytes), sum)
  }
})

t.test('the checksums of two parts combine to that of the whole', async (t) => {
  const bytes = Buffer.alloc(9_000_000, 'no period of a power of two')
  const whole = crc32c(bytes)
  for (const secondBytes of [0, 1, 2, 3, 255, 16_184, 131_071, 2 ** 23 - 1, 2 ** 23, bytes.length]) {
    const at = bytes.length - secondBytes
    const [first, second] = [crc32c(bytes.subarray(0, at)), crc32c(bytes.subarray(at))]
    t.equal(crc32cCombine(first, second, secondBytes), whole, `${secondBytes} bytes in the second`)
  }
})

t.test('crc32c of long inputs equals that of the tables, at every length and alignment', async (t) => {
  const bytes = Buffer.from(Array.from({ length: 200_000 }, (_, i) => (i * 167 + (i >> 3)) & 0xff))
  const around = (length: number) => Array.from({ length: 80 }, (_, i) => length - 40 + i)
  const lengths = [256, 2048, 65_536, 65_536 + 1024, 2 * 65_536, 199_900].flatMap(around)
  for (const length of lengths) {
    const slice = bytes.subarray(length % 16, (length % 16) + length)
    if (crc32c(slice) !== crc32cByTables(slice)) t.fail(`length ${length}`)
  }
})

t.test('crc32c continues from the checksum of the bytes before', async () => {
  const part = fc.tuple(fc.nat(70_000), fc.nat(255)).map(([length, seed]) => {
    return Buffer.from(Array.from({ length }, (_, i) => (seed + i * (i >> 5)) & 0xff))
  })
  const isContinued = (a: Buffer, b: Buffer) => {
    const whole = crc32cByTables(Buffer.concat([a, b]))
    return crc32c(b, crc32c(a)) === whole && crc32cByTables(b, crc32cByTables(a)) === whole
  }
  await fc.assert(fc.property(part, part, isContinued), { examples: [[Buffer.alloc(0), Buffer.alloc(0)]] })
})

t.test('the WebAssembly module compiles, so the tests above do not fall back to the tables', async (t) => {
  t.doesNotThrow(() => new Crc32cFold(new Int32Array(16 * 256)))
})

t.test('the checksum of a range is that of its slice, whatever was summed before', async (t) => {
  const bytes = Buffer.from(Array.from({ length: 140_000 }, (_, at) => (at * 31 + (at >> 8)) | 1))
  for (const size of [100, 1100, 16_384, 65_536 + 21, 65_536 + 64, bytes.length]) {
    const whole = bytes.subarray(0, size)
    for (const from of [64, 0, 21, 65])
      for (const to of [size, size - 3])
        t.equal(
          crc32c(whole, 7, from, to),
          crc32cByTables(whole.subarray(from, to), 7),
          `${from} to ${to} of ${size}`,
        )
  }
})
