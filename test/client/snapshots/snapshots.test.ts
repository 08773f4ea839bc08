// @slow
/** Snapshots of an application, as it saves and restores them with the client. */
import { createReadStream } from 'node:fs'
import t from 'tap'
import type { Consumer } from '../../../client/client.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { append, carts, contentOf, logStart, snapshot, withCarts } from './carts.ts'

t.test('a snapshot is saved, listed and restored', async (t) => {
  const client = await withCarts(t, { partitions: 2 })
  t.same(await client.snapshots.list('carts'), [])
  t.equal(await client.snapshots.restore(carts), null)
  const saved = await client.snapshots.save({ ...carts, offset: 7, content: 'seven' })
  t.match(saved, { ...carts, offset: 7, sizeBytes: 5 })
  t.same(await client.snapshots.list('carts'), [saved])
  t.equal(await contentOf(client), 'seven')
  t.equal(await contentOf(client, 7), 'seven')
  t.equal(await contentOf(client, 6), null)
})

t.test('the log start follows the oldest snapshot kept', async (t) => {
  const client = await withCarts(t, { configs: { 'lograft.snapshot.keep': '2' } })
  const offsets = async () => (await client.snapshots.list('carts')).map(({ offset }) => offset)
  await client.snapshots.save({ ...carts, offset: 3, content: 'three' })
  t.equal(await logStart(client), 3)
  await client.snapshots.save({ ...carts, offset: 5, content: 'five' })
  t.equal(await logStart(client), 3, 'two are kept')
  await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
  t.equal(await logStart(client), 5)
  t.same(await offsets(), [5, 9])
  t.equal(await contentOf(client, 5), 'five')

  const values: string[] = []
  for await (const { value } of client.consumer({ topics: ['carts'], from: 'beginning', stopAtEnd: true })) {
    values.push(String(value))
  }
  t.same(values, ['5', '6', '7', '8', '9'], 'other clients see a topic that was trimmed')
})

t.test('an invalid snapshot is refused with a reason and changes nothing', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  await client.snapshots.save({ ...carts, offset: 4, content: 'four' })
  const before = [await client.snapshots.list('carts'), await logStart(client)]
  const refused = { name: 'SnapshotRefused', retriable: false }
  await t.rejects(client.snapshots.save({ ...carts, offset: 11, content: 'x' }), {
    ...refused,
    code: 'OFFSET_OUT_OF_RANGE',
    message:
      'snapshot of carts-0 at offset 11: offset 11 is above the high watermark 10 of carts-0 (OFFSET_OUT_OF_RANGE)',
  })
  for (const offset of [4, 3]) {
    await t.rejects(client.snapshots.save({ ...carts, offset, content: 'x' }), {
      ...refused,
      code: 'DUPLICATE_RESOURCE',
      message: /a snapshot at offset 4 exists/,
    })
  }
  const storage = { topic: '__snapshots.carts', partition: 0 }
  const valid = { offset: 8, sizeBytes: 5, checksum: 0x9a71bb4c, firstChunk: 0, savedAtMs: 1 }
  const describe = async (description: unknown, timestamp = 8): Promise<unknown> => {
    const producer = client.producer()
    const [end] = await client.admin().listOffsets([{ ...storage, at: 'end' }])
    await producer.send({ ...storage, key: 'mine', value: 'hello', timestamp: -1 })
    const value = JSON.stringify({ firstChunk: end?.offset, ...(description as object) })
    return await producer.send({ ...storage, key: 'mine', value, timestamp })
  }
  const { firstChunk: _, ...given } = valid
  const invalid: [what: string, description: unknown, message: RegExp, timestamp?: number][] = [
    ['truncated', { ...given, sizeBytes: 6 }, /have 5 bytes where 6 are described/],
    ['damaged', { ...given, checksum: 7 }, /do not match the checksum/],
    ['trimmed', valid, /first chunks of the snapshot were trimmed/],
    ['no description', { offset: -1 }, /this one is not/],
    ['another timestamp', given, /timestamp of a snapshot description must be the offset/, 9],
  ]
  for (const [what, description, message, timestamp] of invalid) {
    await t.rejects(describe(description, timestamp), { code: 'INVALID_RECORD', message }, what)
  }
  t.same([await client.snapshots.list('carts'), await logStart(client)], before)
  t.equal(await contentOf(client), 'four')
  await t.resolves(describe(given), 'any client can save one that is valid')
  t.equal(await contentOf(client), 'hello')
  const [{ offset: stored = -1 } = {}] = await client
    .admin()
    .listOffsets([{ ...storage, at: { timestamp: 8 } }])
  t.match(await describe(given), { offset: stored }, 'a description that is sent again is the same')

  await t.rejects(client.snapshots.save({ ...carts, partition: 1, offset: 9, content: 'x' }), {
    code: 'INVALID_ARGUMENT',
    message: /1 partitions, and none with number 1/,
  })
  await client.admin().createTopics([{ name: 'plain', partitions: 1 }])
  await t.rejects(client.snapshots.list('plain'), {
    code: 'POLICY_VIOLATION',
    message: /topic plain: it keeps no snapshots; set its config cleanup.policy=snapshot/,
  })
})

