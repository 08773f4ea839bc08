/** Both protocols of transactions, and what the client makes of a coordinator's errors and silence. */
import t, { type Test } from 'tap'
import { KafkaError, ProducerFenced, TransactionAborted } from '../../../client/base/errors.ts'
import { json } from '../../../client/base/serdes.ts'
import type { ProducerOptions } from '../../../client/producer/producer-settings.ts'
import { type ErrorName, errorCode } from '../../../src/base/error-codes.ts'
import { AddOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { TxnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { baseSequence, isTransactional, producerEpoch } from '../../../src/records/batch.ts'
import { whole } from '../../support/whole.ts'
import { fixture, values } from '../producer/fixture.ts'
import { hangUp, stall } from '../scripted-broker.ts'

/** A broker that coordinates the transactions of one producer, with transaction.version `level`. */
async function start(t: Test, level: 1 | 2, options: ProducerOptions = {}) {
  const { broker, client, producer } = await fixture(t, { orders: 2 }, { transactionalId: 'tx', ...options })
  let epoch = -1
  const ended: boolean[] = []
  const batches: { epoch: number; sequence: number; isTransactional: boolean }[] = []
  broker.on(ApiVersions, () => ({
    // The first protocol stands for older brokers, too, which do not describe transactions.
    ...broker.apiVersions((api) => level === 2 || api !== DescribeTransactions),
    finalizedFeatures: [{ name: 'transaction.version', maxVersionLevel: level, minVersionLevel: level }],
  }))
  const node = { nodeId: 1, host: '127.0.0.1', port: broker.port, errorCode: 0, errorMessage: null }
  broker.on(FindCoordinator, ({ coordinatorKeys }) => ({
    coordinators: coordinatorKeys.map((key) => ({ key, ...node })),
  }))
  broker.on(InitProducerId, () => ({ errorCode: 0, producerId: 7, producerEpoch: ++epoch }))
  broker.on(AddPartitionsToTxn, ({ v3AndBelowTopics }) => ({
    resultsByTopicV3AndBelow: v3AndBelowTopics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: 0 })),
    })),
  }))
  broker.on(DescribeTransactions, () => ({ transactionStates: [] }))
  broker.on(AddOffsetsToTxn, () => ({ errorCode: 0 }))
  broker.on(TxnOffsetCommit, ({ topics }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: 0 })),
    })),
  }))
  const produce = broker.produce.bind(broker)
  broker.produce = (request) => {
    for (const { partitionData } of request.topicData) {
      for (const { records } of partitionData) {
        const bytes = Buffer.concat([...(records ?? [])])
        batches.push({
          ...{ epoch: producerEpoch(bytes, 0), sequence: baseSequence(bytes, 0) },
          isTransactional: isTransactional(bytes, 0),
        })
      }
    }
    return produce(request)
  }
  const end = (isCommit: boolean) => {
    ended.push(isCommit)
    return { errorCode: 0, ...(level === 2 && { producerId: 7, producerEpoch: ++epoch }) }
  }
  broker.on(EndTxn, ({ committed }) => end(committed))
  /** The requests to the coordinator and the leader, with their versions. */
  const seen = () =>
    broker.seen
      .filter(({ api }) => /Txn|Produce|InitProducerId/.test(api))
      .map(({ api, version }) => `${api} ${version}`)
  const refuse = (error: ErrorName) => ({ errorCode: errorCode(error) })
  return { broker, client, producer, ended, end, batches, seen, refuse }
}

const order = (value: string) => ({ topic: 'orders', partition: 0, value })
const offsets = { groupId: 'g', offsets: [{ topic: 'orders', partition: 0, offset: 1 }] }

t.test('the first protocol adds partitions and groups before it writes to them', async (t) => {
  const { producer, seen, batches } = await start(t, 1)
  for (const value of ['a', 'b']) {
    await producer.transaction(async (transaction) => {
      await transaction.send(order(value))
      await transaction.commitOffsets(offsets)
    })
  }
  const each = ['AddPartitionsToTxn 3', 'Produce 11', 'AddOffsetsToTxn 4', 'TxnOffsetCommit 4', 'EndTxn 4']
  t.strictSame(seen(), ['InitProducerId 5', ...each, ...each])
  t.strictSame(batches, [
    { epoch: 0, sequence: 0, isTransactional: true },
    { epoch: 0, sequence: 1, isTransactional: true },
  ])
})

