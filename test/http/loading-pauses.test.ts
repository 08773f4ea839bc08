import t from 'tap'
import { loadingPauses } from '../../src/http/loading-pauses.ts'

t.test('a pause grows with its step up to a limit, and a short step only yields', async (t) => {
  let nowMs = 0
  const waits: (number | 'turn')[] = []
  const pause = loadingPauses({
    monotonic: () => nowMs,
    soon(callback) {
      waits.push('turn')
      callback()
    },
    setTimer(delayMs, callback) {
      waits.push(delayMs)
      nowMs += delayMs
      callback()
      return { cancel() {} }
    },
  })
  for (const stepMs of [10, 200, 0]) {
    nowMs += stepMs
    await pause()
  }
  t.strictSame(waits, ['turn', 5, 'turn', 15, 'turn'])
})
