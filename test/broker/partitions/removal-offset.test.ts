import t from 'tap'
import {
  type CleanOffsetReport,
  decideRemoval,
  type MissingReport,
} from '../../../src/broker/partitions/removal-offset.ts'

const at = (cleanOffset: number, replicas = [1, 2, 3]): CleanOffsetReport => ({ cleanOffset, replicas })
const decide = (...reports: (CleanOffsetReport | MissingReport)[]) =>
  decideRemoval(at(100), new Map(reports.map((report, i) => [i + 2, report])))

t.test('the lowest clean offset counts, that of this replica included', async (t) => {
  t.strictSame(decideRemoval(at(100, [1]), new Map()), { offset: 100, heldBy: [] })
  t.strictSame(decide(at(100), at(120, [3, 2, 1])), { offset: 100, heldBy: [] })
  t.strictSame(decide(at(120), at(70)), { offset: 70, heldBy: [{ nodeId: 3, reason: 'compaction' }] })
})

t.test('a broker without a report allows nothing', async (t) => {
  for (const reason of ['offline', 'replica unavailable'] as const)
    t.strictSame(decide(reason, at(100)), { offset: 0, heldBy: [{ nodeId: 2, reason }] })
})

t.test('a broker that knows a replica which was not asked allows nothing', async (t) => {
  t.strictSame(decide(at(100), at(100, [1, 2, 3, 4])), {
    offset: 0,
    heldBy: [{ nodeId: 3, reason: 'reassignment' }],
  })
})
