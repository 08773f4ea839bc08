// @slow
/** Transactions on one broker, with requests of older clients and of newer ones (KIP-890). */
import t, { type Test } from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { ListTransactions } from '../../../src/protocol/apis/list-transactions.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { TransactionalProducer } from './producer.ts'

const topic = 'events'

async function start(t: Test, transactionVersion: 0 | 2) {
  const node = await Node.start(t)
  await node.createTopic(topic, 3)
  const producer = new TransactionalProducer(node, transactionVersion)
  t.equal(await producer.findCoordinator(), 'NONE')
  t.equal(await producer.init(), 'NONE')
  return { node, producer }
}

/** The first offset of the open transaction of each producer in a partition; -1 without one. */
async function openTransactions(node: Node, partition = 0): Promise<number[]> {
  const { topics } = await node.ask(DescribeProducers, {
    topics: [{ name: topic, partitionIndexes: [partition] }],
  })
  return (topics[0]?.partitions[0]?.activeProducers ?? []).map((one) => one.currentTxnStartOffset)
}

async function stateOf(node: Node, transactionalId = 'tx') {
  const { transactionStates } = await node.ask(DescribeTransactions, { transactionalIds: [transactionalId] })
  return transactionStates[0]
}

for (const version of [0, 2] as const) {
  t.test(`transaction.version ${version}: every partition gets the marker`, async (t) => {
    const { node, producer } = await start(t, version)
    for (const isCommit of [true, false, true]) {
      const [, before] = (await node.offsets(topic)) as [number, number]
      t.equal(await producer.produce(topic, ['a', 'b']), 'NONE')
      t.equal(await producer.produce(topic, ['c']), 'NONE')
      t.equal(await producer.produce(topic, ['d'], { partition: 2 }), 'NONE')
      t.same(await openTransactions(node), [before])
      t.match(
        await stateOf(node),
        whole({
          errorCode: 0,
          transactionState: 'Ongoing',
          topics: [{ topic, partitions: [0, 2] }],
        }),
      )
      t.equal(await producer.end(isCommit), 'NONE')
      await node.inTime(untilComplete(node))
      t.same(await openTransactions(node), [-1])
      t.same(await openTransactions(node, 2), [-1])
      t.same(await node.offsets(topic), [0, before + 4], 'three records and the marker')
      const transactionState = isCommit ? 'CompleteCommit' : 'CompleteAbort'
      t.match(await stateOf(node), whole({ transactionState, topics: [] }))
    }
  })
}

t.test('retention keeps the records of an open transaction, and those behind it', async (t) => {
  const node = await Node.start(t, {
    settings: { 'log.segment.bytes': 1500, 'log.retention.check.interval.ms': 1000 },
  })
  await node.createTopic(topic, 1, { 'retention.ms': '1000' })
  const producer = new TransactionalProducer(node, 2)
  await producer.findCoordinator()
  await producer.init()
  const wholeSegment = ['x'.repeat(1024)]
  await node.produce(topic, wholeSegment)
  t.equal(await producer.produce(topic, wholeSegment), 'NONE')
  await node.produce(topic, wholeSegment)
  const retainedOffsets = async () => {
    for (let check = 0; check < 5; check++) await node.clock.advance(1000)
    return await node.offsets(topic)
  }
  t.same(await retainedOffsets(), [1, 3])
  t.equal(await producer.end(true), 'NONE')
  t.same(await retainedOffsets(), [4, 4])
})

t.test('a transaction that follows at once waits for the markers of the one before', async (t) => {
  const { node, producer } = await start(t, 2)
  const next = new TransactionalProducer(node, 2)
  for (let n = 0; n < 10; n++) {
    t.equal(await producer.produce(topic, ['a'], { partition: n % 3 }), 'NONE')
    const { producerId, producerEpoch } = producer
    Object.assign(next, { producerId, producerEpoch: producerEpoch + 1 })
    // The requests are sent together.
    const answers = [producer.end(true), next.produce(topic, ['b'], { partition: n % 3 }), next.end(true)]
    t.same(await node.inTime(Promise.all(answers)), ['NONE', 'NONE', 'NONE'])
    Object.assign(producer, { producerEpoch: next.producerEpoch })
    await node.inTime(untilComplete(node))
  }
})

