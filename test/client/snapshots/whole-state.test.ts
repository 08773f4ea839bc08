// @slow
/** A snapshot and the records after it are the whole state, or there is an error. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { crc32c } from '../../../src/base/crc32c.ts'
import { until } from '../../support/until.ts'
import { append, carts, contentOf, load, logStart, snapshot, storage, valuesOf, withCarts } from './carts.ts'

const alter = (client: Client, configs: Record<string, string>) =>
  client.admin().alterConfigs({ type: 'topic', name: 'carts' }, configs)

for (const [what, before] of [
  ['a snapshot', 'end'],
  ['the first chunk of a snapshot', 1],
] as const) {
  t.test(`a consumer fails when ${what} is gone, until the snapshot is saved again`, async (t) => {
    const client = await withCarts(t)
    await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
    await client.admin().deleteRecords([{ ...storage, before }])
    await t.rejects(load(client), { code: 'NO_OFFSET', message: /carts-0 below offset 8 .* no snapshot/ })
    await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
    t.strictSame(await load(client), ['eight', '8', '9'])
  })
}

t.test('a consumer fails when its restore function swallows an error of the content', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  const started = client.snapshots.consumer({
    topics: ['carts'],
    restore: async ({ content }) => {
      await client.admin().deleteRecords([{ ...storage, before: 'end' }])
      await content[Symbol.asyncIterator]()
        .next()
        .catch(() => {})
    },
  })
  await t.rejects(started, { code: 'NO_OFFSET', message: /no snapshot contains them/ })
})

t.test('a snapshot below the log start offset is rejected', async (t) => {
  const client = await withCarts(t)
  await client.admin().deleteRecords([{ ...carts, before: 5 }])
  await t.rejects(client.snapshots.save({ ...carts, offset: 4, content: 'four' }), {
    name: 'SnapshotRefused',
    code: 'OFFSET_OUT_OF_RANGE',
    message: /offset 4 is below the log start offset 5 of carts-0/,
  })
  await t.resolves(client.snapshots.save({ ...carts, offset: 5, content: 'five' }))
})

t.test('a snapshot above the last stable offset is rejected', async (t) => {
  const client = await withCarts(t, { records: 2 })
  const transaction = client.producer({ transactionalId: 'open' }).transaction()
  for (const value of ['aborted', 'aborted']) await transaction.send({ ...carts, value })
  await append(client, 1)
  await t.rejects(client.snapshots.save({ ...carts, offset: 3, content: 'dirty' }), {
    name: 'SnapshotRefused',
    code: 'OFFSET_OUT_OF_RANGE',
    message: /offset 3 is above the last stable offset 2 of carts-0/,
  })
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  await transaction.abort()
  await until('the transaction has ended', async () => (await load(client)).length === 2)
  await client.snapshots.save({ ...carts, offset: 3, content: 'three' })
  t.strictSame(await load(client), ['three', '0'], 'the rest of an aborted transaction stays invisible')
})

t.test('a transaction cannot write to the snapshots, where its marker would hide them', async (t) => {
  const client = await withCarts(t)
  const transaction = client.producer({ transactionalId: 'chunks' }).transaction()
  await t.rejects(transaction.send({ ...storage, key: 'upload', value: 'chunk', timestamp: -1 }), {
    code: 'INVALID_RECORD',
  })
  await transaction.abort()
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  t.equal(await contentOf(client), 'eight')
})

t.test('a chunk that arrives while a description is checked is no part of the snapshot', async (t) => {
  const client = await withCarts(t)
  const producer = client.producer({ idempotent: false })
  const chunk = { ...storage, key: 'upload', value: 'eight', timestamp: -1 }
  await producer.send(chunk)
  const checksum = crc32c(Buffer.from(chunk.value))
  const value = JSON.stringify({ offset: 8, sizeBytes: 5, checksum, firstChunk: 0, savedAtMs: 1 })
  const other = client.producer({ idempotent: false })
  await other.send({ ...chunk, key: 'other' })
  const [described] = await Promise.allSettled([
    producer.send({ ...chunk, value, timestamp: 8 }),
    other.send(chunk),
  ])
  t.equal(await contentOf(client), described.status === 'fulfilled' ? 'eight' : null)
})

t.test('of overlapping saves, the one whose chunks were trimmed fails and changes nothing', async (t) => {
  const client = await withCarts(t)
  async function* slow() {
    yield Buffer.alloc(600_000)
    await until('the first chunk is stored', async () => {
      const [end] = await client.admin().listOffsets([{ ...storage, at: 'end' }])
      return end?.offset === 1
    })
    await client.snapshots.save({ ...carts, offset: 5, content: 'five' })
  }
  await t.rejects(client.snapshots.save({ ...carts, offset: 9, content: slow() }), {
    name: 'SnapshotRefused',
    code: 'INVALID_RECORD',
  })
  t.strictSame(await load(client), ['five', '5', '6', '7', '8', '9'])
})

t.test('a consumer fails when retention has passed the snapshot', async (t) => {
  const client = await withCarts(t, { settings: { 'log.retention.check.interval.ms': 10 } })
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  await alter(client, { 'cleanup.policy': 'delete', 'retention.ms': '1', 'segment.ms': '1' })
  await until('retention has removed the records', async () => (await logStart(client)) === 10)
  await alter(client, snapshot)
  await t.rejects(load(client), { code: 'NO_OFFSET', message: /from offset 8 on were deleted/ })
})

t.test('a consumer fails when compaction has removed records after the snapshot', async (t) => {
  const settings = { 'log.retention.check.interval.ms': 10, 'log.cleaner.backoff.ms': 10 }
  const client = await withCarts(t, { records: 1, settings })
  await client.snapshots.save({ ...carts, offset: 1, content: 'one' })
  const producer = client.producer()
  for (const value of ['+1', '+2']) await producer.send({ ...carts, key: 'apples', value })
  await alter(client, { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1' })
  await until('the topic is compacted', async () => {
    await producer.send({ ...carts, key: 'pears', value: '+0' })
    const all = client.consumer({ topics: ['carts'], from: 'beginning', stopAtEnd: true })
    return !(await valuesOf(all)).includes('+1')
  })
  await alter(client, snapshot)
  await t.rejects(load(client), { code: 'NO_OFFSET', message: /compaction has removed records of carts-0/ })
  const options = { topics: ['carts'], stopAtEnd: true, restore: () => {}, allowCompacted: true }
  t.equal((await valuesOf(await client.snapshots.consumer(options)))[0], '+2', 'unless it allows that')
})

t.test('a snapshot consumer skips aborted records by default', async (t) => {
  const client = await withCarts(t, { records: 1 })
  const transaction = client.producer({ transactionalId: 'id' }).transaction()
  await transaction.send({ ...carts, value: 'aborted' })
  await transaction.abort()
  const consumer = await client.snapshots.consumer({ topics: ['carts'], stopAtEnd: true, restore: () => {} })
  t.strictSame(await valuesOf(consumer), ['0'])
})

t.test('options and content that cannot be honoured are rejected', async (t) => {
  const client = await withCarts(t)
  const options = { topics: ['carts'], restore: () => {}, groupId: 'group' }
  await t.rejects(client.snapshots.consumer(options), { code: 'INVALID_ARGUMENT', message: /groupId/ })
  const save = async () => client.snapshots.save({ ...carts, offset: 1, content: { a: 1 } as never })
  await t.rejects(save, { code: 'INVALID_ARGUMENT', message: /content must be/ })
})

const listed = async (client: Client) => (await client.snapshots.list('carts')).map(({ offset }) => offset)

t.test(
  'of overlapping saves that both succeed, the replaced one is neither listed nor restored',
  async (t) => {
    const client = await withCarts(t)
    async function* slow() {
      await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
      yield 'eight'
    }
    await client.snapshots.save({ ...carts, offset: 8, content: slow() })
    t.equal(await logStart(client), 8)
    t.strictSame(await listed(client), [8])
    t.equal(await contentOf(client, 2), null)
  },
)

t.test(
  'a snapshot whose tail was deleted is not listed, and only the newest can still be read',
  async (t) => {
    const client = await withCarts(t, { configs: { 'lograft.snapshot.keep': '3' } })
    for (const offset of [2, 4, 6]) await client.snapshots.save({ ...carts, offset, content: `${offset}` })
    await client.admin().deleteRecords([{ ...carts, before: 4 }])
    t.strictSame(await listed(client), [4, 6])
    await client.admin().deleteRecords([{ ...carts, before: 7 }])
    t.strictSame(await listed(client), [])
    t.strictSame([await contentOf(client, 4), await contentOf(client)], [null, '6'])
  },
)
