import t from 'tap'
import { KafkaError } from '../../client/client.ts'
import { problemOf } from '../../src/http/problem.ts'

t.test('a timeout is not titled as a refusal, since the request may have taken effect', async (t) => {
  t.match(problemOf(new KafkaError('REQUEST_TIMED_OUT', 'late')), {
    status: 504,
    title: 'Timed out, outcome unknown',
  })
  t.match(problemOf(new KafkaError('INVALID_RECORD', 'no key')), { title: 'Refused by the broker' })
})
