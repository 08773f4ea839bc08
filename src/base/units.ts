/** Durations and sizes as people write them, such as 7d and 10GiB (docs/reference/units.md). */

export const timeUnits = { ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 } as const

const msByName: readonly (readonly [names: RegExp, ms: number])[] = [
  [/^(ms|milliseconds?)$/i, timeUnits.ms],
  [/^(s|secs?|seconds?)$/i, timeUnits.s],
  [/^(m|mins?|minutes?)$/i, timeUnits.min],
  [/^(h|hrs?|hours?)$/i, timeUnits.h],
  [/^(d|days?)$/i, timeUnits.d],
  [/^(w|weeks?)$/i, 7 * timeUnits.d],
]

/** Bounds the arithmetic on the text of a request. */
const lengthMax = 200

/** A number of milliseconds or bytes. */
interface Amount {
  /** The nearest whole number, with all its digits. */
  readonly whole: bigint
  /** What was written, as far as a double holds it. */
  readonly written: number
}

/** Multiplies a number such as 1.5. */
function scaled(decimal: string, factor: number): Amount {
  const [whole = '', fraction = ''] = decimal.split('.')
  const divisor = 10n ** BigInt(fraction.length)
  return {
    whole: (BigInt(whole + fraction) * BigInt(factor) + divisor / 2n) / divisor,
    written: Number(decimal) * factor,
  }
}

/** Whether a positive amount such as 0.1ms rounds to 0. That matters because most settings treat 0 specially. */
const vanishes = ({ whole, written }: Amount): boolean => whole === 0n && written > 0

/** Multiplies a decimal such as 1.5 exactly, then rounds. Returns null if a positive product rounds to 0. */
export function scaleDecimal(decimal: string, factor: number): bigint | null {
  const amount = scaled(decimal, factor)
  return vanishes(amount) ? null : amount.whole
}

function rounded(amount: Amount | null): number | null {
  return amount !== null && amount.whole <= Number.MAX_SAFE_INTEGER ? Number(amount.whole) : null
}

/**
 * Parses 90s, 1.5h or 1h30m to whole milliseconds. Returns null for any other text, also for a number without a unit.
 * @param order of the units. Whoever writes 6m1d as a retention means months, and would get one day.
 */
export function parseDuration(text: string, order: 'descending' | 'any' = 'descending'): number | null {
  return rounded(durationOf(text, order))
}

function durationOf(text: string, order: 'descending' | 'any'): Amount | null {
  if (text.length > lengthMax) return null
  const terms = [...text.trim().matchAll(/(\d+(?:\.\d+)?)\s*([a-z]+)\s*/giy)]
  if (terms.length === 0 || terms.map(([term]) => term).join('') !== text.trim()) return null
  let total = scaled('0', 1)
  let previousMs = Infinity
  for (const [, number = '', unit = ''] of terms) {
    const ms = msByName.find(([names]) => names.test(unit))?.[1]
    const mayBeMonths = unit === 'M' && terms.length === 1
    if (ms === undefined || mayBeMonths || (order === 'descending' && ms >= previousMs)) return null
    const term = scaled(number, ms)
    total = { whole: total.whole + term.whole, written: total.written + term.written }
    previousMs = ms
  }
  return total
}

/** Returns a time in its largest unit, rounded down: '3 d', '12 min'. */
export function formatDuration(ms: number): string {
  const [unit, unitMs] = Object.entries(timeUnits).findLast(([, size]) => Math.abs(ms) >= size) ?? ['ms', 1]
  return `${Math.trunc(ms / unitMs)} ${unit}`
}

/** Parses 512B, 50MB or 1.5GiB to bytes. Returns null for any other text: 1G may be either base, and 1Gb may be bits. */
export function parseSize(text: string): number | null {
  return rounded(sizeOf(text))
}

