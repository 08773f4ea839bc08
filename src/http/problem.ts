/** Errors of the HTTP API as problem documents (RFC 9457). */

import type { FastifyInstance, FastifyReply } from 'fastify'
import { KafkaError } from '../../client/client.ts'
import { isError, Refused } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import { TaskFailed } from '../io/workers.ts'
import { RecordFault } from '../notation/record-fault.ts'
import { OperationFailed } from '../operations/errors.ts'
import { type ProblemBody, problemDocument, problemMediaType } from './problem-document.ts'

/** A route throws this error to send an error response. */
export class HttpProblem extends Error {
  override name = 'HttpProblem'
  readonly status: number
  readonly title: string
  readonly detail: string
  readonly code: string | undefined
  /** Further members of the document, which `ProblemDocument` declares. */
  readonly extensions: object

  constructor(status: number, title: string, detail: string, code?: string, extensions: object = {}) {
    super(detail)
    this.status = status
    this.title = title
    this.detail = detail
    this.code = code
    this.extensions = extensions
  }
}

export class QuotaExceeded extends HttpProblem {
  readonly retryAfterSeconds: number

  constructor(principal: string, throttledMs: number) {
    const seconds = Math.ceil(throttledMs / 1000)
    super(
      429,
      'Quota exceeded',
      `${principal} has exceeded a quota: try again in ${seconds} s`,
      'THROTTLING_QUOTA_EXCEEDED',
    )
    this.retryAfterSeconds = seconds
  }
}

/** The HTTP status for each Kafka error code; 409 for a request that conflicts with the state of the cluster. */
const statusOfCode: Readonly<Record<string, number>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 404,
  UNKNOWN_TOPIC_ID: 404,
  GROUP_ID_NOT_FOUND: 404,
  OFFSET_OUT_OF_RANGE: 404,
  INVALID_TOPIC_EXCEPTION: 400,
  INVALID_PARTITIONS: 400,
  INVALID_REPLICATION_FACTOR: 400,
  INVALID_CONFIG: 400,
  INVALID_REQUEST: 400,
  INVALID_RECORD: 400,
  UNACCEPTABLE_CREDENTIAL: 400,
  INVALID_TIMESTAMP: 400,
  MESSAGE_TOO_LARGE: 413,
  RECORD_LIST_TOO_LARGE: 413,
  TOPIC_AUTHORIZATION_FAILED: 403,
  GROUP_AUTHORIZATION_FAILED: 403,
  CLUSTER_AUTHORIZATION_FAILED: 403,
  THROTTLING_QUOTA_EXCEEDED: 429,
  BUFFER_EXHAUSTED: 429,
  REQUEST_TIMED_OUT: 504,
  BROKER_NOT_AVAILABLE: 503,
  NOT_CONTROLLER: 503,
  COORDINATOR_NOT_AVAILABLE: 503,
  LEADER_NOT_AVAILABLE: 503,
  KAFKA_STORAGE_ERROR: 503,
  CORRUPT_MESSAGE: 500,
}

export function problemOf(error: unknown): ProblemBody {
  if (error instanceof HttpProblem) {
    const { status, title, detail, code, extensions } = error
    return { ...problemDocument(status, title, detail, code), ...extensions }
  }
  if (error instanceof RecordFault)
    return problemOf(new HttpProblem(error.status, 'Invalid record', error.message, error.code, error.place))
  if (error instanceof Refused && error.code === 'INVALID_CONFIG')
    return problemDocument(400, 'Invalid request', error.detail, error.code)
  if (error instanceof TaskFailed) return problemOf(new HttpProblem(503, 'Worker unavailable', error.message))
  if (error instanceof OperationFailed)
    return error.cause === undefined
      ? problemDocument(409, 'Refused', error.message)
      : { ...problemOf(error.cause), detail: error.message }
  if (error instanceof KafkaError) {
    const status =
      statusOfCode[error.code] ?? (error.code === 'INVALID_ARGUMENT' ? 400 : error.retriable ? 503 : 409)
    const title = status === 504 ? 'Timed out, outcome unknown' : 'Refused by the broker'
    return problemDocument(status, title, error.message, error.code)
  }
  const { statusCode = 500, message = 'unknown error' } = (error ?? {}) as {
    statusCode?: number
    message?: string
  }
  // What fastify itself refuses (validation, broken JSON, a body that is too large) has a status code below 500.
  if (statusCode < 500) return problemDocument(statusCode, 'Invalid request', message)
  return problemDocument(500, 'Internal error', 'a bug in the broker: its log has the details')
}

export function sendProblem(reply: FastifyReply, problem: ProblemBody): FastifyReply {
  return reply.code(problem.status).type(problemMediaType).send(JSON.stringify(problem))
}

export function respondWithProblems(app: FastifyInstance, onEvent: (event: BrokerEvent) => void): void {
  app.addHook('onError', async (_, reply, error) => {
    if (problemOf(error).status === 429)
      reply.header('retry-after', error instanceof QuotaExceeded ? error.retryAfterSeconds : 1)
  })
  app.setErrorHandler((error, request, reply) => {
    const problem = problemOf(error)
    if (problem.status === 500) {
      const stack = isError(error) ? error.stack : String(error)
      onEvent({
        level: 'error',
        event: 'http.failed',
        message: `${request.method} ${request.routeOptions.url ?? 'an unknown path'} failed because of a bug: ${stack}`,
      })
    }
    return sendProblem(reply, problem)
  })
  app.setNotFoundHandler((request, reply) => {
    const detail = `there is no ${request.method} on this path; /api/openapi.json lists the routes`
    return sendProblem(reply, problemDocument(404, 'Not found', detail))
  })
}
