/** Calls about transactions: their states at the coordinators, and what partitions know of them (KIP-664). */

import { DescribeProducers } from '../../src/protocol/apis/describe-producers.ts'
import { DescribeTransactions } from '../../src/protocol/apis/describe-transactions.ts'
import { InitProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { ListTransactions } from '../../src/protocol/apis/list-transactions.ts'
import { WriteTxnMarkers } from '../../src/protocol/apis/write-txn-markers.ts'
import { BrokerRefused, expectNoError, KafkaError, missingFromResponse } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { withRoutes } from '../partitions/leader-queue.ts'
import { listTopics } from './admin-topics.ts'

export interface TransactionListing {
  readonly transactionalId: string
  readonly producerId: number
  /** 'Empty', 'Ongoing', 'PrepareCommit', 'CompleteAbort' and so on. */
  readonly state: string
  /** The broker that coordinates the transactional id. */
  readonly coordinator: number
}

export interface TransactionDescription extends TransactionListing {
  readonly producerEpoch: number
  readonly timeoutMs: number
  /** Milliseconds since 1970; -1 when no transaction is open. */
  readonly startedMs: number
  /** The partitions of the open transaction. */
  readonly partitions: readonly TopicPartition[]
}

/** A transaction that is open in a partition. */
export interface OpenTransaction extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  /** The offset of the transaction's first record. Consumers with read_committed read no further than this. */
  readonly startOffset: number
  /** The timestamp of the producer's last batch. */
  readonly lastTimestamp: number
}

export interface HangingOptions {
  /** Searches only these topics. */
  readonly topics?: readonly string[]
  /**
   * Finds only transactions whose last record is older than this. The default is 15 minutes, which is also the
   * default of transaction.max.timeout.ms: a coordinator ends its transactions before.
   */
  readonly olderThanMs?: number
}

export async function listTransactions(
  cluster: Cluster,
  filter: { readonly producerIds?: readonly number[] } = {},
): Promise<TransactionListing[]> {
  const listings = await cluster.retryAtAllBrokers('transactions', async (coordinator) => {
    const response = await cluster.request(coordinator, ListTransactions, {
      stateFilters: [],
      producerIdFilters: [...(filter.producerIds ?? [])],
    })
    expectNoError(response.errorCode, `transactions of broker ${coordinator}`)
    return response.transactionStates.map(({ transactionState: state, ...listing }) => ({
      ...listing,
      state,
      coordinator,
    }))
  })
  return listings.sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
}

/** @throws KafkaError TRANSACTIONAL_ID_NOT_FOUND */
export function describeTransaction(
  cluster: Cluster,
  transactionalId: string,
): Promise<TransactionDescription> {
  const what = `transactional id ${transactionalId}`
  return cluster.retry(what, async () => {
    const coordinator = await cluster.coordinator(transactionalId, 'transaction')
    const response = await cluster.request(coordinator, DescribeTransactions, {
      transactionalIds: [transactionalId],
    })
    const [found] = response.transactionStates
    if (found === undefined) throw missingFromResponse(what)
    expectNoError(found.errorCode, what)
    return {
      transactionalId,
      state: found.transactionState,
      coordinator,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      timeoutMs: found.transactionTimeoutMs,
      startedMs: found.transactionStartTimeMs,
      partitions: found.topics.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      ),
    }
  })
}

/**
 * Aborts the open transaction of a transactional id, and fences its producer.
 * @throws KafkaError TRANSACTIONAL_ID_NOT_FOUND
 */
export async function fenceProducer(cluster: Cluster, transactionalId: string): Promise<void> {
  // Check that the transactional id exists, because the request below would create it.
  const { timeoutMs: transactionTimeoutMs } = await describeTransaction(cluster, transactionalId)
  const what = `transactional id ${transactionalId}`
  await cluster.retry(what, async () => {
    const request = { transactionalId, transactionTimeoutMs }
    const options = { coordinator: 'transaction' } as const
    const response = await cluster.requestCoordinator(transactionalId, InitProducerId, request, options)
    expectNoError(response.errorCode, what)
  })
}

