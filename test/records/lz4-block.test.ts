import t from 'tap'
import { expandBlock, typescriptLz4 } from '../../src/records/lz4-block.ts'
import { chance, noise, text } from './plain.ts'

/** Whether the block is valid by the strict rules, and fits into its own size but into nothing smaller. */
function roundTrips(plain: Buffer): boolean {
  const space = Buffer.alloc(2 * plain.length + 20)
  const size = typescriptLz4.compress(plain, space)
  const block = Buffer.alloc(size + 1).subarray(1)
  const out = Buffer.alloc(plain.length)
  const rules = { independent: true, blockSizeMax: plain.length, isStrict: true }
  for (let capacity = Math.max(0, size - 12); capacity < size; capacity++)
    if (typescriptLz4.compress(plain, space.subarray(0, capacity)) !== 0) return false
  return (
    typescriptLz4.compress(plain, block) === size &&
    expandBlock(block, out, 0, out.length, rules) === plain.length &&
    out.equals(plain)
  )
}

t.test('the encoder stays inside its buffers, wherever literals and matches end', async (t) => {
  const next = chance(1)
  const piece = () =>
    Buffer.alloc(next() % (next() % 8 === 0 ? 600 : 24), noise(1 + (next() % 30), next() % 4))
  const mixed = Array.from({ length: 1000 }, () => Buffer.concat(Array.from({ length: next() % 8 }, piece)))
  const farMatch = Buffer.concat([noise(20), Buffer.alloc(65_496), noise(20)])
  const inputs = [...mixed, farMatch, text(65_536), noise(65_536)]
  t.equal(
    inputs.findIndex((plain) => !roundTrips(plain)),
    -1,
  )
})
