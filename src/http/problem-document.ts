/**
 * The body of an error response (RFC 9457). It imports nothing, because the port needs it before the routes are loaded.
 */

export interface ProblemBody {
  /** 'about:blank' says that the status code is all there is to know about the kind of problem. */
  readonly type: string
  readonly title: string
  readonly status: number
  /** A message that names the cause. */
  readonly detail: string
  /** The error code of Kafka's table, where the broker refused the request. */
  readonly code?: string
}

export const problemMediaType = 'application/problem+json'

export function problemDocument(status: number, title: string, detail: string, code?: string): ProblemBody {
  return { type: 'about:blank', title, status, detail, ...(code !== undefined && { code }) }
}
