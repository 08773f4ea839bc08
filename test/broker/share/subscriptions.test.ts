import t from 'tap'
import { Subscriptions } from '../../../src/broker/share/subscriptions.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

t.test('a close ends the wait of a subscription for its leaders, and stores no position', async (t) => {
  const clock = new VirtualClock()
  const executed: unknown[] = []
  const subscriptions = new Subscriptions({
    clock,
    image: {
      finalizedLevel: 10,
      topics: { byName: (name: string) => ({ name, id: 'id', placements: [[1]] }) },
    },
    calls: { serve() {}, leaderOrSelf: () => 1, call: async () => ({ results: [] }) },
    coordinators: { forGroup: () => ({ query() {}, execute: (command: unknown) => executed.push(command) }) },
  } as never)
  const refused = t.rejects(subscriptions.subscribe('workers', ['jobs']), { code: 'NOT_COORDINATOR' })
  await clock.advance(150)
  subscriptions.close()
  t.equal(clock.pendingTimers, 0)
  await refused
  t.strictSame(executed, [])
})
