// @slow
/** What a broker finds again after a stop, a kill and a power failure. */
import t from 'tap'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { InitProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { Node } from '../support/node.ts'
import { whole } from '../support/whole.ts'

async function configOf(node: Node, resourceType: number, resourceName: string, name: string) {
  const { results } = await node.ask(DescribeConfigs, {
    resources: [{ resourceType, resourceName, configurationKeys: [name] }],
    includeSynonyms: false,
    includeDocumentation: false,
  })
  return results[0]?.configs[0]?.value
}

async function producerId(node: Node): Promise<number> {
  const request = { transactionalId: null, transactionTimeoutMs: 1, producerId: -1, producerEpoch: -1 }
  return (await node.ask(InitProducerId, request)).producerId
}

t.test('topics, records, settings and offsets survive a restart', async (t) => {
  const node = await Node.start(t, { settings: { 'offsets.topic.num.partitions': 3 } })
  const { clusterId } = node.broker
  const orders = await node.createTopic('orders', 3, { 'retention.ms': '1000000' })
  await node.createTopic('gone')
  await node.deleteTopic('gone')
  await node.produce('orders', ['a', 'b'], { partition: 2 })
  await node.alter({ topic: 'orders' }, { 'segment.bytes': '4096' })
  await node.alter({ broker: '' }, { 'log.retention.bytes': '77777' })
  await node.alter({ broker: '1' }, { 'message.max.bytes': '2222' })
  t.equal(await node.commit('billing', 'orders', 1, 2), 'NONE')
  const id = await producerId(node)

  for (const how of ['stop', 'kill'] as const) {
    node.events.length = 0
    if (how === 'stop') await node.stop()
    else node.kill()
    await node.start()
    t.equal(node.broker.clusterId, clusterId, how)
    t.strictSame(await node.topicNames(), ['__consumer_offsets', 'orders'])
    const { topics } = await node.metadata(['orders'])
    t.match(
      topics,
      whole([{ topicId: orders, partitions: [{ leaderId: 1 }, { leaderId: 1 }, { leaderId: 1 }] }]),
    )
    t.strictSame(await node.consume('orders', { partition: 2 }), ['a', 'b'])
    t.equal(await configOf(node, 2, 'orders', 'retention.ms'), '1000000')
    t.equal(await configOf(node, 2, 'orders', 'segment.bytes'), '4096')
    t.equal(await configOf(node, 2, 'orders', 'retention.bytes'), '77777')
    t.equal(await configOf(node, 4, '1', 'message.max.bytes'), '2222')
    t.equal(await node.committed('billing', 'orders', 2), 1)
    t.ok((await producerId(node)) > id, 'no producer id is given twice')
    const trouble = [...node.eventNames('warn'), ...node.eventNames('error')]
    t.strictSame(trouble, [], 'the start reports no problem')
    if (how === 'stop')
      t.notOk(node.eventNames('info').includes('log.recovered'), 'after a clean stop no log is recovered')
  }
})

t.test('acknowledged records and offsets survive a power failure', async (t) => {
  for (let seed = 1; seed <= 12; seed++) {
    const node = await Node.start(t, { seed })
    await node.createTopic('orders', 2)
    const client = await node.client
    const acknowledged = await Promise.all(
      Array.from({ length: 20 }, (_, n) => client.produce('orders', [`v${n}`], { partition: n % 2 })),
    )
    await node.commit('billing', 'orders', 7)
    // This record is under way when the power fails, so it may be there afterwards or not.
    void client.produce('orders', ['late']).catch(() => {})
    node.losePower()
    await node.start()
    for (const partition of [0, 1]) {
      const found = await node.consume('orders', { partition })
      const wanted = acknowledged.flatMap((_, n) => (n % 2 === partition ? [`v${n}`] : []))
      t.strictSame(found.slice(0, wanted.length), wanted, `seed ${seed}`)
      t.ok(found.length <= wanted.length + 1)
    }
    t.equal(await node.committed('billing', 'orders'), 7)
    await node.stop()
  }
})
