/** The records of a declaration file, and their serialization. */
import type { ProducerRecord } from '../../../../client/client.ts'
import { assert } from '../../../base/assert.ts'
import { bytesOfJson, msOfJson } from '../../../services/registry/json-scalars.ts'
import { encodingFailure, type ValueCodec } from '../../../services/registry/value-codec.ts'
import { hintFor } from '../check-options.ts'
import { DeclarationError, type FileLine } from './declaration-error.ts'
import { YamlFields } from './yaml-fields.ts'
import { type YamlValue, yamlToJson } from './yaml-tree.ts'

type Part = 'key' | 'value'

export const schemaChoiceKeys = ['keySubject', 'valueSubject', 'keyMessage', 'valueMessage'] as const
type SchemaChoiceKey = (typeof schemaChoiceKeys)[number]

interface SchemaChoice {
  readonly subject: string
  /** The name of a Protobuf message; the first by default. */
  readonly message: string | undefined
}

/** Bytes, or JSON that is serialized once its schema has an id. */
type SeedData = Buffer | null | (SchemaChoice & { readonly at: FileLine; readonly json: string })

export interface SeedRecord {
  readonly at: FileLine
  readonly key: SeedData
  readonly value: SeedData
  readonly headers: readonly (readonly [string, Buffer | null])[]
  readonly partition: number | undefined
  readonly timestamp: number | undefined
}

/** @param subjects those that the file declares @throws DeclarationError */
export function seedRecordsOf(
  name: string,
  topic: YamlFields<SchemaChoiceKey | 'records'>,
  subjects: ReadonlySet<string>,
): SeedRecord[] {
  const ofTopic = (part: Part) => {
    const subject = `${name}-${part}`
    return chooseSchema(part, topic, subjects.has(subject) ? { subject, message: undefined } : null, subjects)
  }
  const defaults = { key: ofTopic('key'), value: ofTopic('value') }
  return topic.list('records').map((at) => {
    const fields = new YamlFields(at, 'a record', [
      'key',
      'value',
      'headers',
      'partition',
      'timestamp',
      ...schemaChoiceKeys,
    ])
    const schemaOf = (part: Part) => chooseSchema(part, fields, defaults[part], subjects)
    return {
      at,
      key: dataOf(fields.get('key'), schemaOf('key')),
      value: dataOf(fields.get('value') ?? fields.missing('value'), schemaOf('value')),
      headers: fields.entries('headers').map(([header, { value }]) => [header, bytesOf(value)] as const),
      partition: fields.integer('partition', 0),
      timestamp: timestampOf(fields),
    }
  })
}

function chooseSchema(
  part: Part,
  fields: YamlFields<SchemaChoiceKey>,
  inherited: SchemaChoice | null,
  subjects: ReadonlySet<string>,
): SchemaChoice | null {
  const named = fields.get(`${part}Subject`)
  const subject = named?.kind === 'null' ? undefined : (fields.text(`${part}Subject`) ?? inherited?.subject)
  const message = fields.text(`${part}Message`)
  if (subject === undefined)
    return message === undefined
      ? null
      : fields.invalid(`${part}Message`, `omitted for a ${part} without a schema`)
  if (named !== undefined && !subjects.has(subject))
    throw new DeclarationError(
      named,
      `the file declares no subject '${subject}'; ${hintFor(subject, [...subjects])}`,
    )
  return { subject, message: message ?? (subject === inherited?.subject ? inherited.message : undefined) }
}

function dataOf(value: YamlValue | undefined, schema: SchemaChoice | null): SeedData {
  if (value === undefined) return null
  if (schema === null || value.kind === 'null' || value.kind === 'binary') return bytesOf(value)
  return { ...schema, at: value, json: yamlToJson(value) }
}

function bytesOf(value: YamlValue): Buffer | null {
  if (value.kind === 'null') return null
  if (value.kind !== 'binary') return Buffer.from('text' in value ? value.text : yamlToJson(value))
  const bytes = bytesOfJson(value.text)
  if (bytes === undefined) throw new DeclarationError(value, '!!binary must be followed by base64')
  return bytes
}

function timestampOf(fields: YamlFields<'timestamp'>): number | undefined {
  const text = fields.text('timestamp')
  if (text === undefined) return undefined
  const ms = /^\d{1,15}$/.test(text) ? Number(text) : (msOfJson(text) ?? -1)
  return ms >= 0
    ? ms
    : fields.invalid('timestamp', 'milliseconds since 1970, or a time like 2026-11-21T18:05:04Z')
}

export interface EncodedSeed {
  readonly at: FileLine
  readonly record: ProducerRecord
}

/** @param codecs by subject @throws DeclarationError */
export function encodeSeed(
  topic: string,
  seed: SeedRecord,
  codecs: ReadonlyMap<string, ValueCodec>,
): EncodedSeed {
  const encode = (part: Part): Buffer | null => {
    const data = seed[part]
    if (data === null || !('json' in data)) return data
    const codec = codecs.get(data.subject)
    assert(codec !== undefined, 'the subject of a seed is declared')
    try {
      return codec.encode(data.json, data.message)
    } catch (cause) {
      throw new DeclarationError(data.at, encodingFailure(part, cause), { cause })
    }
  }
  // The producer would pick a random partition for a record without a key, and two runs would differ.
  const { at, headers, timestamp, partition = seed.key === null ? 0 : undefined } = seed
  return { at, record: { topic, partition, key: encode('key'), value: encode('value'), headers, timestamp } }
}

/** The subjects whose codecs `encodeSeed` needs. */
export function seedSubjects({ key, value }: SeedRecord): string[] {
  return [key, value].flatMap((data) => (data !== null && 'json' in data ? data.subject : []))
}
