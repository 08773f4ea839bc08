import t from 'tap'
import type { Outcome } from './history.ts'
import { type FinalTableRead, finalAnomalies, readAnomalies, type TableWrite } from './table.ts'

/** Write number `n` of the only key lies at offset `n`. */
const put = (number: number, outcome: Outcome = 'ok'): TableWrite => {
  return { key: 'k', number, isTombstone: false, outcome, offset: number }
}
const tombstone = (number: number, outcome: Outcome = 'ok') => ({
  ...put(number, outcome),
  isTombstone: true,
})

function kindsOf(writes: TableWrite[], numbers: (number | null)[], options: Partial<FinalTableRead> = {}) {
  const records = numbers.map((number, offset) => ({ offset, key: 'k', number }))
  const read = { process: 'n1', records, logStart: 0, mayMissTombstones: false, ...options }
  return [...readAnomalies(writes, read, false), ...finalAnomalies(writes, read)].map(
    (one) => one.split(':')[0],
  )
}

t.test('a table may lack overwritten values, tombstones, and writes whose outcome is unknown', async (t) => {
  t.same(kindsOf([put(1), put(2)], [2]), [])
  t.same(kindsOf([put(1), tombstone(2)], [1, null]), [])
  t.same(kindsOf([put(1), tombstone(2)], []), [])
  t.same(kindsOf([put(1), put(2, 'fail')], [1]), [])
  for (const found of [[1], [2], []])
    t.same(kindsOf([put(1), put(2, 'info'), tombstone(3, 'info')], found), [])
})

t.test('each anomaly of a table is found', async (t) => {
  t.same(kindsOf([put(1, 'info')], [7]), ['table-phantom'])
  t.same(kindsOf([put(1), put(2, 'fail')], [2]), ['table-aborted', 'table-lost'])
  t.same(kindsOf([put(1)], [1, 1]), ['table-order'])
  t.same(kindsOf([put(1), tombstone(2)], [1]), ['table-resurrected'])
  t.same(kindsOf([put(1), put(2)], [1]), ['table-lost'])
  t.same(kindsOf([put(1), tombstone(2, 'fail')], []), ['table-lost'])
})

t.test(
  'retention excuses a missing key but no older value, and a slow read only a missed tombstone',
  async (t) => {
    t.same(kindsOf([put(1)], [], { logStart: 2 }), [])
    t.same(kindsOf([put(1)], [], { logStart: 1 }), ['table-lost'])
    t.same(kindsOf([put(1), put(2)], [1], { logStart: 3 }), ['table-lost'])
    t.same(kindsOf([put(1), tombstone(2)], [1], { mayMissTombstones: true }), [])
    t.same(kindsOf([put(1), put(2)], [1], { mayMissTombstones: true }), ['table-lost'])
  },
)
