import { Producer, stringSerializers } from '@platformatic/kafka'
import t from 'tap'
import { clusterFor, valuesOf } from '../fixture.ts'

const secured = { tls: 'mutual', users: { alice: 'secret' } } as const

t.test('@platformatic/kafka connects with and without security', async (t) => {
  for (const security of [undefined, secured]) {
    const cluster = await clusterFor(t, { topics: ['orders'], security })
    const producer = new Producer({ ...cluster.clientConfig('platformatic'), serializers: stringSerializers })
    await producer.send({ messages: [{ topic: 'orders', value: 'paid' }] })
    await producer.close()
    t.strictSame(await valuesOf(cluster, 'orders'), ['paid'])
  }
})

t.test("Confluent's client gets its certificates outside the block kafkaJS", async (t) => {
  const cluster = await clusterFor(t, { security: secured })
  const { kafkaJS, ...properties } = cluster.clientConfig('confluent', { mechanism: 'PLAIN' })
  const sasl = { mechanism: 'plain', username: 'alice', password: 'secret' }
  t.strictSame(kafkaJS, { brokers: cluster.bootstrap, ssl: true, sasl })
  t.matchOnly(properties, {
    'ssl.ca.pem': /CERTIFICATE/,
    'ssl.key.pem': /KEY/,
    'ssl.certificate.pem': /CERTIFICATE/,
  })
})
