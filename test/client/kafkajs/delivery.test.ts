// @slow
/** What a program receives and stores, in virtual time. */
import type {
  Consumer,
  ConsumerConfig,
  ConsumerRunConfig,
  EachBatchHandler,
  EachMessageHandler,
  KafkaMessage,
  PartitionAssigner,
  Producer,
} from 'kafkajs'
import t, { type Test } from 'tap'
import { whole } from '../../support/whole.ts'
import { adapter, original } from './libraries.ts'
import { type KafkaStage, simulatedWith } from './simulated-kafka.ts'

type Scenario = (t: Test, stage: KafkaStage) => Promise<void>

const [topic, groupId] = ['jobs', 'workers']
const topics = [
  { name: topic, partitions: 2 },
  { name: 'compacted', configs: { 'cleanup.policy': 'compact' } },
]
const withoutRestart = { retries: 5, restartOnFailure: async () => false }

function test(title: string, scenario: Scenario, libraries = [adapter]): void {
  t.test(title, async (t) => {
    for (const library of libraries)
      await simulatedWith(library, { topics, timeLimit: '3m' }, (stage) => scenario(t, stage))
  })
}

const testBoth = (title: string, scenario: Scenario): void => test(title, scenario, [original, adapter])

async function subscribed({ kafka }: KafkaStage, config: Partial<ConsumerConfig> = {}, fromBeginning = true) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500, heartbeatInterval: 500, ...config })
  await consumer.subscribe({ topic, fromBeginning })
  return consumer
}

/** Calls `run` without awaiting it, and returns the list to which the values are added. */
function collect(consumer: Consumer, config: ConsumerRunConfig = {}): string[] {
  const values: string[] = []
  void consumer.run({ ...config, eachMessage: async ({ message }) => void values.push(`${message.value}`) })
  return values
}

async function committed({ kafka }: KafkaStage, resolveOffsets = false): Promise<string[]> {
  const [found] = await kafka.admin().fetchOffsets({ groupId, topics: [topic], resolveOffsets })
  return found?.partitions.sort((a, b) => a.partition - b.partition).map(({ offset }) => offset) ?? []
}

async function stored({ cluster }: KafkaStage, name = topic): Promise<string[]> {
  return (await cluster.records(name)).map(({ value }) => `${value}`)
}

/** Takes a second for each message, and returns when the consumer no longer runs. */
function slowBatches({ sleep }: KafkaStage, seen: Set<string>): ConsumerRunConfig {
  return {
    async eachBatch(payload) {
      for (const { offset } of payload.batch.messages) {
        if (!payload.isRunning()) return
        await sleep(1_000)
        seen.add(offset)
        payload.resolveOffset(offset)
      }
    },
  }
}

testBoth('an outage under a running handler does not end the consumer', async (t, stage) => {
  await stage.send(20)
  const seen = new Set<string>()
  await (await subscribed(stage, { retry: withoutRestart })).run(slowBatches(stage, seen))
  await stage.until(() => seen.size > 0)
  await stage.outage(14_000)
  await stage.send(1)
  await stage.until(() => seen.has('20'))
  t.equal(seen.size, 21)
})

test('a handler is told of a stop but not of a crash, and the rest of its batch is not committed', async (t, stage) => {
  await stage.send(10)
  const seen = new Set<string>()
  const consumer = await subscribed(stage)
  await consumer.run(slowBatches(stage, seen))
  await stage.until(() => seen.size > 0)
  stage.cluster.faults.failRequests({ api: 'Fetch', error: 'TOPIC_AUTHORIZATION_FAILED' })
  await stage.until(() => seen.size === 5)
  await consumer.stop()
  t.strictSame(await committed(stage), ['6', '-1'])
})

testBoth(
  'a failed subscription takes nothing from the others, and counts once its topic exists',
  async (t, stage) => {
    const consumer = stage.kafka.consumer({ groupId, allowAutoTopicCreation: false })
    await consumer.connect()
    for (const name of ['late', 'missing'])
      t.equal(await consumer.subscribe({ topic: name, fromBeginning: true }).catch(() => 'failed'), 'failed')
    await stage.client.producer({ createTopics: true }).send({ topic: 'late', value: 'v' })
    const values = collect(consumer)
    await stage.until(() => values.length === 1)
  },
)

