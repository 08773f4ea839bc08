/** Requests to the coordinator of a group, and the errors that clients get from it. */

import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { boundedMessage, Refused } from '../../base/errors.ts'
import type { GroupExecutor } from '../../broker/groups/group-executor.ts'
import type { RequestContext } from '../handler.ts'
import type { ErrorFields } from '../request-parts.ts'

/**
 * Maps the errors of a log to those of a coordinator, because consumers fail on errors that they do not expect.
 * COORDINATOR_NOT_AVAILABLE stands for a temporary failure and NOT_COORDINATOR for a change of leader; after both,
 * clients look for the coordinator again.
 */
const coordinatorErrors: { readonly [E in ErrorName]?: ErrorName } = {
  REQUEST_TIMED_OUT: 'COORDINATOR_NOT_AVAILABLE',
  NOT_CONTROLLER: 'COORDINATOR_NOT_AVAILABLE',
  NOT_ENOUGH_REPLICAS: 'COORDINATOR_NOT_AVAILABLE',
  UNKNOWN_TOPIC_OR_PARTITION: 'COORDINATOR_NOT_AVAILABLE',
  NOT_LEADER_OR_FOLLOWER: 'NOT_COORDINATOR',
  KAFKA_STORAGE_ERROR: 'NOT_COORDINATOR',
  MESSAGE_TOO_LARGE: 'UNKNOWN_SERVER_ERROR',
  RECORD_LIST_TOO_LARGE: 'UNKNOWN_SERVER_ERROR',
}

/** Returns the error for the client. Anything but a `Refused` is rethrown. */
export function coordinatorError(error: unknown): ErrorName {
  if (!(error instanceof Refused)) throw error
  return coordinatorErrors[error.code] ?? error.code
}

/** As `coordinatorError`, for responses that have a message. */
export function coordinatorErrorFields(error: unknown): ErrorFields {
  const name = coordinatorError(error)
  const detail = error instanceof Refused ? error.detail : ''
  return { errorCode: errorCode(name), errorMessage: boundedMessage(detail === '' ? name : detail) }
}

/** Calls `ask` with the coordinator of a group. A refusal becomes the response that `onRefused` returns. */
export async function askCoordinator<T>(
  { broker }: RequestContext,
  groupId: string,
  ask: (coordinator: GroupExecutor) => Promise<T>,
  onRefused: (errorCode: number, error: ErrorName) => T,
): Promise<T> {
  try {
    return await ask(broker.coordinators.forGroup(groupId))
  } catch (error) {
    const name = coordinatorError(error)
    return onRefused(errorCode(name), name)
  }
}

/**
 * Rejects the empty group id. Offsets may be committed under it, but no member may join.
 * @throws Refused INVALID_GROUP_ID
 */
export function checkGroupId(groupId: string): void {
  if (groupId === '') throw new Refused('INVALID_GROUP_ID', 'the group id is empty')
}
