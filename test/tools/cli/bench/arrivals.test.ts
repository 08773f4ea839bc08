import t from 'tap'
import { Arrivals } from '../../../../src/tools/cli/bench/arrivals.ts'
import { Meter } from '../../../../src/tools/cli/bench/meter.ts'
import { whole } from '../../../support/whole.ts'

t.test('a duplicate or a record of another producer does not hide a lost record', async (t) => {
  const meter = new Meter(0)
  const [ours, theirs] = [new Arrivals(meter), new Arrivals(new Meter(0))]
  const send = (by: Arrivals, number: number) => by.expect({ number, dueMs: 0, bytes: 20 }, Buffer.alloc(20))
  const first = send(ours, 0)
  send(ours, 1)
  for (const value of [first, first, send(theirs, 1), null, Buffer.from('short')]) ours.arrived(value)
  ours.expire(Infinity)
  t.strictSame([meter.throughput.records, ours.unexpected, ours.pending], [1, 1, 0])
  t.match(meter.errors, whole([{ code: 'NOT_RECEIVED', count: 1 }]))
})

t.test('a record that has expired is not counted again when its producer gives up', async (t) => {
  const arrivals = new Arrivals(new Meter(0))
  const record = { number: 0, dueMs: 0, bytes: 20 }
  arrivals.expect(record, Buffer.alloc(20))
  arrivals.expire(Infinity)
  t.equal(arrivals.forget(record), false)
})
