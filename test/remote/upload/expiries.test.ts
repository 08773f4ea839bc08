import t from 'tap'
import type { Expiry } from '../../../src/remote/manifest-copy.ts'
import { keptFrom, withExpiry } from '../../../src/remote/upload/expiries.ts'

t.test(
  'an object stays for the delay and at most one step longer, with a record of bounded size',
  async (t) => {
    const delayMs = 320
    const ages: number[] = []
    let expiries: readonly Expiry[] = []
    // One offset expires in each millisecond.
    for (let nowMs = 1; nowMs <= 2000; nowMs++) {
      expiries = withExpiry(expiries, nowMs, nowMs, delayMs)
      if (nowMs > delayMs) ages.push(nowMs - keptFrom(expiries, nowMs, delayMs))
    }
    t.strictSame([Math.min(...ages), Math.max(...ages)], [320, 329])
    t.ok(expiries.length <= 34)
  },
)

t.test('an object that begins below an earlier log start gets the whole delay', async (t) => {
  const uploaded = withExpiry([{ offset: 10, atMs: 0 }], 8, 1000, 100)
  t.equal(keptFrom(withExpiry(uploaded, 20, 2000, 100), 2099, 100), 8)
})

t.test('without a delay, a clock that is set back keeps nothing', async (t) => {
  t.equal(keptFrom([{ offset: 10, atMs: 5000 }], 0, 0), 10)
})
