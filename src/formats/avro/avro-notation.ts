/**
 * How values look to their user. This file has the notation of JavaScript programs; the registry has that of JSON.
 */

import { messageOf } from '../../base/errors.ts'
import { isFloat } from '../is-float.ts'
import { type Long, longMax, longMin } from './avro-binary.ts'
import { type LogicalType, type LogicalTypeCodec, logicalTypeOf } from './avro-logical.ts'
import {
  type AvroType,
  branchName,
  type EnumType,
  type ScalarType,
  simpleName,
  type UnionType,
} from './avro-model.ts'
import { decodeString } from './avro-strings.ts'
import type { LogicalTypes, Longs } from './avro-types.ts'

export interface Scalar {
  /** Branches of a union that have the same kind are wrapped. null for a type that is never wrapped. */
  readonly kind: string | null
  /** Completes the error message 'FIELD must be ...'. */
  readonly expected: string
  /** @throws Error when the notation has no such value */
  fromBase(this: void, base: never): unknown
  /** Returns undefined when the value is invalid. */
  toBase(this: void, value: unknown): unknown
  /** A union prefers the branch with the lowest penalty. It is 0 for a value that this branch reads back unchanged. */
  penalty?(value: unknown): number
}

export interface Notation {
  /** Whether a property that is not a field of its record is an error. */
  readonly rejectsUnknownFields: boolean
  /** Whether a plain value that several branches of a union would show alike is an error. */
  readonly rejectsAmbiguousBranches?: boolean
  /** Returns null when the type has none, or when the notation ignores it. */
  logicalType(this: void, type: ScalarType): LogicalType | null
  scalar(type: ScalarType): Scalar
  /** Whether a scalar that is being written equals one that `fromBase` has returned. */
  isSame(read: unknown, given: unknown): boolean
  /** Describes an invalid value in an error message. */
  describe(this: void, value: unknown): string
}

export function javaScriptNotation(logicalTypes: LogicalTypes, longs: Longs): Notation {
  const logicalType = logicalTypes === 'base' ? () => null : logicalTypeOf
  return {
    rejectsUnknownFields: true,
    logicalType,
    describe,
    isSame: Object.is,
    scalar(type) {
      const logical = logicalType(type)
      if (logical?.codec !== undefined) return withRemedy(logicalScalar(logical.codec))
      const scalar = baseScalar(type, longs)
      return logical === null ? scalar : { ...scalar, expected: `an integer (${logical.unit})` }
    },
  }
}

/** Names the option that reads a value which JavaScript lacks, such as PostgreSQL's timestamp `infinity`. */
function withRemedy(scalar: Scalar): Scalar {
  const fromBase = (base: never): unknown => {
    try {
      return scalar.fromBase(base)
    } catch (cause) {
      throw new Error(`${messageOf(cause)}: pass logicalTypes: 'base' to read it as it is stored`, { cause })
    }
  }
  return { ...scalar, fromBase }
}

export function logicalScalar(codec: LogicalTypeCodec): Scalar {
  return {
    kind: codec.kind,
    expected: codec.expected,
    fromBase: (base) => codec.fromBase(base),
    toBase(value) {
      try {
        return codec.toBase(value)
      } catch {
        return undefined
      }
    },
  }
}

export const same = (base: unknown): unknown => base
const isNegativeZero = (value: unknown): boolean => Object.is(value, -0)

const longReaders: { readonly [L in Longs]: (base: Long) => unknown } = {
  auto: same,
  bigint: BigInt,
  number(base) {
    if (typeof base === 'number') return base
    throw new Error(`a number cannot hold the long ${base}: use longs: 'bigint'`)
  },
}

