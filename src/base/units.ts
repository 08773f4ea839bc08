/** Durations and sizes as people write them, such as 7d and 10GiB (docs/units.md). */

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

/** An amount as a fraction, so that no digit is lost. */
interface Exact {
  readonly numerator: bigint
  readonly denominator: bigint
}

/** Multiplies a number such as 1.5. */
function scaled(decimal: string, factor: number): Exact {
  const [whole = '', fraction = ''] = decimal.split('.')
  return { numerator: BigInt(whole + fraction) * BigInt(factor), denominator: 10n ** BigInt(fraction.length) }
}

function sum(one: Exact, other: Exact): Exact {
  return {
    numerator: one.numerator * other.denominator + other.numerator * one.denominator,
    denominator: one.denominator * other.denominator,
  }
}

/** Multiplies a number such as 1.5 without losing digits. Returns null if the product is no whole number. */
export function scaleDecimal(decimal: string, factor: number): bigint | null {
  const { numerator, denominator } = scaled(decimal, factor)
  return numerator % denominator === 0n ? numerator / denominator : null
}

function rounded(exact: Exact | null): number | null {
  const value = exact && (2n * exact.numerator + exact.denominator) / (2n * exact.denominator)
  return value !== null && value <= Number.MAX_SAFE_INTEGER ? Number(value) : null
}

/**
 * Parses 90s, 1.5h or 1h30m to whole milliseconds. Returns null for any other text, also for a number without a unit.
 * @param order of the units. Whoever writes 6m1d as a retention means months, and would get one day.
 */
export function parseDuration(text: string, order: 'descending' | 'any' = 'descending'): number | null {
  return rounded(exactDuration(text, order))
}

function exactDuration(text: string, order: 'descending' | 'any'): Exact | null {
  if (text.length > lengthMax) return null
  const terms = [...text.trim().matchAll(/(\d+(?:\.\d+)?)\s*([a-z]+)\s*/giy)]
  if (terms.length === 0 || terms.map(([term]) => term).join('') !== text.trim()) return null
  let total = scaled('0', 1)
  let previousMs = Infinity
  for (const [, number = '', unit = ''] of terms) {
    const ms = msByName.find(([names]) => names.test(unit))?.[1]
    const mayBeMonths = unit === 'M' && terms.length === 1
    if (ms === undefined || mayBeMonths || (order === 'descending' && ms >= previousMs)) return null
    total = sum(total, scaled(number, ms))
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
  return rounded(exactSize(text))
}

function exactSize(text: string): Exact | null {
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
  const amount = rounded(exactAmount(text, unit))
  return amount === null ? null : amount / smallestPer[unit]
}

/** In milliseconds or bytes. */
function exactAmount(text: string, unit: Unit): Exact | null {
  if (unit === 'bytes') return exactSize(text)
  if (unit === 'bytes per second') return exactSize(text.trim().replace(/\/s$/i, ''))
  return exactDuration(text, 'descending')
}

/**
 * Converts a duration or size to `unit` for a setting, which never rounds. Returns the reason if it does not fit, as the
 * end of an error message, and null for any other text.
 */
export function wholeAmount(text: string, unit: Unit): number | { readonly fault: string } | null {
  const exact = exactAmount(text, unit)
  if (exact === null) return null
  const denominator = exact.denominator * BigInt(smallestPer[unit])
  const most = Math.floor(Number.MAX_SAFE_INTEGER / smallestPer[unit])
  if (exact.numerator > BigInt(most) * denominator)
    return { fault: `is too large: '${text}' is more than ${most} ${unit}` }
  if (exact.numerator % denominator !== 0n)
    return { fault: `must be a whole number, not '${text}', which is a fraction in ${unit}` }
  return Number(exact.numerator / denominator)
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