t.test('in the second protocol each transaction has an epoch of its own', async (t) => {
  const { producer, seen, batches } = await start(t, 2)
  for (const value of ['a', 'b']) {
    await producer.transaction(async (transaction) => {
      await transaction.send(order(value))
      await transaction.commitOffsets(offsets)
    })
  }
  const each = ['Produce 12', 'TxnOffsetCommit 5', 'EndTxn 5']
  t.strictSame(seen(), ['InitProducerId 5', ...each, ...each])
  t.strictSame(batches, [
    { epoch: 0, sequence: 0, isTransactional: true },
    { epoch: 1, sequence: 0, isTransactional: true },
  ])
})

t.test('a transaction without records or offsets needs no coordinator', async (t) => {
  const { producer, seen } = await start(t, 2)
  await producer.transaction(() => {})
  await producer.transaction().abort()
  t.strictSame(seen(), [])
})

t.test('a commit whose response is lost is repeated', async (t) => {
  const { broker, producer, end, ended } = await start(t, 2)
  let calls = 0
  broker.on(EndTxn, ({ committed }) => (++calls === 1 ? hangUp : end(committed)))
  await producer.transaction((transaction) => void transaction.send(order('a')))
  t.strictSame(ended, [true])
  t.equal(calls, 2)
})

for (const first of ['NETWORK_EXCEPTION', 'NOT_COORDINATOR', 'UNKNOWN_SERVER_ERROR'] as const) {
  t.test(`a refusal after ${first} does not say that the transaction was aborted`, (t) =>
    refusedAfter(t, first),
  )
}

async function refusedAfter(t: Test, first: ErrorName): Promise<void> {
  const { broker, producer, refuse } = await start(t, 2)
  let calls = 0
  const failOnce = () => (first === 'NETWORK_EXCEPTION' ? hangUp : refuse(first))
  broker.on(EndTxn, () => (++calls === 1 ? failOnce() : refuse('INVALID_TXN_STATE')))
  const transaction = producer.transaction()
  void transaction.send(order('a'))
  for (const attempt of ['first', 'second']) {
    const error = await transaction.commit().catch((error: unknown) => error)
    t.ok(error instanceof KafkaError && !(error instanceof TransactionAborted), attempt)
    t.match(error, { code: 'REQUEST_TIMED_OUT', retriable: true, message: /outcome is unknown/ })
  }
  for (const attempt of ['first', 'second'])
    await t.rejects(transaction.abort(), { name: 'TimedOut', mayHaveSucceeded: true }, `${attempt} abort`)
  broker.on(EndTxn, () => ({ errorCode: 0, producerId: 7, producerEpoch: 9 }))
  await producer.transaction((transaction) => transaction.send(order('b')))
}

t.test('a producer goes on after a commit whose outcome is unknown', async (t) => {
  const { broker, producer, end, refuse } = await start(t, 2)
  let calls = 0
  broker.on(EndTxn, ({ committed }) => {
    calls++
    return calls === 1 ? hangUp : calls === 2 ? refuse('INVALID_TXN_STATE') : end(committed)
  })
  const transact = () => producer.transaction((transaction) => void transaction.send(order('a')))
  t.match(await transact().catch((error: unknown) => error), { message: /outcome is unknown/ })
  await transact()
})

t.test('a commit that is refused at once is an abort, which another attempt may follow', async (t) => {
  const { broker, producer, refuse } = await start(t, 2)
  broker.on(EndTxn, () => refuse('INVALID_TXN_STATE'))
  const failed = producer.transaction((transaction) => void transaction.send(order('a')))
  t.match(await failed.catch((error: unknown) => error), { name: 'TransactionAborted', retriable: true })
})

t.test('a producer that another has replaced stays fenced', async (t) => {
  const { broker, producer, refuse } = await start(t, 2)
  await producer.initTransactions()
  broker.on(EndTxn, () => refuse('PRODUCER_FENCED'))
  broker.on(InitProducerId, () => ({ ...refuse('PRODUCER_FENCED'), producerEpoch: -1 }))
  for (const value of ['a', 'b']) {
    await t.rejects(
      producer.transaction((transaction) => transaction.send(order(value))),
      ProducerFenced,
    )
  }
  await t.rejects(producer.initTransactions(), ProducerFenced)
})

for (const [transactionState, producerEpoch, isFenced] of [
  ['Ongoing', 0, false],
  ['CompleteAbort', 1, false],
  ['Ongoing', 1, true],
  ['CompleteCommit', 2, true],
] as const) {
  const outcome = isFenced ? 'is fenced without InitProducerId' : 'asks for a new epoch'
  t.test(
    `a refused producer that finds ${transactionState} at epoch ${producerEpoch} ${outcome}`,
    async (t) => {
      const { broker, producer, refuse, seen } = await start(t, 2)
      const described = {
        ...{ errorCode: 0, transactionalId: 'tx', transactionState, producerId: 7, producerEpoch },
        ...{ transactionTimeoutMs: 1000, transactionStartTimeMs: 0, topics: [] },
      }
      broker.on(DescribeTransactions, () => ({ transactionStates: [described] }))
      broker.on(EndTxn, () => refuse('PRODUCER_FENCED'))
      await t.rejects(
        producer.transaction((transaction) => transaction.send(order('a'))),
        isFenced ? ProducerFenced : TransactionAborted,
      )
      t.match(seen().at(-1), isFenced ? /^EndTxn/ : /^InitProducerId/)
    },
  )
}

