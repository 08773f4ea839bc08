/**
 * Whether messages of a writer's Protobuf schema can be read with a reader's schema, and if not, what breaks
 * it. Confluent's rules: names of fields and the order of messages do not matter, numbers, types and oneofs
 * do.
 * @source io.confluent.kafka.schemaregistry.protobuf.diff, SchemaDiff and its like
 */
import type protobuf from 'protobufjs'
import { StatementTree } from '../../formats/protobuf/protobuf-statements.ts'
import type { SchemaType } from '../schema-type.ts'
import { unimportedType } from './protobuf-imports.ts'
import { protobufMeaning } from './protobuf-meaning.ts'
import {
  type Definition,
  definitionOf,
  isScalar,
  type ProtobufSchema,
  parseProtobuf,
  qualifiedType,
} from './protobuf-schema.ts'
import { descriptorOf } from './protobuf-serialized.ts'
import { protobufText } from './protobuf-text.ts'
import { protobufCodec } from './protobuf-values.ts'

/** Scalars of one group have the same form on the wire. Enums are numbers. */
const groups: readonly (readonly string[])[] = [
  ['int32', 'int64', 'uint32', 'uint64', 'bool', 'enum'],
  ['sint32', 'sint64'],
  ['string', 'bytes'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
  ['float'],
  ['double'],
]

export const protobufSchema: SchemaType<ProtobufSchema> = {
  parse: parseProtobuf,
  meaning: protobufMeaning,
  normalize: (schema) =>
    protobufText(new StatementTree(schema.text).statements, schema.packageName, {
      qualify: (type, scope) => fullName(schema, type, scope),
    }),
  strictProblem: unimportedType,
  format: (schema, format) =>
    format === 'serialized'
      ? descriptorOf(schema)
      : protobufText(new StatementTree(schema.text).statements, schema.packageName, {
          ignoresExtensions: true,
        }),
  codec: protobufCodec,
  fieldNames: ({ order, own }) =>
    (order.declared.get('') ?? []).flatMap((name) => Object.keys(own.get(name)?.message?.fields ?? {})),
  incompatibilities: (reader, writer) => new Comparison(reader, writer).compare(),
}

type Field = protobuf.IField & { readonly keyType?: string; readonly isInOneof?: boolean }
/** A message of the reader's schema and the one of the writer's that it stands for. */
type Pair = readonly [now: Definition, before: Definition]

class Comparison {
  readonly #reader: ProtobufSchema
  readonly #writer: ProtobufSchema
  /** The pairs to compare, in a loop instead of by recursion, because messages may refer to each other to any depth. */
  readonly #pairs = new Map<string, Pair>()

  constructor(reader: ProtobufSchema, writer: ProtobufSchema) {
    this.#reader = reader
    this.#writer = writer
  }

  compare(): string[] {
    const [now, before] = [this.#reader.packageName, this.#writer.packageName]
    const problems = now === before ? [] : [`the package has changed from '${before}' to '${now}'`]
    for (const [name, definition] of this.#writer.own) {
      if (definition.message === null || isMapEntry(definition)) continue
      const successor = this.#reader.own.get(name)
      if (successor === undefined || successor.message === null)
        problems.push(`the message ${name} was removed`)
      else this.#add([successor, definition])
    }
    // A Map yields what is added during the loop, too.
    for (const pair of this.#pairs.values()) problems.push(...this.#compareMessages(pair))
    return problems
  }

  #add([now, before]: Pair): void {
    const key = `${now.name} ${before.name}`
    if (!this.#pairs.has(key)) this.#pairs.set(key, [now, before])
  }

  #compareMessages([reader, writer]: Pair): string[] {
    if (reader.message === null || writer.message === null) return []
    const [now, before] = [fieldsOf(reader.message), fieldsOf(writer.message)]
    const numbers = new Set([...before.keys(), ...now.keys()])
    const fields = [...numbers].flatMap((number) => {
      const [current, previous] = [now.get(number), before.get(number)]
      const at = `field ${number} ('${(current ?? previous)?.name}') of ${reader.localName}`
      if (current === undefined || previous === undefined) {
        const change = current === undefined ? 'gone' : 'new'
        return (current ?? previous)?.field.rule === 'required' ? [`the required ${at} is ${change}`] : []
      }
      const problem = this.#compareFields(
        asMap(current.field, this.#reader, reader),
        asMap(previous.field, this.#writer, writer),
        [reader, writer],
      )
      return problem === null ? [] : [`${at} ${problem}`]
    })
    return [...fields, ...compareOneofs(reader.message, writer.message, reader.localName)]
  }

  #compareFields(reader: Field, writer: Field, scopes: Pair): string | null {
    const isMap = reader.keyType !== undefined
    if (isMap !== (writer.keyType !== undefined)) return isMap ? 'has become a map' : 'is no longer a map'
    const key = isMap ? this.#compareTypes(String(reader.keyType), String(writer.keyType), scopes) : null
    const type = key ?? this.#compareTypes(reader.type, writer.type, scopes)
    if (type !== null) return type
    // Only numbers must keep their label. If a repeated string, bytes or message is read as one, the last one counts.
    const group = groupOf(reader.type, definitionOf(this.#reader, reader.type, scopes[0].name))
    const isNumber = group !== undefined && !['string', 'bytes'].includes(reader.type)
    const [label, before] = [labelOf(reader, this.#reader), labelOf(writer, this.#writer)]
    if (!isNumber || label === null || before === null || label === before) return null
    return `has changed from ${before} to ${label}`
  }

  #compareTypes(reader: string, writer: string, [readerScope, writerScope]: Pair): string | null {
    const change = `has changed its type from ${writer} to ${reader}`
    const now = definitionOf(this.#reader, reader, readerScope.name)
    const before = definitionOf(this.#writer, writer, writerScope.name)
    const [group, groupBefore] = [groupOf(reader, now), groupOf(writer, before)]
    if (group !== groupBefore) return change
    if (group !== undefined) return null
    // Built-in types, such as google.protobuf.Timestamp, have no definition here, so they are compared by name.
    if (now === undefined || before === undefined) {
      const isSame =
        simple(reader) === simple(writer) ||
        fullName(this.#reader, reader, readerScope.name) === fullName(this.#writer, writer, writerScope.name)
      return isSame ? null : change
    }
    if (now.localName !== before.localName) return change
    this.#add([now, before])
    return null
  }
}

const isMapEntry = (definition: Definition | undefined): boolean =>
  definition?.message?.options?.map_entry === true

/**
 * Converts a repeated entry message back to a map. Schemas that were generated from descriptors declare maps that way.
 */
function asMap(field: Field, schema: ProtobufSchema, scope: Definition): Field {
  const entry = definitionOf(schema, field.type, scope.name)
  const { key, value } = entry?.message?.fields ?? {}
  if (!isMapEntry(entry) || key === undefined || value === undefined) return field
  return { id: field.id, keyType: key.type, type: value.type }
}

/** Returns the index of the type's group in `groups`; undefined for a message. */
function groupOf(type: string, definition: Definition | undefined): number | undefined {
  const name = definition?.message === null ? 'enum' : type
  const index = groups.findIndex((group) => group.includes(name))
  return index < 0 ? undefined : index
}

function compareOneofs(reader: protobuf.IType, writer: protobuf.IType, name: string): string[] {
  const [now, before] = [oneofsOf(reader), oneofsOf(writer)]
  const [present, written] = [fieldsOf(reader), fieldsOf(writer)]
  const lost = [...before].flatMap(([oneof, numbers]) => {
    const gone = numbers.filter((number) => !present.has(number))
    // A oneof may be removed as a whole.
    if (gone.length === numbers.length && !now.has(oneof)) return []
    return gone.map((number) => `field ${number} of ${name} has left the oneof '${oneof}' and the message`)
  })
  const origins = new Map([...before].flatMap(([oneof, numbers]) => numbers.map((number) => [number, oneof])))
  const joined = [...now].flatMap(([oneof, numbers]) => {
    const existing = numbers.filter((number) => written.has(number))
    // It is safe only if the fields came from one oneof, because the writer may otherwise have set several of them.
    if (new Set(existing.map((number) => origins.get(number) ?? number)).size < 2) return []
    return [
      `fields ${existing.join(', ')} of ${name} have moved into the oneof '${oneof}', which keeps one value only`,
    ]
  })
  return [...lost, ...joined]
}

function fieldsOf(message: protobuf.IType): Map<number, { name: string; field: Field }> {
  const members = new Set([...oneofsOf(message).values()].flat())
  const fields = Object.entries(message.fields)
  return new Map(
    fields.map(([name, field]) => [
      field.id,
      { name, field: { ...field, isInOneof: members.has(field.id) } },
    ]),
  )
}

/** Returns the field numbers of each oneof by its name, without the synthetic oneofs of proto3's `optional`. */
function oneofsOf({ oneofs = {}, fields }: protobuf.IType): Map<string, number[]> {
  const real = Object.entries(oneofs).filter(
    ([, { oneof }]) => !oneof.some((name) => fields[name]?.options?.proto3_optional === true),
  )
  return new Map(real.map(([name, { oneof }]) => [name, oneof.map((field) => fields[field]?.id ?? 0)]))
}

/** null where the source has no label, as in proto3. */
function labelOf({ rule, options, isInOneof, keyType }: Field, { syntax }: ProtobufSchema): string | null {
  if (isInOneof === true || keyType !== undefined) return null
  return rule ?? (options?.proto3_optional === true || syntax === 'proto2' ? 'optional' : null)
}

const fullName = (schema: ProtobufSchema, type: string, scope: string): string =>
  isScalar(type) ? type : (qualifiedType(schema, type, scope) ?? type)

const simple = (type: string): string => type.replace(/^\./, '')
