/** The limits on transactional ids, groups and producers are settings, and an event says when one is reached. */
import t from 'tap'
import { Node } from './node.ts'
import { TransactionalProducer } from './transactions/producer.ts'

const reports = (node: Node, name: string) => node.events.filter(({ event }) => event === name)

t.test('transactional ids', async (t) => {
  const settings = { 'lograft.transactional.ids.max': 2, 'transaction.state.log.num.partitions': 1 }
  const node = await Node.start(t, { settings })
  await new TransactionalProducer(node, 2).findCoordinator()
  for (const id of 'abcd') t.equal(await new TransactionalProducer(node, 2, id).init(), 'NONE')
  t.match(reports(node, 'transactional.ids.limit'), {
    length: 1,
    0: { level: 'warn', message: /lograft\.transactional\.ids\.max/ },
  })
})

t.test('groups', async (t) => {
  const node = await Node.start(t, {
    settings: { 'lograft.groups.max': 1, 'offsets.topic.num.partitions': 1 },
  })
  await node.createTopic('events')
  t.equal(await node.commit('a', 'events', 1), 'NONE')
  for (const id of 'bc') t.equal(await node.commit(id, 'events', 1), 'POLICY_VIOLATION')
  t.match(reports(node, 'groups.limit'), { length: 1, 0: { level: 'warn', message: /lograft\.groups\.max/ } })
})

t.test('producers of a partition', async (t) => {
  const node = await Node.start(t, { settings: { 'lograft.partition.producers.max': 2 } })
  await node.createTopic('events')
  await new TransactionalProducer(node, 2).findCoordinator()
  for (const id of 'ab') {
    const producer = new TransactionalProducer(node, 2, id)
    await producer.init()
    t.equal(await producer.produce('events', [id]), 'NONE')
  }
  await node.clock.advance(600_000)
  t.match(reports(node, 'producers.limit'), {
    length: 1,
    0: { level: 'warn', partition: 'events-0', message: /lograft\.partition\.producers\.max/ },
  })
})
