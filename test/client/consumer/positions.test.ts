/** Positions, lag and commits pass offsets that hold no record for the application. */
import t, { type Test } from 'tap'
import type { ConsumerOptions } from '../../../client/client.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { take } from './fixture.ts'

async function transactions(t: Test, options: Partial<ConsumerOptions> = {}) {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', partitions: 1 }] })
  const client = clientFor(t, cluster)
  const producer = client.producer({ transactionalId: 'p' })
  const write = async (end: 'commit' | 'abort' | 'open') => {
    const transaction = producer.transaction()
    await transaction.send({ topic: 'orders', value: end })
    if (end !== 'open') await transaction[end]()
    await cluster.settled({ groups: [] })
  }
  const consumer = client.consumer({
    topics: ['orders'],
    groupId: 'g',
    from: 'beginning',
    isolation: 'read_committed',
    ...options,
  })
  return { admin: client.admin(), write, consumer }
}

t.test('the last record moves the position past the markers and aborted records after it', async (t) => {
  const { admin, write, consumer } = await transactions(t, { autoCommit: false })
  await write('commit')
  await write('abort')
  for await (const { offset } of consumer) {
    t.equal(offset, 0)
    t.match(consumer.positions, whole([{ position: 4, lag: 0 }]))
    await consumer.commit()
    break
  }
  t.match(await admin.groupOffsets({ groupId: 'g', members: [] }), whole([{ committed: 4, lag: 0 }]))
})

t.test('the lag of a group is reported while a transaction has pending offsets', async (t) => {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', partitions: 1 }] })
  const client = clientFor(t, cluster)
  const producer = client.producer({ transactionalId: 'p' })
  const at = (offset: number) => ({ groupId: 'g', offsets: [{ topic: 'orders', partition: 0, offset }] })
  await producer.transaction((transaction) => transaction.commitOffsets(at(1)))
  const admin = client.admin({ timeoutMs: 5000 })
  await admin.committedOffsets('g')
  const open = producer.transaction()
  await open.commitOffsets(at(2))
  t.match(await admin.groupOffsets({ groupId: 'g', members: [] }), whole([{ committed: 1 }]))
  t.match(await admin.committedOffsets('g', { requireStable: false }), whole([{ offset: 1 }]))
  await open.abort()
})

t.test('the position passes an aborted transaction that arrives while the loop is busy', async (t) => {
  const { write, consumer } = await transactions(t)
  await write('commit')
  await consumer.batches().next()
  await write('abort')
  await until('the consumer has fetched the marker', () => consumer.positions[0]?.highWatermark === 4)
  t.match(consumer.positions, whole([{ position: 4, lag: 0 }]))
})

t.test('skipping markers does not commit a record that was not processed', async (t) => {
  const { admin, write, consumer } = await transactions(t)
  await write('commit')
  await take(consumer, 1)
  await write('abort')
  await until('the consumer has fetched the marker', () => consumer.positions[0]?.highWatermark === 4)
  await consumer.close()
  t.match(await admin.committedOffsets('g'), whole([{ offset: 0 }]))
})

t.test('with read_committed, an open transaction does not count as lag', async (t) => {
  const { write, consumer } = await transactions(t)
  await write('commit')
  await write('open')
  await consumer.batches().next()
  t.match(consumer.positions, whole([{ position: 2, highWatermark: 3, lag: 0 }]))
})
