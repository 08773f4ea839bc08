import t from 'tap'
import { planFetches } from '../../../client/share/fetch-plan.ts'

t.test('a drained broker gets a long wait only while no other broker has a backlog', async (t) => {
  const drained = { isDrained: true, patienceMs: Infinity }
  const demand = { wanted: 5, reserved: 0, brokers: 3, fetchWaitMs: 15_000 }
  t.strictSame(planFetches([drained], { ...demand, hasBacklog: false }), [
    { maxRecords: 1, maxWaitMs: 15_000 },
  ])
  t.strictSame(planFetches([drained], { ...demand, hasBacklog: true }), [{ maxRecords: 1, maxWaitMs: 50 }])
})
