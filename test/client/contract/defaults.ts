/** Without options, no record is missed, aborted or stored twice. The brokers need the settings of `quickGroups`. */
import { connect } from 'node:net'
import type { Test } from 'tap'
import type { ConsumerOptions } from '../../../client/client.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { adapter, quickConsumer } from '../kafkajs/libraries.ts'
import { type ContractContext, collect, readAll, values } from './context.ts'

export async function defaults(t: Test, context: ContractContext): Promise<void> {
  await t.test('the classic protocol', (t) => groupDefaults(t, context, {}))
  await t.test('the consumer protocol', (t) => groupDefaults(t, context, { groupProtocol: 'consumer' }))
  await t.test('the producer', (t) => producerDefaults(t, context))
  await t.test('the adapter for kafkajs', (t) => adapterDefaults(t, context))
}

async function addPartition({ admin }: ContractContext, topic: string, count: number): Promise<void> {
  await admin.createPartitions(topic, count)
  await admin.listOffsets([{ topic, partition: count - 1, at: 'end' }])
}

async function groupDefaults(t: Test, context: ContractContext, protocol: ConsumerOptions): Promise<void> {
  const { client, admin, newTopic, fill } = context
  const open = (topic: string, options: ConsumerOptions) =>
    client.consumer({ topics: [topic], groupId: topic, fetchWaitMs: 20, ...protocol, ...options })
  async function read(topic: string, options: ConsumerOptions = {}): Promise<string[]> {
    await using consumer = open(topic, { stopAtEnd: true, ...options })
    return values(await readAll(consumer)).sort()
  }

  for (const options of [{}, { from: 'end' }] as const) {
    await t.test(
      `a group reads added partitions, and what retention has left: ${JSON.stringify(options)}`,
      async (t) => {
        const topic = await newTopic()
        await fill(topic, 1)
        t.same(await read(topic, options), 'from' in options ? [] : ['0/0'])
        await addPartition(context, topic, 2)
        await Promise.all([fill(topic, 3), fill(topic, 2, 1)])
        await admin.deleteRecords([{ topic, partition: 0, before: 2 }])
        t.same(await read(topic, options), ['0/1', '0/2', '1/0', '1/1'])
      },
    )
  }

  await t.test('`from` applies to a topic that a group adds', async (t) => {
    const [topic, added] = [await newTopic(), await newTopic()]
    await Promise.all([fill(topic, 1), fill(added, 3)])
    t.same(await read(topic, { from: 'end' }), [])
    const both = { topics: [topic, added], from: 'end' } as const
    await fill(topic, 1)
    t.same(await read(topic, both), ['0/0'])
    await fill(added, 2)
    t.same(await read(topic, both), ['0/0', '0/1'])
  })

  await t.test('members that start at the end at once get every new record, and no old one', async (t) => {
    const topic = await newTopic(4)
    await Promise.all([0, 1, 2, 3].map((partition) => fill(topic, 2, partition)))
    const timing = protocol.groupProtocol === undefined && { heartbeatIntervalMs: 50 }
    const members = [0, 1].map(() => open(topic, { from: 'end', autoCommit: false, ...timing }))
    t.teardown(() => Promise.all(members.map((member) => member.close())))
    const records: Parameters<typeof collect>[1] = []
    for (const member of members) void collect(member, records)
    await until('both have their positions', () =>
      members.every(({ positions }) => positions.filter(({ position }) => position >= 0).length === 2),
    )
    t.same(
      (await admin.committedOffsets(topic)).map(({ offset }) => offset),
      [2, 2, 2, 2],
    )
    await Promise.all([0, 1, 2, 3].map((partition) => fill(topic, 1, partition)))
    await until('the new records have arrived', () => records.length >= 4)
    t.same(
      records.map(({ offset }) => offset),
      [2, 2, 2, 2],
    )
  })

  await t.test('neither a loop nor transform gets an aborted record', async (t) => {
    const [topic, output] = [await newTopic(), await newTopic()]
    await using producer = client.producer({ transactionalId: topic })
    await producer.initTransactions()
    const aborted = producer.transaction()
    await aborted.send({ topic, value: 'aborted' })
    await aborted.abort()
    await producer.transaction((transaction) => void transaction.send({ topic, value: 'paid' }))
    const firstOf = async (name: string) => {
      await using consumer = open(name, {})
      for await (const { value } of consumer) return String(value)
      return null
    }
    t.equal(await firstOf(topic), 'paid')
    await using input = open(topic, { groupId: `${topic}-transform`, autoCommit: false, stopAtEnd: true })
    await producer.transform(input, ({ records }, transaction) => {
      for (const { value } of records) void transaction.send({ topic: output, value })
    })
    t.equal(await firstOf(output), 'paid')
  })
}

