/**
 * kafkajs does not validate numeric options, so programs pass it strings, fractions, and the NaN of an unset environment
 * variable.
 */
import { toNumber } from './offsets.ts'

/** Returns `fallback` for anything but a number of at least `min`. */
export function numberOr(value: unknown, fallback: number, min = 0): number {
  const number = toNumber(value)
  return number >= min ? number : fallback
}

/** Like `numberOr`, for an option that must fit a timer or a field of a request. */
export function int32Or(value: unknown, fallback: number, min = 0): number {
  return Math.min(Math.trunc(numberOr(value, fallback, min)), 2 ** 31 - 1)
}
