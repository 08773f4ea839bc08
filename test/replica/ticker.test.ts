import t from 'tap'
import type { Clock } from '../../src/io/world.ts'
import { Ticker } from '../../src/replica/ticker.ts'

const settings = { tickMs: 50, heartbeatMs: 150, electionTimeoutMs: 1500 }

/** The times of three ticks in an event loop of which every turn takes `turnMs`. */
function ticksAt(turnMs: number): number[] {
  let nowMs = 0
  const callbacks: (() => void)[] = []
  const clock: Clock = {
    now: () => nowMs,
    monotonic: () => nowMs,
    soon: (callback) => void callbacks.push(callback),
    setTimer(_delayMs, callback) {
      callbacks.push(callback)
      return { cancel: () => {} }
    },
  }
  const ticks: number[] = []
  const ticker = new Ticker(clock, settings, () => {
    ticks.push(ticker.nowMs())
    ticker.endTick()
    if (ticks.length < 3) ticker.schedule()
  })
  ticker.schedule()
  for (const callback of callbacks) {
    nowMs += turnMs
    callback()
  }
  return ticks
}

t.test('the delay of a tick counts for one heartbeat interval at most', async (t) => {
  t.strictSame(ticksAt(50), [50, 100, 150], 'on time')
  t.strictSame(ticksAt(120), [120, 240, 360], 'a little late')
  t.strictSame(ticksAt(500), [200, 400, 600], 'late')
  t.strictSame(ticksAt(1000), [200, 400, 600], 'so late that it is deferred, by turns that are slow as well')
})
