import t from 'tap'
import { epochAfterRecovery, epochAfterRepair } from '../../../src/log/recovery/forced-epochs.ts'

const today = Date.UTC(2026, 11, 26)

t.test('epochs rise through any series of losses, although each loses the previous epoch', async (t) => {
  const [repair, recovery] = [epochAfterRepair, epochAfterRecovery]
  let newest = 50_000
  for (const [step, force] of [recovery, recovery, repair, repair, recovery, repair].entries()) {
    const epoch = force(0, today + step * 120_000)
    t.ok(epoch > newest, `step ${step}`)
    newest = epoch + 10
  }
})

t.test('with a wrong clock, epochs exceed the known one and fit into an int32', async (t) => {
  for (const nowMs of [0, Date.UTC(2021, 0), Date.UTC(2200, 0)]) {
    const known = epochAfterRepair(0, today)
    t.equal(epochAfterRepair(known, nowMs), known + 1)
    t.equal(epochAfterRecovery(known, nowMs), known + 1_000_000)
  }
})
