/** Topics with declared types. */
import { randomUUID } from 'node:crypto'
import t from 'tap'
import { RegistryFailed, SerdeFailed, SerdeUnavailable } from '../../../client/base/errors.ts'
import { bytes, Client, json, nullable, type Serde, string } from '../../../client/client.ts'
import { bootstrap } from '../../support/process-cluster.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'

const address = await bootstrap(t)
const client = new Client({ bootstrap: address })
t.teardown(() => client.close())

async function newTopic(partitions = 1): Promise<string> {
  const name = `typed-${randomUUID()}`
  await client.admin().createTopics([{ name, partitions }])
  return name
}

async function all<T>(records: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const record of records) list.push(record)
  return list
}

const read = { from: 'beginning', stopAtEnd: true } as const

t.test('typed records are sent and received', async (t) => {
  const topic = await newTopic(2)
  const other = await newTopic()
  const typed = client.typed({
    [topic]: { key: string, value: json<{ n: number }>() },
    [other]: { key: nullable(bytes), value: nullable(string) },
  })
  await using producer = typed.producer()
  await producer.send(
    topic,
    { n: 1 },
    { key: 'a', headers: { h: 'x' }, timestamp: 1_700_000_000_000, partition: 1 },
  )
  await producer.send(other, null, { key: Buffer.from('k') })
  await producer.send(other, 'text')
  const [record] = await all(typed.consumer({ topics: [topic], ...read }))
  t.match(record, { topic, partition: 1, offset: 0, key: 'a', value: { n: 1 }, timestamp: 1_700_000_000_000 })
  t.same(record?.headers, [{ key: 'h', value: Buffer.from('x') }])
  t.same(
    (await all(typed.consumer({ topics: [other], ...read }))).map(({ key, value }) => [key, value]),
    [
      [Buffer.from('k'), null],
      [null, 'text'],
    ],
  )
  t.match(await failure(producer.send(topic, { n: 1 }, { key: 5 as unknown as string })), {
    code: 'SERDE_FAILED',
    message: `cannot serialize the key for topic ${topic}: it must be a string, not number`,
  })
  t.throws(() => typed.consumer({ topics: ['undeclared'] }), { code: 'INVALID_ARGUMENT' })
})

t.test('undefined is no tombstone, and a string is valid UTF-8', async (t) => {
  const topic = await newTopic()
  const context = { topic, part: 'value' } as const
  for (const value of [nullable(string), nullable(bytes), bytes, json()]) {
    await using producer = client.typed({ [topic]: { value } }).producer()
    await t.rejects(producer.send(topic, undefined as never), { code: 'SERDE_FAILED', message: /undefined/ })
  }
  t.throws(() => nullable(bytes).serialize(undefined as never, context), /only null is a tombstone/)
  t.throws(() => string.serialize('\ud83d', context), { code: 'SERDE_FAILED', message: /surrogate/ })
  t.throws(() => string.deserialize(Buffer.of(0xff), context), { code: 'SERDE_FAILED', message: /UTF-8/ })
  t.equal(string.deserialize(Buffer.from('\ufeff\ufffd'), context), '\ufeff\ufffd')
})

t.test(
  'a record that cannot be deserialized ends the loop or is skipped, and is not committed',
  async (t) => {
    const topic = await newTopic()
    const typed = client.typed({ [topic]: { value: json<number>() } })
    await client.producer().sendAll(['1', 'no json', '3'].map((value) => ({ topic, value })))
    const consumer = typed.consumer({ topics: [topic], ...read })
    const seen: number[] = []
    const follow = async (): Promise<void> => {
      for await (const { value } of consumer) seen.push(value)
    }
    const error = await failure(follow)
    t.type(error, SerdeFailed)
    t.match(error.message, new RegExp(`cannot deserialize the record at offset 1 of ${topic}-0: .*JSON`))
    t.match(await failure(follow), { message: /offset 1/ }, 'the next loop gets that record again')
    t.same(seen, [1])

    const aside: [string, number][] = []
    const patient = typed.consumer({
      topics: [topic],
      ...read,
      onDeserializationError: ({ code }, { offset }) => void aside.push([code, offset]),
    })
    t.same(
      (await all(patient)).map(({ value }) => value),
      [1, 3],
    )
    t.same(aside, [['SERDE_FAILED', 1]])
  },
)

