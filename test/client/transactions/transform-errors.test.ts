// @slow
/** The errors that `transform` reports at once, or nearly so. transform-retries.test.ts has the others. */
import t from 'tap'
import { KafkaError, NotKafka, TransactionAborted } from '../../../client/base/errors.ts'
import type { Transaction } from '../../../client/client.ts'
import { failure } from '../failure.ts'
import { simulated } from '../simulated.ts'

t.test('an error that no retry can cure ends the first attempt', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'message.timestamp.after.max.ms': '3600000' }
  await simulated({ topics: ['jobs', { name: 'bills', configs }] }, async ({ client, send }) => {
    await send(1)
    const good = { topic: 'bills', key: 'k', value: 'v' }
    const sending = (mistake: object) => (transaction: Transaction) =>
      transaction.sendAll([good, { ...good, ...mistake }])
    const offsets = [{ topic: 'jobs', partition: 0, offset: 0, metadata: 'x'.repeat(5000) }]
    const mistakes: [string, (transaction: Transaction) => Promise<unknown>][] = [
      ['INVALID_RECORD', sending({ key: null })],
      ['INVALID_TIMESTAMP', sending({ timestamp: Date.now() * 1000 })],
      ['INVALID_TOPIC_EXCEPTION', sending({ topic: 'bills eu' })],
      ['INVALID_TOPIC_EXCEPTION', sending({ topic: '__consumer_offsets' })],
      [
        'OFFSET_METADATA_TOO_LARGE',
        (transaction) => transaction.commitOffsets({ groupId: 'other', offsets }),
      ],
    ]
    const consumer = client.consumer({ topics: ['jobs'], groupId: 'g', from: 'beginning', autoCommit: false })
    const producer = client.producer({ transactionalId: 'id' })
    for (const [code, mistake] of mistakes) {
      let attempts = 0
      const transformed = producer.transform(consumer, (_, transaction) => {
        if (++attempts > 1) throw new Error(`${code} is retried`)
        void mistake(transaction)
      })
      t.match(await failure(transformed), { code, retriable: false })
    }
  })
})

t.test('a garbled response is retried, although it has the code of an invalid request', async (t) => {
  const cause = new NotKafka('proxy:9092', 'it sent a response without a request')
  t.match(new TransactionAborted(cause), { code: 'INVALID_REQUEST', retriable: true })
})

t.test('a partitioner may fail briefly, and for longer only with a retriable error', async (t) => {
  await simulated({ topics: ['jobs', 'bills'] }, async ({ client, cluster, send }) => {
    await send(1)
    const transform = (groupId: string, error: Error, times: number) => {
      let calls = 0
      const partitioner = () => {
        if (calls++ < times) throw error
        return null
      }
      const consumer = client.consumer({
        topics: ['jobs'],
        groupId,
        from: 'beginning',
        autoCommit: false,
        stopAtEnd: true,
      })
      return client
        .producer({ transactionalId: groupId, partitioner })
        .transform(consumer, (_, transaction) => void transaction.send({ topic: 'bills', value: groupId }))
    }
    const error = new Error('the tenant has no partition')
    await transform('brief', error, 2)
    t.match(await failure(transform('lasting', error, 3)), {
      name: 'TransactionAborted',
      code: 'UNKNOWN_SERVER_ERROR',
      retriable: false,
      advice: /retriable: true/,
    })
    await transform('retriable', new KafkaError('UNKNOWN_SERVER_ERROR', 'loading', { retriable: true }), 8)
    t.strictSame(
      (await cluster.records('bills')).map(({ value }) => `${value}`),
      ['brief', 'retriable'],
    )
  })
})
