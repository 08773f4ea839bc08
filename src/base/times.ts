/** Parses points in time from text. docs/reference/units.md lists the accepted formats. */
import { parseDuration } from './units.ts'

export interface Instant {
  /** Since 1970, rounded down. */
  readonly ms: number
  /** The nanoseconds after `ms`. */
  readonly nanos: number
}

const dateAndTime =
  /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d{1,9})0*)?)? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)$/i

/** Parses a date and a time with a zone: RFC 3339, and its variants in SQL and strftime. Returns null for other text. */
export function parseInstant(text: string): Instant | null {
  const [, day, time, seconds = '00', fraction = '', zoneHours = '+00', zoneMinutes = '00'] =
    dateAndTime.exec(text.trim()) ?? []
  if (day === undefined || !isCalendarDay(day)) return null
  const digits = fraction.padEnd(9, '0')
  const ms = Date.parse(`${day}T${time}:${seconds}.${digits.slice(0, 3)}${zoneHours}:${zoneMinutes}`)
  return Number.isNaN(ms) ? null : { ms, nanos: Number(digits.slice(3)) }
}

/** `Date.parse` accepts February 30, and returns a day in March. */
export const isCalendarDay = (day: string): boolean =>
  new Date(`${day}T00:00Z`).toJSON()?.startsWith(`${day}T`) === true

/** Parses an instant, a date (its midnight in UTC), or '@' and milliseconds, to milliseconds since 1970. */
export function parseTime(text: string): number | null {
  const trimmed = text.trim()
  if (/^@\d+$/.test(trimmed)) return Number(trimmed.slice(1))
  return (parseInstant(trimmed) ?? parseInstant(`${trimmed}T00:00Z`))?.ms ?? null
}

/** As `parseTime`, and also accepts an age such as 1h or -1h. */
export function parseTimeOrAge(text: string, nowMs: number): number | null {
  const ageMs = parseDuration(text.replace(/^-/, ''))
  return ageMs === null ? parseTime(text) : Math.max(0, nowMs - ageMs)
}