test("a consumer's calls take effect in their order without await", async (t, stage) => {
  await stage.send(3)
  const consumer = stage.kafka.consumer({ groupId })
  void consumer.connect()
  void consumer.subscribe({ topic: /^job/ })
  void consumer.subscribe({ topic, fromBeginning: true })
  const first = collect(consumer)
  await stage.until(() => first.length === 3)
  consumer.seek({ topic, partition: 0, offset: '-2' })
  void consumer.stop()
  const second = collect(consumer)
  await stage.until(() => second.length === 3)
  void consumer.disconnect()
  void consumer.connect()
  const stopped = collect(consumer)
  void consumer.disconnect()
  void consumer.subscribe({ topic })
  const third = collect(consumer)
  consumer.seek({ topic, partition: 0, offset: '2' })
  await stage.until(() => third.length > 0)
  t.strictSame([first.length, second.length, stopped, third], [3, 3, [], ['2']])
})

test('so do those of a producer and an admin client', async (t, stage) => {
  const [producer, admin] = [stage.kafka.producer({ transactionalId: 'id' }), stage.kafka.admin()]
  const record = (value: string) => ({ topic, messages: [{ partition: 0, value }] })
  await Promise.all(
    ['a', 'b'].flatMap((value) => [producer.connect(), producer.send(record(value)), producer.disconnect()]),
  )
  const transaction = await producer.transaction()
  await Promise.all([transaction.send(record('c')), transaction.commit(), producer.disconnect()])
  t.strictSame(await stored(stage), ['a', 'b', 'c'])
  await Promise.all([
    admin.connect(),
    admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '1' }] }),
    admin.disconnect(),
  ])
  t.strictSame(await committed(stage), ['1', '-1'])
})

test('disconnect ends a connect that would retry for ever', async (t, { kafkaWith, cluster }) => {
  await cluster.brokers[0]?.kill()
  const producer = kafkaWith({ retry: { retries: Infinity } }).producer()
  t.match(
    await Promise.allSettled([producer.connect(), producer.disconnect()]),
    whole([{ status: 'rejected' }, { status: 'fulfilled' }]),
  )
})

testBoth(
  'a seek to -1 skips the backlog only with autoCommit and without fromBeginning',
  async (t, stage) => {
    await stage.send(3)
    const lists: string[][] = []
    for (const fromBeginning of [true, false]) {
      for (const autoCommit of [true, false]) {
        const consumer = await subscribed(stage, { groupId: `${lists.length}` }, fromBeginning)
        lists.push(collect(consumer, { autoCommit }))
        consumer.seek({ topic, partition: 0, offset: '-1' })
      }
    }
    await stage.sleep(5_000)
    t.strictSame(
      lists.map(({ length }) => length),
      [3, 3, 0, 3],
    )
  },
)

test('a seek that its run has missed is repeated only if it skips nothing', async (t, stage) => {
  await stage.send(6, 2)
  await stage.kafka
    .admin()
    .setOffsets({ groupId, topic, partitions: [0, 1].map((partition) => ({ partition, offset: '1' })) })
  const consumer = await subscribed(stage)
  collect(consumer)
  consumer.seek({ topic, partition: 0, offset: '0' })
  consumer.seek({ topic, partition: 1, offset: '2' })
  void consumer.stop()
  const values = collect(consumer)
  await stage.until(() => values.includes('4') && values.includes('5'))
  t.strictSame(values.sort(), ['0', '2', '3', '4', '5'])
})

testBoth('pausing a partition replaces the pause of its topic', async (t, stage) => {
  await stage.send(2, 2)
  const consumer = await subscribed(stage)
  const values = collect(consumer)
  consumer.pause([{ topic }])
  consumer.pause([{ topic, partitions: [0] }])
  await stage.sleep(5_000)
  t.strictSame(values, ['1'])
})