t.test('a record that cannot be deserialized for the moment is delivered to the next loop', async (t) => {
  const topic = await newTopic()
  let outages = 1
  const value: Serde<string> = {
    ...string,
    deserialize(encoded) {
      if (String(encoded) === 'b' && outages-- > 0) throw new RegistryFailed('no response', 0, 0)
      return String(encoded)
    },
  }
  await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic, value })))
  const consumer = client.typed({ [topic]: { value } }).consumer({ topics: [topic], ...read })
  const seen: string[] = []
  const follow = async (): Promise<void> => {
    for await (const record of consumer) seen.push(record.value)
  }
  t.match(await failure(follow), { code: 'REGISTRY_FAILED' })
  await follow()
  t.same(seen, ['a', 'b', 'c'])
})

t.test('a record whose key and value both fail has one error', async (t) => {
  const key: Serde<string> = { ...string, serialize: () => Promise.reject(new Error('late')) }
  const value: Serde<string> = {
    ...string,
    serialize() {
      throw new Error('at once')
    },
  }
  await using producer = client.typed({ orders: { key, value } }).producer()
  // An unhandled rejection of the key would fail this test.
  t.match(await failure(producer.send('orders', 'v', { key: 'k' })), {
    code: 'SERDE_FAILED',
    message: 'cannot serialize the value for topic orders: at once',
  })
})

const numbers = (topic: string) => client.typed({ [topic]: { value: json<number>() } })

async function topicWith(...values: string[]): Promise<string> {
  const topic = await newTopic()
  await client.producer().sendAll(values.map((value) => ({ topic, value })))
  return topic
}

t.test('a typed batch ends before a bad record, and its records keep their bytes', async (t) => {
  const topic = await topicWith('1', ' 2', 'no json', '4')
  const consumer = numbers(topic).consumer({ topics: [topic], ...read })
  const seen: unknown[] = []
  const follow = async (): Promise<void> => {
    for await (const { records } of consumer.batches())
      seen.push(records.map(({ value, raw }) => [value, String(raw.value)]))
  }
  t.match(await failure(follow), { code: 'SERDE_FAILED', message: /offset 2/ })
  t.match(await failure(follow), { code: 'SERDE_FAILED', message: /offset 2/ })
  consumer.seek({ topic, partition: 0 }, 3)
  await follow()
  t.same(seen, [
    [
      [1, '1'],
      [2, ' 2'],
    ],
    [[4, '4']],
  ])
})

t.test('a record whose onDeserializationError throws comes again', async (t) => {
  const topic = await topicWith('no json', '2')
  let calls = 0
  const onDeserializationError = (): void => {
    if (++calls === 1) throw new Error('cannot put it aside')
  }
  const consumer = numbers(topic).consumer({ topics: [topic], ...read, onDeserializationError })
  await t.rejects(all(consumer), /cannot put it aside/)
  t.match(await all(consumer), whole([{ value: 2 }]))
  t.equal(calls, 2)
})

t.test('run makes a dead letter of a bad record, with its bytes', async (t) => {
  const [topic, dead] = [await topicWith('1', 'no json', '3'), await newTopic()]
  const seen: number[] = []
  await numbers(topic)
    .consumer({ topics: [topic], ...read, deadLetter: { topic: dead } })
    .run(({ value }) => seen.push(value))
  t.same(seen, [1, 3])
  t.same(
    (await all(client.consumer({ topics: [dead], ...read }))).map(({ value }) => String(value)),
    ['no json'],
  )
})

