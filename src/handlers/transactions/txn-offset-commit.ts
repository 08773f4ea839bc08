/**
 * TxnOffsetCommit: offsets that are pending in their group until the transaction ends. Like the first batch in a
 * partition, the first commit is added to the transaction or verified with its coordinator (KIP-890).
 */
import type { ErrorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { GroupExecutor } from '../../broker/groups/group-executor.ts'
import { groupsTopicName } from '../../broker/partitions/internal-topics.ts'
import type { CommitTransactionalOffsetsCommand, PartitionErrors } from '../../machines/groups/commands.ts'
import { TxnOffsetCommit } from '../../protocol/apis/txn-offset-commit.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { offsetsOfExisting, refuseAll, withNames } from '../groups/committed-offsets.ts'
import { askCoordinator, checkGroupId } from '../groups/group-coordinator.ts'
import { partitionErrors } from '../groups/partition-errors.ts'
import { handler, type RequestContext } from '../handler.ts'
import { txnOffsetCommitAccess, txnTopicIdsSince } from './access.ts'
import { joinRefusal } from './join-transaction.ts'

type Request = RequestOf<typeof TxnOffsetCommit>

const abortableSince = 4
/** The first version whose clients do not send AddOffsetsToTxn beforehand. */
const implicitJoinSince = 5
const groupErrorsSince = 6

export const txnOffsetCommitHandler = handler(
  TxnOffsetCommit,
  txnOffsetCommitAccess,
  async (request, context) => {
    const { producerId, producerEpoch, groupId } = request
    const requested = withNames(request.topics, context.broker, context.version >= txnTopicIdsSince)
    const topics = offsetsOfExisting(requested, context.broker)
    if (topics.length === 0) return { topics: partitionErrors(requested, { topics: [] }) }
    const errors = await askCoordinator<PartitionErrors>(
      context,
      groupId,
      async (coordinator) => {
        checkGroupId(groupId)
        const command: CommitTransactionalOffsetsCommand = {
          type: 'commitTransactionalOffsets',
          ...{ producerId, producerEpoch, groupId, topics },
          endedCount: await join(request, coordinator, context),
          generation: request.generationId,
          memberId: request.memberId,
          instanceId: request.groupInstanceId,
        }
        return await coordinator.execute(command)
      },
      (_errorCode, error) => refuseAll(topics, errorOf(error, context)),
    )
    return { topics: partitionErrors(requested, errors) }
  },
)

/** Joins the transaction unless it is open here, and returns the `endedCount` for the command. @throws Refused */
async function join(
  { transactionalId, producerId, producerEpoch, groupId }: Request,
  coordinator: GroupExecutor,
  { broker, version }: RequestContext,
): Promise<number> {
  const read = () =>
    coordinator.query(({ producers }) => {
      const producer = producers.get(producerId)
      const isOpen = producer?.epoch === producerEpoch && producer.pending.size > 0
      return { isOpen, endedCount: producer?.endedCount ?? 0 }
    })
  for (let { isOpen, endedCount } = read(); ; { isOpen, endedCount } = read()) {
    if (isOpen) return endedCount
    try {
      await broker.transactions.join({
        ...{ transactionalId, producerId, producerEpoch },
        topic: groupsTopicName,
        index: broker.coordinators.partitionOf(groupId),
        transactionVersion: version >= implicitJoinSince ? 2 : 0,
      })
    } catch (error) {
      throw error instanceof Refused ? joinRefusal(error, Number.POSITIVE_INFINITY) : error
    }
    // The previous transaction's marker may have arrived during the wait.
    // In that case the coordinator has to verify this transaction again.
    if (read().endedCount === endedCount) return endedCount
  }
}

function errorOf(error: ErrorName, { version }: RequestContext): ErrorName {
  const isGroupError = error === 'GROUP_ID_NOT_FOUND' || error === 'STALE_MEMBER_EPOCH'
  if (isGroupError && version < groupErrorsSince) return 'ILLEGAL_GENERATION'
  return error === 'TRANSACTION_ABORTABLE' && version < abortableSince ? 'INVALID_TXN_STATE' : error
}
