import t from 'tap'
import { LagHistory, seriesMax } from '../../../src/broker/reports/lag-history.ts'

const group = (groupId: string, lags: Record<string, number>) => ({
  groupId,
  topics: Object.entries(lags).map(([name, lag]) => ({ name, lag })),
})
const lagsOf = (history: LagHistory, groupId: string, nowMs: number, hidden = '') =>
  history.pointsOf(groupId, (topic) => topic !== hidden, nowMs).map(({ lag }) => lag)

t.test(
  'an unknown lag, an unreported group and a stall are gaps, and hidden topics do not count',
  async (t) => {
    const history = new LagHistory()
    history.add(0, [group('other', { a: 9 })])
    history.add(10_000, [group('g', { a: 1 })])
    history.add(20_000, [group('g', { a: 2, b: 2 ** 40 })])
    history.add(30_000, [group('g', { a: 3, b: Number.NaN })])
    history.add(40_000, [])
    history.add(50_000, [group('g', { a: 0 })])
    history.add(90_000, [group('g', { a: 5 })])
    t.strictSame(lagsOf(history, 'g', 90_000), [1, 2 + 2 ** 40, null, null, 0, null, 5])
    t.strictSame(lagsOf(history, 'g', 90_000, 'b'), [1, 2, 3, null, 0, null, 5])
    t.strictSame(lagsOf(history, 'other', 90_000, 'a'), [])
    history.add(15_000, [group('g', { a: 7 })])
    t.strictSame(lagsOf(history, 'g', 90_000), [1, 7], 'after the clock was set back')
  },
)

t.test('an hour is kept, and a new group inherits nothing from an expired one', async (t) => {
  const history = new LagHistory()
  for (let n = 0; n <= 500; n++)
    history.add(n * 10_000, [group('g', { a: n }), group(`brief-${n}`, { a: n })])
  t.match(lagsOf(history, 'g', 5_000_000), { length: 361, 0: 140, 360: 500 })
  t.strictSame(lagsOf(history, 'brief-499', 5_000_000), [499, null])
  t.strictSame(lagsOf(history, 'brief-1', 5_000_000), [])
})

t.test(
  'many groups get fewer samples, and one that does not fit gets none until others expire',
  async (t) => {
    const history = new LagHistory()
    const late = group('late', { a: 1, b: 1 })
    const groups = [...Array.from({ length: seriesMax - 1 }, (_, n) => group(`g${n}`, { a: n })), late]
    for (let n = 0; n <= 10; n++) history.add(n * 10_000, groups)
    t.strictSame([lagsOf(history, 'g7', 100_000), lagsOf(history, 'late', 100_000)], [[7, 7], []])
    for (const timeMs of [4_000_000, 4_010_000]) history.add(timeMs, [late])
    t.strictSame(lagsOf(history, 'late', 4_010_000), [2, 2])
  },
)