t.test('sendAll sends all records in order, or none', async (t) => {
  const topic = await newTopic()
  const value: Serde<string> = {
    ...string,
    serialize: async (text, context) => string.serialize(text, context),
  }
  await using producer = client.typed({ [topic]: { value } }).producer()
  const bad = [
    { topic, value: 'never' },
    { topic, value: 5 as unknown as string },
  ]
  t.match(await failure(producer.sendAll(bad)), { code: 'SERDE_FAILED' })
  const [first, second] = await Promise.all([
    producer.sendAll([
      { topic, value: 'a' },
      { topic, value: 'b' },
    ]),
    producer.send(topic, 'c'),
  ])
  t.same(
    [...first, second].map(({ offset }) => offset),
    [0, 1, 2],
  )
  t.match(
    await producer.append({ topic, partition: 0, expectedOffset: 3, records: [{ value: 'd' }] }),
    whole([{ offset: 3 }]),
  )
})

t.test('transform has types on both sides, and waits for a serde that is unavailable', async (t) => {
  const [topic, doubled] = [await topicWith('1', '2'), await newTopic()]
  let outages = 2
  const value: Serde<number> = {
    ...json<number>(),
    deserialize(encoded) {
      if (outages-- > 0) throw new SerdeUnavailable('no key')
      return Number(encoded)
    },
  }
  const options = { topics: [topic], groupId: topic, autoCommit: false, ...read }
  await using consumer = client.typed({ [topic]: { value } }).consumer(options)
  await using producer = numbers(doubled).producer({ transactionalId: topic })
  t.match(await failure(producer.producer.transform(consumer as never, () => {})), {
    code: 'INVALID_ARGUMENT',
  })
  await producer.transform(consumer, ({ records }, transaction) => {
    void transaction.sendAll(records.map(({ value }) => ({ topic: doubled, value: 2 * value })))
  })
  const results = await all(
    numbers(doubled).consumer({ topics: [doubled], isolation: 'read_committed', ...read }),
  )
  t.same(
    results.map(({ value }) => value),
    [2, 4],
  )
  t.match(await client.admin().committedOffsets(topic), whole([{ offset: 2 }]))
})

t.test('a transaction without a function is aborted by a record that cannot be serialized', async (t) => {
  const topic = await newTopic()
  const typed = client.typed({ [topic]: { value: string } })
  await using producer = typed.producer({ transactionalId: topic })
  for (const last of [5 as unknown as string, 'b']) {
    await using transaction = producer.transaction()
    await transaction.send(topic, 'a')
    void transaction.send(topic, last)
    if (last === 'b') await transaction.commit()
    else t.match(await failure(transaction.commit()), { code: 'SERDE_FAILED' })
  }
  const results = await all(typed.consumer({ topics: [topic], isolation: 'read_committed', ...read }))
  t.same(
    results.map(({ value }) => value),
    ['a', 'b'],
  )
})

t.test('the records after a snapshot have types', async (t) => {
  const topic = `typed-${randomUUID()}`
  await client.admin().createTopics([
    {
      name: topic,
      partitions: 1,
      configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    },
  ])
  const typed = numbers(topic)
  await typed.producer().sendAll([1, 2, 3].map((value) => ({ topic, value })))
  await typed.snapshots.save({ topic, partition: 0, offset: 2, content: '3' })
  const restored: number[] = []
  const consumer = await typed.snapshots.consumer({
    topics: [topic],
    stopAtEnd: true,
    restore: ({ offset }) => void restored.push(offset),
  })
  t.same([restored, (await all(consumer)).map(({ value }) => value)], [[2], [3]])
})

t.test('send refuses an unknown option, and takes a consumed record as its options', async (t) => {
  const [topic, copies] = [await newTopic(), await newTopic()]
  const typed = client.typed({ [topic]: { value: string }, [copies]: { value: string } })
  await using producer = typed.producer()
  const misspelled = { key: 'k', header: { h: 'x' } }
  t.match(await failure(producer.send(topic, 'a', misspelled)), { message: /header\b.*headers/ })
  await producer.send(topic, 'a', { key: 'k' })
  for await (const record of typed.consumer({ topics: [topic], ...read }))
    await producer.send(copies, 'b', record)
  t.match(
    await all(typed.consumer({ topics: [copies], ...read })),
    whole([{ key: Buffer.from('k'), value: 'b' }]),
  )
})
