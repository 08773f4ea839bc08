import t from 'tap'
import {
  hurriedMax,
  TransferQueue,
  transferSlotMs,
  transfersInFlightMax,
} from '../../src/replica/transfer-queue.ts'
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

t.test('only a waiting leader is hurried, and only while its turn would be near', async (t) => {
  const clock = new VirtualClock()
  const queue = new TransferQueue(clock)
  const leaders = Array.from({ length: 200 }, () => ({ isTransferring: true, startTransfer: () => true }))
  const hurried = () => leaders.toReversed().flatMap((leader, at) => (queue.hurry(leader) ? at : []))
  t.same(hurried(), [])
  for (const leader of leaders) queue.add(leader)
  t.equal(hurried().length, hurriedMax)
  await clock.advance(transferSlotMs)
  const next = hurried()
  t.same([next[0], next.length], [transfersInFlightMax, hurriedMax], 'those that have started make room')
  queue.close()
})
