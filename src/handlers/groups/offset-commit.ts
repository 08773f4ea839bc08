/**
 * OffsetCommit: the offsets of existing partitions go to the coordinator in one command. The others get an
 * error here.
 */
import type { ErrorName } from '../../base/error-codes.ts'
import type { CommitOffsetsCommand, PartitionErrors } from '../../machines/groups/commands.ts'
import { OffsetCommit } from '../../protocol/apis/offset-commit.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { offsetCommitAccess } from './access.ts'
import { offsetsOfExisting, refuseAll, withNames } from './committed-offsets.ts'
import { askCoordinator } from './group-coordinator.ts'
import { partitionErrors } from './partition-errors.ts'

type Request = RequestOf<typeof OffsetCommit>

const memberEpochsSince = 9
const topicIdsSince = 10

export const offsetCommitHandler = handler(OffsetCommit, offsetCommitAccess, async (request, context) => {
  const requested = withNames(request.topics, context.broker, context.version >= topicIdsSince)
  const command = commandOf({ ...request, topics: requested }, context)
  // A commit without offsets must not create a group.
  if (command.topics.length === 0) return { topics: partitionErrors(requested, { topics: [] }) }
  const errors = await askCoordinator<PartitionErrors>(
    context,
    request.groupId,
    (coordinator) => coordinator.execute(command),
    (_errorCode, error) => refuseAll(command.topics, errorOf(error, context)),
  )
  return { topics: partitionErrors(requested, errors) }
})

function commandOf(request: Request, { broker, version }: RequestContext): CommitOffsetsCommand {
  return {
    type: 'commitOffsets',
    groupId: request.groupId,
    generation: request.generationIdOrMemberEpoch,
    memberId: request.memberId,
    instanceId: request.groupInstanceId,
    retentionMs: request.retentionTimeMs < 0 ? null : request.retentionTimeMs,
    predatesMemberEpochs: version < memberEpochsSince,
    topics: offsetsOfExisting(request.topics, broker),
  }
}

/** Before version 9 clients do not know GROUP_ID_NOT_FOUND, but can handle ILLEGAL_GENERATION. */
function errorOf(error: ErrorName, { version }: RequestContext): ErrorName {
  return error === 'GROUP_ID_NOT_FOUND' && version < memberEpochsSince ? 'ILLEGAL_GENERATION' : error
}
