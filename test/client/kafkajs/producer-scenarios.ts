/** Producers, partitioners, codecs and transactions. */
import { randomBytes } from 'node:crypto'
import type { RecordMetadata } from 'kafkajs'
import { until } from '../../support/until.ts'
import type { Scenarios } from './comparison.ts'
import { adapter } from './libraries.ts'

/** kafkajs has no Snappy of its own. */
const snappy = adapter.CompressionCodecs[adapter.CompressionTypes.Snappy]()

const sorted = (results: RecordMetadata[]) =>
  results.sort((a, b) => a.topicName.localeCompare(b.topicName) || a.partition - b.partition)
const valuesOf = (messages: { value: Buffer | null }[]) => messages.map(({ value }) => value)
const one = (value: string) => [{ value }]

export const producerScenarios: Scenarios = {
  async 'the fields of a message'(run) {
    const topic = await run.topic()
    const producer = await run.producer()
    const messages = [
      {
        key: 'ключ',
        value: 'значение',
        timestamp: '1700000000000',
        headers: { one: 'a', many: ['b', Buffer.from('c')], empty: '' },
      },
      { key: Buffer.from([0, 255]), value: null, timestamp: '1700000000005' },
      { key: '', value: '', timestamp: '1700000000001' },
    ]
    await run.outcome('send', () => producer.send({ topic, messages }))
    const read = await run.read(3)
    // kafkajs writes 0 as the sequence number of a producer without an id.
    run.note(
      'read',
      read.map((message) => ({
        ...message,
        batchContext: { ...Reflect.get(message, 'batchContext'), firstSequence: 0 },
      })),
    )
  },

  async 'results, acks and several topics'(run) {
    const [topic, other] = [await run.topic(3), await run.topic(1, '-other')]
    const producer = await run.producer()
    const messages = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((key) => ({ key, value: key }))
    for (const acks of [-1, 1])
      await run.outcome(`acks ${acks}`, async () =>
        sorted(await producer.send({ topic, messages, acks, timeout: 9_000 })),
      )
    const topicMessages = [
      { topic: other, messages },
      { topic, messages },
      { topic: other, messages: one('again') },
    ]
    await run.outcome('sendBatch', async () => sorted(await producer.sendBatch({ topicMessages })))
    await run.outcome('acks 0', () => producer.send({ topic, messages, acks: 0 }))
    await run.outcome('no messages', () => producer.send({ topic, messages: [] }))
    await run.outcome('no topics', () => producer.sendBatch({}))
    run.note('stored', (await run.read(28)).length)
  },

  async 'sends that fail'(run) {
    const topic = await run.topic()
    const producer = run.track(
      'Producer',
      run.kafka.producer({ allowAutoTopicCreation: false, retry: { retries: 1 } }),
    )
    await run.outcome('before connect', () => producer.send({ topic, messages: one('v') }))
    await producer.connect()
    await run.outcome('no topic', () => producer.send({ messages: one('v') } as never))
    await run.outcome('no messages', () => producer.send({ topic } as never))
    await run.outcome('no value', () =>
      producer.send({ topic, messages: [{ value: 'v' }, { key: 'k' } as never] }),
    )
    await run.outcome('missing topic', () => producer.send({ topic: `${topic}-missing`, messages: one('v') }))
    await run.outcome('invalid topic', () => producer.send({ topic: `${topic}?`, messages: one('v') }))
    await run.outcome('too large', () =>
      producer.send({ topic, messages: [{ value: randomBytes(1_500_000) }] }),
    )
    await run.outcome('afterwards', () => producer.send({ topic, messages: one('v') }))
    await producer.disconnect()
    await run.outcome('after disconnect', () => producer.send({ topic, messages: one('v') }))
    // kafkajs may take the end of its previous socket for that of the new one.
    await until('a new connection', () =>
      producer.connect().then(
        () => true,
        () => false,
      ),
    )
    await run.outcome('after reconnect', () => producer.send({ topic, messages: one('v') }))
  },

  async 'a topic is created by the first send'(run) {
    const producer = await run.producer()
    await run.outcome('send', () => producer.send({ topic: run.name, messages: one('v') }))
  },

  async 'a custom partitioner, and messages without a key'(run) {
    const topic = await run.topic(3)
    const custom = await run.producer({
      createPartitioner: () => (args) => {
        run.note('arguments', {
          ...args,
          partitionMetadata: args.partitionMetadata.toSorted((a, b) => a.partitionId - b.partitionId),
        })
        return 2
      },
    })
    await run.outcome('custom', () =>
      custom.send({ topic, messages: [{ key: 'k', value: 'v', partition: 1 }] }),
    )
    const producer = await run.producer()
    await run.outcome('in turn', async () =>
      sorted(await producer.send({ topic, messages: [...one('a'), ...one('b'), ...one('c')] })),
    )
  },

  async 'gzip, and a codec of the application'(run) {
    const { CompressionCodecs, CompressionTypes } = run.library
    const topic = await run.topic()
    const producer = await run.producer()
    const before = CompressionCodecs[CompressionTypes.Snappy]
    const calls = new Set<string>()
    CompressionCodecs[CompressionTypes.Snappy] = () => ({
      compress: (encoder: { buffer: Buffer }) => calls.add('compress') && snappy.compress(encoder),
      decompress: (buffer: Buffer) => calls.add('decompress') && snappy.decompress(buffer),
    })
    try {
      for (const compression of [CompressionTypes.GZIP, CompressionTypes.Snappy, CompressionTypes.None])
        await run.outcome('send', () =>
          producer.send({ topic, compression, messages: one(`codec ${compression}`.repeat(9)) }),
        )
      run.note('read', valuesOf(await run.read(3)))
      run.note('calls', [...calls])
    } finally {
      CompressionCodecs[CompressionTypes.Snappy] = before
    }
  },

  async 'an idempotent producer'(run) {
    const topic = await run.topic()
    await run.outcome('without retries', () =>
      run.kafka.producer({ idempotent: true, retry: { retries: 0 } }),
    )
    const producer = await run.producer({ idempotent: true })
    run.note('isIdempotent', [
      producer.isIdempotent(),
      (await run.producer({ idempotent: false })).isIdempotent(),
    ])
    await run.outcome('acks 1', () => producer.send({ topic, acks: 1, messages: one('v') }))
    await run.outcome('send', () => producer.send({ topic, messages: one('v') }))
    await run.outcome('transaction', () => producer.transaction())
  },

  async transactions(run) {
    const topic = await run.topic()
    const producer = await run.producer({
      transactionalId: run.name,
      idempotent: true,
      maxInFlightRequests: 1,
    })
    const begin = async () => run.track('Transaction', await producer.transaction())
    const first = await begin()
    await run.outcome('a second at the same time', begin)
    await run.outcome('send', () => first.send({ topic, messages: one('committed'), compression: 1 }))
    await run.outcome('sendOffsets', () =>
      first.sendOffsets({
        consumerGroupId: run.name,
        topics: [{ topic, partitions: [{ partition: 0, offset: '1' }] }],
      }),
    )
    run.note('before commit', [first.isActive(), await run.admin.fetchTopicOffsets(topic)])
    await run.outcome('commit', () => first.commit())
    run.note('after commit', first.isActive())
    await run.outcome('send after commit', () => first.send({ topic, messages: one('late') }))
    await run.outcome('abort after commit', () => first.abort())
    const second = await begin()
    await run.outcome('sendBatch', () =>
      second.sendBatch({ topicMessages: [{ topic, messages: one('aborted') }] }),
    )
    await run.outcome('abort', () => second.abort())
    await run.outcome('an empty one', async () => (await begin()).commit())
    await producer.send({ topic, messages: one('outside') })
    run.note('read committed', valuesOf(await run.read(2)))
    run.note('read uncommitted', valuesOf(await run.read(3, { readUncommitted: true })))
    await until('the offset', async () => (await run.committed())[0] === '1')
  },

  async 'a fenced producer'(run) {
    const topic = await run.topic()
    const older = await (await run.producer({ transactionalId: run.name })).transaction()
    await older.send({ topic, messages: one('older') })
    const newer = await (await run.producer({ transactionalId: run.name })).transaction()
    await run.outcome('commit', () => older.commit())
    await newer.send({ topic, messages: one('newer') })
    await newer.commit()
    run.note('read', valuesOf(await run.read(1)))
  },
}
