// @integration needs the optional package lz4, which npm builds only where there is a C++ compiler
import t from 'tap'
import { typescriptLz4 } from '../../src/records/lz4-block.ts'
import { nativeLz4 } from '../../src/records/lz4-frame.ts'
import { noise, text } from './plain.ts'

const decoder = nativeLz4()
const skip = decoder === null && 'not installed: the optional package lz4, which needs a C++ compiler'

t.test('the native decoder reads the blocks of the TypeScript encoder', { skip }, async (t) => {
  const block = Buffer.alloc(70_000)
  for (const size of [1, 5, 12, 13, 14, 17, 18, 40, 300, 5000, 65_535, 65_536]) {
    for (const plain of [text(size), Buffer.alloc(size), noise(size)]) {
      const packed = block.subarray(0, typescriptLz4.compress(plain, block))
      const out = Buffer.alloc(size)
      t.equal(decoder?.expand(packed, out), size)
      t.ok(out.equals(plain), `${size} bytes`)
    }
  }
})
