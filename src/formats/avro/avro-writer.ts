/** Checks values against a schema and encodes them. */

import { setProperty } from '../set-property.ts'
import { type Branch, fieldKey, payloadEncoding } from './avro-binary.ts'
import { constraintOf } from './avro-constraints.ts'
import { defaultOf, violationOfDefault } from './avro-defaults.ts'
import {
  type Attributes,
  type AvroField,
  type AvroType,
  branchName,
  isAttributes,
  isScalarType,
  type RecordType,
  type ScalarType,
  simpleName,
  type UnionType,
} from './avro-model.ts'
import { type Notation, type Scalar, wrappers } from './avro-notation.ts'

/** Converts a value to its base value. @param original the base value before an edit @throws Mismatch */
type Convert = (value: unknown, original: unknown) => unknown

class Mismatch extends Error {
  /** Filled while the error propagates, so that valid values do not pay for it. */
  readonly path: (string | number)[] = []
}

/**
 * Returns a function that encodes one value after `start` free bytes. It throws an Error that names the invalid field.
 * Given the `original` bytes of an edited value, it keeps the union branches of the scalars that have not changed.
 * @param lengthPrefix see `payloadEncoding`
 */
export function avroWriter(
  type: AvroType,
  notation: Notation,
  lengthPrefix = false,
): (value: unknown, start: number, original?: Buffer) => Buffer {
  const binary = payloadEncoding(type, lengthPrefix)
  const convert = new Compiler(notation).compile(type)
  return (value, start, original) => {
    try {
      return binary.encode(convert(value, original && binary.decode(original)), start)
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error
      throw new Error(`${error.path.length === 0 ? 'the value' : error.path.join('.')} ${error.message}`)
    }
  }
}

const ambiguityAdvice =
  'and this schema cannot tell from the exported bytes which it was: use the schema that wrote the record, name ' +
  'the branch as in {"long":1}, or delete keyBase64 or valueBase64 to accept the default branch'

const memberOf = (base: unknown, key: string | number): unknown =>
  base !== undefined && Object.hasOwn(base as object, key) ? (base as Attributes)[key] : undefined

function convertAt(key: string | number, convert: Convert, value: unknown, original: unknown): unknown {
  try {
    return convert(value, original)
  } catch (error) {
    throw located(error, key)
  }
}

function located(error: unknown, key: string | number): unknown {
  if (error instanceof Mismatch) error.path.unshift(key)
  return error
}

/** Buffers, Dates and Maps are objects whose properties are not their content. */
const isObject = (value: unknown): value is Attributes =>
  isAttributes(value) && Object.prototype.toString.call(value) === '[object Object]'

/** Such an object cannot be written as a record: it would lose its content and get the defaults of all fields. */
const hasHiddenContent = (value: object): boolean =>
  !isObject(value) &&
  (ArrayBuffer.isView(value) ||
    /^\[object (Map|Set|Date|Promise|ArrayBuffer)]$/.test(Object.prototype.toString.call(value)))

/** Getters of classes count, but not what every object inherits, such as `constructor`. */
const propertyOf = (object: Attributes, name: string): unknown =>
  name in Object.prototype && !Object.hasOwn(object, name) ? undefined : object[name]

class Compiler {
  readonly #notation: Notation
  readonly #records = new Map<RecordType, Convert>()

  constructor(notation: Notation) {
    this.#notation = notation
  }

  compile(type: AvroType): Convert {
    if (type.kind === 'record') return this.#records.get(type) ?? this.#record(type)
    if (type.kind === 'union') return this.#union(type)
    if (isScalarType(type)) {
      const { toBase, expected } = this.#scalar(type)
      return (value) => {
        const base = toBase(value)
        if (base === undefined) throw this.#mismatch(expected, value)
        return base
      }
    }
    const item = this.compile(type.items)
    if (type.kind === 'array') {
      return (value, original) => {
        if (!Array.isArray(value)) throw this.#mismatch('an array', value)
        // Unlike `map`, the loop does not skip holes.
        const items: unknown[] = []
        for (let index = 0; index < value.length; index++)
          items.push(convertAt(index, item, value[index], memberOf(original, index)))
        return items
      }
    }
    return (value, original) => {
      if (!isObject(value)) throw this.#mismatch('a plain object', value)
      const map = {}
      for (const key of Object.keys(value)) {
        if (!key.isWellFormed()) throw new Mismatch(`has a key that is ${this.#notation.describe(key)}`)
        setProperty(map, key, convertAt(key, item, value[key], memberOf(original, key)))
      }
      return map
    }
  }

