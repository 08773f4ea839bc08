/** Numbers and times as text. Counts and offsets are never rounded; sizes, rates and durations are. */
import { timeUnits } from '../../base/units.ts'

export const unknownValue = '–'

const integers = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const threeDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 })
const twoDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 })
const abbreviations = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })

/** The API reports an unknown number as -1 or null. */
export type MaybeNumber = number | null | undefined
export const isKnown = (value: MaybeNumber): value is number => typeof value === 'number' && value >= 0

export const sum = (values: readonly MaybeNumber[]): number =>
  values.filter(isKnown).reduce((total, value) => total + value, 0)

/** The total is unknown if any part is, because a partial sum would look exact and be wrong. */
export const totalOf = (values: readonly MaybeNumber[]): number | null =>
  values.every(isKnown) ? sum(values) : null

export const formatCount = (count: MaybeNumber): string =>
  isKnown(count) ? integers.format(count) : unknownValue

export const plural = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`

export function formatRate(rate: MaybeNumber): string {
  if (!isKnown(rate)) return unknownValue
  if (rate > 0 && rate < 0.1) return '< 0.1'
  return rate >= 100 ? integers.format(rate) : String(Number(rate.toFixed(1)))
}

/** For the axes of charts. */
export const formatCompact = (value: number): string => abbreviations.format(value)

export const sizeUnits = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 } as const
export { timeUnits }

function inLargestUnit(
  value: MaybeNumber,
  units: Readonly<Record<string, number>>,
  digits: Intl.NumberFormat,
): string {
  if (!isKnown(value)) return unknownValue
  const all = Object.entries(units)
  const [unit, factor] = all.findLast(([, factor]) => value >= factor) ?? all[0] ?? ['', 1]
  const amount = value / factor
  return `${(amount >= 100 ? integers : digits).format(amount)} ${unit}`
}

export const formatSize = (bytes: MaybeNumber): string =>
  inLargestUnit(isKnown(bytes) ? Math.round(bytes) : null, sizeUnits, threeDigits)

export const formatDuration = (ms: MaybeNumber): string => inLargestUnit(ms, timeUnits, twoDigits)

/** In the browser's time zone, with milliseconds. A timestamp outside the range of `Date` stays a number. */
export function formatTime(timestamp: number): string {
  if (timestamp < 0) return unknownValue
  const local = new Date(timestamp - new Date(timestamp).getTimezoneOffset() * 60_000)
  return Number.isNaN(local.getTime())
    ? String(timestamp)
    : local.toISOString().replace('T', ' ').slice(0, -1)
}

/** Formats a message of the broker, which starts in lower case and has no full stop, as a sentence. */
export const asSentence = (message: string): string =>
  message.replace(/^[a-z]+(?= )/, (word) => word.charAt(0).toUpperCase() + word.slice(1)) +
  (/[.?!]$/.test(message) ? '' : '.')
