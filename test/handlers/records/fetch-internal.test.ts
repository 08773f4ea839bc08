/** Readers of the coordinators' topics cause a warning, because they would misread the records in silence. */
import t from 'tap'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'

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
