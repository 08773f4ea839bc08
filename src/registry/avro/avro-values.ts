/** Values of Avro schemas as JSON: dates as text, bytes as base64. */
import avsc from 'avsc'
import { logicalTypes } from '../../../client/avro/avro-logical.ts'
import { avroLong } from './avro-long.ts'
import type { AvroSchema } from './avro-schema.ts'

export function avroDecoder({ sources }: AvroSchema): (bytes: Buffer) => unknown {
  const registry = { long: avroLong }
  const types = sources.map((source) =>
    avsc.Type.forSchema(source as avsc.Schema, {
      registry,
      wrapUnions: 'never',
      omitRecordMethods: true,
      typeHook: logicalTypes() as never,
    }),
  )
  return (bytes) => plain(types.at(-1)?.fromBuffer(bytes))
}

function plain(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, plain(inner)]))
}
