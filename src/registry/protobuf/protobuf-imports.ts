/** Checks what protoc does and a registry by default does not: a file may use only the types that it imports. */
import type protobuf from 'protobufjs'
import { builtinFileOf } from './protobuf-builtin-paths.ts'
import {
  definitionOf,
  inPackage,
  isMessage,
  isScalar,
  type ProtobufSchema,
  qualifiedType,
} from './protobuf-schema.ts'

/** Returns a message about the first type that is neither defined nor imported; null if there is none. */
export function unimportedType(schema: ProtobufSchema): string | null {
  const { names, files } = importsOf(schema)
  for (const [type, scope] of typeUses(schema.declarations, schema.packageName)) {
    if (isScalar(type)) continue
    const found = definitionOf(schema, type, scope)
    const isImported =
      found === undefined
        ? names.has(builtinFileOf(qualifiedType(schema, type, scope)?.slice(1) ?? '') ?? '')
        : files.some(({ own }) => own.get(found.localName) === found)
    if (!isImported) return `the type ${type} in ${scope || 'the file'} is neither defined nor imported`
  }
  return null
}

/** The file itself, its imports, and what those import publicly. */
function importsOf(schema: ProtobufSchema): { names: Set<string>; files: ProtobufSchema[] } {
  const names = new Set<string>()
  const files = new Set([schema])
  // The loop also visits what it adds.
  for (const file of files) {
    const visible = new Set(file === schema ? file.imports : file.publicImports)
    for (const name of visible) names.add(name)
    for (const reference of file.references) if (visible.has(reference.name)) files.add(reference.schema)
  }
  return { names, files: [...files] }
}

function* typeUses(declarations: ProtobufSchema['declarations'], scope: string): Generator<[string, string]> {
  for (const [name, declared] of Object.entries(declarations)) {
    if (isMessage(declared)) {
      const inner = inPackage(scope, name)
      for (const { type } of Object.values(declared.fields)) yield [type, inner]
      yield* typeUses(declared.nested ?? {}, inner)
    } else if ('methods' in declared) {
      for (const { requestType, responseType } of Object.values(declared.methods))
        for (const type of [requestType, responseType]) yield [type, scope]
    } else if ('extend' in declared) {
      const { type, extend } = declared as protobuf.IExtensionField
      for (const one of [type, extend]) yield [one, scope]
    }
  }
}
