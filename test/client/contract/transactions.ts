/** What the client promises for transactions. */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import { InvalidArgument, ProducerFenced, TransactionAborted } from '../../../client/base/errors.ts'
import type { Transform } from '../../../client/transactions/transform.ts'
import { whole } from '../../support/whole.ts'
import type { ContractContext } from './context.ts'

export async function transactions(
  t: Test,
  { client, admin, newTopic, fill }: ContractContext,
): Promise<void> {
  /**
   * All values of the topic. A commit resolves before its markers are written everywhere; the last records, which
   * belong to no transaction, are delivered after them.
   */
  const read = async (topic: string, isolation: 'read_committed' | 'read_uncommitted' = 'read_committed') => {
    const [{ partitions = [] } = {}] = await admin.describeTopics([topic])
    await client
      .producer()
      .sendAll(partitions.map(({ index }) => ({ topic, partition: index, value: 'end' })))
    const consumer = client.consumer({ topics: [topic], from: 'beginning', isolation })
    const found: string[] = []
    let left = partitions.length
    for await (const { value } of consumer) {
      if (String(value) !== 'end') found.push(String(value))
      else if (--left === 0) break
    }
    await consumer.close()
    return found.sort()
  }
  const sumOfOffsets = async (groupId: string) =>
    (await admin.committedOffsets(groupId)).reduce((sum, { offset }) => sum + offset, 0)
  const newProducer = (t: Test, transactionalId = `contract-${randomUUID()}`, more = {}) => {
    const producer = client.producer({ transactionalId, ...more })
    t.teardown(() => producer.close({ timeoutMs: 1000 }))
    return producer
  }

  await t.test('records of a transaction count together or not at all', async (t) => {
    const topic = await newTopic(3)
    const producer = newProducer(t)
    for (const [value, isCommit] of Object.entries({ a: true, b: false, c: true, d: false, e: true })) {
      const transaction = producer.transaction()
      const sent = [0, 1, 2].map((partition) => transaction.send({ topic, partition, value }))
      if (isCommit) await transaction.commit()
      await Promise.all(sent)
      await transaction.abort()
    }
    t.strictSame(await read(topic), ['a', 'a', 'a', 'c', 'c', 'c', 'e', 'e', 'e'])
  })

  await t.test('a function commits when it returns, and aborts when it throws', async (t) => {
    const topic = await newTopic()
    const producer = newProducer(t)
    const sent = await producer.transaction((transaction) => transaction.send({ topic, value: 'a' }))
    t.match(sent, { topic, partition: 0, offset: 0 })
    const mistake = new Error('mistake')
    const failing = producer.transaction(async (transaction) => {
      await transaction.send({ topic, value: 'b' })
      throw mistake
    })
    t.equal(await failing.catch((error: unknown) => error), mistake)
    await producer.transaction((transaction) => void transaction.send({ topic, value: 'c' }))
    t.strictSame(await read(topic, 'read_uncommitted'), ['a', 'b', 'c'])
  })

  await t.test('await using aborts what was not committed', async (t) => {
    const topic = await newTopic()
    const producer = newProducer(t)
    {
      await using transaction = producer.transaction()
      await transaction.send({ topic, value: 'a' })
    }
    {
      await using transaction = producer.transaction()
      await transaction.send({ topic, value: 'b' })
      await transaction.commit()
    }
    t.strictSame(await read(topic), ['b'])
  })

  await t.test('a record that cannot be sent aborts its transaction', async (t) => {
    const topic = await newTopic()
    const producer = newProducer(t, undefined, { requestBytesMax: 1000 })
    const transaction = producer.transaction()
    void transaction.send({ topic, value: 'a' })
    void transaction.send({ topic, value: Buffer.alloc(2000) })
    const error = await transaction.commit().catch((error: unknown) => error)
    t.type(error, TransactionAborted)
    t.match(error, { code: 'MESSAGE_TOO_LARGE', retriable: false })
    await t.rejects(transaction.send({ topic, value: 'b' }), InvalidArgument, 'it has ended')
    await producer.transaction((transaction) => transaction.send({ topic, value: 'c' }))
    t.strictSame(await read(topic), ['c'])
  })

  await t.test('a newer producer with the same transactional id takes over', async (t) => {
    const topic = await newTopic()
    const old = newProducer(t, 'contract-fenced')
    const transaction = old.transaction()
    await transaction.send({ topic, value: 'a' })
    const successor = newProducer(t, 'contract-fenced')
    await successor.initTransactions()
    t.ok(await isFenced(transaction.commit()))
    await t.rejects(
      old.transaction((transaction) => transaction.send({ topic, value: 'b' })),
      ProducerFenced,
    )
    await successor.transaction((transaction) => transaction.send({ topic, value: 'c' }))
    t.strictSame(await read(topic), ['c'])
  })

  for (const end of ['commit', 'abort'] as const) {
    await t.test(
      `the ${end} of a fenced producer leaves the transaction of its successor open`,
      async (t) => {
        const topic = await newTopic()
        const transactionalId = `contract-${randomUUID()}`
        const fenced = newProducer(t, transactionalId).transaction()
        await fenced.send({ topic, value: 'a' })
        await newProducer(t, transactionalId).transaction(async (transaction) => {
          await transaction.send({ topic, value: 'b' })
          t.ok(await isFenced(fenced[end]()))
        })
        t.strictSame(await read(topic), ['b'])
      },
    )
  }

  await t.test('a transaction that takes too long is aborted, and its producer goes on', async (t) => {
    const topic = await newTopic()
    const transactionalId = `contract-${randomUUID()}`
    const producer = newProducer(t, transactionalId, { transactionTimeoutMs: 500 })
    const transaction = producer.transaction()
    await transaction.send({ topic, value: 'a' }).catch(() => {})
    // Kafka looks for such transactions every ten seconds.
    while ((await admin.describeTransaction(transactionalId)).state === 'Ongoing') await delay(50)
    const error = await transaction.commit().catch((error: unknown) => error)
    t.type(error, TransactionAborted)
    t.match(error, { retriable: true })
    // An election may take longer than the timeout.
    for (let isCommitted = false; !isCommitted;) {
      try {
        await producer.transaction((transaction) => transaction.send({ topic, value: 'b' }))
        isCommitted = true
      } catch (error) {
        if (!(error instanceof TransactionAborted)) throw error
      }
    }
    t.strictSame(await read(topic), ['b'])
  })

  await t.test('offsets count with the transaction', async (t) => {
    const [source, target] = [await newTopic(), await newTopic()]
    await fill(source, 5)
    const groupId = `contract-${randomUUID()}`
    const producer = newProducer(t)
    const consumer = client.consumer({
      topics: [source],
      groupId,
      from: 'beginning',
      autoCommit: false,
    })
    t.teardown(() => consumer.close({ timeoutMs: 1000 }))
    let count = 0
    for await (const { value } of consumer) {
      count++
      const transaction = producer.transaction()
      void transaction.send({ topic: target, value })
      await transaction.commitOffsets(consumer)
      if (count === 4) {
        await transaction.abort()
        break
      }
      await transaction.commit()
    }
    t.match(await admin.committedOffsets(groupId), whole([{ topic: source, partition: 0, offset: 3 }]))
    t.strictSame(await read(target), ['0/0', '0/1', '0/2'])
    await consumer.close()
    await producer.transaction((transaction) =>
      transaction.commitOffsets({ groupId, offsets: [{ topic: source, partition: 0, offset: 5 }] }),
    )
    t.match(await admin.committedOffsets(groupId), whole([{ topic: source, partition: 0, offset: 5 }]))
  })

  await t.test(
    'transform has an effect once for each record, whoever joins or leaves the group',
    async (t) => {
      const [source, target] = [await newTopic(4), await newTopic(2)]
      for (const partition of [0, 1, 2, 3]) await fill(source, 50, partition)
      const groupId = `contract-${randomUUID()}`
      let count = 0
      const start = (transactionalId: string) => {
        const consumer = client.consumer({
          ...{ topics: [source], groupId, from: 'beginning', autoCommit: false, batchRecordsMax: 10 },
          // Each new coordinator restarts the session of a member whose LeaveGroup was lost, so it has to be short.
          ...{ isolation: 'read_committed', heartbeatIntervalMs: 50, sessionTimeoutMs: 6_000 },
        })
        t.teardown(() => consumer.close({ timeoutMs: 1000 }))
        const producer = newProducer(t, transactionalId)
        const running = producer.transform(consumer, async ({ records }, transaction) => {
          for (const { value } of records) void transaction.send({ topic: target, value })
          if (++count % 3 === 0) await delay(20)
        })
        return { consumer, producer, running }
      }
      const [first, second] = [start(`${groupId}-1`), start(`${groupId}-2`)]
      while (count < 8) await delay(5)
      // Its open transaction, if there is one, is aborted when its successor starts.
      const successor = start(`${groupId}-1`)
      await successor.producer.initTransactions()
      // It learns that it is fenced with its next batch, if there is one left for it.
      const outcome = first.running.catch((error: unknown) => error)
      const hasLeft = outcome.then(() => first.consumer.close())
      while ((await sumOfOffsets(groupId)) < 200) await delay(20)
      await first.consumer.close()
      await hasLeft
      const fenced = await outcome
      t.ok(fenced === undefined || fenced instanceof ProducerFenced)
      for (const { consumer, running } of [second, successor]) {
        await consumer.close()
        await running
      }
      const expected = [0, 1, 2, 3].flatMap((partition) =>
        Array.from({ length: 50 }, (_, i) => `${partition}/${i}`),
      )
      t.strictSame(await read(target), expected.sort())
    },
  )

  await t.test('transform continues with the batch that its function could not process', async (t) => {
    const [source, target] = [await newTopic(), await newTopic()]
    await fill(source, 3)
    const producer = newProducer(t)
    const groupId = `contract-${randomUUID()}`
    const consumer = client.consumer({
      ...{ topics: [source], groupId, from: 'beginning', autoCommit: false },
      batchRecordsMax: 1,
    })
    t.teardown(() => consumer.close({ timeoutMs: 1000 }))
    const seen: string[] = []
    const transform = () =>
      producer.transform(consumer, ({ records }, transaction) => {
        for (const { value } of records) {
          seen.push(String(value))
          void transaction.send({ topic: target, value })
          if (seen.length === 2) throw new Error('mistake')
        }
      })
    await t.rejects(transform(), { message: 'mistake' })
    const running = transform()
    while ((await sumOfOffsets(groupId)) < 3) await delay(5)
    await consumer.close()
    await running
    t.strictSame(seen, ['0/0', '0/1', '0/1', '0/2'])
    t.strictSame(await read(target), ['0/0', '0/1', '0/2'])
  })

  await t.test('transform ends when its consumer is closed in the middle of a batch', async (t) => {
    const [source, target] = [await newTopic(), await newTopic()]
    await fill(source, 3)
    const groupId = `contract-${randomUUID()}`
    const consumer = client.consumer({ topics: [source], groupId, from: 'beginning', autoCommit: false })
    let calls = 0
    await newProducer(t).transform(consumer, async (_, transaction) => {
      if (++calls > 1) throw new Error('the batch is processed again')
      await transaction.send({ topic: target, value: 'aborted' })
      await consumer.close({ timeoutMs: 100 })
    })
    t.strictSame(await read(target), [])
  })

  await t.test('a producer that takes over continues with the batch of the fenced one', async (t) => {
    const [source, target] = [await newTopic(), await newTopic()]
    await fill(source, 3)
    const groupId = `contract-${randomUUID()}`
    const consumer = client.consumer({
      ...{ topics: [source], groupId, from: 'beginning', autoCommit: false },
      ...{ batchRecordsMax: 1, stopAtEnd: true },
    })
    t.teardown(() => consumer.close({ timeoutMs: 1000 }))
    const [first, second] = [newProducer(t, groupId), newProducer(t, groupId)]
    const seen: string[] = []
    const work: Transform = async ({ records }, transaction) => {
      for (const { value } of records) {
        seen.push(String(value))
        void transaction.send({ topic: target, value })
      }
      if (seen.length === 2) await second.initTransactions()
    }
    await t.rejects(first.transform(consumer, work), ProducerFenced)
    await second.transform(consumer, work)
    t.strictSame(seen, ['0/0', '0/1', '0/1', '0/2'])
    t.strictSame(await read(target), ['0/0', '0/1', '0/2'])
  })

  await t.test(
    'transform does not wait for the timeout of a transaction that its predecessor left',
    async (t) => {
      const [source, target] = [await newTopic(), await newTopic()]
      await fill(source, 3)
      const groupId = `contract-${randomUUID()}`
      const predecessor = newProducer(t, groupId, { transactionTimeoutMs: 600_000 }).transaction()
      await predecessor.send({ topic: target, value: 'lost' })
      await predecessor.commitOffsets({ groupId, offsets: [{ topic: source, partition: 0, offset: 2 }] })
      const consumer = client.consumer({
        ...{ topics: [source], groupId, from: 'beginning', autoCommit: false, stopAtEnd: true },
      })
      await newProducer(t, groupId).transform(consumer, ({ records }, transaction) => {
        for (const { value } of records) void transaction.send({ topic: target, value })
      })
      await consumer.close()
      t.strictSame(await read(target), ['0/0', '0/1', '0/2'])
    },
  )
}

/** After an attempt that has lost its connection, a refusal leaves the outcome unknown, and is only the cause. */
async function isFenced(ending: Promise<unknown>): Promise<boolean> {
  try {
    await ending
    return false
  } catch (error) {
    const { cause } = error as { cause?: { code?: string } }
    return error instanceof ProducerFenced || cause?.code === 'PRODUCER_FENCED'
  }
}
