/** The state of a deleted topic never meets the records of a new topic with the same name. */
import t from 'tap'
import {
  carts,
  contentOf,
  load,
  logStart,
  recreate,
  startLoading,
  storage,
  valuesOf,
  withCarts,
} from './carts.ts'

const refused = { name: 'SnapshotRefused', code: 'UNKNOWN_TOPIC_ID', message: /deleted and created again/ }

for (const bytes of [0, 400_000]) {
  t.test(`a save of ${bytes} bytes fails when its topic is created again meanwhile`, async (t) => {
    const client = await withCarts(t)
    async function* content() {
      yield Buffer.alloc(bytes)
      await recreate(client)
    }
    await t.rejects(client.snapshots.save({ ...carts, offset: 8, content: content() }), refused)
    t.equal(await logStart(client), 0)
    t.equal(await contentOf(client), null)
    await t.resolves(client.snapshots.save({ ...carts, offset: 8, content: 'new' }), 'a new save succeeds')
  })
}

t.test('the broker rejects a description that names a different topic id', async (t) => {
  const client = await withCarts(t)
  const [{ topicId } = { topicId: '' }] = await client.admin().describeTopics(['carts'])
  await recreate(client)
  const value = JSON.stringify({ offset: 8, sizeBytes: 0, checksum: 0, firstChunk: 0, savedAtMs: 1, topicId })
  await t.rejects(client.producer().send({ ...storage, key: 'late', value, timestamp: 8 }), {
    code: 'INVALID_RECORD',
    message: /deleted and created again/,
  })
  await t.rejects(client.snapshots.save({ ...carts, topicId, offset: 8, content: 'old' }), refused)
  t.equal(await logStart(client), 0)
})

t.test('a save belongs to the topic that the snapshot consumer of its client is reading', async (t) => {
  const client = await withCarts(t)
  const consumer = await client.snapshots.consumer({ topics: ['carts'], restore: () => {} })
  for await (const { offset } of consumer) if (offset === 7) break
  await recreate(client)
  await t.rejects(client.snapshots.save({ ...carts, offset: 8, content: 'old' }), refused)
  await consumer.close()
  await client.snapshots.save({ ...carts, offset: 2, content: 'new' })
  await load(client)
  await recreate(client)
  await t.resolves(client.snapshots.save({ ...carts, offset: 2, content: 'new' }), 'not one that has ended')
})

for (const records of [3, 8, 12]) {
  t.test(`a restored state is not continued in a new topic of ${records} records`, async (t) => {
    const client = await withCarts(t)
    await client.snapshots.save({ ...carts, offset: 8, content: 'old' })
    const consumer = await startLoading(client)
    await recreate(client, records)
    await t.rejects(valuesOf(consumer), { code: 'NO_OFFSET', message: /deleted and created again/ })
  })
}

t.test('reading the content of a snapshot fails when its topic has been created again', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 8, content: 'old' })
  const restored = await client.snapshots.restore(carts)
  await recreate(client)
  await client.snapshots.save({ ...carts, offset: 8, content: 'new' })
  const first = restored?.content[Symbol.asyncIterator]().next()
  await t.rejects(async () => await first, { code: 'SNAPSHOT_NOT_FOUND' })
})
