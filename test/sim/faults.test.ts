import t from 'tap'
import { planFor } from './simulation.ts'

t.test('no plan sets a clock back so far that its broker rejects current timestamps', async (t) => {
  const behindMs = Array.from({ length: 500 }, (_, seed) => planFor(seed)).flatMap(({ brokers, faults }) =>
    brokers.map((node) =>
      faults.reduce(
        (sum, one) => (one.kind === 'jumpClock' && one.node === node ? sum - Math.min(0, one.byMs) : sum),
        0,
      ),
    ),
  )
  t.equal(Math.floor(Math.max(...behindMs) / 1_800_000), 1, 'more than half an hour, and less than one')
})
