import t from 'tap'
import {
  type AgedSnapshot,
  keptSnapshots,
  snapshotLogStart,
  thinnedSnapshots,
} from '../../../src/broker/snapshots/snapshot-log-start.ts'
import { table } from '../../../src/config/table.ts'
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

t.test('at any rate of saves, few snapshots are kept, and records for 1 to 1.5 periods', async (t) => {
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
      const due = Math.min(saves.findLast((ms) => ms <= nowMs - 1500) ?? 0, saves.at(-snapshotsKept) ?? 0)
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

t.test(
  'by default, ten days of a save in every minute keep at most 16 snapshots, and records for 24 to 36 h',
  async (t) => {
    const policy = { snapshotsKept: 1, snapshotUndoMs: table['lograft.snapshot.undo.ms'].default }
    let kept: AgedSnapshot[] = []
    const [counts, copies, ages]: [number[], number[], number[]] = [[], [], []]
    for (let minute = 1; minute <= 10 * 24 * 60; minute++) {
      const aged = [...kept, { offset: minute }].map(({ offset }) => ({
        offset,
        ageMs: (minute - offset) * 60_000,
      }))
      kept = keptSnapshots(aged, policy)
      const thinned = thinnedSnapshots(kept, policy)
      counts.push(kept.length)
      copies.push(thinned?.length ?? 0)
      kept = thinned ?? kept
      const start = snapshotLogStart(kept, policy, [])
      if (start > 0) ages.push((minute - start) / 60)
    }
    t.equal(Math.max(...counts), 16)
    t.ok(Math.max(...copies) <= 7, 'the snapshots that are copied at once')
    t.strictSame([Math.min(...ages), Math.ceil(Math.max(...ages))], [24, 36])
  },
)
