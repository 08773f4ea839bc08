/** A topic that is deleted and created again while a consumer is connected is another log. */
import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { ConsumerRecord } from '../../../client/base/record.ts'
import { Client } from '../../../client/client.ts'
import type { ConsumerOptions } from '../../../client/consumer/consumer-settings.ts'
import { until } from '../../support/until.ts'
import { failure } from '../failure.ts'
import { type ContractContext, collect, createTopic, readAll, values } from './context.ts'

export async function recreatedTopics(
  t: Test,
  { address, admin, newTopic, fill }: ContractContext,
): Promise<void> {
  // A failover between the deletion and the creation can outlast the default wait for a missing topic.
  const client = new Client({ bootstrap: address, topicTimeoutMs: 60_000 })
  t.teardown(() => client.close())
  async function recreate(topic: string, partitions: number): Promise<void> {
    await admin.deleteTopics([topic])
    await createTopic(admin, topic, partitions)
    await fill(topic, 5)
  }

  const cases: [name: string, options: Partial<ConsumerOptions>, partitions: number][] = [
    ['from the beginning', { from: 'beginning' }, 1],
    ['from the beginning instead of an offset', { from: 1 }, 1],
    ['from a timestamp', { from: { timestamp: 1_700_000_000_000 } }, 1],
    ['by offsetReset', { from: 'end', offsetReset: 'earliest' }, 1],
    ['in a group', { from: 'beginning', groupId: randomUUID(), autoCommitIntervalMs: 20 }, 1],
    ['with more partitions', { from: 'beginning', groupId: randomUUID(), heartbeatIntervalMs: 50 }, 3],
  ]
  for (const [name, options, partitions] of cases) {
    await t.test(`the new topic is read: ${name}`, async (t) => {
      const topic = await newTopic()
      await fill(topic, 3)
      const seen: ConsumerRecord[] = []
      const consumer = client.consumer({ topics: [topic], ...options })
      const reading = collect(consumer, seen)
      await until('the consumer is at the end', () => consumer.positions[0]?.position === 3)
      seen.length = 0
      await recreate(topic, partitions)
      await until('the last record is read', () => seen.at(-1)?.offset === 4)
      await consumer.close()
      await reading
      t.same(
        values(seen),
        Array.from({ length: 5 }, (_, i) => `0/${i}`),
      )
      if (options.groupId === undefined) return
      // Kafka lists the partitions in no particular order.
      const committed = await admin.committedOffsets(options.groupId)
      t.equal(committed.find(({ partition }) => partition === 0)?.offset, 5)
    })
  }

  await t.test("with offsetReset 'none' it is an error until seek", async (t) => {
    const topic = await newTopic()
    await fill(topic, 3)
    const consumer = client.consumer({ topics: [topic], from: 'beginning', offsetReset: 'none' })
    const reading = failure(readAll(consumer))
    await until('the consumer is at the end', () => consumer.positions[0]?.position === 3)
    await recreate(topic, 1)
    t.match(await reading, { code: 'NO_OFFSET', message: /was deleted and created again/ })
    t.equal((await failure(readAll(consumer))).code, 'NO_OFFSET')
    consumer.seek({ topic, partition: 0 }, 4)
    for await (const { offset } of consumer) {
      t.equal(offset, 4)
      break
    }
    await consumer.close()
  })

  await t.test('a committed offset beyond the end is reset, with stopAtEnd as well', async (t) => {
    const topic = await newTopic()
    const groupId = randomUUID()
    await fill(topic, 5)
    const options = { topics: [topic], groupId, from: 'beginning', autoCommit: false } as const
    const committing = client.consumer(options)
    for await (const _ of committing) break
    await committing.commit([{ topic, partition: 0, offset: 99 }])
    await committing.close()
    for (const isolation of ['read_uncommitted', 'read_committed'] as const) {
      const consumer = client.consumer({ ...options, stopAtEnd: true, isolation })
      t.equal((await readAll(consumer)).length, 5)
      await consumer.close()
    }
    const strict = client.consumer({ ...options, stopAtEnd: true, offsetReset: 'none' })
    t.equal((await failure(readAll(strict))).code, 'NO_OFFSET')
    await strict.close()
  })
}
