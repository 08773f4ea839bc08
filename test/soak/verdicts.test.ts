/** The checks of the soak fail when they should. */
import t from 'tap'
import { Ledger, libraries } from './ledger.ts'
import { type Sample, verdictOn } from './samples.ts'

const twoHours = (heapAt: (minute: number) => number, peakRss = 2e8): Sample[] =>
  Array.from({ length: 121 }, (_, minute) => ({
    ...{ minute, requests: 1_000 * minute, heap: heapAt(minute), peakRss },
    ...{ buffers: 0, descriptors: 0, files: 0, disk: 0 },
  }))

t.test('a leak is growth, while warm-up, spikes and dips are not', async (t) => {
  const leak = verdictOn(twoHours((minute) => 20_000 * minute))
  t.same(leak.problems, ['heap: a growth of 1200000 an hour exceeds 1000000'])
  t.equal(leak.heapPerRequest, 20)
  t.same(verdictOn(twoHours((minute) => 1e5 * Math.min(minute, 60) + (minute > 110 ? 1e7 : 0))).problems, [])
  t.same(verdictOn(twoHours((minute) => (minute === 70 ? 0 : 1e6))).problems, [])
  t.match(verdictOn(twoHours(() => 0, 2e9)).problems.join(), /exceed 1 GiB/)
})

t.test('the ledger notices missing, duplicated and changed records', async (t) => {
  const ledger = new Ledger()
  const [first, second] = [ledger.next('java'), ledger.next('java')]
  t.throws(() => ledger.check('lograft', 1, second), /missed record 0/)
  for (const reader of libraries) ledger.check(reader, 0, first)
  t.throws(() => ledger.check('lograft', 1, first), /wrong record/)
  t.throws(() => ledger.check('lograft', 1, `${second.slice(0, -1)}9`), /wrong record/)
  ledger.check('lograft', 1, second)
  t.same(ledger.behind, ['java', 'librdkafka'])
})
