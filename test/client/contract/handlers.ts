/** `run`, and what a consumer of either kind promises on its way out of a record. */
import { setImmediate as turn } from 'node:timers/promises'
import type { Test } from 'tap'
import { Client, type ConsumerOptions, RejectRecord } from '../../../client/client.ts'
import { until } from '../../support/until.ts'
import { failure } from '../failure.ts'
import { type ContractContext, createTopic, readAll, values } from './context.ts'

function gate() {
  let open = (): void => {}
  const opened = new Promise<void>((resolve) => {
    open = resolve
  })
  return { open, opened }
}

export async function handlers(
  t: Test,
  context: ContractContext,
  groupProtocol: 'classic' | 'consumer',
): Promise<void> {
  const { address, admin, newTopic, fill } = context
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const client = new Client({ bootstrap: address, logger, metadataMaxAgeMs: 200, topicTimeoutMs: 1_000 })
  t.teardown(() => client.close())

  function join(t: Test, topic: string, options: Partial<ConsumerOptions> = {}) {
    const consumer = client.consumer({
      ...{ topics: [topic], groupId: topic, groupProtocol, from: 'beginning', fetchWaitMs: 20 },
      ...(groupProtocol === 'classic' && { heartbeatIntervalMs: 50 }),
      ...options,
    })
    t.teardown(() => consumer.close({ timeoutMs: 1_000 }))
    return consumer
  }
  const committed = async (groupId: string) => (await admin.committedOffsets(groupId))[0]?.offset
  async function topicWithKeys(keys: readonly string[]): Promise<string> {
    const topic = await newTopic()
    await using producer = client.producer()
    await producer.sendAll(keys.map((key, i) => ({ topic, key, value: `${i}` })))
    return topic
  }

  await t.test(
    'keys run in parallel and each in order, and only a finished prefix is committed',
    async (t) => {
      const topic = await topicWithKeys([...'abcabcabc'])
      const consumer = join(t, topic, { concurrency: 8, order: 'key', stopAtEnd: true })
      const stuck = gate()
      const done: number[] = []
      const running = consumer.run(async ({ offset }) => {
        await (offset === 1 ? stuck.opened : turn())
        done.push(offset)
      })
      await until('the other keys are done', () => done.length === 6)
      await consumer.commit()
      t.equal(await committed(topic), 1)
      stuck.open()
      await running
      t.same(done, [0, 2, 3, 5, 6, 8, 1, 4, 7])
      t.equal(await committed(topic), 9)
    },
  )

  await t.test('a failing record is retried, and becomes a dead letter', async (t) => {
    const [topic, dead] = [await topicWithKeys([...'aaaa']), await newTopic()]
    const seen: string[] = []
    const options = { retryDelayMs: 1, deadLetter: { topic: dead, deliveriesMax: 3 }, stopAtEnd: true }
    await join(t, topic, options).run(({ offset, deliveryCount }) => {
      seen.push(`${offset}#${deliveryCount}`)
      if (offset === 2) throw new RejectRecord('hopeless')
      if (offset === 1 || (offset === 0 && deliveryCount === 1)) throw new Error('failed')
    })
    t.same(seen, ['0#1', '0#2', '1#1', '1#2', '1#3', '2#1', '3#1'])
    const letters = await readAll(client.consumer({ topics: [dead], from: 'beginning', stopAtEnd: true }))
    t.same(values(letters), ['1', '2'])
    t.same(
      letters[0]?.headers.map(({ value }) => String(value).split('\n')[0]),
      [topic, '0', '1', topic, '3', 'failed', 'Error', 'Error: failed'],
    )
    t.equal(await committed(topic), 4)
  })

  await t.test('without deadLetter a failing record is never skipped', async (t) => {
    const topic = await topicWithKeys([...'aaa'])
    const consumer = join(t, topic, { retryDelayMs: 1 })
    const seen: number[] = []
    const running = consumer.run(({ offset }) => {
      seen.push(offset)
      if (offset === 1) throw new RejectRecord()
    })
    await until('it has failed often', () => seen.length > 20)
    await consumer.close()
    await running
    t.same([...new Set(seen)], [0, 1])
    t.equal(await committed(topic), 1)
  })

  await t.test('a rebalance drains the handlers, so that no record is handled twice', async (t) => {
    const topic = await newTopic(2)
    await Promise.all([fill(topic, 3, 0), fill(topic, 3, 1)])
    const stuck = gate()
    const seen: string[] = []
    const start = () => {
      const consumer = join(t, topic, { concurrency: 2 })
      void consumer.run(({ value }) => seen.push(String(value)) && stuck.opened)
      return consumer
    }
    start()
    await until('both handlers run', () => seen.length === 2)
    const second = start()
    await until('the group rebalances', async () => (await admin.describeGroup(topic)).members.length === 2)
    await until('the first member drains', async () => (await admin.describeGroup(topic)).state !== 'Stable')
    stuck.open()
    await until(
      'the second member has a partition',
      () => second.positions[0]?.position === 3 && seen.length >= 6,
    )
    t.same(seen.sort(), ['0/0', '0/1', '0/2', '1/0', '1/1', '1/2'])
  })

  await t.test(
    'a record at which a loop is left comes again, and close waits for the current one',
    async (t) => {
      const topic = await topicWithKeys([...'aaa'])
      const consumer = join(t, topic)
      const seen: number[] = []
      for await (const { offset } of consumer) if (seen.push(offset) === 2) break
      await consumer.commit()
      t.equal(await committed(topic), 1)
      for await (const { offset } of consumer) {
        seen.push(offset)
        void consumer.close()
        t.equal((await admin.describeGroup(topic)).members.length, 1)
      }
      t.same(seen, [0, 1, 1])
      t.equal(await committed(topic), 2)
    },
  )

  await t.test('an offset of a deleted topic is not committed to its successor', async (t) => {
    const topic = await topicWithKeys([...'aaa'])
    // At its end, this consumer fetches nothing that would tell it of the new topic.
    await using unaware = new Client({ bootstrap: address, logger })
    const consumer = unaware.consumer({
      assignments: [{ topic, partition: 0 }],
      groupId: topic,
      from: 'beginning',
      stopAtEnd: true,
    })
    await readAll(consumer)
    await admin.deleteTopics([topic])
    await createTopic(admin, topic, 1)
    await fill(topic, 1)
    t.equal((await failure(consumer.commit())).code, 'UNKNOWN_TOPIC_OR_PARTITION')
    await consumer.close()
    t.equal(await committed(topic), undefined)
  })

  await t.test('a transaction does not commit the offset of a deleted topic either', async (t) => {
    const topic = await topicWithKeys([...'aaa'])
    await using unaware = new Client({ bootstrap: address, logger })
    const options = { groupId: topic, from: 'beginning', stopAtEnd: true, autoCommit: false } as const
    const consumer = unaware.consumer({ assignments: [{ topic, partition: 0 }], ...options })
    await readAll(consumer)
    await admin.deleteTopics([topic])
    await createTopic(admin, topic, 1)
    await fill(topic, 1)
    const producer = unaware.producer({ transactionalId: topic })
    const error = await failure(producer.transaction((transaction) => transaction.commitOffsets(consumer)))
    t.equal(error.name, 'TransactionAborted')
    t.equal(await committed(topic), undefined)
  })

  await t.test('an idle transform commits past an aborted transaction', async (t) => {
    const topic = await newTopic()
    await using writer = client.producer({ transactionalId: `${topic}-writer` })
    await using reader = client.producer({ transactionalId: topic })
    const consumer = join(t, topic, { autoCommit: false, isolation: 'read_committed' })
    const transforming = reader.transform(consumer, () => void t.fail('there is no record'))
    const aborted = writer.transaction()
    await aborted.send({ topic, value: 'dropped' })
    await aborted.abort()
    await until('the group has no lag', async () => (await committed(topic)) === 2)
    await consumer.close()
    await t.resolves(transforming)
  })

  await t.test('a pattern selects the topics', async (t) => {
    const first = await topicWithKeys(['a'])
    const topics = new Set<string>()
    const consumer = join(t, first, { topics: [], topicPattern: new RegExp(`^${first}`) })
    void consumer.run(({ topic }) => topics.add(topic))
    await until('the first topic is read', () => topics.size === 1)
    // With the consumer protocol, brokers take up to 10 s to look for new topics.
    if (groupProtocol === 'classic') {
      await createTopic(admin, `${first}-later`, 1)
      await fill(`${first}-later`, 1)
      await until('the second topic is read', () => topics.size === 2)
    }
    t.same([...topics], groupProtocol === 'classic' ? [first, `${first}-later`] : [first])
  })
}