testBoth('resetOffsets clears the offsets of a group', async (t, stage) => {
  await stage.send(3)
  t.strictSame(await committed(stage, true), ['3', '0'])
  await stage.kafka.admin().resetOffsets({ groupId, topic, earliest: false })
  t.strictSame(await committed(stage), ['-1', '-1'])
})

testBoth('the -2 that kafkajs has stored resolves to the beginning', async (t, stage) => {
  await stage.send(3)
  await stage.kafkaWith({}, original).admin().resetOffsets({ groupId, topic, earliest: true })
  t.strictSame(await committed(stage, true), ['0', '0'])
})

testBoth(
  'a handler that has outlasted a rebalance cannot commit, even if its partition has returned',
  async (t, stage) => {
    await stage.send(6, 2)
    const config = { sessionTimeout: 6_000, rebalanceTimeout: 6_000 }
    const [slow, fast] = [await subscribed(stage, config), await subscribed(stage, config)]
    const outcomes: string[] = []
    await slow.run({
      autoCommit: false,
      partitionsConsumedConcurrently: 2,
      async eachMessage({ partition }) {
        await stage.sleep(20_000)
        const [{ status }] = await Promise.allSettled([
          slow.commitOffsets([{ topic, partition, offset: '1' }]),
        ])
        outcomes.push(status)
      },
    })
    await stage.sleep(1_000)
    const values = collect(fast)
    await stage.until(() => values.length >= 3)
    await fast.disconnect()
    await stage.until(() => outcomes.length === 2)
    t.strictSame(outcomes, ['rejected', 'rejected'])
  },
)

test('a commit leaves out the partitions that have moved', async (t, stage) => {
  const [first, second] = [await subscribed(stage), await subscribed(stage)]
  await first.run({})
  await second.run({})
  await stage.sleep(1_000)
  await first.commitOffsets([0, 1].map((partition) => ({ topic, partition, offset: '0' })))
  t.strictSame((await committed(stage)).sort(), ['-1', '0'])
})

for (const method of ['assign', 'protocol'] as const) {
  testBoth(`an error of an assigner's ${method} is retried without a crash`, async (t, stage) => {
    let failures = 0
    const assigner: PartitionAssigner = (args) => {
      const inner = stage.library.PartitionAssigners.roundRobin(args)
      return {
        ...inner,
        [method](argument: never) {
          if (failures-- > 0) throw new Error('busy')
          return inner[method](argument)
        },
      }
    }
    const values = collect(await subscribed(stage, { partitionAssigners: [assigner], retry: withoutRestart }))
    await stage.sleep(2_000)
    failures = 1
    stage.cluster.faults.forceRebalance({ group: groupId })
    await stage.until(() => failures <= 0)
    await stage.send(1)
    await stage.until(() => values.length > 0)
    t.equal(values[0], '0')
  })
}

test('numeric options may be NaN, null, fractions or strings', async (t, stage) => {
  for (const [i, value] of [Number.NaN, null, 20_000 / 3, '7000'].entries()) {
    const all = (names: string) => Object.fromEntries(names.split(' ').map((name) => [name, value]))
    const kafka = stage.kafkaWith({
      ...all('connectionTimeout authenticationTimeout requestTimeout'),
      retry: all('retries maxRetryTime multiplier'),
    })
    const producer = kafka.producer({
      transactionalId: 'id',
      ...all('transactionTimeout maxInFlightRequests metadataMaxAge'),
    })
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ partition: 0, value: `${i}` }], ...all('timeout') })
    await transaction.commit()
    const consumer = await subscribed(
      { ...stage, kafka },
      all('rebalanceTimeout heartbeatInterval minBytes maxBytes maxBytesPerPartition maxWaitTimeInMs'),
    )
    const values = collect(consumer)
    await stage.until(() => values.length > 0)
    await consumer.disconnect()
    t.strictSame(values, [`${i}`])
  }
})

