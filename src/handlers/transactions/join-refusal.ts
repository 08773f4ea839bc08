import { Refused } from '../../base/errors.ts'

/** The first version of Produce whose clients abort the transaction with TRANSACTION_ABORTABLE (KIP-890). */
const abortableSince = 11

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