async function untilComplete(node: Node): Promise<void> {
  while ((await stateOf(node))?.transactionState.startsWith('Prepare') === true);
}

t.test('the first batch needs a transaction that has the partition', async (t) => {
  const { node, producer } = await start(t, 0)
  t.equal(await producer.add(topic, 3), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await producer.add(topic, 1), 'NONE')
  t.equal(await producer.produce(topic, ['a'], { mayAdd: false }), 'TRANSACTION_ABORTABLE')
  t.equal(await producer.produce(topic, ['a'], { partition: 1, mayAdd: false }), 'NONE')
  t.equal(await producer.end(true), 'NONE')
  await node.inTime(untilComplete(node))
  t.equal(
    await producer.produce(topic, ['late'], { partition: 1, mayAdd: false }),
    'TRANSACTION_ABORTABLE',
    'a batch that comes after the marker begins no transaction that nobody ends',
  )
  const zombie = new TransactionalProducer(node, 2)
  Object.assign(zombie, { producerId: producer.producerId, producerEpoch: producer.producerEpoch })
  t.equal(await producer.init(), 'NONE')
  t.equal(await zombie.produce(topic, ['zombie']), 'INVALID_PRODUCER_EPOCH')
})

t.test('transactional ids are listed by state, producer and duration', async (t) => {
  const { node, producer } = await start(t, 2)
  t.equal(await producer.produce(topic, ['a']), 'NONE')
  const idle = new TransactionalProducer(node, 2, 'idle')
  t.equal(await idle.init(), 'NONE')
  await node.clock.advance(5000)
  const list = async (filters: object) => {
    const answer = await node.ask(ListTransactions, { stateFilters: [], producerIdFilters: [], ...filters })
    return [
      ...answer.transactionStates.map((one) => one.transactionalId).sort(),
      ...answer.unknownStateFilters,
    ]
  }
  t.same(await list({}), ['idle', 'tx'])
  t.same(await list({ stateFilters: ['Ongoing', 'Sleeping'] }), ['tx', 'Sleeping'])
  t.same(await list({ producerIdFilters: [idle.producerId] }), ['idle'])
  t.same(await list({ durationFilter: 4000 }), ['tx'])
  t.same(await list({ durationFilter: 6000 }), [])
  t.same(await list({ transactionalIdPattern: 't.*|other' }), ['tx'])
  t.same(await list({ transactionalIdPattern: '' }), ['idle', 'tx'])
  const request = { stateFilters: [], producerIdFilters: [], transactionalIdPattern: '(' }
  t.match(
    await node.ask(ListTransactions, request),
    whole({
      errorCode: errorCode('INVALID_REGULAR_EXPRESSION'),
      transactionStates: [],
    }),
  )
  t.match(await stateOf(node, 'other'), { errorCode: 105, transactionalId: 'other' })
})

t.test('a transaction whose outcome is decided ends so after a power failure', async (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    const node = await Node.start(t, { seed })
    await node.createTopic(topic, 3)
    const producer = new TransactionalProducer(node, 2)
    await producer.findCoordinator()
    await producer.init()
    for (const partition of [0, 1, 2]) t.equal(await producer.produce(topic, ['a'], { partition }), 'NONE')
    t.equal(await producer.end(true), 'NONE')
    node.losePower()
    await node.start()
    await node.inTime(untilComplete(node))
    t.match(await stateOf(node), { transactionState: 'CompleteCommit' })
    for (const partition of [0, 1, 2]) {
      t.same(await openTransactions(node, partition), [-1])
      t.same(await node.offsets(topic, partition), [0, 2], 'the record and one marker')
    }
    t.equal(await producer.produce(topic, ['b']), 'NONE')
  }
})

