/**
 * Requests for several topics, partitions or resources. Each part is decided separately: a refusal becomes
 * the error of that part.
 */
import { errorCode } from '../base/error-codes.ts'
import { Refused } from '../base/errors.ts'
import { sumOf } from '../base/sum.ts'

export interface ErrorFields {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const noError: ErrorFields = { errorCode: 0, errorMessage: null }

export function errorFields(refused: Refused): ErrorFields {
  return {
    errorCode: errorCode(refused.code),
    errorMessage: refused.detail === '' ? refused.code : refused.detail,
  }
}

/** The result of `act`, or that of `onRefused` if `act` throws Refused. Other errors are thrown. */
export async function catchRefused<Result>(
  act: () => Promise<Result>,
  onRefused: (error: ErrorFields) => Result,
): Promise<Result> {
  try {
    return await act()
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return onRefused(errorFields(error))
  }
}

/**
 * The parts of a request, each once. As in Kafka, a part that the request repeats gets a single error, since
 * the order of its entries has no meaning.
 */
export function distinct<Part>(
  parts: readonly Part[],
  keyOf: (part: Part) => string,
): { readonly part: Part; readonly isRepeated: boolean }[] {
  const byKey = new Map<string, { readonly part: Part; isRepeated: boolean }>()
  for (const part of parts) {
    const known = byKey.get(keyOf(part))
    if (known === undefined) byKey.set(keyOf(part), { part, isRepeated: false })
    else known.isRepeated = true
  }
  return [...byKey.values()]
}

/** @throws Refused INVALID_REQUEST when `isRepeated` */
export function refuseRepeated(isRepeated: boolean, what: string): void {
  if (isRepeated) throw new Refused('INVALID_REQUEST', `${what} is named more than once in this request`)
}

/**
 * Rejects a request that has more than `limit` items of one kind.
 * @param what a plural noun for the error message, such as 'resources'
 * @throws Refused INVALID_REQUEST
 */
export function checkCount(count: number, what: string, limit: number): void {
  if (count > limit)
    throw new Refused('INVALID_REQUEST', `the request has ${count} ${what}, and the limit is ${limit}`)
}

const repeatsMax = 1000

/**
 * Limits the duplicate entries in a request, for APIs that respond to every duplicate as Kafka does. A duplicate takes
 * a few bytes of the request, and can add megabytes to the response.
 * @throws Refused INVALID_REQUEST
 */
export function checkRepeats(keys: readonly string[]): void {
  if (keys.length > repeatsMax) checkCount(keys.length - new Set(keys).size, 'repeated entries', repeatsMax)
}

/** Rejects a request that names the same partitions too often. @throws Refused INVALID_REQUEST */
export function checkRepeatedPartitions(topics: readonly (readonly [string, readonly number[]])[]): void {
  const repeats = sumOf([...Map.groupBy(topics, ([name]) => name).values()], (entries) => {
    const indexes = entries.flatMap(([, partitions]) => partitions)
    return indexes.length - new Set(indexes).size
  })
  checkCount(repeats, 'repeated entries', repeatsMax)
}

/** The number of partitions of one request that are decided at the same time. */
const concurrentMax = 100

/** Calls `act` for every part, a bounded number at a time. The results are in the order of the parts. */
export async function mapBounded<Part, Result>(
  parts: readonly Part[],
  act: (part: Part) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  let next = 0
  // Each part starts as soon as any other has ended, so that a slow one delays no others.
  const work = async (): Promise<void> => {
    try {
      for (let at = next++; at < parts.length; at = next++) results[at] = await act(parts[at] as Part)
    } catch (error) {
      next = parts.length
      throw error
    }
  }
  await Promise.all(Array.from({ length: Math.min(concurrentMax, parts.length) }, work))
  return results
}

/** Rows of partitions, grouped by topic. Topics are in the order of their first row. */
export function groupByTopic<Row extends { readonly topic: string }>(
  rows: readonly Row[],
): Map<string, Row[]> {
  return Map.groupBy(rows, ({ topic }) => topic)
}
