/**
 * Converts the scalars of a request to the types of its schema, where nothing is lost or invented: "3" and 3, "true"
 * and true, "1KiB" and 1024. Ajv's own coercion also turns null into 0, '' or false, and true into 1.
 */

import { parseChoice } from '../base/choices.ts'
import { parseTimeOrAge } from '../base/times.ts'
import { parseAmount, type Unit } from '../base/units.ts'

/** The keywords of JSON Schema that say which types belong where. */
export interface TypedSchema {
  readonly type?: string | readonly string[]
  /** What a number counts, if it may also be written as a size, a duration or a time. */
  readonly 'x-unit'?: Unit | 'time'
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly TypedSchema[]
  readonly items?: TypedSchema
  readonly properties?: Readonly<Record<string, TypedSchema>>
  readonly patternProperties?: Readonly<Record<string, TypedSchema>>
  readonly additionalProperties?: TypedSchema | boolean
}

/**
 * Returns the converted value; objects and arrays are changed in place. What does not fit is left to validation.
 * @param isQuery a query parameter that is given once may be a list of one
 */
export function convertScalars(
  schema: TypedSchema,
  value: unknown,
  isQuery: boolean,
  nowMs: number,
): unknown {
  const branches = branchesOf(schema)
  if (typeof value === 'object') {
    if (value !== null) for (const branch of branches) convertMembers(branch, value, isQuery, nowMs)
    return value
  }
  if (branches.some((branch) => admits(branch, value))) return value
  for (const branch of branches) {
    const converted = conversionOf(branch, value, nowMs)
    if (converted !== null && admits(branch, converted)) return converted
  }
  const isList = isQuery && branches.some((branch) => hasType(branch, 'array'))
  return isList ? convertScalars(schema, [value], false, nowMs) : value
}

const branchesOf = (schema: TypedSchema): readonly TypedSchema[] =>
  schema.anyOf?.flatMap(branchesOf) ?? [schema]

const hasType = ({ type }: TypedSchema, name: string): boolean =>
  typeof type === 'object' ? type.includes(name) : type === name

function admits(schema: TypedSchema, value: unknown): boolean {
  if (schema.const !== undefined) return schema.const === value
  if (schema.enum !== undefined) return schema.enum.includes(value)
  if (schema.type === undefined || hasType(schema, typeof value)) return true
  return hasType(schema, 'integer') && Number.isInteger(value)
}

/** Returns null when there is none. */
function conversionOf(schema: TypedSchema, value: unknown, nowMs: number): unknown {
  // Do not convert a number beyond 2^53 to a string, because JSON.parse may have rounded it.
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? String(value) : null
  if (typeof value === 'boolean') return String(value)
  if (typeof value !== 'string') return null
  const choices = (schema.enum ?? [schema.const]).filter((choice) => typeof choice === 'string')
  if (choices.length > 0) return parseChoice(value, choices)
  const flag = parseChoice(value, ['true', 'false'])
  if (flag !== null) return flag === 'true'
  const { 'x-unit': unit = null } = schema
  const number =
    unit === 'time' ? (parseAmount(value, null) ?? parseTimeOrAge(value, nowMs)) : parseAmount(value, unit)
  return Number.isFinite(number) ? number : null
}

function convertMembers(schema: TypedSchema, value: object, isQuery: boolean, nowMs: number): void {
  if (Array.isArray(value)) {
    const { items } = schema
    if (items !== undefined)
      for (const [i, item] of value.entries()) value[i] = convertScalars(items, item, false, nowMs)
    return
  }
  const { properties = {}, patternProperties = {}, additionalProperties } = schema
  const [others = additionalProperties] = Object.values(patternProperties)
  if (schema.properties === undefined && typeof others !== 'object') return
  const fields = value as Record<string, unknown>
  for (const name of Object.keys(fields)) {
    const field = Object.hasOwn(properties, name) ? properties[name] : others
    if (typeof field === 'object') fields[name] = convertScalars(field, fields[name], isQuery, nowMs)
  }
}
