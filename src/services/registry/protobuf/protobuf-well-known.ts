/**
 * The well-known types that Protobuf's JSON writes as strings. Each function returns the values of the message's fields
 * in the order of their numbers, or undefined for invalid input.
 * @source https://protobuf.dev/programming-guides/json/
 */

import { parseInstant } from '../../../base/times.ts'

/** From the year 1 to the year 9999. */
const timestampSeconds = { min: -62_135_596_800, max: 253_402_300_799 }
const durationSecondsMax = 315_576_000_000

const nanosOf = (fraction: string): number => Number(fraction.padEnd(9, '0'))

function timestampOf(text: string): unknown[] | undefined {
  const instant = parseInstant(text)
  if (instant === null) return undefined
  const seconds = Math.floor(instant.ms / 1000)
  return seconds >= timestampSeconds.min && seconds <= timestampSeconds.max
    ? [seconds, (instant.ms - seconds * 1000) * 1e6 + instant.nanos]
    : undefined
}

function durationOf(text: string): unknown[] | undefined {
  const [, minus, seconds, fraction = ''] = /^(-?)(\d{1,12})(?:\.(\d{1,9}))?s$/.exec(text) ?? []
  if (!(Number(seconds) <= durationSecondsMax)) return undefined
  return [`${minus}${seconds}`, `${minus}${nanosOf(fraction)}`]
}

function fieldMaskOf(text: string): unknown[] | undefined {
  if (!/^[A-Za-z\d.,]*$/.test(text)) return undefined
  const paths = text.split(',').filter((path) => path !== '')
  return [paths.map((path) => path.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`))]
}

export interface TextForm {
  readonly example: string
  parse(text: string): unknown[] | undefined
}

/** By the full name of the type. */
export const textForms: ReadonlyMap<string, TextForm> = new Map([
  ['.google.protobuf.Timestamp', { example: '2024-03-04T05:06:07Z', parse: timestampOf }],
  ['.google.protobuf.Duration', { example: '1.5s', parse: durationOf }],
  ['.google.protobuf.FieldMask', { example: 'user.displayName,photo', parse: fieldMaskOf }],
])
