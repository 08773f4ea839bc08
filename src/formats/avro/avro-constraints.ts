/**
 * What logical types demand of their base values. Every notation checks this when it writes, because the deserializers
 * of Java and Python throw on other values. Reading checks nothing, so that stored records stay readable.
 * @source Avro 1.12 specification, "Logical Types"
 */
import type { Long } from './avro-binary.ts'
import { unscaledOf } from './avro-decimal.ts'
import { isUuidText, logicalTypeOf, msPerDay } from './avro-logical.ts'
import type { ScalarType } from './avro-model.ts'

export interface Constraint {
  /** Completes the error message 'FIELD must be ...'. */
  readonly expected: string
  accepts(this: void, base: never): boolean
}

/** Returns null when every value of the base type is valid. */
export function constraintOf(type: ScalarType): Constraint | null {
  const { logicalType, precision } = type.attributes
  if (logicalType === 'uuid' && type.kind === 'string') return { expected: 'a UUID', accepts: isUuidText }
  if (logicalTypeOf(type) === null) return null
  if (logicalType === 'time-millis') return timeOfDay('milliseconds', msPerDay)
  if (logicalType === 'time-micros') return timeOfDay('microseconds', msPerDay * 1000)
  if (logicalType !== 'decimal') return null
  return {
    expected: `the ${type.kind === 'fixed' ? `${type.size} ` : ''}bytes of a decimal with at most ${precision} digits`,
    accepts: (bytes: Buffer) =>
      bytes.length > 0 && `${unscaledOf(bytes)}`.replace('-', '').length <= Number(precision),
  }
}

const timeOfDay = (unit: string, perDay: number): Constraint => ({
  expected: `a time of day in ${unit}, from 0 to ${perDay - 1}`,
  accepts: (time: Long) => time >= 0 && time < perDay,
})