const tomorrow = (): number => Date.now() + 86_400_000
const strictTimes = { 'message.timestamp.after.max.ms': '3600000' }

async function producerDefaults(t: Test, { client, newTopic }: ContractContext): Promise<void> {
  for (const compression of ['none', 'gzip'] as const) {
    const topic = await newTopic(1, strictTimes)
    await using producer = client.producer({ compression })
    const outcomes = await Promise.allSettled(
      ['a', 'bad', 'b'].map((value) =>
        producer.send({ topic, value, timestamp: value === 'bad' ? tomorrow() : undefined }),
      ),
    )
    t.match(
      outcomes,
      whole([{ value: { offset: 0 } }, { reason: { code: 'INVALID_TIMESTAMP' } }, { value: { offset: 1 } }]),
    )
  }
}

async function adapterDefaults(t: Test, context: ContractContext): Promise<void> {
  const { address, admin, newTopic, fill } = context
  const config = { brokers: address.split(','), logLevel: 0, connectionTimeout: 10_000 }
  const kafka = new adapter.Kafka(config)

  await t.test('sends with any acks are stored in order, and a lost response adds no copy', async (t) => {
    const topic = await newTopic(1, strictTimes)
    let losesResponse = false
    const producer = new adapter.Kafka({
      ...config,
      socketFactory({ host, port, onConnect }) {
        const socket = connect({ host, port }, onConnect)
        const emit = socket.emit.bind(socket)
        socket.emit = (event: string, ...args: unknown[]) => {
          if (event !== 'data' || !losesResponse || !(args[0] as Buffer).includes(topic))
            return emit(event, ...args)
          losesResponse = false
          socket.destroy(new Error('lost'))
          return true
        }
        return socket
      },
    }).producer()
    await producer.connect()
    t.teardown(() => producer.disconnect())
    const send = (acks: number, timestamp?: number) =>
      producer.send({
        topic,
        acks,
        messages: [{ value: `${acks}`, ...(timestamp && { timestamp: `${timestamp}` }) }],
      })
    for (const acks of [-1, 1, 0]) await send(acks)
    const outcomes = await Promise.allSettled([send(-1), send(-1, tomorrow()), send(-1)])
    t.same(
      outcomes.map(({ status }) => status),
      ['fulfilled', 'rejected', 'fulfilled'],
    )
    losesResponse = true
    await send(-1)
    t.notOk(losesResponse)
    const stored = await readAll(
      context.client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }),
    )
    t.same(values(stored), ['-1', '1', '0', '-1', '-1', '-1'])
  })

  await t.test('fromBeginning: false is for the first start, and for offsets that were reset', async (t) => {
    const [topic, other] = [await newTopic(), await newTopic()]
    /** Returns the messages up to one that is sent to each partition when the consumer runs. */
    async function read(partitions: number): Promise<string[]> {
      const seen: string[] = []
      const consumer = kafka.consumer({ groupId: topic, ...quickConsumer, sessionTimeout: 10_000 })
      await consumer.subscribe({ topics: [topic, other] })
      await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
      await using producer = context.client.producer()
      for (let partition = 0; partition < partitions; partition++)
        await producer.send({ topic, partition, value: 'last' })
      await until(
        'the last messages have arrived',
        () => seen.filter((one) => one === 'last').length >= partitions,
      )
      await consumer.disconnect()
      return seen.filter((one) => one !== 'last').sort()
    }
    await fill(topic, 1)
    t.same(await read(1), [])
    await addPartition(context, topic, 2)
    await Promise.all([fill(topic, 2), fill(topic, 1, 1)])
    await admin.deleteRecords([{ topic, partition: 0, before: 3 }])
    t.same(await read(2), ['0/1', '1/0'])
    const groups = kafka.admin()
    await groups.resetOffsets({ groupId: topic, topic, earliest: false })
    await groups.disconnect()
    t.same(await read(2), [])
  })
}