testBoth('an invalid message fails only its own send', async (t, stage) => {
  for (const idempotent of [false, true]) {
    const producer = stage.kafka.producer({ idempotent })
    await producer.connect()
    await Promise.allSettled(
      [['a'], ['b', null], ['c', 'd'], [null], ['e']].map((keys) =>
        producer.send({ topic: 'compacted', messages: keys.map((key) => ({ key, value: `${key}` })) }),
      ),
    )
  }
  t.equal((await stored(stage, 'compacted')).join(''), 'acdeacde')
})

testBoth('a message without a valid partition does not hold back the rest of its send', async (t, stage) => {
  const producer = stage.kafka.producer()
  await producer.connect()
  await Promise.allSettled([
    producer.send({ topic, messages: [-1, 7, 0].map((partition) => ({ partition, value: `${partition}` })) }),
  ])
  await producer.disconnect()
  t.strictSame(await stored(stage), ['0'])
})

testBoth('a Kafka and a batch work behind a Proxy', async (t, stage) => {
  await stage.send(1)
  const kafka = new Proxy(stage.kafka, {})
  t.equal(kafka.logger(), stage.kafka.logger())
  await Promise.all([kafka.producer().connect(), kafka.admin().connect()])
  const offsets: string[] = []
  const consumer = await subscribed({ ...stage, kafka })
  await consumer.run({ eachBatch: async ({ batch }) => void offsets.push(new Proxy(batch, {}).lastOffset()) })
  await stage.until(() => offsets.length > 0)
  t.strictSame(offsets, ['0'])
})

for (const interruption of ['crash', 'rebalance'] as const) {
  test(`a backward seek that is not committed yet outlasts a ${interruption}`, async (t, stage) => {
    await stage.send(4)
    await committed(stage, true)
    const consumer = await subscribed(stage, { retry: { retries: 0 } })
    const offsets: string[] = []
    await consumer.run({
      autoCommit: false,
      async eachMessage({ message }) {
        if (offsets.push(message.offset) !== 2) return
        if (interruption === 'crash') throw new Error('busy')
        stage.cluster.faults.forceRebalance({ group: groupId })
        await stage.sleep(2_000)
      },
    })
    consumer.seek({ topic, partition: 0, offset: '0' })
    await stage.sleep(10_000)
    t.equal(offsets.join(''), interruption === 'crash' ? '01123' : '0123')
  })
}

testBoth(
  'after a backward seek, a message that always fails does not block the partition',
  async (t, stage) => {
    await stage.send(2)
    await committed(stage, true)
    const consumer = await subscribed(stage, { retry: { retries: 0 } })
    const offsets = new Set<string>()
    await consumer.run({
      autoCommit: false,
      async eachMessage({ message }) {
        offsets.add(message.offset)
        if (message.offset === '0') throw new Error('unreadable')
      },
    })
    consumer.seek({ topic, partition: 0, offset: '0' })
    await stage.send(1)
    await stage.until(() => offsets.has('2'))
    t.strictSame([...offsets], ['0', '2'])
  },
)

testBoth('a commit after a backward seek decides where a restart begins', async (t, stage) => {
  await stage.send(3)
  await committed(stage, true)
  const consumer = await subscribed(stage, { retry: { retries: 0 } })
  const offsets: string[] = []
  await consumer.run({
    autoCommit: false,
    async eachMessage({ message }) {
      if (offsets.push(message.offset) > 1) return
      await consumer.commitOffsets([{ topic, partition: 0, offset: '2' }])
      throw new Error('unreadable')
    },
  })
  consumer.seek({ topic, partition: 0, offset: '0' })
  await stage.until(() => offsets.includes('2'))
  t.strictSame(offsets, ['0', '2'])
})

const asText = (partition: number) => `${partition}` as unknown as number

testBoth('a partition that is given as a string is neither paused nor skipped', async (t, stage) => {
  await stage.send(4, 2)
  const consumer = await subscribed(stage)
  const values = collect(consumer)
  consumer.pause([{ topic, partitions: [asText(0)] }])
  consumer.seek({ topic, partition: asText(1), offset: '1' })
  await stage.sleep(5_000)
  t.strictSame(values.sort(), ['0', '1', '2', '3'])
})

