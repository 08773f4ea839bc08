/**
 * Reads values of a writer's schema as values of a reader's schema. A symbol or a branch that the reader lacks is an
 * error only in the values that use it; avsc's own resolvers reject such a schema as a whole.
 * @source Avro 1.12 specification, "Schema Resolution"
 */
import { messageOf } from '../../base/errors.ts'
import { setProperty } from '../set-property.ts'
import { ambiguityOf, renamedFields } from './avro-aliases.ts'
import { type Branch, fieldKey, payloadEncoding } from './avro-binary.ts'
import { defaultOf } from './avro-defaults.ts'
import { unitConflict } from './avro-logical.ts'
import {
  type AvroField,
  type AvroType,
  branchName,
  type EnumType,
  isPromotable,
  type NamedType,
  type RecordType,
  type ScalarType,
  simpleName,
  type UnionType,
} from './avro-model.ts'
import { type Notation, same, wrappers } from './avro-notation.ts'

/** Converts a base value of the writer's type. */
type Convert = (base: never) => unknown
type BaseRecord = Readonly<Record<string, unknown>>

interface FieldReader {
  readonly name: string
  /** The property of the writer's base value. */
  readonly key: string
  readonly convert: Convert
}

/**
 * Returns a function that decodes one value, and throws an Error when it cannot.
 * @param lengthPrefix see `payloadEncoding`
 * @throws Error when no value of the writer can be read
 */
export function avroReader(
  reader: AvroType,
  writer: AvroType,
  notation: Notation,
  lengthPrefix = false,
): (bytes: Buffer) => unknown {
  const binary = payloadEncoding(writer, lengthPrefix)
  const convert = new Resolution(notation).resolve(reader, writer)
  return (bytes) => convert(binary.decode(bytes) as never)
}

class Resolution {
  readonly #notation: Notation
  /** By reader and writer, because schemas may be recursive. */
  readonly #records = new Map<RecordType, Map<RecordType, { convert: Convert; failure?: unknown }>>()
  readonly #wrappers = new Map<UnionType, readonly (string | null)[]>()

  constructor(notation: Notation) {
    this.#notation = notation
  }

  /** @throws Error when the types have no values in common */
  resolve(reader: AvroType, writer: AvroType): Convert {
    if (writer.kind === 'union') return this.#fromUnion(reader, writer)
    if (reader.kind === 'union') return this.#toUnion(reader, writer)
    if (!matches(reader, writer) && !isPromotable(writer, reader)) throw cannotRead(reader, writer)
    if (reader.kind === 'record') return this.#record(reader, writer as RecordType)
    if (reader.kind === 'enum') return symbolReader(reader, writer as EnumType)
    if (!('items' in reader)) return this.#scalar(reader, writer as ScalarType)
    const item = this.resolve(reader.items, (writer as typeof reader).items)
    if (item === same) return same
    if (reader.kind === 'array') return (items: never[]) => items.map((base) => item(base))
    return (entries: BaseRecord) => {
      const map = {}
      for (const key of Object.keys(entries)) setProperty(map, key, item(entries[key] as never))
      return map
    }
  }

