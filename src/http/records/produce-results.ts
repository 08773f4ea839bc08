/** The response to a POST of records, from the outcomes of its batches. */
import type { BatchOutcome } from '../../gateway/batch-producer.ts'
import { HttpProblem, problemOf } from '../problem.ts'
import type { Encoded } from './worker/encode.ts'

interface StoredAt {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
}

type RecordResult =
  | ({ readonly state: 'stored' } & StoredAt)
  | { readonly state: 'not stored' | 'unknown'; readonly partition: number }

/**
 * Returns where each record is stored, in the order of the request.
 * @throws HttpProblem unless all are, with the outcome of each: a blind retry would store some twice
 */
export function resultsOf({ batches, timestamps }: Encoded, outcomes: readonly BatchOutcome[]): StoredAt[] {
  const results = new Array<RecordResult>(timestamps.length)
  for (const [at, { partition, records }] of batches.entries()) {
    const outcome = outcomes[at]
    for (const [delta, index] of records.entries()) {
      if (outcome?.state !== 'stored') {
        results[index] = { state: outcome?.state === 'unknown' ? 'unknown' : 'not stored', partition }
        continue
      }
      const timestamp = outcome.logAppendTimeMs < 0 ? (timestamps[index] ?? -1) : outcome.logAppendTimeMs
      results[index] = { state: 'stored', partition, offset: outcome.baseOffset + delta, timestamp }
    }
  }
  const stored = results.filter((result) => result.state === 'stored')
  const failures = outcomes.filter((outcome) => 'error' in outcome)
  const failure = failures.find(({ state }) => state === 'unknown') ?? failures[0]
  if (failure === undefined) return stored
  const { message, code, retriable } = failure.error
  const unknown = results.filter(({ state }) => state === 'unknown').length
  const summary =
    stored.length + unknown === 0
      ? 'no record was stored'
      : `of ${results.length} records, ${stored.length} were stored and ${unknown} may have been: see 'results'`
  const refusal = problemOf(failure.error)
  const { status, title } =
    unknown > 0
      ? { status: 504, title: 'Timed out, outcome unknown' }
      : { ...refusal, status: retriable && refusal.status === 409 ? 503 : refusal.status }
  throw new HttpProblem(status, title, `${message}; ${summary}`, code, { results })
}
