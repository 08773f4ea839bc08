// @needs kafka
// @slow starts Apache Kafka
// @release
import t from 'tap'
import { kafkaJars } from '../../support/java.ts'
import { startApacheKafka } from '../../support/kafka.ts'
import { createClient } from '../create-client.ts'

t.test(
  'a table of latest values works with Apache Kafka, without update',
  { skip: kafkaJars.skip },
  async (t) => {
    const address = await startApacheKafka(t, 'PLAINTEXT', { 'transaction.state.log.num.partitions': 1 })
    const client = createClient(t, address)
    const open = () => createClient(t, address).table<number>('prices', { partitions: 3 })
    const [one, other] = await Promise.all([open(), open()])
    await Promise.all([one.put('tea', 1), one.put('cake', 2), one.put('tea', 3)])
    t.equal(one.get('tea'), 3)
    const transaction = client.producer({ transactionalId: 'import' }).transaction()
    await transaction.send({ topic: 'prices', key: 'tea', value: '99' })
    await transaction.abort()
    await other.delete('cake')
    await one.refresh()
    for (const table of [one, await open()]) t.strictSame([...table], [['tea', 3]])
    await t.rejects(
      one.update('tea', () => 4),
      { code: 'UNSUPPORTED_VERSION', mayHaveSucceeded: false },
    )
    await client.admin().createTopics([{ name: 'expiring' }])
    await t.rejects(client.table('expiring'), /would delete part of the state/)
    await client.admin().deleteTopics(['prices'])
    t.match(await one.closed, { message: /its topic was deleted/ })
  },
)
