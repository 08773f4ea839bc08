/** Transactions as consumers of a partition see them. */
import t from 'tap'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import * as batch from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { batchOf, topicId } from '../../handlers/fixture.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { Machine, type Opened } from './fixture.ts'

const produceVersion = 12
const timestamp = 1_700_000_000_000

interface Sent {
  readonly id?: number
  readonly epoch?: number
  readonly sequence?: number
  readonly version?: number
  readonly time?: number
}

const transactional = ({ id = 7, epoch = 0, sequence = 0, time = timestamp }: Sent) =>
  batchOf(['a'], {
    producerId: id,
    producerEpoch: epoch,
    baseSequence: sequence,
    isTransactional: true,
    timestamp: time,
  })

/** Appends a batch as the produce handler does when the coordinator agrees. */
function send(partition: Partition, sent: Sent = {}): number {
  const records = transactional(sent)
  const verification = partition.startVerification(records)
  const options = { version: sent.version ?? produceVersion, nowMs: timestamp, verification }
  return partition.append(records, options).baseOffset
}

function end(partition: Partition, isCommit: boolean, { id = 7, epoch = 1 }: Sent = {}): number {
  const marker = { producerId: id, producerEpoch: epoch, coordinatorEpoch: 3, isCommit }
  return partition.appendMarker(marker, { nowMs: timestamp, transactionVersion: 2 }).baseOffset
}

async function committed({ replica }: Opened): Promise<void> {
  await new Promise((resolve) => replica.onCommitted(replica.log.end, replica.epoch, resolve))
}

async function fetch(
  { ask }: Opened,
  fetchOffset: number,
  { isolationLevel = 1, maxWaitMs = 0, minBytes = 1 } = {},
) {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }]
  const answer = await ask(Fetch, 12, {
    maxWaitMs,
    minBytes,
    isolationLevel,
    topics: [{ topic: 'events', topicId, partitions }],
  })
  const row = answer?.responses[0]?.partitions[0]
  const bytes = Buffer.concat(row?.records ?? [])
  const offsets = [...batchPositions(bytes)].map((at) => batch.baseOffset(bytes, at))
  const { errorCode, lastStableOffset, highWatermark } = row ?? {}
  const aborted = row?.abortedTransactions?.map(({ producerId, firstOffset }) => [producerId, firstOffset])
  return { errorCode, lastStableOffset, highWatermark, offsets, aborted: aborted ?? null }
}

t.test('read_committed ends before the oldest open transaction', async (t) => {
  const broker = await new Machine().open()
  const { partition } = broker
  partition.append(batchOf(['plain']), { version: produceVersion, nowMs: timestamp })
  send(partition)
  send(partition, { id: 8 })
  await committed(broker)
  t.match(await fetch(broker, 0), whole({ lastStableOffset: 1, highWatermark: 3, offsets: [0], aborted: [] }))
  t.match(await fetch(broker, 0, { isolationLevel: 0 }), whole({ offsets: [0, 1, 2], aborted: null }))
  end(partition, false, { id: 8 })
  await committed(broker)
  t.match(
    await fetch(broker, 1),
    whole({ lastStableOffset: 1, offsets: [], aborted: [] }),
    'an older one is open',
  )
  end(partition, true)
  await committed(broker)
  const all = { lastStableOffset: 5, offsets: [0, 1, 2, 3, 4], aborted: [[8, 2]] }
  t.match(await fetch(broker, 0), whole(all), 'markers are part of the answer')
  t.match(await fetch(broker, 4), whole({ offsets: [4], aborted: [] }), 'the marker lies below')
  await broker.close()
})

t.test('a waiting read_committed fetch is answered when the transaction ends', async (t) => {
  const broker = await new Machine().open()
  send(broker.partition)
  let isAnswered = false
  const answer = fetch(broker, 0, { maxWaitMs: 10_000 }).finally(() => {
    isAnswered = true
  })
  await committed(broker)
  await turns()
  t.equal(isAnswered, false, 'records of an open transaction do not count')
  end(broker.partition, true)
  t.match(await answer, whole({ offsets: [0, 1] }))
  await broker.close()
})

