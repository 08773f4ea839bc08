// @slow
/** Every partition makes progress while topics change, and no record is lost on the way out of a loop. */
import t from 'tap'
import type { ConsumerOptions, ConsumerRecord } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { simulated } from '../simulated.ts'

const kinds: Record<string, Partial<ConsumerOptions>> = {
  'without a group': {},
  'in a classic group': { groupId: 'g' },
  'with the consumer protocol': { groupId: 'g', groupProtocol: 'consumer' },
}

for (const [kind, options] of Object.entries(kinds)) {
  t.test(`topics gain partitions, and are deleted and created again, ${kind}`, async (t) => {
    await simulated({ topics: ['jobs', 'other'] }, async ({ connect, sleep, until }) => {
      const admin = connect().admin()
      const consumer = connect('reader', { metadataMaxAgeMs: 5_000 }).consumer({
        topics: ['jobs', 'other'],
        offsetReset: 'earliest',
        ...options,
      })
      const seen: string[] = []
      const loop = (async () => {
        for await (const { value } of consumer) seen.push(String(value))
      })()
      async function expectRead(topic: string, partition: number, value: string): Promise<void> {
        await connect().producer().send({ topic, partition, value })
        await Promise.race([until(() => seen.includes(value)), loop])
      }
      await sleep('15s')
      await admin.createPartitions('jobs', 2)
      await expectRead('jobs', 1, 'before the consumer knew the partition')
      await admin.deleteTopics(['other'])
      await sleep('30s')
      await expectRead('jobs', 0, 'while the other topic is gone')
      await admin.createTopics([{ name: 'other', partitions: 2 }])
      await expectRead('other', 1, 'in the new topic')
      t.equal(seen.length, 3)
    })
  })

  t.test(`a topic is created again with fewer partitions, ${kind}`, async (t) => {
    await simulated(
      { topics: [{ name: 'jobs', partitions: 3 }] },
      async ({ client, connect, send, sleep, until }) => {
        const seen: string[] = []
        const running = connect('reader')
          .consumer({ topics: ['jobs'], from: 'beginning', ...options })
          .run(({ value }) => seen.push(String(value)))
        await send(3, 3)
        await until(() => seen.length === 3)
        await client.admin().deleteTopics(['jobs'])
        await client.admin().createTopics([{ name: 'jobs', partitions: 2 }])
        await Promise.race([sleep('30s'), running])
        await connect().producer().send({ topic: 'jobs', partition: 1, value: 'new' })
        await Promise.race([until(() => seen.length === 4), running])
        t.equal(seen.at(-1), 'new')
      },
    )
  })
}

t.test(
  'a pattern finds new topics without a group, and the loss of the only topic is an error',
  async (t) => {
    await simulated({}, async ({ client, connect, send, until }) => {
      await send(1)
      const topics: string[] = []
      const consumer = connect('reader', { metadataMaxAgeMs: 5_000 }).consumer({
        topicPattern: /s/,
        from: 'beginning',
      })
      void consumer.run(({ topic }) => topics.push(topic))
      const single = failure(client.consumer({ topics: ['jobs'] }).run(() => {}))
      await until(() => topics.length === 1)
      await client.admin().deleteTopics(['jobs'])
      t.match(await single, { code: /^UNKNOWN_TOPIC/ })
      await client.producer().sendAll(['mail', 'tasks'].map((topic) => ({ topic, value: '' })))
      await until(() => topics.length === 2)
      t.same(topics, ['jobs', 'tasks'])
    })
  },
)

t.test('a partition without a leader does not delay the start of the others', async (t) => {
  const topics = [{ name: 'jobs', partitions: 3, replicationFactor: 1 }]
  await simulated({ nodes: 3, topics }, async ({ cluster, connect, send, sleep }) => {
    await send(3, 3)
    await (await cluster.leader('jobs', 0)).kill()
    await sleep('20s')
    const start = Date.now()
    const records = connect()
      .consumer({ topics: ['jobs'], from: 'beginning' })
      [Symbol.asyncIterator]()
    t.not((await records.next()).value?.partition, 0)
    t.ok(Date.now() - start < 15_000)
  })
})

t.test('a record that arrives for a loop that was left goes to the next loop', async (t) => {
  await simulated({}, async ({ client, send, sleep }) => {
    const consumer = client.consumer({ topics: ['jobs'], from: 'beginning' })
    const left = consumer.batches()
    const pending = left.next()
    await sleep('1s')
    await left.return?.()
    await send(1)
    t.match(await pending, { done: true })
    t.match(await consumer.batches().next(), whole({ value: { records: [{ offset: 0 }] } }))
  })
})

t.test('a loop that awaits close is not blocked for long, and its record stays unprocessed', async (t) => {
  await simulated({}, async ({ client, logged, send }) => {
    await send(2)
    const consumer = client.consumer({ topics: ['jobs'], groupId: 'g', from: 'beginning' })
    for await (const { offset } of consumer) {
      const start = Date.now()
      if (offset === 1) await consumer.close()
      t.ok(Date.now() - start < 5_000)
    }
    t.match(logged, whole([/leave the loop before you await close/]))
    t.match(await client.admin().committedOffsets('g'), whole([{ offset: 1 }]))
  })
})

for (const mode of ['loop', 'run'] as const) {
  t.test(`partitions whose backlog fills the buffer do not starve a quiet one, in a ${mode}`, async (t) => {
    await simulated({ topics: [{ name: 'jobs', partitions: 3 }] }, async ({ client, send, sleep, until }) => {
      for (let batch = 0; batch < 100; batch++) await send(20, 2)
      const consumer = client.consumer({ topics: ['jobs'], from: 'beginning', prefetchBytesMax: 10_000 })
      let isServed = false
      const handle = async ({ partition }: ConsumerRecord): Promise<void> => {
        isServed ||= partition === 2
        await sleep(100)
      }
      if (mode === 'run') void consumer.run(handle)
      else void forEach(consumer, handle)
      await sleep('5s')
      await client.producer().send({ topic: 'jobs', partition: 2, value: 'urgent' })
      const start = Date.now()
      await until(() => isServed)
      t.ok(Date.now() - start < 15_000, `served after ${Date.now() - start} ms`)
    })
  })
}

t.test('the long poll of an idle partition does not slow down a busy one', async (t) => {
  await simulated({ topics: [{ name: 'jobs', partitions: 2 }] }, async ({ client, send, sleep }) => {
    for (let batch = 0; batch < 100; batch++) await send(10)
    const consumer = client.consumer({ topics: ['jobs'], from: 'beginning', partitionBytesMax: 1_000 })
    const start = Date.now()
    for await (const { offset } of consumer) {
      await sleep(1)
      if (offset === 999) break
    }
    t.ok(Date.now() - start < 2_000, `1 s of work took ${Date.now() - start} ms`)
  })
})

t.test('a slow loop changes the partition in the middle of a large batch', async (t) => {
  await simulated({ topics: [{ name: 'jobs', partitions: 2 }] }, async ({ client, send, sleep }) => {
    await send(2_000, 2)
    const turns: number[] = []
    let previous = -1
    for await (const { partition } of client.consumer({ topics: ['jobs'], from: 'beginning' })) {
      turns.push(partition === previous ? (turns.pop() ?? 0) + 1 : 1)
      previous = partition
      if (turns.length === 6) break
      await sleep(10)
    }
    t.ok(Math.max(...turns) <= 64, `records in each turn: ${turns}`)
  })
})

async function forEach<T>(items: AsyncIterable<T>, work: (item: T) => Promise<void>): Promise<void> {
  for await (const item of items) await work(item)
}
