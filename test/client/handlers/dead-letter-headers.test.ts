import t from 'tap'
import { deadLetterOf, originalHeaders } from '../../../client/handlers/dead-letter-headers.ts'

const headersOf = (prefix: string, values: Record<string, string | Buffer>) =>
  Object.entries(values).map(([name, value]) => ({ key: prefix + name, value: Buffer.from(value) }))

t.test('the headers of Kafka Connect and Spring are read, and the latest failure counts', async (t) => {
  const own = headersOf('', { trace: 'a' })
  const connect = headersOf('__connect.errors.', {
    topic: 'orders',
    partition: '2',
    offset: '7',
    'connector.name': 'sink',
    'exception.class.name': 'DataException',
  })
  const spring = headersOf('kafka_dlt-', {
    'original-topic': 'mails',
    'original-partition': Buffer.from('00000003', 'hex'),
    'original-offset': Buffer.from('0000000100000000', 'hex'),
    'exception-message': 'bounced',
  })
  t.equal(deadLetterOf(own), null)
  t.strictSame(deadLetterOf(connect), {
    topic: 'orders',
    partition: 2,
    offset: 7,
    group: 'sink',
    reason: 'DataException',
    refusal: null,
  })
  t.strictSame(deadLetterOf([...connect, ...spring]), {
    topic: 'mails',
    partition: 3,
    offset: 2 ** 32,
    group: null,
    reason: 'bounced',
    refusal: null,
  })
  t.strictSame(originalHeaders([...own, ...connect, ...spring]), [...own, ...connect])
})

t.test('malformed numbers are unknown, and some dead letters cannot be replayed', async (t) => {
  const read = (values: Record<string, string>) => deadLetterOf(headersOf('__dlq.errors.', values))
  t.hasStrict(read({ topic: 'a', partition: '-1', offset: '9'.repeat(30) }), {
    partition: null,
    offset: null,
  })
  for (const topic of ['', '..', 'a b', 'a'.repeat(250)])
    t.match(read({ topic })?.refusal, 'not a valid topic')
  for (const topic of ['_schemas', '__consumer_offsets']) t.match(read({ topic })?.refusal, 'internal')
  t.match(read({ topic: 'a', truncated: 'true' })?.refusal, 'without its value')
})
