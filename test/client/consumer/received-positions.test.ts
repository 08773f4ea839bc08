/** A position never runs ahead of the records that the application has received. */
import t from 'tap'
import { WaitList } from '../../../src/io/waiting.ts'
import { whole } from '../../support/whole.ts'
import { carts, withCarts } from '../snapshots/carts.ts'

const options = { topics: ['carts'], from: 'beginning', stopAtEnd: true } as const

interface Readable extends AsyncIterable<unknown> {
  readonly positions: readonly { readonly position: number }[]
  batches(): AsyncIterable<{ readonly records: readonly unknown[] }>
  run(handler: () => void): Promise<void>
}

const forms: Record<string, (consumer: Readable, receive: (records: number) => void) => Promise<void>> = {
  async loop(consumer, receive) {
    for await (const _ of consumer) receive(1)
  },
  async batches(consumer, receive) {
    for await (const { records } of consumer.batches()) receive(records.length)
  },
  run: (consumer, receive) => consumer.run(() => receive(1)),
}

t.test('another task sees exactly the received records, in every microtask', async (t) => {
  const client = await withCarts(t)
  const typed = client.typed({ carts: { value: { serialize: () => null, deserialize: async () => '' } } })
  const settings = { ...options, batchRecordsMax: 3 }
  for (const [form, read] of Object.entries(forms)) {
    for (const consumer of [client.consumer(settings), typed.consumer(settings)]) {
      let received = 0
      const leads = new Set<number>()
      const watch = async () => {
        for (let turn = 0; turn < 100; turn++) {
          leads.add(Number(consumer.positions[0]?.position) - received)
          await Promise.resolve()
        }
      }
      await read(consumer, (records) => {
        received += records
        void watch()
      })
      t.strictSame([received, ...leads], [10, 0], `${form} of ${consumer.constructor.name}`)
    }
  }
})

t.test('commit() leaves out a record that is still being decoded', async (t) => {
  const client = await withCarts(t)
  const [asked, answered] = [new WaitList(), new WaitList()]
  const deserialize = () => {
    asked.resolveAll()
    return answered.wait()
  }
  const consumer = client
    .typed({ carts: { value: { serialize: () => null, deserialize } } })
    .consumer({ groupId: 'g', assignments: [{ topic: 'carts', partition: 0, from: 4 }], autoCommit: false })
  const records = consumer[Symbol.asyncIterator]()
  const next = records.next()
  await asked.wait()
  await consumer.commit()
  t.match(consumer.positions, whole([{ position: 4, committed: 4, lag: 6 }]))
  answered.resolveAll()
  await next
  t.match(consumer.positions, whole([{ position: 5 }]))
  await records.return?.()
})

t.test('run stays before records that wait for their key, also after close', async (t) => {
  const client = await withCarts(t, { records: 0 })
  await client.producer().sendAll(['a', 'a', 'b', 'a'].map((key) => ({ ...carts, key, value: '' })))
  const consumer = client.consumer({ ...options, concurrency: 4, order: 'key' })
  const [overtaken, released] = [new WaitList(), new WaitList()]
  const running = consumer.run(({ offset }) => (offset === 0 ? released.wait() : overtaken.resolveAll()))
  await overtaken.wait()
  t.match(consumer.positions, whole([{ position: 1 }]))
  const closed = consumer.close()
  released.resolveAll()
  await Promise.all([closed, running])
  t.match(consumer.positions, whole([{ position: 3 }]))
})