t.test('a transaction that exceeds its timeout is aborted', async (t) => {
  const { node } = await start(t, 2)
  const producer = new TransactionalProducer(node, 2, 'slow')
  t.equal(await producer.init(10_000), 'NONE')
  t.equal(await producer.produce(topic, ['a']), 'NONE')
  await node.clock.advance(9_000)
  t.match(await stateOf(node, 'slow'), { transactionState: 'Ongoing' })
  await node.clock.advance(1_500)
  await node.inTime(untilComplete(node))
  t.match(await stateOf(node, 'slow'), { transactionState: 'CompleteAbort' })
  t.same(await openTransactions(node), [-1])
  t.equal(await producer.end(true), 'INVALID_TXN_STATE')
})

t.test('the partitions of a deleted topic need no marker', async (t) => {
  const { node, producer } = await start(t, 2)
  await node.createTopic('gone', 2)
  t.equal(await producer.produce('gone', ['a'], { partition: 1 }), 'NONE')
  t.equal(await producer.produce(topic, ['b']), 'NONE')
  t.equal(await node.deleteTopic('gone'), 'NONE')
  t.equal(await producer.end(true), 'NONE')
  await node.inTime(untilComplete(node))
  t.match(await stateOf(node), { transactionState: 'CompleteCommit' })
  t.same(await openTransactions(node), [-1])
})

t.test('an operator learns of a transaction that cannot be completed', async (t) => {
  const { node, producer } = await start(t, 2)
  const { topics } = await node.metadata([topic])
  for (const partition of [0, 1]) t.equal(await producer.produce(topic, ['a'], { partition }), 'NONE')
  node.onDisk = ({ kind, path }) =>
    kind === 'write' && path.startsWith(node.directoryOf(topics[0]?.topicId ?? '', 1))
      ? { code: 'EIO' }
      : undefined
  t.equal(await producer.end(true), 'NONE')
  // The marker is not written, and after a restart the partition is offline.
  node.kill()
  node.onDisk = null
  await node.mount.removeFolder(node.directoryOf(topics[0]?.topicId ?? '', 1))
  await node.start()
  await node.clock.advance(29_000)
  const reports = () => node.events.filter(({ event }) => event === 'transaction.incomplete')
  t.same(reports(), [])
  await node.clock.advance(5_000)
  t.match(
    reports(),
    whole([{ level: 'warn', message: /'tx' has ended, but events-1 cannot/, partition: 'events-1' }]),
  )
  await node.clock.advance(60_000)
  t.equal(reports().length, 1)
  t.match(
    await stateOf(node),
    whole({
      transactionState: 'PrepareCommit',
      topics: [{ topic, partitions: [1] }],
    }),
  )
})

t.test('a request that is delayed into the next transaction does not touch it', async (t) => {
  const { node, producer } = await start(t, 2)
  const late = new TransactionalProducer(node, 2)
  for (let round = 0; round < 3; round++) {
    Object.assign(late, { producerId: producer.producerId, producerEpoch: producer.producerEpoch })
    t.equal(await producer.produce(topic, ['a']), 'NONE')
    t.equal(await producer.end(round === 1), 'NONE')
    await node.inTime(untilComplete(node))
    t.equal(await late.produce(topic, ['late']), 'INVALID_PRODUCER_EPOCH', 'before it')
    t.equal(await producer.produce(topic, ['b']), 'NONE')
    t.equal(await late.produce(topic, ['late']), 'INVALID_PRODUCER_EPOCH', 'within it')
    t.equal(await late.end(true), 'PRODUCER_FENCED')
    t.equal(await late.end(false), 'PRODUCER_FENCED')
    t.match(await stateOf(node), { transactionState: 'Ongoing' })
    t.equal(await producer.end(true), 'NONE')
    await node.inTime(untilComplete(node))
  }
})

t.test('an idle transactional id with a short expiration is gone within twice that time', async (t) => {
  const node = await Node.start(t, { settings: { 'transactional.id.expiration.ms': 2000 } })
  const producer = new TransactionalProducer(node, 2)
  await producer.findCoordinator()
  t.equal(await producer.init(), 'NONE')
  const listed = async () =>
    (await node.ask(ListTransactions, { stateFilters: [], producerIdFilters: [] })).transactionStates.length
  t.equal(await listed(), 1)
  await node.clock.advance(4000)
  t.equal(await listed(), 0)
})
