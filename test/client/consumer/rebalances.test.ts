/** What a consumer keeps of a partition that it has before and after a rebalance. */
import t, { type Test } from 'tap'
import type { ConsumerOptions, TopicPartition } from '../../../client/client.ts'
import { until } from '../../support/until.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { take } from './fixture.ts'

const [p0, p1] = [0, 1].map((partition) => ({ topic: 'orders', partition })) as [
  TopicPartition,
  TopicPartition,
]

async function group(t: Test, options: Partial<ConsumerOptions> = {}) {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', partitions: 2 }] })
  const client = clientFor(t, cluster)
  const join = (others: Partial<ConsumerOptions> = {}) =>
    client.consumer({
      topics: ['orders'],
      groupId: 'g',
      from: 'end',
      heartbeatIntervalMs: 10,
      ...options,
      ...others,
    })
  let assignments = 0
  const consumer = join({ rebalance: { assigned: () => void assignments++ } })
  const producer = client.producer()
  return {
    consumer,
    join,
    send: (to: TopicPartition, count = 1) =>
      producer.sendAll(Array.from({ length: count }, () => ({ ...to, value: 'x' }))),
    positioned: () =>
      until('the positions are known', () => consumer.positions.filter((p) => p.position >= 0).length === 2),
    /** `meanwhile` runs while the consumer has no partitions. */
    async rebalance(evict = false, meanwhile: () => unknown = () => {}) {
      const before = assignments
      const joins = cluster.faults.failRequests({ api: 'JoinGroup', error: 'COORDINATOR_LOAD_IN_PROGRESS' })
      cluster.faults.forceRebalance({ group: 'g', evict })
      await until('the partitions are revoked', () => consumer.assignment.length === 0)
      await meanwhile()
      joins.undo()
      await until('the partitions are back', () => assignments > before)
    },
  }
}

for (const [title, evict, assignor] of [
  ['an eager rebalance', false, 'range'],
  ['the loss of an eager membership', true, 'range'],
  ['the loss of a cooperative membership', true, 'cooperative-sticky'],
] as const) {
  t.test(`a partition stays paused through ${title}`, async (t) => {
    const { consumer, send, positioned, rebalance } = await group(t, { assignors: [assignor] })
    const records = consumer[Symbol.asyncIterator]()
    const first = records.next()
    await positioned()
    consumer.pause([p0])
    await rebalance(evict, () => send(p0))
    await positioned()
    await send(p1)
    t.equal((await first).value.partition, 1)
    t.same(consumer.paused, [p0])
    consumer.resume([p0])
    t.equal((await records.next()).value.partition, 0)
  })
}

t.test('pause, resume and seek work while an eager rebalance is in progress', async (t) => {
  const { consumer, send, positioned, rebalance } = await group(t)
  await send(p0, 3)
  const first = take(consumer, 1)
  await positioned()
  consumer.pause([p0])
  await rebalance(false, () => {
    consumer.resume([p0])
    consumer.pause([p1])
    consumer.seek(p0, 1)
  })
  t.same(consumer.paused, [p1])
  t.same(await first, [1])
})

t.test('resume ignores a paused partition that has moved to another member', async (t) => {
  const { consumer, join, positioned } = await group(t)
  void take(consumer, 1)
  await positioned()
  consumer.pause([p0, p1])
  void take(join(), 1)
  await until('a partition has moved', () => consumer.assignment.length === 1)
  t.same(consumer.paused, consumer.assignment)
  consumer.resume([p0, p1])
  t.same(consumer.paused, [])
  t.throws(() => consumer.resume([{ topic: 'orders', partition: 2 }]), { code: 'INVALID_ARGUMENT' })
})

t.test('a seek survives a rebalance without autoCommit', async (t) => {
  const { consumer, send, positioned, rebalance } = await group(t, { autoCommit: false })
  await send(p0, 5)
  const first = take(consumer, 1)
  await positioned()
  await consumer.commit()
  consumer.pause([p0])
  consumer.seek(p0, 2)
  await positioned()
  await rebalance()
  await positioned()
  t.equal(consumer.positions[0]?.position, 2)
  consumer.resume([p0])
  t.same(await first, [2])
})

t.test('a consumer that started at the end and has committed nothing skips no records', async (t) => {
  const { consumer, send, positioned, rebalance } = await group(t, { autoCommit: false })
  await send(p0, 2)
  const first = take(consumer, 1)
  await positioned()
  await rebalance(false, () => send(p0))
  await positioned()
  await send(p0)
  t.same(await first, [2])
})

t.test('stopAtEnd keeps the end that a partition had before a rebalance', async (t) => {
  const { consumer, send, rebalance } = await group(t, { from: 'beginning', stopAtEnd: true })
  await send(p0, 3)
  t.same(await take(consumer, 1), [0])
  await rebalance(false, () => send(p0, 3))
  t.same(await take(consumer, 10), [0, 1, 2])
})

t.test('a static leader that returns notices the partitions that were added meanwhile', async (t) => {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', partitions: 2 }] })
  const join = async (partitions: number) => {
    const options = { topics: ['orders'], groupId: 'g', groupInstanceId: 'only', heartbeatIntervalMs: 10 }
    const consumer = clientFor(t, cluster).consumer(options)
    const reading = consumer[Symbol.asyncIterator]().next()
    await until(`it has ${partitions} partitions`, () => consumer.assignment.length === partitions)
    await consumer.close()
    return await reading
  }
  await join(2)
  await clientFor(t, cluster).admin().createPartitions('orders', 3)
  await t.resolves(join(3))
})