t.test('a stream that fails half-way leaves no snapshot', async (t) => {
  const client = await withCarts(t)
  async function* failing() {
    yield Buffer.alloc(600_000, 'a')
    throw new Error('the application failed')
  }
  await t.rejects(client.snapshots.save({ ...carts, offset: 4, content: failing() }), /application failed/)
  const missing = createReadStream('/no/such/file')
  await t.rejects(client.snapshots.save({ ...carts, offset: 4, content: missing }), { code: 'ENOENT' })
  t.same(await client.snapshots.list('carts'), [])
  t.equal(await logStart(client), 0)
  await client.producer().send({ topic: '__snapshots.carts', partition: 0, value: 'a chunk', timestamp: -1 })
  const large = Buffer.alloc(3_000_000, 'lograft')
  async function* pieces() {
    for (let at = 0; at < large.length; at += 700_001) yield large.subarray(at, at + 700_001)
  }
  await client.snapshots.save({ ...carts, offset: 4, content: pieces() })
  t.equal(await contentOf(client), large.toString())
  t.ok(
    (await logStart(client, '__snapshots.carts')) > 0,
    'the next snapshot replaces the chunks of earlier ones',
  )
})

t.test('of two applications that save at once, none damages the other', async (t) => {
  const client = await withCarts(t, { configs: { 'lograft.snapshot.keep': '9' } })
  const saves = [1, 2, 3, 4, 5, 6].map((offset) =>
    client.snapshots.save({ ...carts, offset, content: Buffer.alloc(900_000, `${offset}`) }),
  )
  const outcomes = await Promise.allSettled(saves)
  const saved = await client.snapshots.list('carts')
  t.equal(saved.at(-1)?.offset, 6)
  t.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, saved.length)
  for (const { offset } of saved) {
    t.equal(await contentOf(client, offset), Buffer.alloc(900_000, `${offset}`).toString())
  }
})

t.test('records are kept for the groups that pin them', async (t) => {
  const client = await withCarts(t, {
    configs: { 'lograft.snapshot.pin.groups': 'audit, billing' },
    settings: { 'log.retention.check.interval.ms': 20 },
  })
  const commit = async (groupId: string, offset: number) => {
    const consumer = client.consumer({ groupId, assignments: [carts] })
    await consumer.commit([{ ...carts, offset }])
    await consumer.close()
  }
  await commit('billing', 6)
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  t.equal(await logStart(client), 0, 'group audit has committed nothing yet')
  await commit('audit', 3)
  await until('the log starts at offset 3', async () => (await logStart(client)) === 3)
  await commit('audit', 10)
  await until('the log starts at offset 6', async () => (await logStart(client)) === 6)
  await commit('billing', 10)
  await until('the log starts at offset 8', async () => (await logStart(client)) === 8)
})

t.test('snapshots share the life of their topic', async (t) => {
  const client = await withCarts(t)
  const admin = client.admin()
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  await admin.createPartitions('carts', 3)
  await client.producer().send({ topic: 'carts', partition: 2, value: 'x' })
  await client.snapshots.save({ topic: 'carts', partition: 2, offset: 1, content: 'one' })
  t.same(
    (await client.snapshots.list('carts')).map(({ partition, offset }) => [partition, offset]),
    [
      [0, 8],
      [2, 1],
    ],
  )
  t.match(await admin.listTopics(), whole([{ name: 'carts' }]), 'their topic is internal')
  await t.rejects(admin.deleteTopics(['__snapshots.carts']), { code: 'INVALID_TOPIC_EXCEPTION' })
  await admin.deleteTopics(['carts'])
  t.same(await admin.listTopics({ internal: true }), [])
  await admin.createTopics([{ name: 'carts', partitions: 1 }])
  await admin.alterConfigs({ type: 'topic', name: 'carts' }, snapshot)
  t.same(await client.snapshots.list('carts'), [])
})

