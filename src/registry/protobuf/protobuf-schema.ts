/**
 * Protobuf schemas, parsed by protobufjs. What it leaves open is checked here: whether types are defined, in
 * this file or in those that it imports.
 */
import protobuf from 'protobufjs'
import { messageOf } from '../../base/errors.ts'
import { type MessageOrder, messageOrder } from '../../formats/protobuf/protobuf-order.ts'
import { parsePlainSource } from '../../formats/protobuf/protobuf-root.ts'
import { type Statement, StatementTree } from '../../formats/protobuf/protobuf-statements.ts'
import { invalidSchema } from '../errors.ts'
import type { ParsedSchema, ReferencedSchema } from '../schema-type.ts'
import { builtinFileOf } from './protobuf-builtin-paths.ts'
import { textOfDescriptor } from './protobuf-descriptor.ts'
import { formatProtobuf } from './protobuf-format.ts'
import { restoreOptions } from './protobuf-options.ts'
import { protobufText } from './protobuf-text.ts'

/**
 * Keeps the index of a message's fields by id up to date while fields are added. protobufjs clears this index with
 * each field and builds it again for the next one, so that a message with 20,000 fields blocked the event loop for
 * minutes.
 */
const { add } = protobuf.Type.prototype
protobuf.Type.prototype.add = function addField(this: protobuf.Type & { _fieldsById?: object }, object) {
  const fields = this.fieldsById
  add.call(this, object)
  if (object instanceof protobuf.Field && object.extend === undefined) fields[object.id] = object
  this._fieldsById = fields
  return this
}

export interface Definition {
  readonly name: string
  /** The name within its package. */
  readonly localName: string
  /** null for an enum. */
  readonly message: protobuf.IType | null
}

export interface ProtobufSchema extends ParsedSchema {
  readonly packageName: string
  readonly syntax: string
  readonly imports: readonly string[]
  readonly publicImports: readonly string[]
  readonly references: readonly ReferencedSchema<ProtobufSchema>[]
  /** The options of the file. */
  readonly options: Readonly<Record<string, unknown>>
  /** The standard features that the file sets. protobufjs copies them into the options of its declarations. */
  readonly features: Readonly<Record<string, unknown>>
  readonly declarations: Readonly<Record<string, protobuf.AnyNestedObject>>
  readonly order: MessageOrder
  /** This file and all that it imports. */
  readonly files: readonly Pick<ProtobufSchema, 'packageName' | 'declarations'>[]
  /** The messages and enums of this file, by the name within its package. */
  readonly own: ReadonlyMap<string, Definition>
  /** All messages and enums by full name, including those of imported files. */
  readonly definitions: ReadonlyMap<string, Definition>
}

/**
 * Files that every Protobuf installation or Confluent's serializers have; they need not be in the registry.
 */
const knownFiles = /^(google\/(protobuf|type)|confluent)\//
const knownPackages = /^\.?(google\.(protobuf|type)|confluent)\./

const scalars: ReadonlySet<string> = new Set([
  ...['double', 'float', 'int32', 'int64', 'uint32', 'uint64', 'sint32', 'sint64', 'fixed32', 'fixed64'],
  ...['sfixed32', 'sfixed64', 'bool', 'string', 'bytes'],
])

export const isScalar = (type: string): boolean => scalars.has(type)

/**
 * `text`: the source, or a FileDescriptorProto in base64, which is what Python's serializer sends.
 * @throws RegistryError 42201
 */
