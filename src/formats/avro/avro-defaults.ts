/**
 * The defaults of fields. The default of a union belongs to the first branch that it matches.
 * @source Avro 1.12 specification, "Complex Types", "Records"
 */
import { type Branch, fieldKey, type Long, longMax, longMin, toLong } from './avro-binary.ts'
import { constraintOf } from './avro-constraints.ts'
import {
  type AvroField,
  type AvroType,
  isAttributes,
  type RecordType,
  type ScalarType,
} from './avro-model.ts'

/** Defaults may refer to each other in a cycle, and unions of records multiply the ways to match one. */
const stepsMax = 1_000_000
const depthMax = 200

/** Returns the default as a base value; undefined when the field has none that can be used. */
export function defaultOf({ type, attributes }: AvroField): unknown {
  return new DefaultReader(true).read(type, attributes.default, 0)
}

/** Says what a part of the default would have to be for its logical type, as "" for a UUID; null if it can be written. */
export function violationOfDefault({ type, attributes }: AvroField): string | null {
  const reader = new DefaultReader(true)
  reader.read(type, attributes.default, 0)
  return reader.violation
}

/** Like Java, this accepts any string for an enum or a fixed. Such a default fails only when it is needed. */
export function isAcceptedDefault(type: AvroType, json: unknown): boolean {
  return new DefaultReader(false).read(type, json, 0) !== undefined
}

class DefaultReader {
  violation: string | null = null
  readonly #isStrict: boolean
  #steps = 0

  constructor(isStrict: boolean) {
    this.#isStrict = isStrict
  }

  /** Returns undefined when the JSON does not match the type. */
  read(type: AvroType, json: unknown, depth: number): unknown {
    if (json === undefined || depth > depthMax || ++this.#steps > stepsMax) return undefined
    switch (type.kind) {
      case 'union':
        for (const [index, branch] of type.branches.entries()) {
          // A string is a number only where the field's own type is float or double.
          if (typeof json === 'string' && ['float', 'double'].includes(branch.kind)) continue
          const value = this.read(branch, json, depth + 1)
          if (value !== undefined) return { index, value } satisfies Branch
        }
        return undefined
      case 'array': {
        if (!Array.isArray(json)) return undefined
        const items = json.map((item) => this.read(type.items, item, depth + 1))
        return items.includes(undefined) ? undefined : items
      }
      case 'map':
        if (!isAttributes(json)) return undefined
        return objectOf(
          Object.entries(json).map(([key, item]) => [key, this.read(type.items, item, depth + 1)]),
        )
      case 'record':
        return this.#record(type, json, depth)
      default: {
        const base = this.#scalar(type, json)
        const constraint = base === undefined ? null : constraintOf(type)
        if (constraint?.accepts(base as never) === false) this.violation ??= constraint.expected
        return base
      }
    }
  }

  #record({ fields }: RecordType, json: unknown, depth: number): unknown {
    if (!isAttributes(json)) return undefined
    return objectOf(
      fields.map(({ name, type, attributes }, index) => [
        fieldKey(index),
        this.read(type, Object.hasOwn(json, name) ? json[name] : attributes.default, depth + 1),
      ]),
    )
  }

  #scalar(type: ScalarType, json: unknown): unknown {
    switch (type.kind) {
      case 'null':
        return json === null ? null : undefined
      case 'boolean':
        return typeof json === 'boolean' ? json : undefined
      case 'int':
        return typeof json === 'number' && json === (json | 0) ? json : undefined
      case 'long':
        return longOf(json)
      case 'float':
      case 'double':
        return floatOf(json)
      default:
    }
    if (typeof json !== 'string') return undefined
    if (type.kind === 'enum') {
      const index = type.symbols.indexOf(json)
      return this.#isStrict && index < 0 ? undefined : { index }
    }
    if (type.kind === 'fixed' && this.#isStrict && json.length !== type.size) return undefined
    return type.kind === 'string' ? json : Buffer.from(json, 'latin1')
  }
}

function objectOf(entries: readonly (readonly [string, unknown])[]): unknown {
  return entries.some(([, value]) => value === undefined) ? undefined : Object.fromEntries(entries)
}

function longOf(json: unknown): Long | undefined {
  if (typeof json !== 'bigint' && !Number.isInteger(json)) return undefined
  const value = BigInt(json as Long)
  if (value >= longMin && value <= longMax) return toLong(value)
  // A schema that has passed through JSON.parse has the largest and the smallest long rounded.
  if (Math.abs(Number(value)) === 2 ** 63) return value > 0n ? longMax : longMin
  return undefined
}

/** JSON has no NaN and no infinities, so Java also reads numbers from strings. */
function floatOf(json: unknown): number | undefined {
  if (typeof json === 'number' || typeof json === 'bigint') return Number(json)
  const isNumber =
    typeof json === 'string' && /^[+-]?(NaN|Infinity|(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/.test(json)
  return isNumber ? Number(json) : undefined
}
