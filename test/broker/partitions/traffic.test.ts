import t from 'tap'
import { Traffic, TrafficMeter, UncommittedBatches } from '../../../src/broker/partitions/traffic.ts'

function manualClock() {
  const clock = { ms: 0, monotonic: () => clock.ms }
  return clock
}

t.test('a steady rate is exact, and falls to 0 within two windows', async (t) => {
  const clock = manualClock()
  const meter = new TrafficMeter(clock)
  for (; clock.ms < 17_000; clock.ms += 100) meter.add(10, 1000)
  t.strictSame(meter.perSecond, { records: 100, bytes: 10_000 })
  clock.ms += 10_000
  t.strictSame(meter.perSecond, { records: 0, bytes: 0 })
  t.strictSame(meter.total, { records: 1700, bytes: 170_000 })
})

t.test("the broker's total keeps the records of a deleted topic", async (t) => {
  const traffic = new Traffic(manualClock())
  traffic.open('a').add(1, 10)
  traffic.open('b').add(2, 20)
  traffic.topicDeleted('a')
  traffic.topicDeleted('a')
  t.strictSame([traffic.total, traffic.of('a')], [{ records: 3, bytes: 30 }, undefined])
})

t.test('a batch counts once when it is committed, and never when it is truncated', async (t) => {
  const meter = new TrafficMeter(manualClock())
  const batches = new UncommittedBatches(meter)
  const add = (baseOffset: number, endOffset: number, epoch: number) =>
    batches.add({ baseOffset, endOffset, epoch }, 1)
  // Offsets below 10 were written in epoch 1, those up to 25 by a different leader in epoch 2.
  const log = { epochOf: (offset: number) => (offset < 10 ? 1 : offset < 25 ? 2 : 3) }
  const countedAt = (highWatermark: number, epoch: number): number => {
    batches.countCommitted({ highWatermark, epoch, log })
    return meter.total.records
  }
  for (const [from, to] of [
    [0, 4],
    [5, 10],
    [10, 20],
    [20, 100],
  ] as const)
    add(from, to, 1)
  t.equal(countedAt(3, 1), 0)
  t.equal(countedAt(5, 1), 4, 'offset 4 is a transaction marker')
  t.equal(countedAt(5, 1), 4)
  t.equal(countedAt(22, 2), 9, 'the next leader has committed one batch and replaced the following one')
  add(25, 27, 3)
  t.equal(countedAt(27, 3), 11, 'a truncated batch does not hold up those of a later epoch')
})
