import { Refused } from '../../base/errors.ts'
import type { GroupExecutor } from '../../broker/groups/group-executor.ts'
import { checkGroupId, coordinatorError } from '../groups/group-coordinator.ts'
import type { RequestContext } from '../handler.ts'
import { type ErrorFields, errorFields } from '../request-parts.ts'

/** Calls `ask` with the coordinator of a share group. A refusal becomes the response that `onRefused` returns. */
export async function askShareCoordinator<T>(
  context: RequestContext,
  groupId: string,
  ask: (coordinator: GroupExecutor) => Promise<T>,
  onRefused: (error: ErrorFields) => T,
): Promise<T> {
  try {
    checkGroupId(groupId)
    return await ask(context.broker.coordinators.forGroup(groupId))
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return onRefused(errorFields(new Refused(coordinatorError(error), error.detail)))
  }
}