  #fromUnion(reader: AvroType, { branches }: UnionType): Convert {
    const failures: unknown[] = []
    const converts = branches.map((branch, index): Convert => {
      try {
        if (reader.kind !== 'union') return this.resolve(reader, branch)
        // A union that is read as itself needs no search for the branch.
        const isOwn = reader.branches[index] === branch
        return isOwn ? this.#branch(reader, index, branch) : this.#toUnion(reader, branch, branches)
      } catch (cause) {
        failures.push(cause)
        return failing(`the reader's schema has no branch for ${branchName(branch)} (${messageOf(cause)})`)
      }
    })
    if (failures.length > 0 && failures.length === branches.length) throw failures[0]
    const empty = failing('an empty union has no values')
    return ({ index, value }: Branch) => (converts[index] ?? empty)(value as never)
  }

  #toUnion(reader: UnionType, writer: AvroType, siblings: readonly AvroType[] = []): Convert {
    const index = branchFor(reader, writer, siblings)
    if (index < 0) throw cannotRead(reader, writer)
    return this.#branch(reader, index, writer)
  }

  #branch(reader: UnionType, index: number, writer: AvroType): Convert {
    const convert = this.resolve(reader.branches[index] as AvroType, writer)
    const all = this.#wrappers.get(reader) ?? wrappers(reader, this.#notation)
    this.#wrappers.set(reader, all)
    const wrapper = all[index] ?? null
    return wrapper === null ? convert : (base) => ({ [wrapper]: convert(base) })
  }

  #record(reader: RecordType, writer: RecordType): Convert {
    const byWriter =
      this.#records.get(reader) ?? new Map<RecordType, { convert: Convert; failure?: unknown }>()
    this.#records.set(reader, byWriter)
    const known = byWriter.get(writer)
    if (known?.failure !== undefined) throw known.failure
    if (known !== undefined) return (base) => known.convert(base)
    // This stays in place when a field fails, for the recursive users that have assumed success.
    const entry = { convert: failing(`cannot read ${writer.name} as ${reader.name}`) }
    byWriter.set(writer, entry)
    try {
      const indexes = new Map(writer.fields.map((field, index) => [field, index]))
      const renamed = renamedFields(reader, writer)
      const fields = reader.fields.map((field) => this.#field(field, renamed.get(field.name) ?? [], indexes))
      entry.convert = recordReader(fields)
      return entry.convert
    } catch (failure) {
      byWriter.set(writer, { ...entry, failure })
      throw failure
    }
  }

  #field(
    field: AvroField,
    sources: readonly AvroField[],
    indexes: ReadonlyMap<AvroField, number>,
  ): FieldReader {
    const { name, type } = field
    if (sources.length > 1) throw new Error(ambiguityOf(name, sources))
    const [written] = sources
    if (written === undefined) {
      if (defaultOf(field) === undefined)
        throw new Error(`the writer lacks the field '${name}', which has no valid default`)
      const convert = this.resolve(type, type)
      // Each value gets its own copy, because programs may change it.
      return { name, key: '', convert: (): unknown => convert(defaultOf(field) as never) }
    }
    try {
      return { name, key: fieldKey(indexes.get(written) ?? -1), convert: this.resolve(type, written.type) }
    } catch (cause) {
      throw new Error(`field '${name}': ${messageOf(cause)}`)
    }
  }

  #scalar(reader: ScalarType, writer: ScalarType): Convert {
    const conflict = unitConflict(reader, writer, this.#notation.logicalType)
    if (conflict !== null) throw new Error(conflict)
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.size !== writer.size)
      throw new Error(`the size of ${reader.name} has changed from ${writer.size} to ${reader.size}`)
    const { fromBase } = this.#notation.scalar(reader)
    if (reader.kind === writer.kind || reader.kind === 'long' || reader.kind === 'string') return fromBase
    if (reader.kind === 'bytes') return (text: string) => fromBase(Buffer.from(text) as never)
    return (base) => fromBase(Number(base) as never)
  }
}

/** Generates an object literal, which is several times as fast as a loop that adds the properties by name. */
function recordReader(fields: readonly FieldReader[]): Convert {
  const properties = fields.map(({ name, key }, index) => {
    // Only a computed `__proto__` is an ordinary property.
    const property = name === '__proto__' ? '["__proto__"]' : JSON.stringify(name)
    return `${property}: converts[${index}](base["${key}"])`
  })
  return new Function('converts', `return (base) => ({ ${properties.join()} })`)(
    fields.map(({ convert }) => convert),
  )
}

/**
 * Returns the index of the branch that reads a type; -1 for none. It prefers a branch whose alias renames the type, then
 * the one with the writer's full name, then a matching one, then a promotion.
 * @param siblings the branches of the writer's union. If one of them has the new name, the writer knows of the rename
 */
export function branchFor(
  { branches }: UnionType,
  writer: AvroType,
  siblings: readonly AvroType[] = [],
): number {
  const hasAlias = (branch: AvroType): boolean =>
    'name' in branch && branch.kind === writer.kind && branch.aliases.includes(branchName(writer))
  const criteria: ((branch: AvroType) => boolean)[] = [
    (branch) => hasAlias(branch) && !siblings.some((one) => branchName(one) === branchName(branch)),
    (branch) => branch.kind === writer.kind && branchName(branch) === branchName(writer),
    hasAlias,
    (branch) => matches(branch, writer),
    (branch) => isPromotable(writer, branch),
  ]
  for (const criterion of criteria) {
    const index = branches.findIndex(criterion)
    if (index >= 0) return index
  }
  return -1
}

function symbolReader(reader: EnumType, writer: EnumType): Convert {
  const known = new Set<unknown>(reader.symbols)
  const otherwise = known.has(reader.attributes.default) ? reader.attributes.default : undefined
  const symbols = writer.symbols.map((symbol) => (known.has(symbol) ? symbol : otherwise))
  return ({ index }: Branch) => {
    const symbol = symbols[index]
    if (symbol !== undefined) return symbol
    const written = writer.symbols[index]
    if (written === undefined) throw new Error(`the enum ${writer.name} has no symbol ${index}`)
    throw new Error(`the reader's schema has no symbol ${written} in ${reader.name}`)
  }
}

/** Namespaces are ignored in the comparison. */
function matches(reader: AvroType, writer: AvroType): boolean {
  if (reader.kind !== writer.kind) return false
  if (!('name' in reader)) return true
  const written = simpleName((writer as NamedType).name)
  return [reader.name, ...reader.aliases].some((name) => simpleName(name) === written)
}

const cannotRead = (reader: AvroType, writer: AvroType): Error =>
  new Error(`cannot read ${branchName(writer)} as ${branchName(reader)}`)

function failing(message: string): Convert {
  return () => {
    throw new Error(message)
  }
}
