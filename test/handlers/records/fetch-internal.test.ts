/** Readers of the coordinators' topics cause a warning, because they would misread the records in silence. */
import t from 'tap'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'

t.test('Burrow is refused the offsets with which it starts to read __consumer_offsets', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const offsetsOf = (clientId: string, topic: string) =>
    clientFor(t, cluster, { clientId })
      .admin()
      .listOffsets([{ topic, partition: 0, at: 'beginning' }])
  await clientFor(t, cluster)
    .admin()
    .createTopics([{ name: '__consumer_offsets' }])
  await t.rejects(offsetsOf('burrow-lagchecker', '__consumer_offsets'), {
    code: 'UNSUPPORTED_FOR_MESSAGE_FORMAT',
  })
  await t.resolves(offsetsOf('burrow-lagchecker', 'orders'))
  await t.resolves(
    offsetsOf('kafka_exporter', '__consumer_offsets'),
    'exporters list the offsets of all topics',
  )
})

t.test('a reader of __consumer_offsets is served, and named once in a warning', async (t) => {
  const node = await Node.start(t, { settings: { 'offsets.topic.num.partitions': 1 } })
  await node.createTopic('orders')
  await node.commit('billing', 'orders', 0)
  await node.consume('orders')
  const warnings = () => node.events.filter(({ event }) => event === 'fetch.internal')
  t.same(warnings(), [])
  for (let n = 0; n < 2; n++) t.type(await node.consume('__consumer_offsets'), Array)
  t.match(
    warnings(),
    whole([{ level: 'warn', topic: '__consumer_offsets', message: /Burrow.*kafka_exporter/ }]),
  )
})
