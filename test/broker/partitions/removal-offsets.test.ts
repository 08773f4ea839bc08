// @slow waits for real elections and timeouts
/** Every replica of a compacted partition serves the same state, however long it was offline. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { CompactedCluster, compacted, partition, topic } from './compacted-cluster.ts'

for (const policy of ['compact', 'compact,delete']) {
  t.test(`${policy}: a key deleted while a replica is offline stays deleted when it leads`, async (t) => {
    const cluster = await CompactedCluster.start(t, { configs: { ...compacted, 'cleanup.policy': policy } })
    await cluster.send('kept', '1')
    await cluster.send('gone', '1')
    await cluster.untilStored(3, 'gone=1')
    await cluster.brokers.stop(3)
    await cluster.send('gone', null)
    await cluster.churn([1, 2])
    t.strictSame(cluster.storedOn(1), ['kept=1', 'gone=null'], 'compaction itself continues')
    await cluster.brokers.start(3)
    t.strictSame(await cluster.stateOn(3), { kept: '1' })
    // Nothing is written any more: the return of the replica alone starts the next round.
    for (const id of [1, 2, 3]) await cluster.untilRemoved(id, 'gone=null')
    for (const id of [1, 2, 3]) t.strictSame(cluster.storedOn(id), ['kept=1'])
  })
}

for (const end of ['abort', 'commit'] as const) {
  t.test(`a replica that goes offline during a transaction receives its ${end} marker`, async (t) => {
    const cluster = await CompactedCluster.start(t)
    const producer = cluster.brokers.client(1, 2).producer({ transactionalId: 'transfers' })
    await producer.transaction((one) => one.send({ topic, key: 'balance', value: 'first' }))
    const open = producer.transaction()
    await open.send({ topic, key: 'balance', value: end })
    await cluster.untilStored(3, `balance=${end}`)
    await cluster.brokers.stop(3)
    await open[end]()
    // The next marker says the opposite, and would end the open transaction on a replica that lacks the first.
    const next = producer.transaction()
    await next.send({ topic, key: 'other', value: '1' })
    await next[end === 'abort' ? 'commit' : 'abort']()
    await cluster.churn([1, 2])
    await cluster.brokers.start(3)
    const expected = end === 'abort' ? { balance: 'first', other: '1' } : { balance: 'commit' }
    t.strictSame(await cluster.stateOn(3), expected)
    await cluster.churn([1, 2, 3])
    for (const id of [3, 1]) t.strictSame(await cluster.stateOn(id), expected)
  })
}

t.test('a restart and a change of leader do not release what an offline replica needs', async (t) => {
  const cluster = await CompactedCluster.start(t, { configs: { ...compacted, 'cleanup.policy': 'delete' } })
  await cluster.send('gone', '1')
  await cluster.untilStored(3, 'gone=1')
  await cluster.brokers.stop(3)
  await cluster.send('gone', null)
  await cluster.admin.alterConfigs({ type: 'topic', name: topic }, { 'cleanup.policy': 'compact' })
  await cluster.churn([1, 2], 2)
  await cluster.brokers.stop(1)
  await cluster.brokers.start(1)
  await cluster.lead(2)
  await cluster.churn([1, 2], 2)
  for (const id of [1, 2]) t.strictSame(cluster.storedOn(id), ['gone=null'])
  await cluster.brokers.start(3)
  t.strictSame(await cluster.stateOn(3), {})
})

t.test('a replica that has the tombstone but has not compacted holds it back', async (t) => {
  // A new replica could copy the old value from that replica, and the rest from the next leader.
  const cluster = await CompactedCluster.start(t)
  await cluster.brokers.stop(3)
  await cluster.brokers.start(3, { set: { 'log.cleaner.enable': 'false' } })
  await cluster.send('gone', '1')
  await cluster.send('gone', null)
  await cluster.untilStored(3, 'gone=null')
  await cluster.churn([1, 2])
  t.strictSame(cluster.storedOn(1), ['gone=null'])
  // One response decides, because the leader may learn of the tombstone between two.
  let heldBy: readonly { nodeId: number }[] = []
  await until('the leader has learned that broker 2 has compacted', async () => {
    const [described] = await cluster.admin.describeRetention([partition])
    heldBy = described?.tombstones?.heldBy ?? []
    return heldBy.length > 0 && heldBy.every(({ nodeId }) => nodeId !== 2)
  })
  t.match(heldBy, whole([{ nodeId: 3, reason: 'compaction' }]))
})

t.test(
  'a broker that a reassignment adds holds back removal until the reassignment is cancelled',
  async (t) => {
    const cluster = await CompactedCluster.start(t, { replicas: [1] })
    await cluster.send('gone', '1')
    await cluster.brokers.stop(3)
    await cluster.admin.alterPartitionReassignments([{ ...partition, replicas: [1, 3] }])
    await cluster.send('gone', null)
    await cluster.churn([1])
    t.strictSame(cluster.storedOn(1), ['gone=null'])
    await cluster.admin.alterPartitionReassignments([{ ...partition, replicas: null }])
    await cluster.untilRemoved(1, 'gone=null')
  },
)

t.test('DescribeRetention and an event tell that an offline broker holds back removal', async (t) => {
  const cluster = await CompactedCluster.start(t)
  const { brokers, admin } = cluster
  const tombstones = async () => (await admin.describeRetention([partition]))[0]?.tombstones
  await cluster.send('early', null)
  await cluster.churn([1, 2, 3])
  await cluster.untilRemoved(1, 'early=null')
  await brokers.stop(3)
  await cluster.send('late', null)
  await cluster.churn([1, 2])
  await brokers.until(async () => (await tombstones())?.heldBy.length === 1)
  t.strictSame((await tombstones())?.heldBy, [{ nodeId: 3, reason: 'offline' }])
  t.match(
    brokers.eventsOf(1, 'log.compaction.held'),
    whole([{ level: 'warn', partition: `${topic}-0`, message: /broker 3 is offline/ }]),
  )
  t.equal(brokers.eventsOf(1, 'log.compaction.held').length, 1)
  await brokers.start(3)
  await brokers.until(async () => (await tombstones())?.heldBy.length === 0)
})
