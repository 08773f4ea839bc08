/** The options `deliverAt` and `delayMs` of a record, which become the header `lograft-deliver-at`. */
import { lograftLevelMin } from '../../src/protocol/apis/update-features.ts'
import { deliverAtHeader, deliverAtMaxMs, looksLikeSeconds } from '../../src/records/deliver-at.ts'
import type { RecordContent } from '../../src/records/record.ts'
import { describeValue } from './describe-value.ts'
import { InvalidArgument, KafkaError } from './errors.ts'
import { checkOptions } from './options.ts'

export interface DelayOptions {
  readonly deliverAt?: Date | number | undefined
  readonly delayMs?: number | undefined
}

export const hasDelay = ({ deliverAt, delayMs }: DelayOptions): boolean =>
  deliverAt !== undefined || delayMs !== undefined

/** Whether a time is within the first few years after 1970. 0 is the usual way to say "at once". */
export const looksLikeDuration = (ms: number, now: number): boolean => ms > 0 && ms < now / 10

/**
 * Refuses the likely misspellings of the options, with which a job would run at once. Unlike listing a record's fields,
 * reading absent ones costs next to nothing.
 * @throws InvalidArgument
 */
export function checkDelaySpelling(record: object): void {
  const { delay, delayMS, delayms, delay_ms, deliverat, deliver_at, deliverAtMs } = record as Record<
    string,
    unknown
  >
  if ((delay ?? delayMS ?? delayms ?? delay_ms ?? deliverat ?? deliver_at ?? deliverAtMs) === undefined)
    return
  const misspelled = { delay, delayMS, delayms, delay_ms, deliverat, deliver_at, deliverAtMs }
  checkOptions('record', misspelled, ['deliverAt', 'delayMs'])
}

/**
 * Sets the header, replacing any that a consumed record still carries.
 * @throws InvalidArgument
 */
export function withDelay(content: RecordContent, options: DelayOptions, now: number): RecordContent {
  const others = (content.headers ?? []).filter(({ key }) => key !== deliverAtHeader)
  const value = Buffer.from(String(Math.ceil(dueMsOf(options, now))))
  return { ...content, headers: [...others, { key: deliverAtHeader, value }], isDelayed: true }
}

function dueMsOf({ deliverAt, delayMs }: DelayOptions, now: number): number {
  if (deliverAt === undefined) {
    if (typeof delayMs !== 'number')
      throw new InvalidArgument(`delayMs must be a number of milliseconds, not ${describeValue(delayMs)}`)
    // A negative delay is due at once, because `target - Date.now()` becomes one when the target has just passed.
    if (Number.isFinite(delayMs) && now + delayMs <= deliverAtMaxMs) return now + Math.max(0, delayMs)
    throw new InvalidArgument(
      `delayMs must be a number of milliseconds, and end by the year 9999, not ${describeValue(delayMs)}`,
    )
  }
  if (delayMs !== undefined) throw new InvalidArgument('a record may have deliverAt or delayMs, but not both')
  // `instanceof` would miss a Date of a different realm, as under jest.
  const isDate = Object.prototype.toString.call(deliverAt) === '[object Date]'
  const ms = isDate ? Number(deliverAt) : deliverAt
  const expected = 'deliverAt must be a Date or milliseconds since 1970'
  if (typeof ms !== 'number' || !(ms >= 0 && ms <= deliverAtMaxMs)) {
    const found = isDate ? String(deliverAt) : describeValue(deliverAt)
    throw new InvalidArgument(`${expected}, up to the year 9999, not ${found}`)
  }
  if (looksLikeDuration(ms, now)) {
    const guess = looksLikeSeconds(ms, now) ? 'seconds or a duration' : 'a duration'
    throw new InvalidArgument(`${expected}, and ${ms} looks like ${guess}: for a duration, use delayMs`)
  }
  return ms
}

/** @param partition for example 'partition jobs-0' */
export function delaysUnsupported(partition: string): KafkaError {
  return new KafkaError('UNSUPPORTED_VERSION', `${partition}: its leader cannot delay records`, {
    advice: `deliverAt and delayMs need lograft at feature level ${lograftLevelMin} or above: Kafka has no delays`,
  })
}