  /** Adds the constraint of the logical type, unless the notation converts its values, which checks them. */
  #scalar(type: ScalarType): Scalar {
    const scalar = this.#notation.scalar(type)
    const constraint = constraintOf(type)
    if (constraint === null || this.#notation.logicalType(type)?.codec !== undefined) return scalar
    const toBase = (value: unknown): unknown => {
      const base = scalar.toBase(value)
      return base !== undefined && constraint.accepts(base as never) ? base : undefined
    }
    return { ...scalar, expected: constraint.expected, toBase }
  }

  /** Generates an object literal, which is several times as fast as a loop that copies the properties by name. */
  #record(type: RecordType): Convert {
    const converts: Convert[] = []
    const names = type.fields.map(({ name }) => name)
    const properties = names.map((name, index) => {
      const [key, quoted] = [fieldKey(index), JSON.stringify(name)]
      const given = name in Object.prototype ? `propertyOf(value, ${quoted})` : `value[${quoted}]`
      return `${key}: converts[at = ${index}](${given}, original?.${key})`
    })
    const source = `return (value, original) => {
      check(value)
      let at = 0
      try { return { ${properties.join()} } } catch (error) { throw located(error, names[at]) }
    }`
    const scope = { check: this.#recordCheck(type), converts, names, located, propertyOf }
    const convert: Convert = new Function(...Object.keys(scope), source)(...Object.values(scope))
    // The record is known before its fields are compiled, because they may contain it.
    this.#records.set(type, convert)
    for (const field of type.fields) converts.push(this.#field(field))
    return convert
  }

  /** A property that is undefined has nothing to lose, and JSON would omit it. */
  #recordCheck(type: RecordType): (value: unknown) => void {
    const names = new Set(type.fields.map(({ name }) => name))
    const { rejectsUnknownFields, describe } = this.#notation
    return (value) => {
      if (!isAttributes(value) || hasHiddenContent(value))
        throw this.#mismatch(`a record ${type.name}`, value)
      if (!rejectsUnknownFields) return
      for (const key of Object.keys(value)) {
        if (!names.has(key) && value[key] !== undefined)
          throw new Mismatch(`has the property ${describe(key)}, which is not a field of ${type.name}`)
      }
    }
  }

