import t from 'tap'
import { type SavedTime, SteadyClock } from '../../../src/broker/clocks/steady-clock.ts'
import { majorityRange } from '../../../src/broker/clocks/time-range.ts'

const [hour, day] = [3_600_000, 86_400_000]
const startMs = 1000 * day

function clockWith(saved: SavedTime | null = null) {
  const time = { elapsedMs: 0, errorMs: 0 }
  const clock = { now: () => startMs + time.elapsedMs + time.errorMs, monotonic: () => time.elapsedMs }
  const steady = new SteadyClock(clock, () => day, saved)
  /** Both ends of the range, relative to the true time. */
  const range = () => Object.values(steady.range()).map((ms) => ms - startMs - time.elapsedMs)
  return { time, steady, range }
}

t.test('a jump widens the range until it is undone or has waited', async (t) => {
  for (const byMs of [8 * day, -8 * day]) {
    const { time, range } = clockWith()
    const widened = [Math.min(0, byMs), Math.max(0, byMs)]
    time.errorMs = byMs
    t.strictSame(range(), widened)
    time.errorMs = 0
    t.strictSame(range(), [0, 0])
    time.errorMs = byMs
    range()
    time.elapsedMs = day - 1
    t.strictSame(range(), widened)
    time.elapsedMs = day
    t.strictSame(range(), [byMs, byMs])
  }
})

t.test('a second jump waits for itself, and does not prolong the wait of the first', async (t) => {
  const { time, range } = clockWith()
  time.errorMs = hour
  range()
  Object.assign(time, { elapsedMs: day - 1, errorMs: 8 * day })
  range()
  time.elapsedMs = day
  t.strictSame(range(), [hour, 8 * day])
})

t.test('a small step is no jump', async (t) => {
  const { time, steady, range } = clockWith()
  time.errorMs = 1500
  t.strictSame([range(), steady.jump], [[1500, 1500], null])
})

t.test('at a start, the saved time tells a jump from a short outage', async (t) => {
  const rangeAfter = (steadyAgoMs: number, wallAgoMs = steadyAgoMs) =>
    clockWith({ steadyMs: startMs - steadyAgoMs, wallMs: startMs - wallAgoMs }).range()
  t.strictSame(rangeAfter(hour), [0, 0], 'a short outage')
  t.strictSame(rangeAfter(8 * day), [-8 * day, 0], 'a jump forward, or a long outage')
  t.strictSame(rangeAfter(-8 * day), [0, 8 * day], 'a jump back')
  t.strictSame(rangeAfter(8 * day, 1000), [1000 - 8 * day, 0], 'a restart does not end the wait')
  t.strictSame(rangeAfter(1000, -8 * day), [0, 0], 'the clock was corrected meanwhile')
})

t.test('the wait of a jump goes on across restarts and outages', async (t) => {
  const rangeAfter = (waitedMs: number, outageMs: number) => {
    const wallMs = startMs - outageMs
    return clockWith({ steadyMs: wallMs - 8 * day, wallMs, jump: { byMs: 8 * day, waitedMs } }).range()
  }
  t.strictSame(rangeAfter(0, 2 * hour), [-8 * day - 2 * hour, 0], 'an outage does not end it early')
  t.strictSame(rangeAfter(day - 1000, 1000), [0, 0], 'a restart does not begin it again')
  t.strictSame(rangeAfter(day / 2, day / 2), [-day / 2, 0], 'a long outage then waits for itself')
})

t.test('a minority of clocks moves neither end of the range to the unsafe side', async (t) => {
  const rangeOf = (times: number[], count: number) =>
    majorityRange(
      times.map((ms) => ({ earliestMs: ms, latestMs: ms })),
      count,
    )
  t.strictSame(rangeOf([99, 5, 6], 3), { earliestMs: 6, latestMs: 6 })
  t.strictSame(rangeOf([99, 5], 3), { earliestMs: 5, latestMs: 99 })
  t.strictSame(rangeOf([99, 5], 2), { earliestMs: 5, latestMs: 99 })
  t.strictSame(rangeOf([99, 99, 5, 5], 4), { earliestMs: 5, latestMs: 99 })
  t.equal(rangeOf([99], 3), null)
})
