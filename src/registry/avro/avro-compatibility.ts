/**
 * Whether data of a writer's schema can be read with a reader's schema, and if not, what breaks it.
 * Unlike Java, it also refuses a changed time unit or decimal scale, with which a reader would misread every value.
 * @source Avro 1.12 specification, "Schema Resolution"; the messages are those of Java's SchemaCompatibility
 */

import { ambiguityOf, renamedFields } from '../../formats/avro/avro-aliases.ts'
import { unitConflict } from '../../formats/avro/avro-logical.ts'
import {
  type AvroType,
  branchName,
  isPromotable,
  isScalarType,
  type NamedType,
  type RecordType,
  simpleName,
} from '../../formats/avro/avro-model.ts'
import { branchFor } from '../../formats/avro/avro-reader.ts'
import { parseMarked } from '../json-text.ts'
import type { SchemaType } from '../schema-type.ts'
import { avroMeaning, resolvedAvro } from './avro-meaning.ts'
import { type AvroSchema, parseAvro } from './avro-schema.ts'
import { avroText } from './avro-text.ts'
import { avroCodec } from './avro-values.ts'

export const avro: SchemaType<AvroSchema> = {
  parse: (text, references, isNew) =>
    parseAvro(
      text,
      references.map(({ schema }) => schema),
      isNew,
    ),
  meaning: avroMeaning,
  incompatibilities,
  codec: avroCodec,
  fieldNames: ({ root }) => (root.kind === 'record' ? root.fields.map(({ name }) => name) : []),
  normalize: ({ text, named }) => avroText(parseMarked(text), named, true),
  format: resolvedAvro,
}

/** Returns a message for each incompatibility; none when the reader can read all that the writer writes. */
export function incompatibilities(reader: AvroSchema, writer: AvroSchema): string[] {
  return [...new Set(new Comparison().compare(reader.root, writer.root, ''))]
}

class Comparison {
  /**
   * What was found for each pair of named types, which may have many users. While a pair is compared it counts as
   * compatible, so that recursion ends.
   */
  readonly #compared = new Map<string, readonly string[]>()

  /** `path`: where in the reader's schema, as a JSON pointer. */
  compare(
    reader: AvroType,
    writer: AvroType,
    path: string,
    siblings: readonly AvroType[] = [],
  ): readonly string[] {
    if (writer.kind === 'union') {
      return writer.branches.flatMap((branch) => this.compare(reader, branch, path, writer.branches))
    }
    if (reader.kind === 'union') {
      // A reader does not try further branches when the first that it chooses has a different unit.
      const chosen = reader.branches[branchFor(reader, writer, siblings)]
      const conflicts = unitProblems(chosen, writer, path)
      if (conflicts.length > 0) return conflicts
      const isRenamed =
        chosen !== undefined && 'name' in chosen && chosen.aliases.includes(branchName(writer))
      const candidates = isRenamed ? [chosen] : reader.branches
      const isReadable = candidates.some((branch) => this.compare(branch, writer, path).length === 0)
      return isReadable ? [] : [`the union at '${path || '/'}' has no branch that reads ${nameOf(writer)}`]
    }
    if ('name' in reader && 'name' in writer && reader.kind === writer.kind) {
      if (!isSameName(reader, writer)) {
        return [`the name at '${path || '/'}' has changed from ${writer.name} to ${reader.name}`]
      }
      return this.#compareOnce(reader, writer, path)
    }
    return this.#compareKinds(reader, writer, path)
  }

  #compareOnce(reader: NamedType, writer: NamedType, path: string): readonly string[] {
    const pair = `${reader.name} ${writer.name}`
    const known = this.#compared.get(pair)
    // Repeat only the first problem: all of them are listed where the pair was first met.
    if (known !== undefined) return known.slice(0, 1)
    this.#compared.set(pair, [])
    const before = this.#compared.size
    const problems = this.#compareKinds(reader, writer, path)
    this.#compared.set(pair, problems)
    if (problems.length === 0) return problems
    // Forget the pairs that were found compatible since this comparison began, because they may have relied on it.
    for (const [inner, found] of [...this.#compared].slice(before)) {
      if (found.length === 0) this.#compared.delete(inner)
    }
    return problems
  }

  #compareKinds(reader: AvroType, writer: AvroType, path: string): readonly string[] {
    switch (reader.kind) {
      case 'array':
      case 'map':
        if (writer.kind !== reader.kind) break
        return this.compare(
          reader.items,
          writer.items,
          `${path}/${reader.kind === 'array' ? 'items' : 'values'}`,
        )
      case 'fixed':
        if (writer.kind !== 'fixed') break
        return reader.size === writer.size
          ? unitProblems(reader, writer, path)
          : [`the size of ${reader.name} has changed from ${writer.size} to ${reader.size}`]
      case 'enum': {
        if (writer.kind !== 'enum') break
        const known = new Set(reader.symbols)
        const missing = writer.symbols.filter((symbol) => !known.has(symbol))
        if (missing.length === 0 || reader.attributes.default !== undefined) return []
        return [
          `the enum ${reader.name} lacks ${missing.map((symbol) => `'${symbol}'`).join(', ')}, and has no default`,
        ]
      }
      case 'record':
        if (writer.kind !== 'record') break
        return this.#compareFields(reader, writer, path)
      default:
        if (reader.kind === writer.kind || isPromotable(writer, reader))
          return unitProblems(reader, writer, path)
    }
    return [`the type at '${path || '/'}' has changed from ${nameOf(writer)} to ${nameOf(reader)}`]
  }

  #compareFields(reader: RecordType, writer: RecordType, path: string): string[] {
    const renamed = renamedFields(reader, writer)
    return reader.fields.flatMap((field, index) => {
      const sources = renamed.get(field.name) ?? []
      if (sources.length > 1) return [ambiguityOf(field.name, sources)]
      const [written] = sources
      const at = `${path}/fields/${index}`
      if (written !== undefined) return this.compare(field.type, written.type, `${at}/type`)
      if (field.attributes.default !== undefined) return []
      return [`the field '${field.name}' at '${at}' has no default value and is missing in the other schema`]
    })
  }
}

function unitProblems(reader: AvroType | undefined, writer: AvroType, path: string): string[] {
  const conflict =
    reader !== undefined && isScalarType(reader) && isScalarType(writer) ? unitConflict(reader, writer) : null
  return conflict === null ? [] : [`the logical type at '${path || '/'}' has changed: ${conflict}`]
}

/** Whether the names match, directly or by an alias of the reader. As in Java, namespaces are ignored. */
function isSameName(
  reader: { readonly name: string; readonly aliases: readonly string[] },
  writer: { readonly name: string },
): boolean {
  return simpleName(reader.name) === simpleName(writer.name) || reader.aliases.includes(writer.name)
}

const nameOf = (type: AvroType): string => ('name' in type ? `${type.kind} ${type.name}` : type.kind)
