/** Creations and deletions that are retried although an earlier attempt may have taken effect. */
import t, { type Test } from 'tap'
import type { NewTopic } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'

async function start(t: Test) {
  const cluster = await clusterFor(t)
  const admin = clientFor(t, cluster, { clientId: 'retrier' }).admin()
  return { faults: cluster.faults, admin, other: clientFor(t, cluster).admin() }
}

const creation = { api: 'CreateTopics', clientId: 'retrier', times: 1 } as const
const deletion = { api: 'DeleteTopics', clientId: 'retrier', times: 1 } as const

t.test('a creation whose response is lost succeeds', async (t) => {
  const { faults, admin } = await start(t)
  const topics: NewTopic[] = [
    { name: 'plain' },
    { name: 'sized', partitions: 3, replicationFactor: 1, configs: { 'retention.ms': '1h' } },
    { name: 'events', configs: { 'cleanup.policy': 'snapshot' } },
    { name: 'defaults', partitions: -1, replicationFactor: -1 },
    { name: 'list', configs: { 'cleanup.policy': 'compact, delete' } },
    { name: 'ratio', configs: { 'min.cleanable.dirty.ratio': '0.50' } },
    { name: 'flag', configs: { 'unclean.leader.election.enable': 'False' } },
  ]
  const fault = faults.dropResponses(creation)
  t.match(await admin.createTopics(topics), whole(topics.map(({ name }) => ({ name }))))
  t.equal(fault.fired, 1)
})

t.test('a retry does not take a topic with other settings for its own', async (t) => {
  const { faults, admin, other } = await start(t)
  const hour = { configs: { 'retention.ms': '1h' } }
  const pairs: Omit<NewTopic, 'name'>[][] = [
    [{ partitions: 7 }, { partitions: 2 }],
    [{ partitions: 7 }, {}],
    [{}, { replicationFactor: 3 }],
    [hour, {}],
    [{}, hour],
  ]
  for (const [index, [existing, requested]] of pairs.entries()) {
    const name = `topic-${index}`
    await other.createTopics([{ name, ...existing }])
    faults.disconnect(creation)
    await t.rejects(admin.createTopics([{ name, ...requested }]), { code: 'TOPIC_ALREADY_EXISTS' }, name)
  }
})

t.test('a validation has created nothing', async (t) => {
  const { faults, admin, other } = await start(t)
  await other.createTopics([{ name: 'orders' }])
  faults.disconnect(creation)
  await t.rejects(admin.createTopics([{ name: 'orders' }], { validateOnly: true }), {
    code: 'TOPIC_ALREADY_EXISTS',
  })
})

t.test('the retry of a deletion spares a topic that has been created since', async (t) => {
  const { faults, admin, other } = await start(t)
  await other.createTopics([{ name: 'orders' }])
  const dropped = faults.dropResponses(deletion)
  const deleting = admin.deleteTopics(['orders'])
  await dropped.whenFired()
  const held = faults.delayRequests({ api: 'DeleteTopics', ms: Infinity })
  await other.createTopics([{ name: 'orders' }])
  await held.whenFired()
  held.undo()
  await deleting
  t.match(await other.listTopics(), whole([{ name: 'orders' }]))
})

t.test(
  'the retry of a deletion deletes a topic that is left, and reports one that never existed',
  async (t) => {
    const { faults, admin, other } = await start(t)
    await other.createTopics([{ name: 'orders' }])
    faults.disconnect(deletion)
    await t.rejects(admin.deleteTopics(['orders', 'typo']), {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: /typo/,
    })
    t.strictSame(await other.listTopics(), [])
  },
)

t.test(
  'a deletion of records is repeated after the timeout with which a deposed leader responds',
  async (t) => {
    const cluster = await clusterFor(t)
    const client = clientFor(t, cluster)
    const orders = { topic: 'orders', partition: 0 }
    await client.admin().createTopics([{ name: 'orders' }])
    await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ ...orders, value })))
    const fault = cluster.faults.failRequests({ api: 'DeleteRecords', error: 'REQUEST_TIMED_OUT', times: 1 })
    const deleted = await client.admin().deleteRecords([{ ...orders, before: 2 }])
    t.strictSame(deleted, [{ ...orders, lowWatermark: 2 }])
    t.equal(fault.fired, 1)
  },
)

t.test('a deletion of records ends at the second timeout from one leader', async (t) => {
  const { faults, admin } = await start(t)
  await admin.createTopics([{ name: 'orders' }])
  const fault = faults.failRequests({ api: 'DeleteRecords', error: 'REQUEST_TIMED_OUT', times: 3 })
  await t.rejects(admin.deleteRecords([{ topic: 'orders', partition: 0, before: 0 }]), {
    name: 'BrokerRefused',
    code: 'REQUEST_TIMED_OUT',
  })
  t.equal(fault.fired, 2)
})

t.test('the retry of a deletion of records spares a topic that has been created since', async (t) => {
  const cluster = await clusterFor(t)
  const admin = clientFor(t, cluster, { clientId: 'retrier' }).admin()
  const other = clientFor(t, cluster).admin()
  const orders = { topic: 'orders', partition: 0 }
  const create = async () => {
    await other.createTopics([{ name: 'orders' }])
    const producer = clientFor(t, cluster).producer()
    await producer.sendAll(['a', 'b', 'c'].map((value) => ({ ...orders, value })))
  }
  await create()
  const dropped = cluster.faults.dropResponses({ api: 'DeleteRecords', times: 1 })
  const refused = t.rejects(admin.deleteRecords([{ ...orders, before: 2 }]), {
    code: 'INCONSISTENT_TOPIC_ID',
  })
  await dropped.whenFired()
  const held = cluster.faults.delayRequests({ api: 'Metadata', clientId: 'retrier', ms: Infinity })
  await other.deleteTopics(['orders'])
  await create()
  held.undo()
  await refused
  t.equal((await cluster.records('orders')).length, 3)

  await other.deleteTopics(['orders'])
  await create()
  t.strictSame(
    await admin.deleteRecords([{ ...orders, before: 2 }]),
    [{ ...orders, lowWatermark: 2 }],
    'a new call means the current topic, whatever the client has cached',
  )
})
