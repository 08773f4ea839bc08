import t from 'tap'
import {
  type AgedSnapshot,
  keptSnapshots,
  snapshotLogStart,
  thinnedSnapshots,
} from '../../../src/broker/snapshots/snapshot-log-start.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

t.test('the count, the undo period and the pins each hold the log start back', async (t) => {
  const snapshots = [30, 20, 10].map((ageMs, index) => ({ offset: index + 1, ageMs }))
  const startOf = (snapshotsKept: number, snapshotUndoMs: number, ...pins: number[]) =>
    snapshotLogStart(snapshots, { snapshotsKept, snapshotUndoMs }, pins)
  t.strictSame(
    [0, 10, 11, 30, 31, Infinity].map((ms) => startOf(1, ms)),
    [3, 3, 2, 1, 0, 0],
  )
  t.strictSame([startOf(2, 0), startOf(9, 11), startOf(1, 11, 1), startOf(1, 0, -1)], [2, 1, 1, 0])
})

t.test('at any rate of saves, few snapshots are kept, and records for 1 to 2.5 periods', async (t) => {
  const random = new SeededRandom(1)
  for (const snapshotsKept of [1, 3, 20]) {
    const policy = { snapshotsKept, snapshotUndoMs: 1000 }
    // The offset of each snapshot is the time of its save.
    const saves: number[] = []
    const faults = new Set<string>()
    let [kept, copies]: [AgedSnapshot[], number] = [[], 0]
    for (let nowMs = 1; saves.length < 5000; nowMs += 1 + random.below(random.chance(0.01) ? 900 : 5)) {
      saves.push(nowMs)
      const aged = [...kept, { offset: nowMs }].map(({ offset }) => ({ offset, ageMs: nowMs - offset }))
      kept = keptSnapshots(aged, policy)
      const start = snapshotLogStart(kept, policy, [])
      const due = Math.min(saves.findLast((ms) => ms <= nowMs - 2500) ?? 0, saves.at(-snapshotsKept) ?? 0)
      if (start > Math.max(0, nowMs - 1000)) faults.add('deleted early')
      if (start < due) faults.add('deleted late')
      if (kept.length > Math.max(16, 2 * snapshotsKept + 8)) faults.add('too many')
      const thinned = thinnedSnapshots(kept, policy)
      copies += thinned?.length ?? 0
      kept = thinned ?? kept
      if (snapshotLogStart(kept, policy, []) !== start) faults.add('lost its base')
    }
    t.strictSame([...faults], [])
    t.ok(copies <= saves.length)
  }
})