export function baseScalar(type: ScalarType, longs: Longs = 'auto'): Scalar {
  const scalar = (kind: string, isValid: (value: unknown) => boolean, more?: Partial<Scalar>): Scalar => ({
    kind,
    expected: `"${type.kind}"`,
    fromBase: same,
    toBase: (value) => (isValid(value) ? value : undefined),
    ...more,
  })
  switch (type.kind) {
    case 'null':
      return scalar('null', (value) => value === null)
    case 'boolean':
      return scalar('boolean', (value) => typeof value === 'boolean')
    case 'int':
      return scalar('number', (value) => typeof value === 'number' && value === (value | 0), {
        penalty: (value) => Number(isNegativeZero(value)),
      })
    case 'long':
      return scalar('number', isLong, {
        expected: '"long" (a safe integer, or a bigint of 64 bits)',
        fromBase: longReaders[longs],
        penalty: (value) =>
          Number(isNegativeZero(value) || (longs === 'bigint' && typeof value === 'number')),
      })
    case 'float':
      return scalar('number', isFloat, {
        penalty: (value) => Number(typeof value === 'number' && !Object.is(Math.fround(value), value)),
      })
    case 'double':
      return scalar('number', (value) => typeof value === 'number')
    case 'string':
      return { kind: 'string', expected: '"string"', fromBase: decodeString, toBase: wellFormed }
    case 'enum':
      return enumScalar(type)
    default:
      return bytesScalar(type.kind === 'fixed' ? type.size : null)
  }
}

function isLong(value: unknown): boolean {
  return typeof value === 'bigint' ? value >= longMin && value <= longMax : Number.isSafeInteger(value)
}

const wellFormed = (value: unknown): string | undefined =>
  typeof value === 'string' && value.isWellFormed() ? value : undefined

function enumScalar({ name, symbols }: EnumType): Scalar {
  const bases = new Map<unknown, object>(symbols.map((symbol, index) => [symbol, { index }]))
  return {
    kind: 'string',
    expected: `a symbol of ${name} (${symbols.slice(0, 10).join(', ')}${symbols.length > 10 ? ', ...' : ''})`,
    fromBase: ({ index }: { index: number }) => symbols[index],
    toBase: (value) => bases.get(value),
  }
}

function bytesScalar(size: number | null): Scalar {
  return {
    kind: 'buffer',
    expected: size === null ? 'a Buffer' : `a Buffer of ${size} bytes`,
    fromBase: same,
    toBase(value) {
      if (!ArrayBuffer.isView(value) || (size !== null && value.byteLength !== size)) return undefined
      return Buffer.isBuffer(value) ? value : Buffer.from(value.buffer, value.byteOffset, value.byteLength)
    },
  }
}

export function describe(value: unknown): string {
  if (value === undefined) return 'absent'
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'string' && !value.isWellFormed())
    return 'text with half of a surrogate pair, which UTF-8 cannot encode'
  if (typeof value === 'string') return JSON.stringify(value.length > 60 ? `${value.slice(0, 60)}...` : value)
  if (typeof value === 'number' || typeof value === 'boolean' || value === null) return `${value}`
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`
  if (Array.isArray(value)) return 'an array'
  if (Object.prototype.toString.call(value) === '[object Date]')
    return Number.isNaN(Number(value)) ? 'an invalid Date' : 'a Date'
  return typeof value === 'object' ? 'an object' : typeof value
}

/**
 * Returns for each branch the property that wraps its values, as in `{ Card: { number: '4242' } }`, or null when they
 * are plain. A branch is wrapped when its values could be taken for those of a different branch. Numbers without a unit
 * are plain, because 5 means the same in each branch.
 */
export function wrappers({ branches }: UnionType, notation: Notation): (string | null)[] {
  const kinds = branches.map((branch) => kindOf(branch, notation))
  const hasUnit = branches.some(
    (branch, index) => kinds[index] === 'number' && notation.logicalType(branch as ScalarType) !== null,
  )
  const ambiguous = repeated(kinds.filter((kind) => kind !== null && (kind !== 'number' || hasUnit)))
  // A plain record or map could be taken for a wrapper.
  if (ambiguous.size > 0) ambiguous.add('object')
  const homonyms = repeated(branches.map((branch) => simpleName(branchName(branch))))
  return branches.map((branch, index) => {
    if (!ambiguous.has(kinds[index] ?? null)) return null
    const name = branchName(branch)
    return homonyms.has(simpleName(name)) ? name : simpleName(name)
  })
}

function kindOf(type: AvroType, notation: Notation): string | null {
  if (type.kind === 'record' || type.kind === 'map') return 'object'
  return type.kind === 'array' || type.kind === 'union' ? type.kind : notation.scalar(type).kind
}

function repeated<T>(items: readonly T[]): Set<T> {
  const seen = new Set<T>()
  return new Set(items.filter((item) => seen.size === seen.add(item).size))
}
