// @slow
// @isolated sets TMPDIR
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ScratchFile } from '../../../../src/io/scratch-file.ts'
import { heldBy, KeyHistory } from '../../../../src/tools/migrate/records/key-history.ts'

const kinds = Object.values(heldBy).flatMap((holders) =>
  [false, true].map((isTombstone) => ({ holders, isTombstone })),
)
const steps = [0, 1, 2, 3, 4, 5, 6]
/** There is one key for each sequence of seven records, which are two million records in all. */
const keys = Array.from({ length: kinds.length ** steps.length }, (_, key) => key)
const recordOf = (key: number, step: number) =>
  kinds[Math.floor(key / kinds.length ** step) % kinds.length] as (typeof kinds)[number]
const hashMax = 2 ** 50 - 1

function lastValue(key: number, side: number): number | undefined {
  const last = steps.findLast((step) => (recordOf(key, step).holders & side) !== 0)
  return last === undefined || recordOf(key, last).isTombstone ? undefined : last
}

const differing = keys.filter((key) => lastValue(key, heldBy.source) !== lastValue(key, heldBy.target))

for (const hasDirectory of [true, false]) {
  t.test(
    `finds exactly the differing keys ${hasDirectory ? 'with' : 'without'} a temporary directory`,
    async (t) => {
      const directory = t.testdir()
      process.env.TMPDIR = hasDirectory ? directory : join(directory, 'missing')
      const reads = t.capture(ScratchFile.prototype, 'read', ScratchFile.prototype.read)
      const history = new KeyHistory(keys.length * steps.length)
      t.teardown(() => history.close())
      for (const step of steps) {
        for (const key of keys) {
          const { holders, isTombstone } = recordOf(key, step)
          history.add(hashMax - key, holders, isTombstone)
        }
        await history.spill()
      }
      const sets: Set<number>[] = []
      for await (const set of history.differingKeys(50_000)) sets.push(set)
      t.equal(sets.length, Math.ceil(differing.length / 50_000))
      const found = sets.flatMap((set) => [...set].map((hash) => hashMax - hash)).sort((a, b) => a - b)
      t.ok(found.join() === differing.join())
      t.equal(
        reads.args().some(([block]) => 'position' in block),
        hasDirectory,
      )
      t.strictSame(readdirSync(directory), [])
    },
  )
}
