/** The supported schema languages. Each is loaded with the first schema of its type. */
import { lazyModule } from '../io/lazy-module.ts'
import { invalidSchema } from './errors.ts'
import type { SchemaType } from './schema-type.ts'

const loaders: Readonly<Record<string, () => Promise<SchemaType>>> = {
  AVRO: lazyModule(async () => (await import('./avro/avro-compatibility.ts')).avro),
  JSON: lazyModule(async () => (await import('./json/json-compatibility.ts')).jsonSchema),
  PROTOBUF: lazyModule(async () => (await import('./protobuf/protobuf-compatibility.ts')).protobufSchema),
}

export const schemaTypes: readonly string[] = Object.keys(loaders)

/** @throws RegistryError 42201 */
export async function loadSchemaType(name: string): Promise<SchemaType> {
  const load = loaders[name]
  if (load === undefined) throw invalidSchema(`type ${name} is not supported, only ${schemaTypes.join(', ')}`)
  return load()
}