t.test('batches wait for the markers of the last transaction, in order', async (t) => {
  const { broker, producer } = await start(t, 2, { batchBytesMax: 200 })
  let calls = 0
  broker.on(Produce, (request) =>
    ++calls <= 2 ? broker.refuse(request, 'CONCURRENT_TRANSACTIONS') : broker.produce(request),
  )
  const numbers = Array.from({ length: 100 }, (_, i) => String(i))
  await producer.transaction((transaction) => {
    for (const value of numbers) void transaction.send(order(value))
  })
  t.strictSame(values(broker), numbers)
})

for (const level of [1, 2] as const) {
  t.test(
    `missing records abort the transaction, and the next one begins anew (version ${level})`,
    async (t) => {
      const { broker, producer, ended, batches } = await start(t, level)
      broker.on(Produce, (request) => broker.refuse(request, 'OUT_OF_ORDER_SEQUENCE_NUMBER'))
      const failed = producer.transaction((transaction) => void transaction.send(order('a')))
      t.match(await failed.catch((error: unknown) => error), {
        name: 'TransactionAborted',
        code: 'OUT_OF_ORDER_SEQUENCE_NUMBER',
        retriable: true,
      })
      broker.on(Produce, (request) => broker.produce(request))
      await producer.transaction((transaction) => void transaction.send(order('b')))
      t.strictSame(ended, [false, true])
      t.strictSame(batches, [{ epoch: 1, sequence: 0, isTransactional: true }])
    },
  )
}

t.test('no request of an aborted transaction is sent during the next', async (t) => {
  const { broker, producer, seen, refuse } = await start(t, 1)
  let calls = 0
  broker.on(AddOffsetsToTxn, () => (++calls === 1 ? refuse('CONCURRENT_TRANSACTIONS') : { errorCode: 0 }))
  const aborted = producer.transaction()
  const committed = aborted.commitOffsets(offsets)
  while (calls === 0) await new Promise((resolve) => setImmediate(resolve))
  await aborted.abort()
  await t.rejects(committed, { code: 'INVALID_TXN_STATE' })
  await producer.transaction((transaction) => transaction.send(order('a')))
  t.equal(calls, 1)
  t.notOk(seen().some((request) => request.startsWith('TxnOffsetCommit')))
})

t.test('commit waits for all that was not awaited, and takes nothing more', async (t) => {
  const { producer, seen, ended } = await start(t, 2)
  {
    await using transaction = producer.transaction()
    void transaction.commitOffsets(offsets)
    void transaction.send(order('a'))
    void transaction.commit()
    await t.rejects(transaction.send(order('b')), /has ended/)
  }
  t.strictSame(ended, [true], 'the end of the block does not abort it')
  t.equal(seen().at(-1), 'EndTxn 5')
})

t.test('abort rejects when the commit that it has waited for succeeds', async (t) => {
  const { producer, ended } = await start(t, 2)
  const transaction = producer.transaction()
  void transaction.send(order('a'))
  void transaction.commit()
  await t.rejects(transaction.abort(), { code: 'INVALID_TXN_STATE', mayHaveSucceeded: true })
  t.strictSame(ended, [true])
})

t.test('a commit that the closing client interrupts is not reported as aborted', async (t) => {
  const { broker, client, producer } = await start(t, 2)
  broker.on(EndTxn, () => {
    void client.close({ timeoutMs: 1 })
    return stall
  })
  await t.rejects(
    producer.transaction((transaction) => transaction.send(order('a'))),
    { code: 'CLIENT_CLOSED', mayHaveSucceeded: true },
  )
})

t.test('in the first protocol a repeated commit is followed by a new epoch', async (t) => {
  const { broker, producer, end, batches } = await start(t, 1)
  let calls = 0
  broker.on(EndTxn, ({ committed }) => (++calls === 1 ? hangUp : end(committed)))
  for (const value of ['a', 'b']) await producer.transaction((transaction) => transaction.send(order(value)))
  t.match(batches, whole([{ epoch: 0 }, { epoch: 1 }]))
})

t.test('a closed producer aborts its transaction', async (t) => {
  const { producer, ended } = await start(t, 2)
  const transaction = producer.transaction()
  await transaction.send(order('a'))
  await producer.close()
  t.strictSame(ended, [false])
  await t.rejects(transaction.commit(), { code: 'INVALID_ARGUMENT' })
  t.throws(() => producer.transaction(), { code: 'CLIENT_CLOSED' })
})

