import { execFileSync } from 'node:child_process'
import t from 'tap'
import { initialHeapFlags } from '../../../src/tools/supervisor/heap-flags.ts'

const large = { memoryBytes: 2 ** 32, heapBytes: 2 ** 31, nodeFlags: '--max-old-space-size=2048' }

t.test('a broker with enough memory gets a larger initial heap, which Node accepts', async (t) => {
  const flags = initialHeapFlags(large)
  t.ok(flags.includes('--initial-old-space-size=256'))
  t.equal(execFileSync(process.execPath, [...flags, '--print', '"ok"'], { encoding: 'utf8' }).trim(), 'ok')
})

t.test("a small broker, and one with the operator's own sizes, gets none", async (t) => {
  t.same(initialHeapFlags({ ...large, memoryBytes: 2 ** 31 }), [])
  t.same(initialHeapFlags({ ...large, heapBytes: 2 ** 29 }), [])
  for (const nodeFlags of ['--max-semi-space-size=16', '--initial_old_space_size=8', '--max-heap-size=2000'])
    t.same(initialHeapFlags({ ...large, nodeFlags }), [], nodeFlags)
})
