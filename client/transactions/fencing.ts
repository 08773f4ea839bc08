/**
 * Finds out whether a producer is fenced, without an effect on its successor. InitProducerId tells that, too, but
 * Apache Kafka aborts the open transaction before it compares the epoch, whichever producer has begun it.
 * @source Kafka's TransactionCoordinator.prepareInitProducerIdTransit (4.3.1), KIP-664
 */
import { DescribeTransactions } from '../../src/protocol/apis/describe-transactions.ts'
import { UnsupportedVersion } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ProducerIdAndEpoch } from '../producer/producer-batch.ts'

/** Makes one attempt. Resolves with false when the coordinator does not tell, as before Kafka 3.0. */
export async function isFenced(
  cluster: Cluster,
  transactionalId: string,
  { producerId, epoch }: ProducerIdAndEpoch,
): Promise<boolean> {
  try {
    const { transactionStates } = await cluster.requestCoordinator(
      transactionalId,
      DescribeTransactions,
      { transactionalIds: [transactionalId] },
      { coordinator: 'transaction' },
    )
    const [found] = transactionStates
    if (found?.errorCode !== 0 || found.producerId !== producerId) return false
    // A time-out or a lost response leaves the producer one epoch behind, but nobody uses the new epoch then.
    return found.producerEpoch > (found.transactionState === 'Ongoing' ? epoch : epoch + 1)
  } catch (error) {
    if (error instanceof UnsupportedVersion) return false
    throw error
  }
}
