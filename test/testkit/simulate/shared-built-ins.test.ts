// @isolated replaces the write methods of stdout and stderr
import t from 'tap'
import { SharedBuiltIns } from '../../../src/testkit/simulate/program/built-ins.ts'
import { Overrides } from '../../../src/testkit/simulate/runtime/overrides.ts'

t.test('an export that Node loads at its first use is not reported as a patch', async (t) => {
  const exports = {
    read() {},
    get Blob() {
      Object.defineProperty(this, 'Blob', { value: Blob })
      return Blob
    },
  }
  const overrides = new Overrides()
  const builtIns = new SharedBuiltIns(overrides)
  builtIns.preserve(exports, 'module')
  Object.assign(exports, { read: exports.Blob, added() {} })
  const { patches } = builtIns
  overrides.restore()
  t.strictSame(patches, ['module.read', 'module.added'])
})