t.test('records with types', async (t) => {
  const { broker, client, ended } = await start(t, 2)
  const shop = client.typed({ orders: { value: json<{ id: number }>() } })
  const producer = shop.producer({ transactionalId: 'typed' })
  const sent = await producer.transaction((transaction) =>
    transaction.send('orders', { id: 1 }, { partition: 0 }),
  )
  t.match(sent, { topic: 'orders', partition: 0, offset: 0 })
  const failed = producer.transaction((transaction) => {
    void transaction.send('orders', { id: 2 }, { partition: 0 })
    void transaction.send('orders', { id: NaN }, { partition: 0 })
  })
  await t.rejects(failed, { code: 'SERDE_FAILED' })
  t.strictSame(ended, [true])
  t.strictSame(values(broker), ['{"id":1}'])
})

t.test('what a transactional producer does not do', async (t) => {
  const { client, producer } = await start(t, 2)
  await t.rejects(producer.send(order('a')), /use transaction\(\)/)
  t.throws(() => client.producer().transaction(), /needs a transactionalId/)
  t.throws(() => client.producer({ transactionalId: '' }), /transactionalId must be a name/)
  t.throws(() => client.producer({ transactionalId: 'x', acks: 1 }), /transactionalId needs acks 'all'/)
  producer.transaction()
  t.throws(() => producer.transaction(), /one transaction at a time/)
})

t.test(
  'before Kafka 2.5 a producer keeps its epoch after an abort, unless a batch may be missing',
  async (t) => {
    const { broker, producer, batches } = await start(t, 1, { deliveryTimeoutMs: 1_000 })
    const apiKeys = (broker.apiVersions((api) => api !== DescribeTransactions).apiKeys ?? []).map((row) =>
      row.apiKey === InitProducerId.key ? { ...row, maxVersion: 1 } : row,
    )
    broker.on(ApiVersions, () => ({ errorCode: 0, apiKeys }))
    const aborted = producer.transaction()
    await aborted.send(order('a'))
    await aborted.abort()
    const send = () => producer.transaction((transaction) => transaction.send(order('b')))
    await send()
    t.match(
      batches,
      whole([
        { epoch: 0, sequence: 0 },
        { epoch: 0, sequence: 1 },
      ]),
    )
    broker.on(Produce, (request) => broker.refuse(request, 'UNKNOWN_SERVER_ERROR'))
    await t.rejects(send(), { code: 'UNKNOWN_SERVER_ERROR' })
    await t.rejects(send(), { code: 'PRODUCER_FENCED' })
  },
)

t.test('a partition that cannot be added aborts the transaction, and the next one adds it', async (t) => {
  const { broker, producer, ended } = await start(t, 1)
  let calls = 0
  broker.on(AddPartitionsToTxn, () => {
    const partitionErrorCode = ++calls === 1 ? errorCode('TOPIC_AUTHORIZATION_FAILED') : 0
    const resultsByPartition = [{ partitionIndex: 0, partitionErrorCode }]
    return { resultsByTopicV3AndBelow: [{ name: 'orders', resultsByPartition }] }
  })
  const transact = (value: string) =>
    producer.transaction((transaction) => void transaction.send(order(value)))
  await t.rejects(transact('a'), { name: 'TransactionAborted', code: 'TOPIC_AUTHORIZATION_FAILED' })
  await transact('b')
  t.equal(calls, 2)
  t.strictSame(values(broker), ['b'])
  t.strictSame(ended, [false, true])
})

for (const first of ['NETWORK_EXCEPTION', 'NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS'] as const) {
  t.test(`a fenced producer leaves its successor alone after ${first}`, async (t) => {
    const { broker, producer, refuse, seen } = await start(t, 2)
    const successor = {
      ...{
        errorCode: 0,
        transactionalId: 'tx',
        transactionState: 'Ongoing',
        producerId: 7,
        producerEpoch: 1,
      },
      ...{ transactionTimeoutMs: 1000, transactionStartTimeMs: 0, topics: [] },
    }
    const failed =
      first === 'NETWORK_EXCEPTION' ? hangUp : { transactionStates: [{ ...successor, ...refuse(first) }] }
    let calls = 0
    broker.on(DescribeTransactions, () => (++calls === 1 ? failed : { transactionStates: [successor] }))
    broker.on(EndTxn, () => refuse('PRODUCER_FENCED'))
    await t.rejects(
      producer.transaction((transaction) => transaction.send(order('a'))),
      ProducerFenced,
    )
    t.equal(seen().filter((request) => request.startsWith('InitProducerId')).length, 1)
  })
}
