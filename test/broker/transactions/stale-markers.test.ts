// @slow
/** A marker of an earlier transaction never ends a later one, in data partitions and in __consumer_offsets. */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { PeerCalls } from '../../../src/broker/cluster/peer-calls.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { WriteTxnMarkers } from '../../../src/protocol/apis/write-txn-markers.ts'
import { peerCalls } from '../../../src/protocol/peer/call-kinds.ts'
import { Node } from '../../support/node.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from '../../testkit/embedded/fixture.ts'
import { ClusterClient } from './cluster-client.ts'
import { TransactionalProducer } from './producer.ts'

const topic = 'events'
const offsetsTopic = '__consumer_offsets'
const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

async function untilComplete(node: Node): Promise<void> {
  for (;;) {
    const { transactionStates } = await node.ask(DescribeTransactions, { transactionalIds: ['tx'] })
    if (transactionStates[0]?.transactionState.startsWith('Complete')) return
  }
}

async function writeMarker(
  node: Node,
  names: readonly string[],
  marker: { producerId: number; producerEpoch: number; coordinatorEpoch: number; transactionVersion: number },
): Promise<string[]> {
  const topics = names.map((name) => ({ name, partitionIndexes: [0] }))
  const { markers } = await node.ask(WriteTxnMarkers, {
    markers: [{ ...marker, transactionResult: true, topics }],
  })
  return (markers[0]?.topics ?? []).map(({ partitions }) => errorName(partitions[0]?.errorCode ?? -1))
}

for (const transactionVersion of [0, 2] as const) {
  for (const [source, imageChangesMax] of [
    ['log', 10_000],
    ['image', 1],
  ] as const) {
    t.test(`transaction.version ${transactionVersion}: after a restart from the ${source}`, async (t) => {
      const node = await Node.start(t, { settings: { ...settings, imageChangesMax } })
      await node.createTopic(topic)
      await node.commit('g', topic, 1)
      const producer = new TransactionalProducer(node, transactionVersion)
      await producer.findCoordinator()
      await producer.init()
      const begin = async (offset: number) =>
        t.same(
          [await producer.produce(topic, ['a']), await producer.commitOffset('g', topic, offset)],
          ['NONE', 'NONE'],
        )
      await begin(10)
      await producer.end(true)
      await node.inTime(untilComplete(node))
      await node.restart()
      await begin(20)

      const described = await node.ask(DescribeProducers, {
        topics: [{ name: topic, partitionIndexes: [0] }],
      })
      const { coordinatorEpoch = -1 } = described.topics[0]?.partitions[0]?.activeProducers[0] ?? {}
      const { producerId, producerEpoch } = producer
      const marker = { producerId, producerEpoch, coordinatorEpoch, transactionVersion }
      const both = [topic, offsetsTopic]
      t.same(
        await writeMarker(node, both, { ...marker, coordinatorEpoch: coordinatorEpoch - 1 }),
        both.map(() => 'TRANSACTION_COORDINATOR_FENCED'),
      )
      const earlierEpoch = transactionVersion === 2 ? producerEpoch : producerEpoch - 1
      t.same(
        await writeMarker(node, both, { ...marker, producerEpoch: earlierEpoch }),
        both.map(() => 'INVALID_PRODUCER_EPOCH'),
      )
      t.equal(await producer.end(false), 'NONE')
      await node.inTime(untilComplete(node))
      t.equal(await node.committed('g', topic), 10)
    })
  }
}

t.test('no marker is appended to the log of the transaction coordinator', async (t) => {
  const node = await Node.start(t, { settings })
  const producer = new TransactionalProducer(node, 0)
  await producer.findCoordinator()
  await producer.init()
  const before = await node.offsets('__transaction_state')
  const marker = { producerId: 5, producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 0 }
  t.same(await writeMarker(node, ['__transaction_state'], marker), ['NONE'])
  t.same(await node.offsets('__transaction_state'), before)
})

t.test('a marker that the network delays does not end the next transaction of the same epoch', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, settings, topics: [{ name: topic, partitions: 3 }] })
  const admin = clientFor(t, cluster).admin()
  const client = new ClusterClient(cluster.bootstrap)
  t.teardown(() => client.close())
  const [coordinator, groupCoordinator] = [await client.coordinator(), await client.coordinator('g')]
  if (coordinator === groupCoordinator) {
    const transfer = { from: coordinator, to: (coordinator % 3) + 1, replicas: [1, 2, 3] }
    await admin.transferLeadership([{ topic: offsetsTopic, partition: 0, ...transfer }])
    await until('the group has moved', async () => (await client.coordinator('g')) !== coordinator)
  }
  const producer = new TransactionalProducer(client, 0)
  await producer.init()
  const partitions = [0, 1, 2]
  const begin = async (offset: number) => {
    for (const partition of partitions) t.equal(await producer.produce(topic, ['a'], { partition }), 'NONE')
    t.equal(await producer.commitOffset('g', topic, offset), 'NONE')
  }
  const { call } = PeerCalls.prototype
  const copies: (() => Promise<unknown>)[] = []
  t.teardown(() => void Object.assign(PeerCalls.prototype, { call }))
  PeerCalls.prototype.call = function (this: PeerCalls, ...args: Parameters<typeof call>) {
    const isRemoteMarker = args[1] === peerCalls.writeMarkers && args[0] !== coordinator
    if (isRemoteMarker) copies.push(() => call.apply(this, args))
    return call.apply(this, args)
  } as typeof call

  await begin(10)
  await producer.end(true)
  await until('the transaction has ended', async () => (await client.phase()) === 'CompleteCommit')
  await begin(20)
  t.ok(copies.length > 0)
  await Promise.allSettled(copies.splice(0).map((deliver) => deliver()))
  for (const partition of partitions) t.ok(await client.hasOpenTransaction(topic, partition))
  await producer.end(false)
  await until('the transaction has ended', async () => (await client.phase()) === 'CompleteAbort')
  t.match(await admin.committedOffsets('g'), whole([{ offset: 10 }]))
})