function sizeOf(text: string): Amount | null {
  if (text.length > lengthMax || /[KMGT]b/.test(text)) return null
  const [, number, prefix = '', suffix = ''] =
    /^(\d+(?:\.\d+)?)\s*(?:b|bytes?|([kmgt])(b|ib?))$/.exec(text.trim().toLowerCase()) ?? []
  if (number === undefined) return null
  const power = ['', 'k', 'm', 'g', 't'].indexOf(prefix)
  return scaled(number, (suffix === 'b' ? 1000 : 1024) ** power)
}

/** What the plain number of a setting, a flag or a parameter counts. */
export type Unit = 'milliseconds' | 'seconds' | 'minutes' | 'hours' | 'bytes' | 'bytes per second'

/** The milliseconds or bytes of each unit. */
const smallestPer: Readonly<Record<Unit, number>> = {
  milliseconds: 1,
  seconds: timeUnits.s,
  minutes: timeUnits.min,
  hours: timeUnits.h,
  bytes: 1,
  'bytes per second': 1,
}

/**
 * Parses a plain number, or a duration or size, which it converts to `unit`: 90s is 1.5 minutes. Returns null for any
 * other text.
 */
export function parseAmount(text: string, unit: Unit | null): number | null {
  if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text.trim())) return Number(text)
  if (unit === null) return null
  const amount = rounded(amountOf(text, unit))
  return amount === null ? null : amount / smallestPer[unit]
}

/** In milliseconds or bytes. */
function amountOf(text: string, unit: Unit): Amount | null {
  if (unit === 'bytes') return sizeOf(text)
  if (unit === 'bytes per second') return sizeOf(text.trim().replace(/\/s$/i, ''))
  return durationOf(text, 'descending')
}

/**
 * Parses a duration or size such as "7d" into a whole number of `unit`. Returns null if the text has no unit. If the
 * amount or unit is invalid, returns the reason as `fault`, worded to end an error message. The result is rounded only
 * if `unit` is milliseconds or bytes, and is never rounded to 0.
 */
export function wholeAmount(text: string, unit: Unit): number | { readonly fault: string } | null {
  const amount = amountOf(text, unit)
  if (amount === null) {
    // Java's doubles may end with d or f.
    const hasUnit = /^\d.*[a-z]$/i.test(text.trim()) && !/[\d.][df]$/i.test(text.trim())
    return hasUnit ? { fault: `must be a whole number, not '${text}'; ${unitAdvice(unit)}` } : null
  }
  const [whole, per] = [rounded(amount), smallestPer[unit]]
  if (whole === null)
    return {
      fault: `is too large: '${text}' is more than ${Math.floor(Number.MAX_SAFE_INTEGER / per)} ${unit}`,
    }
  if (vanishes(amount) || whole % per !== 0)
    return { fault: `must be a whole number, not '${text}', which is a fraction in ${unit}` }
  return whole / per
}

/** Ends an error message about a value that `parseAmount` has rejected. */
export function unitAdvice(unit: Unit): string {
  const names = unit.startsWith('bytes')
    ? 'B, kB, MB, GB, TB, KiB, MiB, GiB, TiB'
    : 'ms, s, m or min (minutes), h, d, w'
  return `the number may have one of these units: ${names}`
}

const unitByName: readonly (readonly [names: RegExp, unit: Unit])[] = [
  [/\.ms$/, 'milliseconds'],
  [/\.seconds$/, 'seconds'],
  [/\.minutes$/, 'minutes'],
  [/\.hours$/, 'hours'],
  [/(\.bytes\.per\.second|\.throttled\.rate|_byte_rate)$/, 'bytes per second'],
  [/\.(bytes(\.max|\.min)?|(buffer|receive)\.size)$/, 'bytes'],
]

/** The unit of a setting, a config or a quota. It follows from the name, so it is also known for those of Kafka only. */
export const unitOf = (name: string): Unit | null =>
  unitByName.find(([names]) => names.test(name))?.[1] ?? null
