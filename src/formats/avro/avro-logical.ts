/**
 * Avro's logical types as JavaScript values, where JavaScript has a value with the same range:
 *
 *     timestamp-millis (long)      Date
 *     date (int)                   '2026-11-21': a Date would be the previous day west of Greenwich
 *     decimal (bytes, fixed)       '-12.50', with all digits of the schema's scale
 *     uuid (fixed of 16)           'c56a4180-65aa-42ec-a945-5fd21dec0538', like a uuid over a string
 *
 * All other logical types keep the value of their base type. Microseconds do so because a Date would silently
 * drop three digits; a number holds them exactly until the year 2255.
 *
 * A logical type that is unknown or invalid (for example with a scale above its precision) is ignored, as
 * Avro requires.
 *
 * @source Avro 1.11, "Logical Types"
 */
import type { Long } from './avro-binary.ts'
import { formatDecimal, parseDecimal } from './avro-decimal.ts'
import type { ScalarType } from './avro-model.ts'

export const msPerDay = 86_400_000
/** PostgreSQL's limit, the largest among databases. The text of a decimal has this many digits. */
const scaleMax = 16_383

/** Converts between the values of a logical type and those of its base type. */
export interface LogicalTypeCodec {
  /** Completes the error message 'FIELD must be ...'. */
  readonly expected: string
  /** The kind of the JavaScript values. It decides whether the branches of a union can be told apart. */
  readonly kind: 'date' | 'string'
  /** @throws Error when JavaScript has no such value */
  fromBase(base: never): unknown
  /** @throws Error when the value is invalid */
  toBase(value: unknown): unknown
}

export interface LogicalType {
  /** A reader rejects values that were written in a different unit, even if the base types are compatible. */
  readonly unit: string
  /** Absent when the values are those of the base type. */
  readonly codec?: LogicalTypeCodec
}

const timestamp: LogicalTypeCodec = {
  expected: 'a Date',
  kind: 'date',
  fromBase(ms: Long) {
    const date = new Date(Number(ms))
    if (Number.isNaN(date.getTime())) throw new Error(`${ms} ms since 1970 is outside the range of a Date`)
    return date
  },
  toBase(value) {
    // Unlike instanceof, this accepts the Dates of other realms, such as jest's. It throws for anything else.
    const ms = Date.prototype.getTime.call(value)
    if (Number.isNaN(ms)) throw new Error('not a valid Date')
    return ms
  },
}

const day: LogicalTypeCodec = {
  expected: "a date like '2026-11-21'",
  kind: 'string',
  fromBase: formatDay,
  toBase(value) {
    const days = typeof value === 'string' ? Date.parse(`${value}T00:00:00Z`) / msPerDay : Number.NaN
    // `Date.parse` accepts February 30 and returns a day in March.
    if (Number.isNaN(days) || formatDay(days) !== value) throw new Error('not a date')
    return days
  },
}

function formatDay(days: number): string {
  const text = new Date(days * msPerDay).toISOString()
  return text.slice(0, text.indexOf('T'))
}

function decimal(precision: number, scale: number, size: number | null): LogicalTypeCodec {
  return {
    expected: `a decimal like '${formatDecimal(Buffer.of(1), scale)}' with at most ${precision} digits, ${scale} of them after the decimal point`,
    kind: 'string',
    fromBase: (bytes: Buffer) => formatDecimal(bytes, scale),
    toBase: (value) => parseDecimal(value, precision, scale, size),
  }
}

export const isUuidText = (value: unknown): value is string =>
  typeof value === 'string' && /^[\da-f]{8}-([\da-f]{4}-){3}[\da-f]{12}$/i.test(value)

const uuid: LogicalTypeCodec = {
  expected: 'a UUID',
  kind: 'string',
  fromBase: (bytes: Buffer) => bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
  toBase(value) {
    if (!isUuidText(value)) throw new Error('not a UUID')
    return Buffer.from(value.replaceAll('-', ''), 'hex')
  },
}

/** The base types of the logical types that keep their base values. */
const baseTypes = new Map([
  ['time-millis', 'int'],
  ['time-micros', 'long'],
  ['timestamp-micros', 'long'],
  ['local-timestamp-millis', 'long'],
  ['local-timestamp-micros', 'long'],
  ['timestamp-nanos', 'long'],
  ['local-timestamp-nanos', 'long'],
])

/** The number of decimal digits that always fit into two's complement of this size. */
function maxDigits(size: number): number {
  return Math.floor(Math.log10(2) * (8 * size - 1))
}

/** Returns null when the logical type is unknown or invalid. */
export function logicalTypeOf(type: ScalarType): LogicalType | null {
  const { logicalType: unit, precision, scale = 0 } = type.attributes
  const size = type.kind === 'fixed' ? type.size : null
  if (unit === 'timestamp-millis') return type.kind === 'long' ? { unit, codec: timestamp } : null
  if (unit === 'date') return type.kind === 'int' ? { unit, codec: day } : null
  if (unit === 'uuid') return size === 16 ? { unit, codec: uuid } : null
  if (unit === 'decimal') {
    if (type.kind !== 'bytes' && size === null) return null
    if (!isInteger(precision, 1) || !isInteger(scale, 0) || scale > Math.min(precision, scaleMax)) return null
    if (size !== null && precision > maxDigits(size)) return null
    return { unit: `decimal of scale ${scale}`, codec: decimal(precision, scale, size) }
  }
  return typeof unit === 'string' && baseTypes.get(unit) === type.kind ? { unit } : null
}

/**
 * Says why the values of a writer would mean something else to a reader whose base type can read them; null if they
 * would not. The registry and the reader both ask this, so a compatible schema is a readable one.
 * @param logicalType that of a notation, which may ignore logical types
 */
export function unitConflict(
  reader: ScalarType,
  writer: ScalarType,
  logicalType = logicalTypeOf,
): string | null {
  const [unit, written] = [reader, writer].map((type) => logicalType(type)?.unit)
  // Avro promotes between strings and bytes, but a decimal is not text.
  const isText = reader.kind === 'string' || writer.kind === 'string'
  if (unit === written || (!isText && (unit === undefined || written === undefined))) return null
  return `cannot read ${written ?? writer.kind} as ${unit ?? reader.kind}`
}

function isInteger(value: unknown, least: number): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= least
}
