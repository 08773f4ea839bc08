/** An acknowledged record is stored once and in order, and errors tell the truth, whatever happens to requests. */
import { randomBytes } from 'node:crypto'
import type { Test } from 'tap'
import { Client, type Producer } from '../../../client/client.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { TxnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { codecs } from '../../../src/records/codecs.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { Interceptor, refusal } from '../interceptor.ts'
import { numbers } from '../producer/fixture.ts'
import { hangUp } from '../scripted-broker.ts'
import { type ContractContext, readAll } from './context.ts'

async function start(t: Test, context: ContractContext) {
  const topic = await context.newTopic(1, { 'max.message.bytes': '20000' })
  // After this record the leader is ready, so that the test's faults are the only ones.
  await context.fill(topic, 1)
  const wire = new Interceptor()
  const client = new Client({ bootstrap: context.address, transport: wire.transport })
  t.teardown(() => client.close())
  const record = (key: string, size = 100) => ({ topic, key, value: randomBytes(size) })
  const keys = async () => {
    const consumer = context.client.consumer({
      topics: [topic],
      from: 'beginning',
      stopAtEnd: true,
      isolation: 'read_uncommitted',
    })
    return (await readAll(consumer)).slice(1).map(({ key }) => String(key))
  }
  const sendUneven = (to: Pick<Producer, 'sendAll'>) =>
    to.sendAll(numbers(300).map((key, i) => record(key, i % 100 < 10 ? 4000 : 100)))
  return { topic, wire, client, record, keys, sendUneven }
}

export async function delivery(t: Test, context: ContractContext): Promise<void> {
  for (const compression of codecs) {
    await t.test(`batches that are split repeatedly keep their order: ${compression}`, async (t) => {
      const { client, keys, sendUneven } = await start(t, context)
      await sendUneven(client.producer({ compression }))
      t.same(await keys(), numbers(300))
    })
  }

  await t.test('records after a first batch that is too large are stored', async (t) => {
    const { wire, client, record, keys } = await start(t, context)
    const producer = client.producer()
    let onRequest = (): void => {}
    wire.on(Produce, async (_, forward) => {
      onRequest()
      const response = await forward()
      // The round trips of this read give the next batch time to reach the log.
      await keys()
      return response
    })
    const sendDuringRequest = async (key: string) => {
      await new Promise<void>((resolve) => {
        onRequest = resolve
      })
      await producer.send(record(key))
    }
    const large = [1, 2].map(() => failure(producer.send(record('large', 30_000))))
    await Promise.all([...large, sendDuringRequest('0')])
    await Promise.all([producer.send(record('1')), sendDuringRequest('2')])
    for (const error of large) t.match(await error, { code: 'MESSAGE_TOO_LARGE', mayHaveSucceeded: false })
    t.same(await keys(), numbers(3))
  })

  await t.test('a first batch that is refused is not overtaken', async (t) => {
    const { wire, client, record, keys } = await start(t, context)
    let calls = 0
    wire.on(Produce, async (request, forward) => {
      if (++calls > 1) return forward()
      await keys()
      return refusal(request, 'NOT_ENOUGH_REPLICAS')
    })
    await client.producer({ batchBytesMax: 100 }).sendAll(numbers(8).map((key) => record(key)))
    t.same(await keys(), numbers(8))
  })

  await t.test('a stored batch that is retried twice is stored once', async (t) => {
    const { wire, client, record, keys } = await start(t, context)
    const records = numbers(13).map((key) => record(key))
    let attempts = 0
    wire.on(Produce, async (request, forward) => {
      const response = await forward()
      const bytes = request.topicData[0]?.partitionData[0]?.records?.[0]
      if (bytes?.includes(records[1]?.value ?? '') !== true || ++attempts > 2) return response
      // The round trips of this read give later batches time to reach the log.
      await keys()
      return attempts === 1 ? refusal(request, 'REQUEST_TIMED_OUT') : hangUp
    })
    await client.producer({ batchBytesMax: 100 }).sendAll(records)
    t.equal(attempts, 3)
    t.same(await keys(), numbers(13))
  })

  await t.test('a refusal after a lost response is an unknown outcome', async (t) => {
    const { wire, client, record, keys } = await start(t, context)
    let calls = 0
    wire.on(Produce, async (request, forward) => {
      if (++calls === 2) return refusal(request, 'TOPIC_AUTHORIZATION_FAILED')
      const response = await forward()
      return calls === 1 ? hangUp : response
    })
    const producer = client.producer()
    t.match(await failure(producer.send(record('0'))), {
      name: 'TimedOut',
      mayHaveSucceeded: true,
      cause: { code: 'TOPIC_AUTHORIZATION_FAILED' },
    })
    await producer.send(record('1'))
    t.same(await keys(), numbers(2))
  })

  for (const version of [1, 2])
    await t.test(`transaction.version ${version}`, (t) => transactions(t, context, version))
}

async function transactions(t: Test, context: ContractContext, version: number): Promise<void> {
  const { topic, wire, client, record, keys, sendUneven } = await start(t, context)
  wire.reportTransactionVersion(version)
  const producer = client.producer({ transactionalId: topic })
  t.match(await failure(producer.transaction((transaction) => transaction.send(record('large', 30_000)))), {
    name: 'TransactionAborted',
    mayHaveSucceeded: false,
  })
  await producer.transaction(sendUneven)
  t.same(await keys(), numbers(300), 'split batches keep their order')

  let commits = 0
  wire.on(TxnOffsetCommit, async (_, forward) => {
    const partitions = [{ partitionIndex: 0, errorCode: errorCode('COORDINATOR_LOAD_IN_PROGRESS') }]
    return ++commits === 1 ? { topics: [{ name: topic, partitions }] } : forward()
  })
  await producer.transaction((transaction) => {
    for (const offset of [1, 2, 3])
      void transaction.commitOffsets({ groupId: topic, offsets: [{ topic, partition: 0, offset }] })
  })
  // This record waits for the markers of the transaction before it.
  const transaction = producer.transaction()
  await transaction.send(record('committed'))
  t.match(await context.admin.committedOffsets(topic), whole([{ offset: 3 }]), 'the last offset counts')

  wire.on(EndTxn, async (_, forward) => ({
    ...(await forward()),
    errorCode: errorCode('UNKNOWN_SERVER_ERROR'),
  }))
  t.match(await failure(transaction.commit()), { mayHaveSucceeded: true })
  t.match(await failure(transaction.abort()), { mayHaveSucceeded: true }, 'abort does not claim success')
}
