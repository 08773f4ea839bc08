/**
 * The well-known types that have a special form in Protobuf's JSON.
 * @source https://protobuf.dev/programming-guides/json/
 */
import type protobuf from 'protobufjs'
import { parseInstant } from '../../base/times.ts'

/** Returns '' for a type outside the package google.protobuf. */
export const wellKnownName = ({ name, parent }: protobuf.ReflectionObject): string =>
  parent?.name === 'protobuf' && parent.fullName === '.google.protobuf' ? name : ''
export const isWrapper = (name: string): boolean =>
  /^(Double|Float|U?Int(32|64)|Bool|String|Bytes)Value$/.test(name)
export const isDynamic = (name: string): boolean => ['Struct', 'Value', 'ListValue'].includes(name)

/** Finds a field by number, because a schema's own copy of a well-known type may spell names differently. */
export function fieldAt(type: protobuf.Type, id: number): protobuf.Field {
  const field = type.fieldsById[id]
  if (field === undefined) throw new Error(`${type.name} is not the well-known type of that name`)
  return field.resolve() as protobuf.Field
}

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
  return [BigInt(`${minus}${seconds}`), BigInt(`${minus}${nanosOf(fraction)}`)]
}

function fieldMaskOf(text: string): unknown[] | undefined {
  if (!/^[A-Za-z\d.,]*$/.test(text)) return undefined
  const paths = text.split(',').filter((path) => path !== '')
  return [paths.map((path) => path.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`))]
}

export interface TextForm {
  readonly example: string
  /** Returns the values of the fields in the order of their numbers, or undefined for invalid input. */
  parse(text: string): unknown[] | undefined
}

/** The types that are written as strings, by their `wellKnownName`. */
export const textForms: ReadonlyMap<string, TextForm> = new Map([
  ['Timestamp', { example: '2024-03-04T05:06:07Z', parse: timestampOf }],
  ['Duration', { example: '1.5s', parse: durationOf }],
  ['FieldMask', { example: 'user.displayName,photo', parse: fieldMaskOf }],
])
