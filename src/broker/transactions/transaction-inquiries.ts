/** The coordinator's side of interrupted-transactions.ts: tells partition leaders what it knows of their open transactions. */
import { Faulted, Refused } from '../../base/errors.ts'
import { readChanges } from '../../executor/replay.ts'
import type { LogView } from '../../log/log.ts'
import { isFromBeforeRecovery } from '../../machines/cluster/producer-id-ranges.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { transactionChanges } from '../../machines/transactions/changes.ts'
import type { Transaction } from '../../machines/transactions/state.ts'
import { provesCommit, type TransactionPart, willEnd } from '../../machines/transactions/verdicts.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { transactionsTopicName } from '../partitions/internal-topics.ts'
import type { TransactionsTopic } from './transactions-topic.ts'

export interface TransactionInquiriesOptions {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly topic: Pick<TransactionsTopic, 'executors'>
  readonly calls: Pick<PeerCalls, 'serve'>
}

export function serveTransactionInquiries({
  image,
  partitions,
  topic,
  calls,
}: TransactionInquiriesOptions): void {
  /** Confirms the leadership, because a deposed coordinator does not know the newest transactions. @throws Refused */
  const coordinatorOf = async (index: number) => {
    const executor = topic.executors[index]
    const replica = partitions.get(image.topics.byName(transactionsTopicName)?.id ?? '', index)?.replica
    if (executor === undefined || replica === undefined) throw new Refused('NOT_COORDINATOR')
    await replica.confirmLeadership()
    return { executor, replica }
  }

  calls.serve(peerCalls.runningTransactions, async ({ index, parts }) => {
    const { executor } = await coordinatorOf(index)
    // A recovery has fenced the producers, so their transactions need not wait for their timeouts.
    const isFenced = ({ phase, producerId }: Transaction): boolean =>
      phase === 'Ongoing' && isFromBeforeRecovery(image, producerId)
    const search = new PartSearch(
      parts,
      (transaction, part) => willEnd(transaction, part) && !isFenced(transaction),
    )
    executor.query(({ transactions }) => search.look(transactions.values()))
    return { matches: search.matches }
  })

  calls.serve(peerCalls.committedTransactions, async ({ index, parts }) => {
    const { executor, replica } = await coordinatorOf(index)
    const search = new PartSearch(parts, provesCommit)
    executor.query(({ transactions }) => search.look(transactions.values()))
    // The state has only the last transaction of each id. The log has the earlier ones, as far as it reaches back.
    await searchLog(replica.log, replica.highWatermark, search)
    return { matches: search.matches }
  })
}

type PartTest = (transaction: Transaction, part: TransactionPart) => boolean

/** Finds the parts for which a record of their producer passes a test. */
class PartSearch {
  /** The result for each part, in their order. */
  readonly matches: boolean[]
  readonly #byProducer: ReadonlyMap<number, readonly [number, TransactionPart][]>
  readonly #test: PartTest

  constructor(parts: readonly TransactionPart[], test: PartTest) {
    this.matches = parts.map(() => false)
    this.#byProducer = Map.groupBy([...parts.entries()], ([, { producerId }]) => producerId)
    this.#test = test
  }

  look(transactions: Iterable<Transaction>): void {
    for (const transaction of transactions) {
      for (const producerId of [transaction.producerId, transaction.previousProducerId]) {
        for (const [at, part] of this.#byProducer.get(producerId) ?? [])
          this.matches[at] ||= this.#test(transaction, part)
      }
    }
  }
}

/** @throws Refused */
async function searchLog(log: LogView, end: number, search: PartSearch): Promise<void> {
  try {
    for (let offset = log.start; offset < end;) {
      const read = await readChanges(log, offset, end, (key, value) => transactionChanges.decode(key, value))
      search.look(
        read.changes.flatMap(({ change }) =>
          change.type === 'transactionStored' ? [change.transaction] : [],
        ),
      )
      offset = read.nextOffset
    }
  } catch (error) {
    throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
  }
}
