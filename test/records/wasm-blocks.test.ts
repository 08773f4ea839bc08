import t from 'tap'
import { CorruptPayload } from '../../src/records/errors.ts'
import { expandBlock, typescriptLz4 } from '../../src/records/lz4-block.ts'
import { declaredSize, expandSnappyBlock, typescriptSnappy } from '../../src/records/snappy-block.ts'
import { tryExpandBlock } from '../../src/records/wasm-blocks.ts'
import { damagedCopies, noise, text } from './plain.ts'

/** Text, long literals, and matches that overlap themselves at every short distance. */
const inputs = [
  text(3),
  text(200),
  text(3000),
  Buffer.concat([noise(700), noise(700), noise(70, 2)]),
  Buffer.concat(Array.from({ length: 34 }, (_, i) => Buffer.alloc(90 + i, noise(i + 1, i)))),
]

function decoded(capacity: number, decode: (out: Buffer) => number): string | null {
  const out = Buffer.alloc(capacity)
  try {
    const size = decode(out)
    return size < 0 ? null : out.toString('latin1', 0, size)
  } catch (error) {
    if (error instanceof CorruptPayload) return null
    throw error
  }
}

t.test('lz4: WebAssembly and TypeScript agree on valid and damaged blocks', async (t) => {
  for (const plain of inputs) {
    const space = Buffer.alloc(8000)
    const valid = space.subarray(0, typescriptLz4.compress(plain, space))
    for (const blockSizeMax of [plain.length, plain.length + 500]) {
      const rules = { independent: true, blockSizeMax, isStrict: true }
      const fast = (block: Buffer) =>
        decoded(blockSizeMax, (out) => tryExpandBlock('lz4', block, out, 0, out.length))
      const slow = (block: Buffer) =>
        decoded(blockSizeMax, (out) => expandBlock(block, out, 0, out.length, rules))
      t.equal(fast(valid), plain.toString('latin1'))
      t.equal(
        [valid, ...damagedCopies(valid, 1000)].find((block) => fast(block) !== slow(block)),
        undefined,
      )
    }
  }
})

t.test('snappy: WebAssembly and TypeScript agree on valid and damaged blocks', async (t) => {
  // No encoder here writes a length or a distance of four bytes.
  const wide = Buffer.from('06fc0100000041420f02000000', 'hex')
  for (const valid of [wide, ...inputs.map((plain) => typescriptSnappy.compress(plain))]) {
    const size = declaredSize(valid)
    const fast = (block: Buffer) =>
      decoded(size, (out) => (tryExpandBlock('snappy', block, out, 0, size) === size ? size : -1))
    const slow = (block: Buffer) =>
      decoded(size, (out) => {
        expandSnappyBlock(block, out)
        return size
      })
    t.not(fast(valid), null)
    t.equal(
      [valid, ...damagedCopies(valid, 1000)].find((block) => fast(block) !== slow(block)),
      undefined,
    )
  }
})
