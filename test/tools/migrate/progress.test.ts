import t from 'tap'
import { RemainingTime } from '../../../src/tools/migrate/progress.ts'

t.test('the remaining time follows from how fast the lag has shrunk since its peak', async (t) => {
  const time = new RemainingTime()
  t.equal(time.estimate(0, 0), null)
  t.equal(time.estimate(1000, 1000), null)
  t.equal(time.estimate(900, 2000), 9000)
  t.equal(time.estimate(900, 60_000), null, 'a copy that has stalled has no estimate')
})