test('a partition that is given as a string can be resumed and rewound', async (t, stage) => {
  await stage.send(3)
  const consumer = await subscribed(stage)
  const values = collect(consumer)
  await stage.until(() => values.length === 3)
  consumer.pause([{ topic }])
  consumer.seek({ topic, partition: asText(0), offset: '1' })
  consumer.resume([{ topic, partitions: [asText(0)] }])
  await stage.sleep(2_000)
  t.equal(values.join(''), '01212')
})

testBoth('setOffsets leaves out partitions that do not exist', async (t, stage) => {
  const partitions = [0, 1, 2].map((partition) => ({ partition, offset: partition === 0 ? '0' : '-2' }))
  await stage.kafka.admin().setOffsets({ groupId, topic, partitions })
  t.strictSame(await committed(stage, true), ['0', '0'])
})

testBoth('the number 0 as a timestamp stands for the present time', async (t, stage) => {
  const producer = stage.kafka.producer()
  await producer.connect()
  const before = Date.now()
  for (const timestamp of [0, '0', '-1'] as string[])
    await producer.send({ topic, messages: [{ partition: 0, value: 'v', timestamp }] })
  t.strictSame(
    (await stage.cluster.records(topic)).map(({ timestamp }) => (timestamp >= before ? 'now' : timestamp)),
    ['now', 0, -1],
  )
})

const recordOf = (value: string) => ({ topic, messages: [{ partition: 0, value }] })

async function transactional({ kafka }: KafkaStage): Promise<Producer> {
  const producer = kafka.producer({ transactionalId: 'id' })
  await producer.connect()
  return producer
}

testBoth('a transaction is inactive from the call of commit on', async (t, stage) => {
  const transaction = await (await transactional(stage)).transaction()
  await transaction.send(recordOf('a'))
  const calls = Promise.allSettled([
    transaction.commit(),
    transaction.send(recordOf('b')),
    transaction.abort(),
  ])
  t.equal(transaction.isActive(), false)
  t.match(await calls, whole([{ status: 'fulfilled' }, { status: 'rejected' }, { status: 'rejected' }]))
  t.strictSame(await stored(stage), ['a'])
})

testBoth('a transaction can follow an empty one whose end is not awaited', async (t, stage) => {
  const producer = await transactional(stage)
  void (await producer.transaction()).abort()
  const transaction = await producer.transaction()
  await transaction.send(recordOf('a'))
  await transaction.commit()
  t.strictSame(await stored(stage), ['a'])
})

testBoth('a transaction is inactive after a rejected abort', async (t, stage) => {
  const transaction = await (await transactional(stage)).transaction()
  await transaction.send(recordOf('a'))
  await (await transactional(stage)).transaction()
  t.match(await Promise.allSettled([transaction.abort()]), whole([{ status: 'rejected' }]))
  t.equal(transaction.isActive(), false)
})

test('a refusal after a lost response is reported as a timeout, and the producer continues', async (t, stage) => {
  const producer = await transactional(stage)
  const { faults } = stage.cluster
  const expectUnknown = async (api: 'Produce' | 'EndTxn', call: () => Promise<unknown>): Promise<void> => {
    const lost = faults.dropResponses({ api, times: 1 })
    const outcome = call().catch((error: unknown) => error)
    await stage.until(() => lost.fired > 0)
    faults.failRequests({ api, error: 'CLUSTER_AUTHORIZATION_FAILED', times: 1 })
    t.match(await outcome, {
      name: 'KafkaJSNumberOfRetriesExceeded',
      message: /the outcome is unknown/,
      cause: { name: 'KafkaJSRequestTimeoutError' },
    })
  }
  await expectUnknown('Produce', () => producer.send(recordOf('a')))
  const first = await producer.transaction()
  await first.send(recordOf('b'))
  await expectUnknown('EndTxn', () => first.commit())
  t.equal(first.isActive(), false)
  const second = await producer.transaction()
  await second.send(recordOf('c'))
  t.match(await Promise.allSettled([first.abort()]), whole([{ status: 'rejected' }]))
  await second.commit()
  t.strictSame(await stored(stage), ['a', 'b', 'c'])
})

