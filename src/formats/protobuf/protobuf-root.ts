/** Builds the types of protobufjs from the declarations of a file and its imports. */
import protobuf from 'protobufjs'
import { messageOf } from '../../base/errors.ts'
import { builtinFiles, type ProtobufFile } from './protobuf-builtins.ts'
import { mapEntryName } from './protobuf-order.ts'

type Declarations = ProtobufFile['declarations']

/** Marks an enum that the schema declares as closed, as all enums of proto2 are. */
const closedOption = '(closed)'

/** Whether a field may only be given the numbers that the enum declares. */
export const isClosedEnum = ({ options }: protobuf.Enum): boolean => options?.[closedOption] === true

/** Returns the two fields of a map's entries; null for any other field. */
export function entryOf({
  resolvedType: type,
  repeated,
}: protobuf.Field): { key: protobuf.Field; value: protobuf.Field } | null {
  if (!repeated || !(type instanceof protobuf.Type) || type.options?.map_entry !== true) return null
  const { key, value } = type.fields
  return key === undefined || value === undefined ? null : { key, value }
}

/**
 * Parses the `plainSource` of a statement tree.
 * @param isNew false for a schema that a registry may have stored, and that may use a number which it also reserves
 */
export function parsePlainSource(source: string, isNew: boolean): protobuf.IParserResult {
  try {
    return protobuf.parse(source, { keepCase: true })
  } catch (error) {
    if (isNew || !messageOf(error).includes(' is reserved in ')) throw error
    return protobuf.parse(source.replace(/\breserved\s[\w\s,"'-]*;/g, ''), { keepCase: true })
  }
}

/** @param hasPresence makes all fields track presence, so that the encoder writes a default that it is given */
export function rootOf(files: readonly ProtobufFile[], hasPresence = false): protobuf.Root {
  const root = new protobuf.Root()
  // A registered copy of a built-in file comes first, and so replaces it.
  for (const { packageName, declarations } of [...files, ...builtinFiles()]) {
    const space = packageName === '' ? root : root.define(packageName)
    const missing = Object.entries(declarations).filter(([name]) => space.get(name) === null)
    space.addJSON(prepared(Object.fromEntries(missing), hasPresence, null))
  }
  qualifyTypes(root)
  try {
    root.resolveAll()
  } catch {
    // An unknown type fails only the messages that have it.
    resolveKnown(root)
  }
  return root
}

function resolveKnown(space: protobuf.NamespaceBase): void {
  for (const field of space instanceof protobuf.Type ? space.fieldsArray : [])
    if (space.lookup(field.type, [protobuf.Type, protobuf.Enum]) !== null) field.resolve()
  for (const inner of space.nestedArray) if (inner instanceof protobuf.Namespace) resolveKnown(inner)
}

/** Protobuf looks for a type in the enclosing scopes only. protobufjs would prefer a namesake in a nested message. */
function qualifyTypes(space: protobuf.NamespaceBase): void {
  for (const field of space instanceof protobuf.Type ? space.fieldsArray : []) {
    if (Object.hasOwn(protobuf.types.basic, field.type)) continue
    const path = field.type.split('.')
    let scope = (field.declaringField ?? field).parent
    while (scope !== null && !declares(scope, path)) scope = scope.parent
    if (scope !== null) field.type = `${scope.fullName}.${field.type}`
  }
  for (const inner of space.nestedArray) if (inner instanceof protobuf.Namespace) qualifyTypes(inner)
}

function declares(scope: protobuf.ReflectionObject, [name, ...rest]: readonly string[]): boolean {
  if (name === undefined) return scope instanceof protobuf.Type || scope instanceof protobuf.Enum
  const { nested = {} } = scope as protobuf.Namespace
  return Object.hasOwn(nested, name) && declares(nested[name] as protobuf.ReflectionObject, rest)
}

/** The properties of protobufjs's JSON that decide the features of a declaration. */
interface Featured {
  readonly edition?: string
  readonly options?: { readonly features?: { readonly enum_type?: string } }
}

const withFeatures = <T extends Featured>(declared: T, features: object): T => ({
  ...declared,
  options: { ...declared.options, features: { ...declared.options?.features, ...features } },
})

/** @param inClosed whether the enums of the outer message are closed; null at the top level */
function prepared(declarations: Declarations, hasPresence: boolean, inClosed: boolean | null): Declarations {
  const converted = Object.entries(declarations).map(([name, declared]) => {
    const { edition, options } = declared as Featured
    const enumType = options?.features?.enum_type
    const closed = enumType === undefined ? (inClosed ?? edition === 'proto2') : enumType === 'CLOSED'
    if ('fields' in declared) return [name, preparedMessage(declared, hasPresence, closed)]
    if (!('values' in declared)) return [name, declared]
    // The decoder would drop a number that a closed enum lacks, and the field would seem to be absent.
    return [
      name,
      withFeatures({ ...declared, options: { ...options, [closedOption]: closed } }, { enum_type: 'OPEN' }),
    ]
  })
  return Object.fromEntries(converted)
}

/**
 * Declares each map as the repeated entry that it is on the wire, which is also how Java's serializer registers it. The
 * maps of protobufjs have hashes for keys of 64 bits.
 */
function preparedMessage(message: protobuf.IType, hasPresence: boolean, closed: boolean): protobuf.IType {
  const nested = { ...message.nested }
  const isEntry = message.options?.map_entry === true
  const fields = Object.entries(message.fields).map(([name, declared]) => {
    const { keyType, ...field } = declared as protobuf.IField & { keyType?: string }
    // Only fields with presence can declare a default, and those are absent from a value until they are set.
    field.options = { ...field.options, default: undefined }
    if (keyType !== undefined) {
      const parts = { key: { id: 1, type: keyType }, value: { id: 2, type: field.type } }
      Object.assign(field, { rule: 'repeated', type: mapEntryName(name) })
      nested[field.type] = { fields: parts, options: { map_entry: true } }
    }
    const isMap =
      keyType !== undefined || nested[field.type.split('.').at(-1) ?? '']?.options?.map_entry === true
    const isImplicit = field.options.features?.field_presence === 'IMPLICIT'
    return [
      name,
      withFeatures(field, { ...(isMap && lengthPrefixed), ...(hasPresence && isImplicit && explicit) }),
    ]
  })
  // Google's implementations write the key and the value of an entry even if they are zero.
  const features = { ...((isEntry || hasPresence) && explicit), ...(isEntry && lengthPrefixed) }
  return {
    ...withFeatures(message, features),
    fields: Object.fromEntries(fields),
    nested: prepared(nested, hasPresence, closed),
    reserved: [],
  }
}

const explicit = { field_presence: 'EXPLICIT' }
const lengthPrefixed = { message_encoding: 'LENGTH_PREFIXED' }
