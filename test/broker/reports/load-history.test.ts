import t from 'tap'
import { LoadHistory } from '../../../src/broker/reports/load-history.ts'
import type { LoadReport } from '../../../src/broker/status.ts'
import { whole } from '../../support/whole.ts'

const idle = {
  startedMs: 0,
  bytesIn: 0,
  bytesOut: 0,
  produceDurations: [],
  syncDurations: [],
  connections: 0,
  logBytes: 0,
}
const load = (nodeId: number, recordsIn: number, more: Partial<LoadReport> = {}): LoadReport => ({
  ...idle,
  nodeId,
  recordsIn,
  ...more,
})

function newHistory() {
  const history = new LoadHistory(900_000)
  return (seconds: number, ...loads: LoadReport[]) => {
    const atMs = seconds * 1000
    history.add({ atMs, timeMs: atMs, loads, lag: 0, isLagPartial: false, isLoadPartial: false })
    return history.points(atMs)
  }
}

t.test('a rate neither spikes nor turns negative when a broker joins, stalls or restarts', async (t) => {
  const readAt = newHistory()
  t.strictSame(readAt(0, load(1, 500)), [])
  readAt(2, load(1, 520), load(2, 1e6))
  readAt(4, load(1, 540))
  readAt(6, load(1, 560), load(2, 1e6 + 4))
  const points = readAt(8, load(1, 580), load(2, 3, { startedMs: 7000 }))
  t.strictSame(
    points.map(({ recordsInPerSecond }) => recordsInPerSecond),
    [10, 10, 10, 10],
  )
  t.ok(points.every(({ isLoadPartial }) => isLoadPartial))
})

t.test('latencies are those of the requests since the previous point, on all brokers', async (t) => {
  const readAt = newHistory()
  readAt(0, load(1, 0, { produceDurations: [0, 0, 0, 0, 0, 1000] }), load(2, 0))
  const [point] = readAt(
    1,
    load(1, 0, { produceDurations: [0, 0, 0, 0, 2, 1000] }),
    load(2, 0, { produceDurations: [0, 98] }),
  )
  t.ok(Math.abs((point?.produceP50Ms ?? 0) - 0.755) < 0.001, 'between 0.5 and 1 ms')
  t.hasStrict(point, { produceP99Ms: 7.5, syncP99Ms: null })
})

t.test('the history is bounded, and marks the point after a stall', async (t) => {
  const readAt = newHistory()
  for (let seconds = 0; seconds < 2000; seconds += 0.5) readAt(seconds, load(1, seconds))
  t.equal(readAt(2000, load(1, 2000)).length, 901)
  t.hasStrict(readAt(2600, load(1, 9000)).slice(-2), whole([{ isAfterGap: false }, { isAfterGap: true }]))
})

t.test('the few syncs of a slow disk do not vanish among those of a fast one', async (t) => {
  const readAt = newHistory()
  readAt(0, load(1, 0), load(2, 0))
  const [point] = readAt(
    1,
    load(1, 0, { syncDurations: [1000] }),
    load(2, 0, { syncDurations: [0, 0, 0, 0, 1] }),
  )
  t.ok((point?.syncP99Ms ?? 0) > 5)
})
