import { describeValue } from '../../../client/internal.ts'
import { parseDuration } from '../../base/units.ts'

/** Milliseconds, or numbers with the units ms, s, m, h, d and w: '8d', '1h 30m'. */
export type Duration = number | string

/** Timestamps stay far below what a Date can hold. */
const durationMsMax = 1000 * 365 * 86_400_000

/** @throws RangeError */
export function millisecondsOf(duration: Duration, name: string): number {
  const ms = typeof duration === 'string' ? parseDuration(duration, 'any') : duration
  if (typeof ms === 'number' && ms >= 0 && ms <= durationMsMax) return Math.round(ms)
  throw new RangeError(
    `${name} must be a number of milliseconds or a duration such as '90s', '15m', '1h 30m' or '8d', ` +
      `from 0 to 1000 years, not ${describeValue(duration)}`,
  )
}
