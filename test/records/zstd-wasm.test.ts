// @isolated measures the memory of the process
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { compressZstd } from '../../src/records/zstd.ts'
import { expandZstdWasm } from '../../src/records/zstd-wasm.ts'
import { turns } from '../server/world.ts'

const mebibyte = 1024 * 1024

t.test('the memory of a module that has grown too large is released', async (t) => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const frame = compressZstd(Buffer.from('x'))
  // The room is allocated and never touched.
  for (let i = 0; i < 6; i++) t.equal(String(expandZstdWasm(frame, 100 * mebibyte)), 'x')
  for (let i = 0; i < 3; i++) {
    await turns()
    collectGarbage()
  }
  const { external } = process.memoryUsage()
  t.ok(external < 300 * mebibyte, `${Math.round(external / mebibyte)} MiB`)
})
