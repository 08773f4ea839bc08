// @slow waits for groups in real time
import { connect, type Socket } from 'node:net'
import type { ConsumerRunConfig } from 'kafkajs'
import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { nextEvent } from './comparison.ts'
import { adapter, quickConsumer } from './libraries.ts'

const cluster = await startCluster({ settings: { 'group.min.session.timeout.ms': 100 } })
const warnings: string[] = []
const kafka = new adapter.Kafka({
  ...cluster.clientConfig('kafkajs'),
  logLevel: adapter.logLevel.WARN,
  logCreator:
    () =>
    ({ log }) =>
      warnings.push(log.message),
  connectionTimeout: 10_000,
})
const [admin, producer] = [kafka.admin(), kafka.producer()]
const clients: { disconnect(): Promise<void> }[] = [admin, producer]
await producer.connect()
t.teardown(async () => {
  await Promise.all(clients.map((client) => client.disconnect()))
  await cluster.stop()
})

async function create(topic: string, numPartitions: number, values: string[]): Promise<string> {
  await admin.createTopics({ topics: [{ topic, numPartitions }] })
  await producer.send({ topic, messages: values.map((value) => ({ partition: 0, value })) })
  return topic
}

/** The group has the name of its topic. */
async function consume(topic: string, config: ConsumerRunConfig, fromBeginning = true) {
  const consumer = kafka.consumer({ groupId: topic, ...quickConsumer })
  clients.push(consumer)
  await consumer.subscribe({ topic, fromBeginning })
  await consumer.run(config)
  return consumer
}

async function committed(topic: string): Promise<string | undefined> {
  const [found] = await admin.fetchOffsets({ groupId: topic, topics: [topic] })
  return found?.partitions.find(({ partition }) => partition === 0)?.offset
}

t.test('blank values of acks do not turn acknowledgements off', async (t) => {
  const topic = await create('acks', 1, [])
  const sendWith = (acks: unknown) =>
    producer.send({ topic, acks: acks as number, messages: [{ value: 'v' }] })
  for (const acks of ['', ' ', false, 'all']) await t.rejects(sendWith(acks), /Invalid acks/)
  for (const acks of [null, '1']) t.match(await sendWith(acks), whole([{ errorCode: 0 }]))
})

t.test('a blank offset or partition is not 0', async (t) => {
  const topic = await create('blank', 1, [])
  const set = (partition: unknown, offset: string) =>
    admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: partition as number, offset }] })
  await t.rejects(set(0, ''), /Invalid offset/)
  await t.rejects(set(null, '0'), /Invalid partition/)
  t.equal(await committed(topic), '-1')
})

t.test('deleteTopicRecords deletes nothing when one of its offsets is invalid', async (t) => {
  const topic = await create('deletion', 2, ['a', 'b'])
  const partitions = [
    { partition: 0, offset: '2' },
    { partition: 1, offset: 'x' },
  ]
  await t.rejects(admin.deleteTopicRecords({ topic, partitions }), /Invalid offset/)
  // The broker handles this request after any of the failed call.
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '1' }] })
  t.equal((await cluster.records(topic)).length, 1)
})

t.test('eachBatchAutoResolve of null resolves nothing', async (t) => {
  const topic = await create('unresolved', 1, ['a'])
  let batches = 0
  const consumer = await consume(topic, {
    eachBatchAutoResolve: null as never,
    eachBatch: async () => void batches++,
  })
  await until('a batch', () => batches > 0)
  await consumer.disconnect()
  t.equal(await committed(topic), '-1')
})

t.test('a seek beyond the end leaves no committed offset that skips later messages', async (t) => {
  const topic = await create('beyond', 1, ['a'])
  const consumer = await consume(topic, { eachMessage: async () => {} }, false)
  const sought = nextEvent(consumer, 'COMMIT_OFFSETS')
  consumer.seek({ topic, partition: 0, offset: '20' })
  await sought
  await until('a commit of the end', async () => (await committed(topic)) === '1')
  t.pass('the next member starts at the end')
})

t.test('a seek in a re-created topic is committed', async (t) => {
  const topic = await create('recreated', 1, ['old'])
  const consumer = await consume(topic, { eachMessage: async () => {} })
  await until('a commit', async () => (await committed(topic)) === '1')
  await admin.deleteTopics({ topics: [topic] })
  await create(topic, 1, [])
  await until('the new topic', () => warnings.some((text) => text.includes('deleted and created again')))
  const failures: unknown[] = []
  consumer.on(consumer.events.CRASH, ({ payload }) => failures.push(payload.error))
  consumer.seek({ topic, partition: 0, offset: '0' })
  await until('an outcome', async () => failures.length > 0 || (await committed(topic)) === '0')
  t.strictSame(failures, [])
})

t.test('lost responses store at most as many duplicates as there are retries', async (t) => {
  const topic = await create('duplicates', 1, [])
  const retrying = kafka.producer({ idempotent: false, retry: { retries: 2, initialRetryTime: 5000 } })
  clients.push(retrying)
  await retrying.connect()
  const fault = cluster.faults.dropResponses({ api: 'Produce' })
  await t.rejects(retrying.send({ topic, messages: [{ value: 'v' }] }), {
    name: 'KafkaJSNumberOfRetriesExceeded',
  })
  fault.undo()
  t.equal((await cluster.records(topic, { count: 3 })).length, 3)
})

t.test('stop waits only once for a handler that hangs', async (t) => {
  const topic = await create('hanging', 1, ['a'])
  const consumer = kafka.consumer({ groupId: topic, ...quickConsumer, rebalanceTimeout: 300 })
  clients.push(consumer)
  await consumer.subscribe({ topic, fromBeginning: true })
  const started = nextEvent(consumer, 'START_BATCH_PROCESS')
  await consumer.run({ eachMessage: () => new Promise(() => {}) })
  await started
  warnings.length = 0
  await consumer.stop()
  t.equal(warnings.filter((warning) => warning.includes('has not returned')).length, 1)
  t.equal(await committed(topic), '-1')
})

t.test('a member that is cut off takes no more messages once its session may have ended', async (t) => {
  const topic = await create('cut-off', 1, ['a', 'b'])
  const sockets: Socket[] = []
  const consumer = new adapter.Kafka({
    ...cluster.clientConfig('kafkajs'),
    logLevel: 0,
    socketFactory: ({ host, port, onConnect }) => {
      const socket = connect({ host, port }, onConnect)
      sockets.push(socket)
      return socket
    },
  }).consumer({ groupId: topic, ...quickConsumer, sessionTimeout: 1_000 })
  clients.push(consumer)
  const seen: string[] = []
  const ended = nextEvent(consumer, 'END_BATCH_PROCESS')
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message, heartbeat }) => {
      if (seen.push(`${message.value}`) > 1) return
      for (const socket of sockets) socket.cork()
      await until('a heartbeat that fails', () =>
        heartbeat().then(
          () => false,
          () => true,
        ),
      )
    },
  })
  await ended
  t.strictSame(seen, ['a'])
  for (const socket of sockets) socket.uncork()
  await until('the next message', () => seen.includes('b'))
})
