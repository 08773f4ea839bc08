import t from 'tap'
import type { BrokerEvent } from '../../src/base/event.ts'
import { EventLimiter } from '../../src/io/event-limiter.ts'

function limiter(countMax: number) {
  const clock = { nowMs: 0, monotonic: () => clock.nowMs }
  const passed: BrokerEvent[] = []
  const onEvent = (event: BrokerEvent): void => void passed.push(event)
  return { clock, passed, events: new EventLimiter({ clock, onEvent, countMax, intervalMs: 1000 }) }
}

const refused: BrokerEvent = { level: 'warn', event: 'connection.refused', message: 'no room' }

t.test('alike events beyond the limit are counted, and the next one carries the count', async (t) => {
  const { clock, passed, events } = limiter(2)
  for (let count = 0; count < 5; count++) events.reportLimited('', refused)
  t.same(passed, [refused, refused])
  clock.nowMs = 999
  events.reportLimited('', refused)
  t.equal(passed.length, 2, 'the interval has not passed')
  clock.nowMs = 1000
  events.reportLimited('', refused)
  events.reportLimited('', refused)
  t.same(passed.slice(2), [{ ...refused, suppressed: 4 }, refused])
})

t.test('each name and subject has a limit of its own', async (t) => {
  const { passed, events } = limiter(1)
  events.reportLimited('a', refused)
  events.reportLimited('b', refused)
  events.reportLimited('a', { ...refused, event: 'connection.waiting' })
  events.reportLimited('a', refused)
  t.equal(passed.length, 3)
  events.report(refused)
  t.equal(passed.length, 4, 'without a limit')
})

t.test('beyond a thousand subjects the oldest is forgotten', async (t) => {
  const { passed, events } = limiter(1)
  for (let subject = 0; subject <= 1000; subject++) events.reportLimited(String(subject), refused)
  passed.length = 0
  events.reportLimited('1', refused)
  t.equal(passed.length, 0)
  events.reportLimited('0', refused)
  t.equal(passed.length, 1)
})
