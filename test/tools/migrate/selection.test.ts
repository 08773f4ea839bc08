import t from 'tap'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'

t.test('a pattern matches whole names, and only * is special', async (t) => {
  const names = ['orders', 'orders.eu', 'orders.tmp', 'ordersXeu', 'a(b', 'my-orders']
  const selection = new NameSelection(['orders.*', 'a(b', 'order'], ['*.tmp'])
  t.strictSame(
    names.filter((name) => selection.has(name)),
    ['orders.eu', 'a(b'],
  )
  t.strictSame(selection.unmatched(names), ['order'])
  t.ok(names.every((name) => new NameSelection().has(name)))
})
