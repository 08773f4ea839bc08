import assert from 'node:assert/strict'
import t from 'tap'
import { WaitingList } from '../../../src/broker/share/waiting-list.ts'
import type { WaitingRecord } from '../../../src/machines/share-state/waiting-page.ts'
import { unpackRecords, WaitingRecords } from '../../../src/machines/share-state/waiting-records.ts'
import { runs } from '../../machines/properties/hostile.ts'
import fc from '../../support/fast-check.ts'

const base = 2 ** 40
const all = (table: WaitingRecords) => table.chunks().flatMap(unpackRecords)
const offset = fc.nat(3000).map((n) => base + n)
const time = fc.nat(100).map((n) => base + n)
const step = fc.oneof(
  fc.record({ op: fc.constant('add'), offset, count: fc.nat(700), stride: fc.nat(5), attempts: fc.nat(24) }),
  fc.record({ op: fc.constant('take'), time, count: fc.nat(900) }),
  fc.record({ op: fc.constant('trim'), offset }),
  fc.record({ op: fc.constant('count'), offset, time }),
  fc.record({ op: fc.constant('write'), outcome: fc.constantFrom('confirmed', 'applied', 'lost') }),
)

t.test(
  'the leader agrees with a plain list, and so does the coordinator whichever writes have failed',
  async (t) => {
    const property = fc.property(fc.array(step, { maxLength: 30, size: 'max' }), (steps) => {
      const list = new WaitingList(WaitingRecords.none)
      let stored = WaitingRecords.none
      let model: WaitingRecord[] = []
      let logStart = 0
      let endWrite = () => {}
      for (const next of [...steps, { op: 'write', outcome: 'applied' } as const]) {
        if (next.op === 'add') {
          const known = new Set(model.map(({ offset }) => offset))
          for (let n = 0; n < next.count; n++) {
            const record = {
              offset: next.offset + n * (next.stride + 1),
              dueMs: base + ((n * 37) % 100),
              attempts: next.attempts,
            }
            if (known.has(record.offset) || record.offset < logStart) continue
            list.add(record)
            model.push(record)
          }
          model.sort((a, b) => a.offset - b.offset)
        } else if (next.op === 'take') {
          const due = new Set(model.filter(({ dueMs }) => dueMs <= next.time).slice(0, next.count))
          assert.deepEqual(list.takeDue(next.time, next.count), [...due])
          model = model.filter((record) => !due.has(record))
        } else if (next.op === 'trim') {
          logStart = Math.max(logStart, next.offset)
          list.removeBefore(logStart)
          model = model.filter(({ offset }) => offset >= next.offset)
        } else if (next.op === 'count') {
          const delayed = model.filter(({ offset, dueMs }) => offset >= next.offset && dueMs > next.time)
          assert.equal(list.records.countDelayed(next.time, next.offset), delayed.length)
          assert.equal(list.records.earliestMs, Math.min(...model.map(({ dueMs }) => dueMs)))
        } else {
          // The previous write ends only now, so the steps in between have happened while it was in flight.
          endWrite()
          const { changes, confirm } = list.capture()
          endWrite = next.outcome === 'confirmed' ? confirm : () => {}
          if (next.outcome === 'lost') continue
          stored = stored.with(unpackRecords(changes.added), changes.removed).within(changes.startOffset)
          assert.equal(JSON.stringify(all(stored)), JSON.stringify(model))
        }
        assert.equal(list.size, model.length)
      }
    })
    await t.resolves(fc.assert(property, runs(60)))
  },
)

t.test('a table stays compact, also when most of its records have left', async (t) => {
  const weekMs = 7 * 86_400_000
  const records = Array.from({ length: 20_000 }, (_, offset) => ({
    offset,
    dueMs: base + ((offset * 2_654_435_761) % weekMs),
    attempts: 0,
  }))
  const table = WaitingRecords.none.with(records)
  t.ok(Buffer.concat(table.chunks().flat()).length < 8 * records.length)
  const sparse = table.with(
    [],
    [...records.keys()].filter((offset) => offset % 200 > 0),
  )
  t.same([sparse.size, sparse.chunks().flat().length], [100, 1])
})

t.test(
  'a table is loaded from chunks, also if they overlap because the coordinator has changed',
  async (t) => {
    const records = Array.from({ length: 700 }, (_, offset) => ({
      offset,
      dueMs: base - offset,
      attempts: 1,
    }))
    const stored = WaitingRecords.none.with(records)
    const loaded = WaitingRecords.none.with(records.slice(0, 300)).followedBy(stored.chunkFrom(300))
    assert.deepEqual(all(loaded), records)
    t.same([loaded.size, loaded.earliestMs, loaded.countDelayed(base - 600)], [700, base - 699, 600])
  },
)
