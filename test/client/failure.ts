import { KafkaError } from '../../client/base/errors.ts'

/**
 * Returns the error of a call that must fail.
 * @throws when the call succeeds or throws anything but a KafkaError
 */
export async function failure(call: Promise<unknown> | (() => unknown)): Promise<KafkaError> {
  try {
    await (typeof call === 'function' ? call() : call)
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    return error
  }
  throw new Error('the call succeeded')
}
