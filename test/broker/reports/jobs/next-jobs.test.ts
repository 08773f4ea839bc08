import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { listedJobsMax, NextJobs, unlockedParts } from '../../../../src/broker/reports/jobs/next-jobs.ts'
import fc from '../../../support/fast-check.ts'

t.test(
  'the next jobs are the oldest unlocked ones that are ready, and the delayed ones that are due first',
  async (t) => {
    const run = fc.record({ length: fc.integer({ min: 1, max: 150 }), dueMs: fc.nat(20) })
    const property = fc.property(
      fc.array(run, { size: 'medium' }),
      fc.uniqueArray(fc.nat(300)),
      (runs, lockedOffsets) => {
        const nowMs = 5
        const locked = lockedOffsets
          .toSorted((a, b) => a - b)
          .map((offset) => ({ firstOffset: offset, lastOffset: offset }))
        const next = new NextJobs(nowMs)
        const all: { offset: number; dueMs: number; attempts: number }[] = []
        for (const { length, dueMs } of runs) {
          const firstOffset = all.length
          for (let n = 0; n < length; n++) all.push({ offset: all.length, dueMs, attempts: 0 })
          for (const [from, to] of unlockedParts({ firstOffset, lastOffset: all.length - 1 }, locked))
            next.add(from, to, dueMs)
        }
        const unlocked = all.filter(({ offset }) => !lockedOffsets.includes(offset))
        deepStrictEqual(next.ready, unlocked.filter(({ dueMs }) => dueMs <= nowMs).slice(0, listedJobsMax))
        const delayed = unlocked.filter(({ dueMs }) => dueMs > nowMs).sort((a, b) => a.dueMs - b.dueMs)
        deepStrictEqual(next.delayed, delayed.slice(0, listedJobsMax))
      },
    )
    await t.resolves(fc.assert(property))
  },
)

t.test('a run of a trillion jobs is not walked', async (t) => {
  const next = new NextJobs(0)
  next.add(0, 1e12, 0)
  t.equal(next.ready.length, listedJobsMax)
})
