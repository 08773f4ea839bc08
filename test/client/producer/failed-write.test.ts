import t from 'tap'
import { KafkaError } from '../../../client/base/errors.ts'
import { Connection } from '../../../client/connection/connection.ts'
import { until } from '../../support/until.ts'
import { fixture, values } from './fixture.ts'

for (const retriable of [true, false]) {
  t.test(
    `with acks 0, a write that fails ${retriable ? 'temporarily is repeated' : 'permanently is reported'}`,
    async (t) => {
      const { broker, producer } = await fixture(t, { orders: 1 }, { acks: 0 })
      const code = retriable ? 'NETWORK_EXCEPTION' : 'INVALID_REQUEST'
      const writes = t.capture(Connection.prototype, 'sendWithoutResponse', (): never => {
        writes.restore()
        throw new KafkaError(code, 'the write failed', { retriable })
      })
      const first = producer.send({ topic: 'orders', value: 'a' })
      await (retriable ? first : t.rejects(first, { code }))
      await producer.send({ topic: 'orders', value: 'b' })
      await until('the last record has arrived', () => values(broker).includes('b'))
      t.equal(writes.calls.length, 1)
      t.strictSame(values(broker), retriable ? ['a', 'b'] : ['b'])
    },
  )
}
