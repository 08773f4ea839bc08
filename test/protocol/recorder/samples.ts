/** Makes sample values in Kafka's JSON from Kafka's definition of a message, so that a mistake in ours cannot hide. */
import { createHash } from 'node:crypto'

interface FieldDefinition {
  readonly name: string
  readonly type: string
  readonly versions: string
  readonly nullableVersions?: string
  readonly default?: unknown
  readonly fields?: readonly FieldDefinition[]
}

/** @source common/message/*.json in kafka-clients */
export interface Definition {
  readonly validVersions: string
  readonly fields: readonly FieldDefinition[]
  readonly commonStructs?: readonly Pick<FieldDefinition, 'name' | 'fields'>[]
}

/** @param range '3', '3-5', '3+' or 'none' */
export function isInRange(version: number, range = 'none'): boolean {
  const [first = Number.NaN, last = first] = range.replace('+', '-Infinity').split('-').map(Number)
  return first <= version && version <= last
}

/** A field's value follows from its path alone, so it differs from its neighbors, and is the same in each version. */
export function sampleOf(
  definition: Definition,
  version: number,
  variant: 'filled' | 'null',
): Record<string, unknown> {
  // Kafka's definition of Fetch allows null records, but lograft never sends them.
  const isNull = ({ type, nullableVersions }: FieldDefinition): boolean =>
    variant === 'null' && type !== 'records' && isInRange(version, nullableVersions)

  const struct = (fields: readonly FieldDefinition[], path: string) =>
    Object.fromEntries(
      fields
        .filter(({ versions }) => isInRange(version, versions))
        .map((field) => [
          field.name.replace(/^./, (letter) => letter.toLowerCase()),
          isNull(field) ? null : value(field, `${path}.${field.name}`),
        ]),
    )

  const value = (field: FieldDefinition, path: string): unknown => {
    if (field.type.startsWith('[]'))
      return [0, 1].map((index) => value({ ...field, type: field.type.slice(2) }, `${path}.${index}`))
    const fields = field.fields ?? definition.commonStructs?.find(({ name }) => name === field.type)?.fields
    return fields === undefined
      ? primitive(field, createHash('sha256').update(path).digest())
      : struct(fields, path)
  }

  const primitive = (field: FieldDefinition, hash: Buffer): unknown => {
    switch (field.type) {
      case 'bool':
        // One variant avoids the default, and the other tells neighbors apart.
        return variant === 'filled' ? String(field.default) !== 'true' : hash.readInt8() < 0
      case 'int8':
        return hash.readInt8()
      case 'int16':
        return hash.readInt16BE()
      case 'uint16':
        return hash.readUInt16BE()
      case 'int32':
        return hash.readInt32BE()
      case 'uint32':
        return hash.readUInt32BE()
      case 'int64':
        return hash.readIntBE(0, 6)
      case 'float64':
        return hash.readInt16BE() + 0.5
      case 'string':
        return `größe-${hash.toString('hex', 0, 2)}`
      case 'uuid':
        return hash.toString('base64url', 0, 16)
      case 'bytes':
      case 'records':
        return hash.toString('base64', 0, 6)
      default:
        throw new Error(`${field.name} has the unknown type ${field.type}`)
    }
  }

  return struct(definition.fields, '')
}
