import t from 'tap'
import { epochAfterRecovery, epochAfterRepair, isFailover } from '../../src/raft/epochs.ts'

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

void t.test('only epochs that no restart can have produced rule out a restore', async (t) => {
  const nowMs = Date.UTC(2026, 0)
  const byClock = epochAfterRepair(0, nowMs)
  t.ok(isFailover(1, 2, nowMs) && isFailover(1, 30, nowMs), 'counted elections')
  t.notOk(isFailover(1, byClock, nowMs))
  t.notOk(isFailover(1, 61, 0), 'the random step of a wrong clock')
  t.notOk(isFailover(byClock - 1, byClock, nowMs), 'a restart a second later')
  t.ok(isFailover(byClock - 1000, byClock - 999, nowMs))
  t.notOk(isFailover(byClock - 1000, byClock - 998, nowMs))
})
