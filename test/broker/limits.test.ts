// @slow
/** What clients create is limited by settings and by the heap, and an event says when a limit is reached. */
import t, { type Test } from 'tap'
import { DeleteGroups } from '../../src/protocol/apis/delete-groups.ts'
import { Node } from '../support/node.ts'
import { commit, floodSettings, floods, untilRefused, width } from './floods.ts'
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

t.test('transactional ids that are evicted in the commit that reaches the limit', async (t) => {
  // With this limit, an eviction frees two places.
  const idsMax = 1100
  const settings = { 'lograft.transactional.ids.max': idsMax, 'transaction.state.log.num.partitions': 1 }
  const node = await Node.start(t, { settings })
  await new TransactionalProducer(node, 2).findCoordinator()
  for (let id = 1; id <= idsMax - 2; id++) await new TransactionalProducer(node, 2, `${id}`).init()
  t.equal(reports(node, 'transactional.ids.limit').length, 0)
  const connections = await Promise.all([node.connect(), node.connect(), node.connect()])
  const inits = connections.map((connection, n) =>
    new TransactionalProducer(connection, 2, `last-${n}`).init(),
  )
  t.strictSame(await Promise.all(inits), ['NONE', 'NONE', 'NONE'])
  t.equal(reports(node, 'transactional.ids.limit').length, 1)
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

async function startSmall(t: Test): Promise<Node> {
  const node = await Node.start(t, { settings: { ...floodSettings, heapBytesMax: 10_000_000 } })
  await node.createTopic('wide', width)
  await node.commit('first', 'wide', 1)
  await new TransactionalProducer(node, 2).findCoordinator()
  return node
}

for (const [kind, flood] of Object.entries(floods)) {
  t.test(`${kind} are refused at their share of the heap`, async (t) => {
    const node = await startSmall(t)
    const { accepted, error } = await node.inTime(untilRefused(node, flood, 500))
    t.equal(error, 'POLICY_VIOLATION')
    t.ok(accepted > 0)
    t.equal(reports(node, 'memory.limit').length, kind === 'partitions' ? 0 : 1)
  })
}

t.test(
  'at the limit, also after a restart, known offsets are committed, and a deletion makes room',
  async (t) => {
    const node = await startSmall(t)
    await untilRefused(node, floods.offsets!, 500)
    await node.restart()
    t.equal(await commit(node, 'new'), 44, 'POLICY_VIOLATION')
    t.equal(await commit(node, 'group-0'), 0)
    t.equal(await commit(node, 'group-0', 'x'.repeat(4000)), 44, 'longer metadata adds state')
    await node.ask(DeleteGroups, { groupsNames: Array.from({ length: 10 }, (_, n) => `group-${n}`) })
    await node.clock.advance(1000)
    t.equal(await commit(node, 'new'), 0)
  },
)
