/** The delay of a record, as it is entered and as it is shown. */
import { isCalendarDay, parseTime } from '../../../base/times.ts'
import { parseDuration } from '../../../base/units.ts'
import type { ShownRecord } from './shown-record.ts'

/** The fields of a record for a duration or a time. A time without a zone is local. @throws Error for other text */
export function delayFields(entered: string): { delayMs?: number; deliverAt?: number } {
  const text = entered.trim()
  if (text === '') return {}
  const delayMs = parseDuration(text)
  if (delayMs !== null) return { delayMs }
  const [, day = '', time = ''] = /^(\d{4}-\d\d-\d\d)[T ](\d\d:[\d:.]+)$/.exec(text) ?? []
  const deliverAt = parseTime(text) ?? (isCalendarDay(day) ? Date.parse(`${day}T${time}`) : Number.NaN)
  if (!Number.isNaN(deliverAt)) return { deliverAt }
  throw new Error('The delay must be a duration such as 10m, or a time such as 2027-01-31 12:00.')
}

/** The time before which no share group gets the record; null without a valid header. */
export function dueMsOf(headers: ShownRecord['headers']): number | null {
  const text = headers.findLast(({ key }) => key === 'lograft-deliver-at')?.value?.text ?? ''
  return /^\d+$/.test(text) ? Number(text) : null
}
