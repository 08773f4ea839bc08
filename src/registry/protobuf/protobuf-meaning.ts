/**
 * One text for all Protobuf schemas that mean the same. Serializers send the descriptors of their classes, which have
 * no comments and all names in full.
 */
import type protobuf from 'protobufjs'
import { sortedJson } from '../json-text.ts'
import { defaultValueOf } from './protobuf-literals.ts'
import { definitionOf, isMessage, type ProtobufSchema } from './protobuf-schema.ts'

export function protobufMeaning(schema: ProtobufSchema): string {
  const { packageName, syntax, imports, options, order, declarations } = schema
  const declared = (all: ProtobufSchema['declarations'], scope: string): unknown =>
    Object.fromEntries(
      Object.entries(all).map(([name, one]) => {
        if (!isMessage(one)) return [name, one]
        const full = scope === '' ? name : `${scope}.${name}`
        const fields = Object.entries(one.fields).map(([field, value]) => [field, fieldOf(value, full)])
        return [
          name,
          { ...one, fields: Object.fromEntries(fields), nested: declared(one.nested ?? {}, full) },
        ]
      }),
    )
  const fieldOf = (field: protobuf.IField, scope: string): protobuf.IField => ({
    ...field,
    options: { ...field.options, default: defaultValueOf(field) },
    type: definitionOf(schema, field.type, scope)?.name ?? field.type.replace(/^\./, ''),
  })
  return JSON.stringify(
    sortedJson({
      packageName,
      syntax,
      imports: [...new Set(imports)].sort(),
      options,
      // The order of messages is part of the meaning, because serializers refer to them by index.
      order: [...order.withMaps].sort(([a], [b]) => (a < b ? -1 : 1)),
      declarations: declared(declarations, packageName),
    }),
  )
}
