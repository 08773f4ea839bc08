// @needs kafka
// @slow starts Apache Kafka
// @release
/** The consumer protocol, handlers and share groups against Apache Kafka, or the cluster that LOGRAFT_TEST_BOOTSTRAP names. */
import t from 'tap'
import { kafkaJars } from '../../support/java.ts'
import { startApacheKafka } from '../../support/kafka.ts'
import { consumerProtocol, quickGroups } from './consumer-protocol.ts'
import { createContext } from './context.ts'
import { defaults } from './defaults.ts'
import { handlers } from './handlers.ts'
import { shareGroups } from './share-groups.ts'

const settings = {
  ...quickGroups,
  'group.consumer.assignment.interval.ms': 0,
  'group.share.assignment.interval.ms': 0,
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.state.topic.replication.factor': 1,
  'share.coordinator.state.topic.min.isr': 1,
}

t.test('the client with Apache Kafka', { skip: kafkaJars.skip }, async (t) => {
  const address = process.env.LOGRAFT_TEST_BOOTSTRAP ?? (await startApacheKafka(t, 'PLAINTEXT', settings))
  const context = createContext(address)
  await t.test('the consumer protocol', (t) => consumerProtocol(t, context))
  await t.test('defaults', (t) => defaults(t, context))
  await t.test('handlers', (t) => handlers(t, context, 'consumer'))
  await t.test('handlers with the classic protocol', (t) => handlers(t, context, 'classic'))
  await t.test('share groups', (t) => shareGroups(t, context))
  await context.client.close()
})
