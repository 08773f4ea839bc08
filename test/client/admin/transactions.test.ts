/** Hanging transactions: lograft's own brokers accept none, so that a script plays the broker. */
import t from 'tap'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { ListTransactions } from '../../../src/protocol/apis/list-transactions.ts'
import { WriteTxnMarkers } from '../../../src/protocol/apis/write-txn-markers.ts'
import type { RequestOf } from '../../../src/protocol/notation.ts'
import { whole } from '../../support/whole.ts'
import { createClient } from '../create-client.ts'
import { ScriptedBroker } from '../scripted-broker.ts'

t.test('a transaction hangs when it is open in a partition and not at its coordinator', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const admin = createClient(t, broker.bootstrap).admin()
  const now = Date.now()
  // 1 is known, 2 has a transactional id whose transaction is elsewhere, 3 has none, 4 is young, 5 has none open.
  const producers = [1, 2, 3, 4, 5].map((producerId) => ({
    ...{ producerId, producerEpoch: 8, coordinatorEpoch: -1, lastSequence: 0 },
    lastTimestamp: producerId === 4 ? now : now - 3_600_000,
    currentTxnStartOffset: producerId === 5 ? -1 : producerId * 10,
  }))
  broker.on(DescribeProducers, ({ topics }) => ({
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        ...{ partitionIndex, errorCode: 0 },
        activeProducers: producers,
      })),
    })),
  }))
  broker.on(ListTransactions, ({ producerIdFilters }) => ({
    ...{ errorCode: 0, unknownStateFilters: [] },
    transactionStates: [1, 2]
      .filter((id) => producerIdFilters.includes(id))
      .map((producerId) => ({
        ...{ transactionalId: `id-${producerId}`, producerId, transactionState: 'Ongoing' },
      })),
  }))
  const node = { nodeId: 1, host: '127.0.0.1', port: broker.port, errorCode: 0, errorMessage: null }
  broker.on(FindCoordinator, ({ coordinatorKeys }) => ({
    coordinators: coordinatorKeys.map((key) => ({ key, ...node })),
  }))
  broker.on(DescribeTransactions, ({ transactionalIds }) => ({
    transactionStates: transactionalIds.map((transactionalId) => ({
      ...{ errorCode: 0, transactionalId, transactionState: 'Ongoing', producerEpoch: 8 },
      ...{
        transactionTimeoutMs: 1,
        transactionStartTimeMs: now,
        producerId: Number(transactionalId.slice(3)),
      },
      topics: [{ topic: transactionalId === 'id-1' ? 'orders' : 'others', partitions: [0] }],
    })),
  }))
  const markers: RequestOf<typeof WriteTxnMarkers>['markers'][number][] = []
  broker.on(WriteTxnMarkers, (request) => {
    markers.push(...request.markers)
    const partitions = [{ partitionIndex: 0, errorCode: 0 }]
    return {
      markers: request.markers.map(({ producerId }) => ({
        producerId,
        topics: [{ name: 'orders', partitions }],
      })),
    }
  })

  const hanging = await admin.findHangingTransactions()
  t.strictSame(
    hanging.map(({ producerId }) => producerId),
    [2, 3],
  )
  await t.rejects(admin.findHangingTransactions({ topics: ['none'] }), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await t.rejects(admin.abortHangingTransaction({ topic: 'orders', partition: 0, startOffset: 31 }), {
    code: 'INVALID_TXN_STATE',
  })
  await admin.abortHangingTransaction({ topic: 'orders', partition: 0, startOffset: 30 })
  t.match(
    markers,
    whole([{ producerId: 3, producerEpoch: 8, transactionResult: false, coordinatorEpoch: 0 }]),
  )
})