/** The transactions that are open in these partitions, as the leaders know them. */
export function openTransactions(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
): Promise<OpenTransaction[]> {
  return cluster.retryUntilTopicExists('producers of partitions', async () => {
    const byLeader = Map.groupBy(await withRoutes(cluster, partitions), ({ route }) => route.leader)
    const lists = await Promise.all([...byLeader].map(([leader, list]) => producersAt(cluster, leader, list)))
    return lists.flat()
  })
}

async function producersAt(
  cluster: Cluster,
  leader: number,
  partitions: readonly TopicPartition[],
): Promise<OpenTransaction[]> {
  const topics = [...groupByTopic(partitions)].map(([name, list]) => ({
    name,
    partitionIndexes: list.map(({ partition }) => partition),
  }))
  const response = await cluster.request(leader, DescribeProducers, { topics })
  return response.topics.flatMap(({ name: topic, partitions: rows }) =>
    rows.flatMap(({ partitionIndex: partition, errorCode, errorMessage, activeProducers }) => {
      expectNoError(errorCode, partitionName({ topic, partition }), errorMessage)
      return activeProducers
        .filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0)
        .map(({ currentTxnStartOffset: startOffset, lastSequence: _, ...producer }) => ({
          ...{ topic, partition, startOffset },
          ...producer,
        }))
    }),
  )
}

/**
 * Finds transactions that are open in a partition, but not at their coordinator, so that nothing will end them.
 * @source TransactionsCommand.FindHangingTransactionsCommand of Kafka
 */
export async function findHangingTransactions(
  cluster: Cluster,
  options: HangingOptions = {},
): Promise<OpenTransaction[]> {
  checkOptions('findHangingTransactions', options, ['topics', 'olderThanMs'])
  const { topics, olderThanMs = 900_000 } = options
  const known = await listTopics(cluster, { internal: true })
  for (const name of topics ?? []) {
    if (!known.some((topic) => topic.name === name))
      throw new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}`)
  }
  const partitions = known
    .filter(({ name }) => topics?.includes(name) !== false)
    .flatMap(({ name: topic, partitions }) =>
      partitions.map(({ index: partition }) => ({ topic, partition })),
    )
  const oldestMs = cluster.clock.now() - olderThanMs
  const open = (await openTransactions(cluster, partitions)).filter(
    ({ lastTimestamp }) => lastTimestamp <= oldestMs,
  )
  if (open.length === 0) return []
  const producerIds = [...new Set(open.map(({ producerId }) => producerId))]
  const listed = await listTransactions(cluster, { producerIds })
  const described = await Promise.all(
    listed.map(({ transactionalId }) => describeTransaction(cluster, transactionalId)),
  )
  const isCoordinated = ({ topic, partition, producerId }: OpenTransaction) =>
    described.some(
      (transaction) =>
        transaction.producerId === producerId &&
        transaction.partitions.some((other) => other.topic === topic && other.partition === partition),
    )
  return open.filter((transaction) => !isCoordinated(transaction))
}

/**
 * Aborts a hanging transaction in one partition.
 * @param startOffset as `findHangingTransactions` returns it
 * @throws KafkaError INVALID_TXN_STATE when no open transaction starts there
 */
export async function abortHangingTransaction(
  cluster: Cluster,
  { topic, partition, startOffset }: TopicPartition & { readonly startOffset: number },
): Promise<OpenTransaction> {
  const what = partitionName({ topic, partition })
  const open = await openTransactions(cluster, [{ topic, partition }])
  const transaction = open.find((other) => other.startOffset === startOffset)
  if (transaction === undefined) {
    const detail = `no transaction that is open in ${what} starts at offset ${startOffset}`
    throw new KafkaError('INVALID_TXN_STATE', detail)
  }
  const { producerId, producerEpoch, coordinatorEpoch } = transaction
  await cluster.retry(`abort a transaction in ${what}`, async () => {
    const { leader } = await cluster.metadata.leader(topic, partition)
    const response = await cluster.request(leader, WriteTxnMarkers, {
      markers: [
        {
          ...{ producerId, producerEpoch, transactionResult: false },
          // No coordinator has written here when the epoch is negative.
          coordinatorEpoch: Math.max(coordinatorEpoch, 0),
          topics: [{ name: topic, partitionIndexes: [partition] }],
        },
      ],
    })
    const errorCode = response.markers[0]?.topics[0]?.partitions[0]?.errorCode
    expectNoError(errorCode ?? -1, what)
  })
  return transaction
}
