/** A running producer whose topic is deleted. */
import t from 'tap'
import { failure } from '../failure.ts'
import { type Stage, simulated } from '../simulated.ts'

const record = { topic: 'jobs', value: 'x' }
const options = { topics: [{ name: 'jobs', partitions: 4 }] }

async function producerOfDeletedTopic({ client, connect }: Stage, createTopics: boolean) {
  const producer = client.producer({ createTopics })
  await producer.send(record)
  const admin = connect('admin').admin()
  await admin.deleteTopics(['jobs'])
  return { producer, admin }
}

t.test('a record for a partition that the new topic lacks fails after topicTimeoutMs', async (t) => {
  await simulated(options, async (stage) => {
    const { producer, admin } = await producerOfDeletedTopic(stage, true)
    await admin.createTopics([{ name: 'jobs', partitions: 2 }])
    const start = stage.cluster.clock.now()
    t.match(await failure(producer.send({ ...record, partition: 3 })), {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: /jobs-3: no such partition, it has 2/,
    })
    t.ok(stage.cluster.clock.now() - start < 10_000)
    t.match(await producer.send({ ...record, partition: 1 }), { offset: 0 })
  })
})

t.test('a producer that creates topics creates a deleted one again', async (t) => {
  await simulated(options, async (stage) => {
    const { producer } = await producerOfDeletedTopic(stage, true)
    t.match(await producer.send({ ...record, partition: 0 }), { offset: 0 })
  })
})

for (const [createTopics, delayMs] of [
  [true, 3_000],
  [false, 60_000],
] as const) {
  t.test(
    `with createTopics ${createTopics}, an operator has ${delayMs} ms to create the topic`,
    async (t) => {
      await simulated(options, async (stage) => {
        const { producer, admin } = await producerOfDeletedTopic(stage, createTopics)
        const sent = producer.send({ ...record, partition: 3 })
        await stage.sleep(delayMs)
        await admin.createTopics([{ name: 'jobs', partitions: 4 }])
        t.match(await sent, { partition: 3, offset: 0 })
      })
    },
  )
}