export function parseProtobuf(
  text: string,
  references: readonly ReferencedSchema<ProtobufSchema>[],
  isNew = true,
): ProtobufSchema {
  try {
    if (text.trim() === '') throw new Error('it is empty')
    const isDescriptor = /^[\w+/=\s]+$/.test(text)
    const given = isDescriptor ? textOfDescriptor(text) : text
    const { statements, plainSource, hiddenOptions, optionError } = new StatementTree(given)
    if (optionError !== null) throw optionError
    const { package: packageName = '', imports = [], root } = parsePlainSource(plainSource, isNew)
    const [syntax = 'proto2'] = stringsAfter(/^(syntax|edition) =/, statements)
    if (!/^(proto[23]|\d{4})$/.test(syntax)) throw new Error(`the syntax ${syntax} is not known`)
    for (const file of imports) {
      if (knownFiles.test(file) || references.some(({ name }) => name === file)) continue
      throw new Error(`the import '${file}' is missing in 'references'`)
    }
    const space = packageName === '' ? root : root.lookup(packageName)
    const { nested: declarations = {} } = restoreOptions<protobuf.INamespace>(
      space?.toJSON() ?? {},
      hiddenOptions,
    )
    const definitions = new Map(references.flatMap(({ schema }) => [...schema.definitions]))
    const own = new Map<string, Definition>()
    define(declarations, '', packageName, own)
    for (const definition of own.values()) {
      if (definitions.has(definition.name)) throw new Error(`${definition.name} is defined twice`)
      definitions.set(definition.name, definition)
    }
    const files = [
      ...new Set(references.flatMap(({ schema }) => schema.files)),
      { packageName, declarations },
    ]
    const schema = {
      // The text is computed on demand, because only a new schema needs it.
      get text() {
        return protobufText(statements, packageName)
      },
      source: given,
      get earlierTexts() {
        if (!isDescriptor) return [formatProtobuf(given)]
        const earlier = textOfDescriptor(text, true)
        return [
          earlier,
          formatProtobuf(earlier),
          protobufText(new StatementTree(earlier).statements, packageName),
        ]
      },
      features: featuresOf(statements),
      packageName,
      syntax,
      imports,
      publicImports: stringsAfter(/^import public/, statements),
      references,
      options: restoreOptions({ ...root.options, ...space?.options }, hiddenOptions),
      declarations,
      order: messageOrder(statements),
      files,
      own,
      definitions,
    }
    checkTypes(schema)
    return schema
  } catch (error) {
    throw invalidSchema(messageOf(error))
  }
}

const stringsAfter = (head: RegExp, statements: readonly Statement[]): string[] =>
  statements.flatMap(({ words }) => (head.test(words.join(' ')) ? (words[2]?.slice(1, -1) ?? []) : []))

function featuresOf(statements: readonly Statement[]): Record<string, unknown> {
  const options = statements.flatMap(({ kind, options }) => (kind === 'option' ? options : []))
  return Object.fromEntries(
    options.flatMap(({ name, value }) => {
      if (name === 'features' && value instanceof Map)
        return [...value].map(([key, values]) => [key, values.at(-1)])
      return /^features\.\w+$/.test(name) ? [[name.slice('features.'.length), value]] : []
    }),
  )
}

/** Adds the messages and enums to `own`, recursively. `scope` is the message that declares them. */
function define(
  declarations: ProtobufSchema['declarations'],
  scope: string,
  packageName: string,
  own: Map<string, Definition>,
): void {
  for (const [simple, declared] of Object.entries(declarations)) {
    const message = isMessage(declared) ? declared : null
    if (message === null && !('values' in declared)) continue
    const localName = scope === '' ? simple : `${scope}.${simple}`
    own.set(localName, { name: inPackage(packageName, localName), localName, message })
    if (message?.nested !== undefined) define(message.nested, localName, packageName, own)
  }
}

/** Checks that field types are defined. It skips maps, as Confluent's registry does without `validateFields`. */
function checkTypes(schema: ProtobufSchema): void {
  for (const { name, message } of schema.own.values()) {
    for (const [field, { type, ...others }] of Object.entries(message?.fields ?? {})) {
      if (isScalar(type) || 'keyType' in others || qualifiedType(schema, type, name) !== undefined) continue
      throw new Error(`the type ${type} of the field '${field}' in ${name} is not defined`)
    }
  }
}

/** Returns the full name of a message or an enum, with a leading dot. */
export function qualifiedType(schema: ProtobufSchema, type: string, scope: string): string | undefined {
  const name =
    definitionOf(schema, type, scope)?.name ??
    namesInScope(type, scope).find((one) => knownPackages.test(one) && builtinFileOf(one) !== undefined) ??
    (knownPackages.test(type) ? type.replace(/^\./, '') : undefined)
  return name === undefined ? undefined : `.${name}`
}

export const inPackage = (packageName: string, localName: string): string =>
  packageName === '' ? localName : `${packageName}.${localName}`

export const isMessage = (declared: protobuf.AnyNestedObject): declared is protobuf.IType =>
  'fields' in declared

/** The full names that a type may stand for, from the innermost scope outwards, as in C++. */
function namesInScope(type: string, scope: string): string[] {
  if (type.startsWith('.')) return [type.slice(1)]
  const scopes = scope.split('.')
  return [...scopes.map((_, at) => [...scopes.slice(0, scopes.length - at), type].join('.')), type]
}

export function definitionOf(
  { definitions }: ProtobufSchema,
  type: string,
  scope: string,
): Definition | undefined {
  return definitions.get(namesInScope(type, scope).find((name) => definitions.has(name)) ?? '')
}
