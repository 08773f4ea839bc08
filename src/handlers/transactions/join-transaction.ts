/** Asks the coordinator before a partition appends the first batch of a transaction. */
import { assert } from '../../base/assert.ts'
import { Refused } from '../../base/errors.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { producerEpoch, producerId } from '../../records/batch.ts'
import type { RequestContext } from '../handler.ts'

/** The first version of Produce whose clients abort the transaction with TRANSACTION_ABORTABLE (KIP-890). */
const abortableSince = 11
/** From this version on a partition joins the transaction with its first batch (KIP-890). */
const implicitJoinSince = 12

/** Resolves with the refusal for the producer, or with null when the batch can be appended. */
export async function joinTransaction(
  { broker, version }: RequestContext,
  transactionalId: string | null,
  { topic, index }: Partition,
  records: Buffer,
): Promise<Refused | null> {
  assert(transactionalId !== null, 'only a request with a transactional id joins a transaction')
  const joining = {
    transactionalId,
    producerId: producerId(records, 0),
    producerEpoch: producerEpoch(records, 0),
    transactionVersion: version >= implicitJoinSince ? 2 : 0,
    topic: topic.name,
    index,
  }
  try {
    await broker.transactions.join(joining)
    return null
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return joinRefusal(error, version)
  }
}

/**
 * The refusal for a producer whose batch could not join its transaction. Producers do not expect the errors
 * of a coordinator from the leader of a partition. With NOT_ENOUGH_REPLICAS all of them retry, and none asks
 * for new metadata.
 * @source Kafka's ReplicaManager.handleProduceAppend and AddPartitionsToTxnManager (4.3.1)
 */
export function joinRefusal({ code, detail }: Refused, version: number): Refused {
  switch (code) {
    case 'PRODUCER_FENCED':
      return new Refused('INVALID_PRODUCER_EPOCH', detail)
    case 'TRANSACTION_ABORTABLE':
      return new Refused(version < abortableSince ? 'INVALID_TXN_STATE' : code, detail)
    case 'INVALID_PRODUCER_ID_MAPPING':
    case 'INVALID_REQUEST':
      return new Refused(code, detail)
    default:
      return new Refused(
        'NOT_ENOUGH_REPLICAS',
        `the coordinator of the transaction cannot respond yet (${code}): ${detail}`,
      )
  }
}
