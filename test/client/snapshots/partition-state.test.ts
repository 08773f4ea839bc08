/** A snapshot consumer that a trim overtakes. */
import { text } from 'node:stream/consumers'
import t from 'tap'
import { append, carts, startLoading, valuesOf, withCarts } from './carts.ts'

t.test('a consumer that has not begun restores the newer snapshot, also one at its end', async (t) => {
  const client = await withCarts(t)
  for (const [offset, tail] of [
    [8, ['8', '9']],
    [10, []],
  ] as const) {
    const state: string[] = []
    const consumer = await startLoading(client, state)
    await client.snapshots.save({ ...carts, offset, content: `s${offset}` })
    t.strictSame([await valuesOf(consumer), state], [tail, [`s${offset}`]])
    t.match(consumer.positions, [{ position: 10 }])
  }
})

t.test('run restores again only after its handler has finished, and warns of it', async (t) => {
  const warnings: string[] = []
  const warn = (_fields: object, message: string) => void warnings.push(message)
  const logger = { debug() {}, info() {}, warn, error() {} }
  const client = await withCarts(t, { records: 1, clientOptions: { logger } })
  const steps: string[] = []
  await client.producer().send({ ...carts, value: 'x'.repeat(1000) })
  for (let batches = 0; batches < 8; batches++) await append(client, 1)
  const consumer = await client.snapshots.consumer({
    topics: ['carts'],
    stopAtEnd: true,
    prefetchBytesMax: 1,
    partitionBytesMax: 1,
    restore: async ({ content }) => void steps.push(await text(content)),
  })
  await consumer.run(async ({ offset }) => {
    if (offset === 0) await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
    steps.push(`${offset}`)
  })
  t.match(steps.join(), /^0,(\d,)*nine,9$/)
  t.match(warnings.join(), /was trimmed, so it has restored the snapshot at offset 9/)
  t.match(warnings.join(), /deleted meanwhile remain: clear the partition's state/)
})

t.test('a snapshot that is replaced while it is read is followed by the next', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  let state = ''
  await client.snapshots.consumer({
    topics: ['carts'],
    async restore({ offset, content }) {
      if (offset === 2) await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
      state = await text(content)
    },
  })
  t.equal(state, 'nine')
})

t.test('a loop fails if restore does, after a seek, or if no snapshot has the deleted records', async (t) => {
  const client = await withCarts(t)
  const restore = () => Promise.reject(new Error('unreadable state'))
  const failing = await client.snapshots.consumer({ topics: ['carts'], restore })
  const [seeking, uncovered] = [await startLoading(client), await startLoading(client)]
  await client.admin().deleteRecords([{ ...carts, before: 3 }])
  await t.rejects(valuesOf(uncovered), { name: 'NoOffset', message: /no snapshot contains them/ })
  await client.snapshots.save({ ...carts, offset: 5, content: 'five' })
  await t.rejects(valuesOf(failing), { message: /unreadable state/ })
  await valuesOf(seeking)
  seeking.seek(carts, 1)
  await t.rejects(valuesOf(seeking), { name: 'NoOffset' })
})
