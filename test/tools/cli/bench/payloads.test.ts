import t from 'tap'
import { Payloads } from '../../../../src/tools/cli/bench/payloads.ts'

t.test('events are JSON of exactly the record size, and differ from each other', async (t) => {
  for (const size of [200, 1000, 5_000_000]) {
    const payloads = new Payloads('json', size)
    const [first, second] = [payloads.next(), payloads.next()]
    t.equal(first.length, size)
    t.match(JSON.parse(first.toString()), { id: String, items: Array })
    if (size < 4_000_000) t.notSame(first, second)
  }
  t.match(new Payloads('json', 1).next().toString(), /^\d$/)
  t.equal(new Payloads('json', 0).next().length, 0)
})
