/** Sends errors in the format that the clients of a schema registry expect. */
import type { FastifyReply } from 'fastify'
import { KafkaError } from '../../../client/client.ts'
import { TaskFailed } from '../../io/workers.ts'
import { RegistryError, storeFailed } from '../../registry/errors.ts'
import { HttpProblem } from '../problem.ts'

export function sendRegistryError(
  reply: FastifyReply,
  { status, errorCode, message }: RegistryError,
): FastifyReply {
  return reply.code(status).send({ error_code: errorCode, message })
}

/** The statuses that become the error codes 40101, 40301 and 42901, as with Confluent. */
const accessStatuses = [401, 403, 429]

const codeOfTaskFailure = { busy: 42901, timeout: 50002, crashed: 50001, closed: 50002 }

/** Converts an error to the registry's form; null for a bug, and for a problem of the port as a whole. */
export function registryErrorOf(error: unknown): RegistryError | null {
  if (error instanceof RegistryError) return error
  // Report a storage failure: clients treat 409 as an incompatible schema, and other codes below 500 as their own
  // mistake.
  if (error instanceof KafkaError) return storeFailed(error, error.message)
  if (error instanceof TaskFailed) return new RegistryError(codeOfTaskFailure[error.reason], error.message)
  if (error instanceof HttpProblem) {
    if (accessStatuses.includes(error.status)) return new RegistryError(error.status * 100 + 1, error.detail)
    return error.status === 400 ? new RegistryError(42201, error.detail) : null
  }
  const { statusCode = 500, message } = error as { statusCode?: number; message: string }
  if (statusCode === 413) return new RegistryError(42209, `The schema is too large: ${message}`)
  return statusCode >= 500 ? null : new RegistryError(statusCode === 400 ? 42201 : statusCode, message)
}
