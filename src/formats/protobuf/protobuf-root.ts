/** Builds the types of protobufjs from the declarations of a file and its imports. */
import protobuf from 'protobufjs'
import { builtinFiles, type ProtobufFile } from './protobuf-builtins.ts'
import { mapEntryName } from './protobuf-order.ts'

/** Marks the message that stands for the entries of a `map`. An entry that the schema declares stays a message. */
const mapEntryOption = '(map)'

export const entryTypeOf = ({ resolvedType: type, repeated }: protobuf.Field): protobuf.Type | null =>
  repeated && type instanceof protobuf.Type && type.options?.[mapEntryOption] === true ? type : null

export function rootOf(files: readonly ProtobufFile[]): protobuf.Root {
  const root = new protobuf.Root()
  // A registered copy of a built-in file comes first, and so replaces it.
  for (const { packageName, declarations } of [...files, ...builtinFiles()]) {
    const space = packageName === '' ? root : root.define(packageName)
    const missing = Object.entries(declarations).filter(([name]) => space.get(name) === null)
    space.addJSON(withMapEntries(Object.fromEntries(missing)))
  }
  qualifyTypes(root)
  try {
    root.resolveAll()
  } catch {
    // An unknown type fails only the messages that have it.
  }
  return root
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

/** Declares each map as the repeated entry that it is on the wire. protobufjs garbles keys of bool and of 64 bits. */
function withMapEntries(declarations: ProtobufFile['declarations']): ProtobufFile['declarations'] {
  const converted = Object.entries(declarations).map(([name, declared]) => {
    if (!('fields' in declared)) return [name, declared]
    const nested: Record<string, protobuf.AnyNestedObject> = { ...withMapEntries(declared.nested ?? {}) }
    const fields = Object.entries(declared.fields).map(([fieldName, field]) => {
      if (!('keyType' in field)) return [fieldName, field]
      const entry = mapEntryName(fieldName)
      const parts = { key: { id: 1, type: String(field.keyType) }, value: { id: 2, type: field.type } }
      nested[entry] = { fields: parts, options: { [mapEntryOption]: true } }
      return [fieldName, { id: field.id, rule: 'repeated', type: entry }]
    })
    return [name, { ...declared, fields: Object.fromEntries(fields), nested }]
  })
  return Object.fromEntries(converted)
}
