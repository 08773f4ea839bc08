/** What the pages of the schema registry share. */
import type { ResponseFrom } from '../../api/call.ts'
import { indentedJson } from '../../text/json.ts'

export const versionRoute = 'GET /subjects/:subject/versions/:version'
export type SchemaVersion = ResponseFrom<typeof versionRoute>

export const schemaTypes = [
  ['AVRO', 'Avro'],
  ['JSON', 'JSON Schema'],
  ['PROTOBUF', 'Protobuf'],
] as const

/** The registry leaves the type out for Avro. */
export const schemaTypeTitle = (type = 'AVRO'): string => schemaTypes.find(([id]) => id === type)?.[1] ?? type

export const isJsonSchemaText = ({ schemaType }: SchemaVersion): boolean => schemaType !== 'PROTOBUF'

export const readableSchema = (version: SchemaVersion): string =>
  isJsonSchemaText(version) ? indentedJson(version.schema) : version.schema
