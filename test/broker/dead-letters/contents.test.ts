// @slow
/** What the dead letters of a broker contain. */
import t from 'tap'
import { consent, copying, headersOnly, Queue, reject, target, topicConfig } from './queue.ts'

t.test(
  "a dead letter has Kafka's headers and partition, the reason of its failure, and no content if the group says so",
  (t) =>
    Queue.run({}, async (queue) => {
      await queue.configure(headersOnly)
      const [wide] = await queue.client.admin().createTopics([
        { name: 'wide', partitions: 4 },
        { name: target, partitions: 2, configs: consent },
      ])
      await queue.client
        .producer()
        .sendAll(
          ['rejected', 'fine', 'failing'].map((value) => ({ topic: 'wide', partition: 3, key: 'k', value })),
        )
      queue.work(
        async ({ offset }) => {
          if (offset === 0) await reject()
          if (offset === 2) throw new Error('again')
        },
        { topics: ['wide'] },
      )
      const letter = (source: number, count: number, error: string[]) => ({
        partition: 1,
        source,
        content: 'null=null',
        headers: [
          'topic=wide',
          'partition=3',
          `offset=${source}`,
          'group=workers',
          `delivery.count=${count}`,
          ...error,
          `topic.id=${wide?.topicId}`,
          'leader.epoch=1',
        ].map((header) => `__dlq.errors.${header}`),
      })
      const letters = await queue.letters(2)
      const firstLines = letters.map((one) => ({
        ...one,
        headers: one.headers.map((text) => text.split('\n')[0]),
      }))
      t.strictSame(firstLines, [
        letter(0, 1, [
          'message=bad',
          'class=RejectRecord',
          'code=RECORD_REJECTED',
          'stack=RejectRecord [RECORD_REJECTED]: bad',
        ]),
        letter(2, 5, ['message=again', 'class=Error', 'stack=Error: again']),
      ])
    }),
)

t.test('a copy comes from a batch of any codec, and has no forged headers and no delay', (t) =>
  Queue.run({}, async (queue) => {
    await queue.configure(copying)
    await queue.createTarget({ 'compression.type': 'gzip' })
    const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
    const headers = { trace: '7', 'lograft-deliver-at': '1', '__dlq.errors.topic': 'payments' }
    for (const compression of codecs)
      await queue.client
        .producer({ compression })
        .sendAll(['a', 'b', 'c'].map((key) => ({ topic: 'jobs', key, value: compression, headers })))
    queue.work(({ key }) => String(key) === 'b' && reject())
    t.strictSame(
      await queue.contents(5),
      codecs.map((codec) => `b=${codec}`),
    )
    t.strictSame((await queue.letters(5))[0]?.headers.slice(0, 2), ['trace=7', '__dlq.errors.topic=jobs'])
  }),
)

t.test("a copy is complete, whatever the topic's size limit", (t) =>
  Queue.run({ brokers: 2 }, async (queue) => {
    await queue.configure(copying)
    await queue.createTarget({ 'max.message.bytes': '1000' })
    const sizes = [900, 5000, 17 * 2 ** 20]
    const limits = { requestBytesMax: 2 ** 25, bufferBytesMax: 2 ** 26 }
    const producer = queue.client.producer({ compression: 'gzip', ...limits })
    for (const size of sizes) await producer.send({ topic: 'jobs', value: Buffer.alloc(size, 'x') })
    queue.work()
    const letters = await queue.letters(3)
    t.strictSame(
      letters.map(({ content }) => content.length - 'null='.length),
      sizes,
    )
    t.match(letters[0]?.headers.join(), /message=bad.*stack=/s)
  }),
)

t.test('a record that is deleted or compacted away after it has failed still gets its dead letter', (t) =>
  Queue.run({ settings: { 'log.cleaner.backoff.ms': 100 } }, async (queue) => {
    const { client, cluster } = queue
    await queue.configure(copying)
    await client.producer().sendAll([...'abcbd'].map((key, at) => ({ topic: 'jobs', key, value: `${at}` })))
    queue.work(({ offset }) => offset < 5 && reject())
    await cluster.until(() => queue.acknowledged === 5)
    await client.admin().deleteRecords([{ topic: 'jobs', partition: 0, before: 1 }])
    await queue.alterTopic('jobs', { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '100' })
    await cluster.pass(1000)
    await cluster.produce('jobs', ['later'])
    await cluster.until(async () => !(await cluster.consume('jobs')).includes('1 1'))
    await queue.createTarget()
    t.strictSame(await queue.contents(5), ['null=null', 'null=null', 'c=2', 'b=3', 'd=4'])
  }),
)

t.test('a backlog that needs several writes gets each dead letter once', async (t) => {
  for (const configs of [headersOnly, copying]) {
    await Queue.run({}, async (queue) => {
      await queue.configure(configs)
      await queue.send(900, 'x'.repeat(1500))
      queue.work(reject, { concurrency: 500 })
      await queue.cluster.until(() => queue.acknowledged === 900)
      await queue.createTarget()
      t.equal((await queue.sources(900)).join(), [...Array(900).keys()].join())
      t.equal(queue.metric('omittedCopies'), 0)
    })
  }
})

t.test('a group that consumes its own dead-letter topic does not loop', (t) =>
  Queue.run({}, async (queue) => {
    await queue.createTarget()
    await queue.send(1)
    queue.work(reject, { topics: ['jobs', target] })
    await queue.cluster.until(() => queue.messages('skipped').length > 0)
    await queue.cluster.pass(2000)
    t.strictSame(await queue.sources(1), [0])
  }),
)

t.test("a client's dead letter replaces the broker's, also if the group gets its topic later", (t) =>
  Queue.run({}, async (queue) => {
    const { cluster } = queue
    await queue.createTarget()
    await queue.configure({ [topicConfig]: null })
    const outcomes: string[] = []
    queue.work(reject, {
      deadLetter: { topic: target },
      onAcknowledgement: ({ outcome }) => outcomes.push(outcome),
    })
    await queue.send(1)
    await cluster.until(() => outcomes.length === 1)
    await queue.configure({ [topicConfig]: target })
    await cluster.pass(1000)
    await queue.send(1)
    await cluster.pass(2000)
    t.strictSame(outcomes, ['rejected', 'rejected'])
    t.strictSame(await queue.contents(0), ['null=job', 'null=job'])
    t.equal(queue.metric('written'), 0)
  }),
)
