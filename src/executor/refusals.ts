/**
 * Why an executor refuses a command. `code` is the error code that clients of its machine
 * expect, see ExecutorOptions.
 */
import type { ErrorName } from '../base/error-codes.ts'
import { messageOf, Refused } from '../base/errors.ts'

export function brokerClosing(code: ErrorName): Refused {
  return new Refused(code, 'this broker is closing')
}

export function machineFailed(code: ErrorName, replica: string, failure: unknown): Refused {
  return new Refused(code, `'${replica}' is offline: ${messageOf(failure)}`)
}

export function notLeading(code: ErrorName): Refused {
  return new Refused(code, 'this broker is not the leader')
}

/** The command may yet be committed by the next leader, or not: this member cannot know. */
export function outcomeUnknown(code: ErrorName): Refused {
  return new Refused(code, 'leadership was lost before the commit; the command may yet take effect')
}

export function stateLoading(replica: string): Refused {
  return new Refused('COORDINATOR_LOAD_IN_PROGRESS', `the state of '${replica}' is being loaded`)
}

export function tooManyWaiting(callers: number): Refused {
  return new Refused('COORDINATOR_LOAD_IN_PROGRESS', `${callers} commands are waiting, which is the limit`)
}