t.test('aborted transactions are known after a restart, in old segments, too', async (t) => {
  const machine = new Machine()
  let broker = await machine.open({}, 400)
  for (let epoch = 0; epoch < 20; epoch++) {
    send(broker.partition, { epoch })
    end(broker.partition, epoch % 2 === 0, { epoch: epoch + 1 })
  }
  send(broker.partition, { epoch: 20 })
  await committed(broker)
  t.ok(broker.replica.log.segmentSummaries.length > 5)
  const aborted = Array.from({ length: 10 }, (_, i) => [7, 4 * i + 2])
  for (const isRestarted of [false, true]) {
    if (isRestarted) {
      await broker.close()
      broker = await machine.open({}, 400)
    }
    t.match(await fetch(broker, 0), whole({ lastStableOffset: 40, aborted }))
    t.match(await fetch(broker, 20), whole({ aborted: aborted.slice(5) }))
  }
  t.equal(end(broker.partition, true, { epoch: 21 }), 41)
  await committed(broker)
  t.match(await fetch(broker, 40), whole({ lastStableOffset: 42, aborted: [] }))
  await broker.close()
})

t.test('ListOffsets by isolation level, and the producers of a partition', async (t) => {
  const broker = await new Machine().open()
  const { ask, partition } = broker
  partition.append(batchOf(['plain'], { timestamp }), { version: produceVersion, nowMs: timestamp })
  send(partition, { time: timestamp + 5 })
  await committed(broker)
  const offsetOf = async (isolationLevel: number, time: number) => {
    const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, timestamp: time }] }]
    const answer = await ask(ListOffsets, 7, { replicaId: -1, isolationLevel, topics })
    return answer?.topics[0]?.partitions[0]?.offset
  }
  const latest = -1
  const maxTimestamp = -3
  t.same([await offsetOf(0, latest), await offsetOf(1, latest)], [2, 1])
  t.same([await offsetOf(0, timestamp + 1), await offsetOf(1, timestamp + 1)], [1, -1])
  t.same([await offsetOf(0, maxTimestamp), await offsetOf(1, maxTimestamp)], [1, 0])
  const producers = async () => {
    const answer = await ask(DescribeProducers, 0, { topics: [{ name: 'events', partitionIndexes: [0] }] })
    return answer?.topics[0]?.partitions[0]?.activeProducers
  }
  const open = { producerId: 7, producerEpoch: 0, lastSequence: 0, coordinatorEpoch: -1 }
  t.match(await producers(), whole([{ ...open, currentTxnStartOffset: 1 }]))
  end(partition, false)
  t.match(await producers(), whole([{ producerEpoch: 1, coordinatorEpoch: 3, currentTxnStartOffset: -1 }]))
  await broker.close()
})

t.test('the first batch of a transaction needs the consent of the coordinator', async (t) => {
  const broker = await new Machine().open()
  const { partition } = broker
  const options = { version: produceVersion, nowMs: timestamp }
  t.throws(() => partition.append(transactional({}), options), { code: 'INVALID_TXN_STATE' })
  const late = transactional({ epoch: 1 })
  const verification = partition.startVerification(late)
  t.ok(verification)
  end(partition, false, { epoch: 1 })
  t.throws(
    () => partition.append(late, { ...options, verification }),
    { code: 'INVALID_TXN_STATE' },
    'a marker came first',
  )
  t.equal(send(partition, { epoch: 1 }), 1)
  t.equal(partition.startVerification(transactional({ epoch: 1, sequence: 1 })), null, 'it is open')
  t.equal(partition.startVerification(transactional({ epoch: 0 })), null, 'append refuses it')
  t.equal(partition.replica.log.producers.transactionStart(7, 1), 1)
  t.throws(() => send(partition, { id: 9, sequence: 5 }), { code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
  t.equal(send(partition, { id: 9, sequence: 5, version: 11 }), 2, 'sequences of older clients go on')
  await broker.close()
})

t.test('records may be deleted while their transaction is open, as in Kafka', async (t) => {
  const broker = await new Machine().open()
  const { partition } = broker
  send(partition)
  send(partition, { sequence: 1 })
  await committed(broker)
  t.equal(await partition.deleteRecords(1), 1)
  t.match(await fetch(broker, 1), whole({ errorCode: 0, lastStableOffset: 1, highWatermark: 2, offsets: [] }))
  end(partition, false)
  await committed(broker)
  t.match(await fetch(broker, 1), whole({ lastStableOffset: 3, offsets: [1, 2], aborted: [[7, 0]] }))
  await broker.close()
})

t.test('a reader gets no list of aborted transactions for a range in which one is open', async (t) => {
  const { partition } = await new Machine().open()
  send(partition)
  t.throws(() => partition.abortedTransactions(0, 1), { code: 'NOT_LEADER_OR_FOLLOWER' })
  end(partition, false)
  t.strictSame(await partition.abortedTransactions(0, 1), [{ producerId: 7, firstOffset: 0 }])
})
