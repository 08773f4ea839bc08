import t from 'tap'
import { type BrokerEvent, brokerEvent } from '../../src/base/event.ts'
import type { BrokerEvent as PublicEvent } from '../../src/testkit/embedded/embedded.ts'

const message = 'the topic was created'

t.test('only a name and a level of the catalog compile', async (t) => {
  const listed: BrokerEvent = { level: 'info', event: 'topic.created', message }
  t.strictSame(brokerEvent('info', 'topic.created', message), listed)

  // @ts-expect-error The name is misspelled.
  void ({ level: 'info', event: 'topic.craeted', message } satisfies BrokerEvent)
  // @ts-expect-error The catalog lists a different level.
  void ({ level: 'warn', event: 'topic.created', message } satisfies BrokerEvent)
  // @ts-expect-error The catalog lists a different level.
  brokerEvent('warn', 'topic.created', message)

  // The public type accepts any name.
  void ({ level: 'warn', event: 'app.started', message } satisfies PublicEvent & PublicEvent<'app.started'>)
})