  #field(field: AvroField): Convert {
    const convert = this.compile(field.type)
    const fallback = defaultOf(field)
    if (fallback === undefined) return convert
    const violation = violationOfDefault(field)
    return (value, original) => {
      if (value !== undefined) return convert(value, original)
      if (violation === null) return fallback
      throw new Mismatch(`is absent, and its default cannot be written, because it is not ${violation}`)
    }
  }

  /** The branch is chosen from the top level of the value, so nested unions never backtrack. */
  #union(type: UnionType): Convert {
    const converts = type.branches.map((branch) => this.compile(branch))
    const scalars = type.branches.flatMap((branch, index) =>
      isScalarType(branch) ? [{ index, scalar: this.#scalar(branch) }] : [],
    )
    const array = type.branches.findIndex(({ kind }) => kind === 'array')
    const wrapped = wrappers(type, this.#notation)
    const plainScalars = scalars.filter(({ index }) => wrapped[index] === null)
    const objects = new ObjectBranches(type, wrapped)
    const expected = type.branches
      .map((branch, index) => {
        if (wrapped[index] !== null) return `{ ${wrapped[index]}: ... }`
        return isScalarType(branch) ? this.#scalar(branch).expected : branchName(branch)
      })
      .join(' or ')
    const isUnchanged = (before: Branch, value: unknown): boolean => {
      const plain = plainScalars.find(({ index }) => index === before.index)
      return plain !== undefined && this.#notation.isSame(plain.scalar.fromBase(before.value as never), value)
    }
    const checkUnambiguous = (value: unknown): void => {
      const alike = type.branches.filter((_, index) => {
        const base = plainScalars.find((plain) => plain.index === index)?.scalar.toBase(value)
        return base !== undefined && isUnchanged({ index, value: base }, value)
      })
      if (alike.length > 1)
        throw new Mismatch(`could be ${alike.map(branchName).join(' or ')}, ${ambiguityAdvice}`)
    }
    return (value, original): Branch => {
      const before = original as Branch | undefined
      if (typeof value === 'object' && value !== null) {
        const { index, key } = isObject(value)
          ? objects.choose(value)
          : { index: Array.isArray(value) ? array : -1 }
        const convert = converts[index]
        if (convert !== undefined) {
          const inner = before?.index === index ? before.value : undefined
          const base =
            key === undefined
              ? convert(value, inner)
              : convertAt(key, convert, (value as Attributes)[key], inner)
          return { index, value: base }
        }
      }
      if (before !== undefined && isUnchanged(before, value)) return before
      if (this.#notation.rejectsAmbiguousBranches === true) checkUnambiguous(value)
      const branch = scalarBranch(plainScalars, value) ?? scalarBranch(scalars, value)
      if (branch === null) throw this.#mismatch(expected, value)
      return branch
    }
  }

  #mismatch(expected: string, value: unknown): Mismatch {
    return new Mismatch(`must be ${expected}, not ${this.#notation.describe(value)}`)
  }
}

/** Returns the first branch with the lowest penalty among those that accept the value. */
function scalarBranch(scalars: readonly { index: number; scalar: Scalar }[], value: unknown): Branch | null {
  let best: Branch | null = null
  let lowest = Number.POSITIVE_INFINITY
  for (const { index, scalar } of scalars) {
    const base = scalar.toBase(value)
    const penalty = base === undefined ? lowest : (scalar.penalty?.(value) ?? 0)
    if (penalty === 0) return { index, value: base }
    if (penalty >= lowest) continue
    best = { index, value: base }
    lowest = penalty
  }
  return best
}

/** Finds the branch of a union for an object, which may be a record, a map or a wrapper. */
class ObjectBranches {
  readonly #branches: readonly AvroType[]
  /** Branches by the names that a wrapper may have: the full name, and the simple name unless it is ambiguous. */
  readonly #byName = new Map<string, number>()
  /** The index of the record or map whose values are plain; -1 when there is none. */
  readonly #plain: number

  constructor({ branches }: UnionType, wrapped: readonly (string | null)[]) {
    this.#branches = branches
    for (const [index, branch] of branches.entries()) {
      const simple = simpleName(branchName(branch))
      this.#byName.set(simple, this.#byName.has(simple) ? -1 : index)
    }
    for (const [index, branch] of branches.entries()) this.#byName.set(branchName(branch), index)
    this.#plain = branches.findIndex(
      ({ kind }, index) => (kind === 'record' || kind === 'map') && wrapped[index] === null,
    )
  }

  /** `index` is -1 when no branch or several fit. `key` is the property of a wrapper. */
  choose(value: Attributes): { readonly index: number; readonly key?: string } {
    const plain = this.#branches[this.#plain]
    if (plain?.kind === 'map') return { index: this.#plain }
    const keys = Object.keys(value)
    const [key = ''] = keys
    const named = keys.length === 1 ? (this.#byName.get(key) ?? -1) : -1
    if (named >= 0 && !(plain?.kind === 'record' && hasField(plain, key))) return { index: named, key }
    if (plain !== undefined) return { index: this.#plain }
    const fitting = this.#branches.filter((branch) => branch.kind === 'record' && fits(branch, value, keys))
    if (fitting.length === 0) return { index: this.#branches.findIndex(({ kind }) => kind === 'map') }
    return { index: fitting.length === 1 ? this.#branches.indexOf(fitting[0] as AvroType) : -1 }
  }
}

const hasField = ({ fields }: RecordType, key: string): boolean => fields.some(({ name }) => name === key)

function fits(record: RecordType, value: Attributes, keys: readonly string[]): boolean {
  return (
    keys.every((key) => hasField(record, key) || value[key] === undefined) &&
    record.fields.every(
      ({ name, attributes }) => attributes.default !== undefined || propertyOf(value, name) !== undefined,
    )
  )
}