t.test('a consumer restores the newest snapshots and goes on from there', async (t) => {
  const client = await withCarts(t, { partitions: 2 })
  const state = new Map<number, string>()
  const start = () =>
    client.snapshots.consumer({
      topics: ['carts'],
      stopAtEnd: true,
      restore: async ({ partition, content }) => {
        for await (const chunk of content) state.set(partition, chunk.toString())
      },
    })
  const read = async (consumer: Consumer) => {
    const offsets: number[][] = [[], []]
    for await (const { partition, offset } of consumer) offsets[partition]?.push(offset)
    return offsets
  }
  t.match(
    await read(await start()),
    whole([{ length: 10 }, { length: 10 }]),
    'without snapshots it reads everything',
  )
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  const consumer = await start()
  t.same([...state], [[0, 'eight']])
  t.match(await read(consumer), whole([[8, 9], { length: 10 }]))

  const late = await start()
  await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
  await t.rejects(read(late), { code: 'NO_OFFSET', message: /carts-0 must be restored again/ })
  t.same([...state], [[0, 'eight']], 'no snapshot is restored on top of another')
  await client.admin().deleteRecords([{ ...carts, before: 'end' }])
  await t.rejects(start(), { code: 'NO_OFFSET', message: /records of carts-0 from offset 9 on were deleted/ })
})

t.test('the first snapshot may be saved just when a consumer has found none', async (t) => {
  const client = await withCarts(t)
  const { snapshots } = client
  const restored: number[] = []
  const early = await snapshots.consumer({
    assignments: [carts],
    stopAtEnd: true,
    restore: ({ offset }) => void restored.push(offset),
  })
  await snapshots.save({ ...carts, offset: 9, content: 'nine' })
  for await (const { offset } of early) t.equal(offset, 9)
  t.same(restored, [9])
})

t.test('a consumer refuses a pattern, whose topics it would not restore', async (t) => {
  const client = await withCarts(t)
  await t.rejects(client.snapshots.consumer({ topicPattern: /carts/, restore: () => {} } as never), {
    code: 'INVALID_ARGUMENT',
    message: /no option 'topicPattern': name its topics/,
  })
})

t.test('a consumer builds no state from a log whose first records are gone', async (t) => {
  const client = await withCarts(t)
  await client.admin().deleteRecords([{ ...carts, before: 1 }])
  await t.rejects(client.snapshots.consumer({ topics: ['carts'], restore: () => {} }), {
    code: 'NO_OFFSET',
    message: /carts-0 below offset 1 were deleted, and no snapshot contains them/,
  })
})

t.test('a client that is closed while it restores does not call the snapshot damaged', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 2, content: Buffer.alloc(20_000_000) })
  const restored = await client.snapshots.restore(carts)
  const read = async () => {
    for await (const _ of restored?.content ?? []) await client.close()
  }
  await t.rejects(read(), { code: 'CLIENT_CLOSED' })
})

t.test('a snapshot that fills the disk changes nothing, and can be removed', async (t) => {
  const disk = new SimDisk({ capacityBytes: 24_000_000 }).mount()
  const client = await withCarts(t, { world: { disk }, clientOptions: { callTimeoutMs: 3000 } })
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  const tooLarge = client.snapshots.save({ ...carts, offset: 4, content: Buffer.alloc(30_000_000) })
  await t.rejects(tooLarge, { code: 'REQUEST_TIMED_OUT', message: /KAFKA_STORAGE_ERROR/ })
  t.equal(await contentOf(client), 'two')
  t.equal(await logStart(client), 2)
  await t.rejects(client.producer({ deliveryTimeoutMs: 200 }).send({ ...carts, value: 'x' }))

  // docs/retention.md describes these steps.
  await client.admin().deleteRecords([{ topic: '__snapshots.carts', partition: 0, before: 'end' }])
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  t.equal(await contentOf(client), 'two')
  await append(client, 1)
})
