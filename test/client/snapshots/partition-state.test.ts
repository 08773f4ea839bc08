/** A snapshot consumer that a trim overtakes. */
import { text } from 'node:stream/consumers'
import t from 'tap'
import type { Consumer, ConsumerOptions, RestoredSnapshot } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { append, carts, startLoading, valuesOf, withCarts } from './carts.ts'

const readMembers = async ({ content }: RestoredSnapshot) => new Set((await text(content)).split(','))

t.test('a consumer whose state is still empty restores a newer snapshot, also one at its end', async (t) => {
  for (const [offset, tail] of [
    [8, ['8', '9']],
    [10, []],
  ] as const) {
    const client = await withCarts(t)
    const state: string[] = []
    const consumer = await startLoading(client, state)
    await client.snapshots.save({ ...carts, offset, content: `s${offset}` })
    t.strictSame([await valuesOf(consumer), state], [tail, [`s${offset}`]])
    t.match(consumer.positions, whole([{ position: 10 }]))
  }
})

t.test('a state that the application keeps is never restored twice', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 2, content: 'ada,bob' })
  const state: string[] = []
  const unmanaged = await startLoading(client, state)
  await client.snapshots.save({ ...carts, offset: 10, content: 'ada' })
  await t.rejects(valuesOf(unmanaged), { name: 'NoOffset', message: /must be restored again.*not empty/ })
  t.strictSame(state, ['ada,bob'])
})

t.test('run gets a new state only after its handler has finished', async (t) => {
  const client = await withCarts(t, { records: 1 })
  const steps: string[] = []
  await client.producer().send({ ...carts, value: 'x'.repeat(1000) })
  for (let batches = 0; batches < 8; batches++) await append(client, 1)
  const consumer = await client.snapshots.consumer({
    topics: ['carts'],
    stopAtEnd: true,
    prefetchBytesMax: 1,
    partitionBytesMax: 1,
    initial: () => new Set<string>(),
    restore(snapshot) {
      steps.push('restore')
      return readMembers(snapshot)
    },
  })
  await consumer.run(async ({ offset, state }) => {
    if (offset === 0) await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
    steps.push(`${offset}`)
    state.add(`${offset}`)
  })
  t.match(steps.join(), /^0,(\d,)*restore,9$/)
  t.strictSame(consumer.stateOf(carts), new Set(['nine', '9']))
})

t.test('a snapshot that is replaced before its first chunk is followed by the next', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  let state = ''
  await client.snapshots.consumer({
    topics: ['carts'],
    async restore({ offset, content }) {
      if (offset === 2) await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
      state += await text(content)
    },
  })
  t.equal(state, 'nine')
})

t.test('a snapshot that is replaced after it was read needs a new state', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  const replacing = (at: number, by: number) => async (snapshot: RestoredSnapshot) => {
    const members = await readMembers(snapshot)
    if (snapshot.offset === at) await client.snapshots.save({ ...carts, offset: by, content: `s${by}` })
    return members
  }
  const options = { topics: ['carts'], stopAtEnd: true }
  const restore = async (snapshot: RestoredSnapshot) => void (await replacing(2, 5)(snapshot))
  await t.rejects(client.snapshots.consumer({ ...options, restore }), { message: /must be restored again/ })
  const initial = () => new Set<string>()
  const managed = await client.snapshots.consumer({ ...options, initial, restore: replacing(5, 9) })
  t.strictSame([await valuesOf(managed), managed.stateOf(carts)], [['9'], new Set(['s9'])])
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

t.test('a plain consumer that has sought an offset does not skip what a snapshot has deleted', async (t) => {
  const client = await withCarts(t)
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  const from = (offset: number, options: ConsumerOptions = {}) => {
    const rebalance = { assigned: () => consumer.seek(carts, offset) }
    const consumer: Consumer = client.consumer({ topics: ['carts'], stopAtEnd: true, rebalance, ...options })
    return valuesOf(consumer)
  }
  await t.rejects(from(5), { name: 'NoOffset', message: /offset 5 of carts-0 was deleted after a seek/ })
  t.strictSame(await from(5, { offsetReset: 'earliest' }), ['8', '9'])
})
