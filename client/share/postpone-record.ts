/** How a handler says that a job cannot run yet. */

import { keepNames } from '../base/error-copies.ts'
import { InvalidArgument, KafkaError } from '../base/errors.ts'
import { attempt } from '../base/failure.ts'
import { checkOptions } from '../base/options.ts'
import { invalid } from '../handlers/handler-settings.ts'

export interface PostponeOptions {
  /** Milliseconds from now. */
  readonly delayMs?: number
  /** A Date, or milliseconds since 1970. The clock of the partition's leader decides. */
  readonly deliverAt?: Date | number
}

/** The latest time that a Date can have. */
const timeMsMax = 8.64e15

/**
 * A share consumer's handler throws this for a record that cannot run yet, such as one that meets a rate limit. The record
 * is delivered again at the given time, and uses no attempt. A time in the past means at once.
 */
export class PostponeRecord extends KafkaError {
  override name = 'PostponeRecord'
  /** @internal */
  readonly until: { readonly delayMs: number; readonly dueMs: number }

  /** @throws InvalidArgument unless exactly one of the options is a time */
  constructor(options: PostponeOptions) {
    super('RECORD_POSTPONED', 'the handler postponed the record')
    checkOptions('PostponeRecord', options, ['delayMs', 'deliverAt'])
    const { delayMs, deliverAt } = options
    if ((delayMs === undefined) === (deliverAt === undefined))
      throw new InvalidArgument('PostponeRecord needs either delayMs or deliverAt')
    const dueMs = typeof deliverAt === 'object' ? Number(deliverAt) : deliverAt
    this.until = { delayMs: wholeMs('delayMs', delayMs), dueMs: wholeMs('deliverAt', dueMs) }
  }
}

keepNames({ PostponeRecord })

function wholeMs(name: string, ms = 0): number {
  if (!Number.isFinite(ms) || ms > timeMsMax) throw invalid(name, 'a finite time in milliseconds', ms)
  return Math.max(0, Math.ceil(ms))
}

export function isPostponement(cause: unknown): cause is PostponeRecord {
  return attempt(() => cause instanceof KafkaError && cause.code === 'RECORD_POSTPONED') === true
}