test('a transaction that disconnect has aborted cannot be committed', async (t, stage) => {
  const producer = await transactional(stage)
  const transaction = await producer.transaction()
  await transaction.send(recordOf('a'))
  await producer.disconnect()
  await producer.connect()
  t.equal(transaction.isActive(), false)
  t.match(await Promise.allSettled([transaction.commit()]), whole([{ status: 'rejected' }]))
})

testBoth('a message for a partition that does not exist leaves its transaction intact', async (t, stage) => {
  const transaction = await (await transactional(stage)).transaction()
  const messages = [7, 0].map((partition) => ({ partition, value: `${partition}` }))
  await Promise.allSettled([transaction.send({ topic, messages })])
  await transaction.commit()
  t.strictSame(await stored(stage), ['0'])
})

testBoth(
  'the retries of the Kafka instance apply to an outage, even if a client has fewer',
  async (t, stage) => {
    const kafka = stage.kafkaWith({ retry: { retries: 9 } })
    const producer = kafka.producer({ retry: { retries: 2 } })
    await producer.connect()
    await producer.send(recordOf('a'))
    const outage = stage.outage(20_000)
    await stage.sleep(100)
    await Promise.all([outage, producer.send(recordOf('b')), kafka.consumer({ groupId }).connect()])
    t.strictSame(await stored(stage), ['a', 'b'])
  },
)

for (const handler of ['eachMessage', 'eachBatch'] as const) {
  testBoth(`${handler} gets the bytes of the log again after it has changed them`, async (t, stage) => {
    const producer = stage.kafka.producer()
    await producer.connect()
    const messages = ['ab', 'cd'].map((text) => ({ partition: 0, key: text, value: text, headers: { text } }))
    await producer.send({ topic, messages })
    const seen: string[] = []
    const wipe = ({ key, value, headers }: KafkaMessage): void => {
      const parts = [key, value, headers?.text] as Buffer[]
      seen.push(parts.join(' '))
      for (const part of parts) part.fill('x')
    }
    const eachMessage: EachMessageHandler = async ({ message }) => {
      wipe(message)
      if (seen.length === 2) throw new Error('once')
    }
    const eachBatch: EachBatchHandler = async ({ batch, resolveOffset }) => {
      batch.messages.forEach(wipe)
      resolveOffset(batch.firstOffset() ?? '')
    }
    await (await subscribed(stage)).run(
      handler === 'eachBatch' ? { eachBatch, eachBatchAutoResolve: false } : { eachMessage },
    )
    await stage.until(() => seen.length === 3)
    t.strictSame(seen, ['ab ab ab', 'cd cd cd', 'cd cd cd'])
  })
}

testBoth('a heartbeat function of an earlier batch works after a rebalance', async (t, stage) => {
  const consumer = await subscribed(stage)
  let joins = 0
  consumer.on(consumer.events.GROUP_JOIN, () => joins++)
  let kept: (() => Promise<void>) | undefined
  const outcomes: string[] = []
  await consumer.run({
    async eachMessage({ heartbeat }) {
      kept ??= heartbeat
      outcomes.push(await kept().then(() => 'ok', String))
    },
  })
  await stage.send(1)
  await stage.until(() => outcomes.length === 1)
  const other = await subscribed(stage)
  collect(other)
  await stage.until(() => joins === 2)
  await other.disconnect()
  await stage.until(() => joins === 3)
  await stage.send(1)
  await stage.until(() => outcomes.length === 2)
  t.strictSame(outcomes, ['ok', 'ok'])
})

test('sendOffsets without an argument names what it needs', async (t, { kafka }) => {
  const transaction = await kafka.producer({ transactionalId: 'id' }).transaction()
  await t.rejects(transaction.sendOffsets(undefined as never), {
    name: 'KafkaJSNonRetriableError',
    message: /needs consumerGroupId and topics/,
  })
})
