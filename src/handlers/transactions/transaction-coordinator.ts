/** What the requests to the coordinator of a transaction have in common. */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { coordinatorError } from '../groups/group-coordinator.ts'

/** Carries out a request to the coordinator here. A refusal becomes the response that `onRefused` returns. */
export async function askTransactionCoordinator<T>(
  transactionalId: string,
  ask: () => Promise<T>,
  onRefused: (error: ErrorName) => T,
): Promise<T> {
  try {
    if (transactionalId === '') throw new Refused('INVALID_REQUEST', 'the transactional id is empty')
    return await ask()
  } catch (error) {
    return onRefused(coordinatorError(error))
  }
}

/**
 * The error code for a producer. Clients that do not know PRODUCER_FENCED get INVALID_PRODUCER_EPOCH in its
 * place.
 * @param fencedSince the version that has introduced PRODUCER_FENCED for this API (KIP-588)
 */
export function producerErrorCode(error: ErrorName, version: number, fencedSince: number): number {
  const isUnknown = error === 'PRODUCER_FENCED' && version < fencedSince
  return errorCode(isUnknown ? 'INVALID_PRODUCER_EPOCH' : error)
}
