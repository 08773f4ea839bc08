import t from 'tap'
import { TransferQueue, transferSlotMs, transfersInFlightMax } from '../../src/replica/transfer-queue.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'

t.test('a transfer starts when an earlier one has ended, or is overdue', async (t) => {
  const clock = new VirtualClock()
  const queue = new TransferQueue(clock)
  let started = 0
  const leaders = Array.from({ length: 100 }, () => ({
    isTransferring: true,
    startTransfer: () => ++started > 0,
  }))
  for (const leader of leaders) queue.add(leader)
  await clock.advance(100)
  t.equal(started, transfersInFlightMax)
  for (const leader of leaders.slice(0, 3)) leader.isTransferring = false
  await clock.advance(100)
  t.equal(started, transfersInFlightMax + 3)
  await clock.advance(transferSlotMs)
  t.equal(started, 2 * transfersInFlightMax + 3)
  queue.close()
  await clock.advance(10_000)
  t.equal(started, 2 * transfersInFlightMax + 3)
})
