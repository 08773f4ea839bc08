// @slow simulates an outage of five minutes
/** What `transform` changes after a failure, and when it gives up. */
import t from 'tap'
import type { ConsumerOptions } from '../../../client/client.ts'
import { failure } from '../failure.ts'
import { type Stage, simulated } from '../simulated.ts'

const options = { topics: [{ name: 'jobs', partitions: 2 }, 'results'], timeLimit: '20m' }

const consumerOf = ({ client }: Stage, more: Partial<ConsumerOptions> = {}) =>
  client.consumer({
    topics: ['jobs'],
    groupId: 'g',
    from: 'beginning',
    autoCommit: false,
    stopAtEnd: true,
    ...more,
  })

async function results({ cluster }: Stage): Promise<string[]> {
  return (await cluster.records('results', { isolation: 'read_committed' })).map(({ value }) => `${value}`)
}

const limits = {
  transactionTimeoutMs: { producer: { transactionTimeoutMs: 2_000 }, consumer: {} },
  maxPollIntervalMs: { producer: {}, consumer: { maxPollIntervalMs: 2_000, heartbeatIntervalMs: 200 } },
}

for (const [name, limit] of Object.entries(limits)) {
  t.test(`a batch that outlasts ${name} shrinks, even beside a fast partition`, async (t) => {
    await simulated(options, async (stage) => {
      await stage.send(200, 2)
      const producer = stage.client.producer({ transactionalId: 'id', ...limit.producer })
      await producer.transform(
        consumerOf(stage, limit.consumer),
        async ({ partition, records }, transaction) => {
          for (const { value } of records) {
            void transaction.send({ topic: 'results', value })
            if (partition === 0) await stage.sleep(150)
          }
        },
      )
      const stored = await results(stage)
      t.strictSame([stored.length, new Set(stored).size], [200, 200])
      t.match(stage.logged.join('\n'), /with fewer records, because it took more than 2000 ms/)
    })
  })
}

t.test('a single record that is always too slow ends the call with the cause', async (t) => {
  await simulated(options, async (stage) => {
    await stage.send(1)
    let attempts = 0
    const producer = stage.client.producer({ transactionalId: 'id', transactionTimeoutMs: 1_000 })
    const transformed = producer.transform(consumerOf(stage), async (_, transaction) => {
      attempts++
      await transaction.send({ topic: 'results', value: 'v' })
      await stage.sleep(30_000)
    })
    t.match(await failure(transformed), {
      retriable: false,
      message: /offset 0 of jobs-0 .* more than 1000 ms/,
    })
    t.equal(attempts, 5)
  })
})

t.test('a record that is too slow for a minute only delays it', async (t) => {
  await simulated(options, async (stage) => {
    await stage.send(1)
    const recoveredAt = Date.now() + 60_000
    const producer = stage.client.producer({ transactionalId: 'id', transactionTimeoutMs: 1_000 })
    await producer.transform(consumerOf(stage), async (_, transaction) => {
      await transaction.send({ topic: 'results', value: 'v' })
      if (Date.now() < recoveredAt) await stage.sleep(8_000)
    })
    t.strictSame(await results(stage), ['v'])
  })
})

t.test('a missing output partition only delays it, with a warning', async (t) => {
  await simulated(options, async (stage) => {
    await stage.send(1)
    const transformed = stage.client
      .producer({ transactionalId: 'id' })
      .transform(
        consumerOf(stage),
        (_, transaction) => void transaction.send({ topic: 'results', partition: 9, value: 'v' }),
      )
    await Promise.all([
      transformed,
      stage.sleep(130_000).then(() => stage.client.admin().createPartitions('results', 10)),
    ])
    t.strictSame(await results(stage), ['v'])
    t.match(stage.logged.join('\n'), /transform retries a batch: .*results-9/)
  })
})

t.test('a missing output topic only delays it, with a warning', async (t) => {
  await simulated(options, async (stage) => {
    await stage.send(2)
    const transformed = stage.client
      .producer({ transactionalId: 'id', createTopics: false })
      .transform(consumerOf(stage), ({ records }, transaction) => {
        for (const { value } of records) void transaction.send({ topic: 'late', value })
      })
    const created = stage.sleep(120_000).then(() => stage.client.admin().createTopics([{ name: 'late' }]))
    await Promise.all([transformed, created])
    t.equal((await stage.cluster.records('late', { isolation: 'read_committed' })).length, 2)
    t.match(stage.logged.join('\n'), /transform retries a batch: .*topic late/)
  })
})

t.test('a long outage at the commit only delays it, and the retry has the bytes of the log', async (t) => {
  await simulated(options, async (stage) => {
    await stage.send(3)
    const [broker] = stage.cluster.brokers
    let outage: Promise<unknown> | undefined
    const producer = stage.client.producer({ transactionalId: 'id' })
    await producer.transform(consumerOf(stage), async ({ records }, transaction) => {
      await transaction.sendAll(records.map(({ value }) => ({ topic: 'results', value })))
      for (const { value } of records) value?.fill('x')
      if (outage !== undefined) return
      await broker?.kill()
      outage = stage.sleep(300_000).then(() => broker?.restart())
    })
    t.strictSame(await results(stage), ['0', '1', '2'])
  })
})

t.test('a retry of an aborted batch has the bytes of the log', async (t) => {
  await simulated(options, async (stage) => {
    await stage.send(2)
    stage.cluster.faults.failRequests({ api: 'Produce', error: 'TRANSACTION_ABORTABLE', times: 1 })
    await stage.client
      .producer({ transactionalId: 'id' })
      .transform(consumerOf(stage), ({ records }, transaction) => {
        for (const { value } of records) {
          void transaction.send({ topic: 'results', value })
          value?.fill('x')
        }
      })
    t.strictSame(await results(stage), ['0', '1'])
  })
})
