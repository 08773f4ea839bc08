/** Why a run has failed, and whether two runs have failed in the same way. */
import { messageOf } from '../../base/errors.ts'
import { framesOf, isApplicationFrame } from './runtime/call-stack.ts'
import type { RealWork } from './runtime/real-work.ts'

export interface Failure {
  readonly reason: string
  readonly cause?: unknown
  /** Equal for failures of the same kind from the same place. null if the faults are not to blame. */
  readonly signature: string | null
}

const usualCauses =
  'a consumer loop that nothing ends, or for a promise or timer from outside the simulation, such as that of a ' +
  'database: no real timer or I/O completes during a run. If it needs more time, raise timeLimit.'

/**
 * @param started real work, which is the likeliest cause, although nothing may wait for it
 * @param unready a line for each instance that is still starting
 */
export function hang(started: readonly RealWork[], unready: readonly string[]): Failure {
  const suspects = [...unready, ...describeRealWork(started)]
  const reason =
    suspects.length === 0
      ? `the scenario hangs. Look for ${usualCauses}`
      : `the scenario hangs. ${suspects.join('\n')}\nIf nothing waits for that, look for ${usualCauses}`
  return { reason, signature: 'hang' }
}

export const isHang = ({ signature }: Failure): boolean => signature === 'hang'

/** A line for each piece of work, followed by the remedies. */
export function describeRealWork(started: readonly RealWork[]): string[] {
  return [
    ...started.map(({ description }) => `This cannot complete in a simulation: ${description}`),
    ...new Set(started.flatMap(({ advice }) => advice || [])),
  ]
}

export function thrown(cause: unknown, reason = messageOf(cause)): Failure {
  return { reason, cause, signature: signatureOf(cause) }
}

/** The errors of the cluster's waits, of `AbortSignal.timeout`, and of the client. */
const timeoutNames: readonly unknown[] = ['ClusterTimeout', 'TimeoutError', 'TimedOut']

/** Whether the run has failed because something did not happen in time. */
export function isStall(failure: Failure): boolean {
  const error = Object(failure.cause) as Partial<Error>
  const cause = Object(error.cause) as Partial<Error>
  return isHang(failure) || timeoutNames.includes(error.name) || timeoutNames.includes(cause.name)
}

export function realWorkFailure({ description, advice }: RealWork): Failure {
  return {
    reason: `the scenario started ${description}, which a seed cannot replay. ${advice}`,
    signature: null,
  }
}

/**
 * Messages hold values that change with the faults, so an error is known by its class, its code and its place in the
 * application. Two frames tell the callers of a shared assertion helper apart.
 */
function signatureOf(cause: unknown): string {
  const { name, code, stack } = Object(cause) as { name?: unknown; code?: unknown; stack?: unknown }
  const place = framesOf(String(stack)).filter(isApplicationFrame).slice(0, 2)
  const detail = place.length > 0 ? place : messageOf(cause).split('\n', 1)[0]?.replace(/\d+/g, '')
  return JSON.stringify([String(name), String(code), detail])
}
