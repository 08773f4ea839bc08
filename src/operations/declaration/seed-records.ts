/** The records of a declaration file, their serialization, and how they are written. */
import type { Producer, ProducerRecord } from '../../../client/client.ts'
import { parseChoice } from '../../base/choices.ts'
import { messageOf } from '../../base/errors.ts'
import { hintFor } from '../../config/name-hints.ts'
import type { Disk } from '../../io/world.ts'
import { InvalidRecord, objectOf, type Part, recordMembers, type Written } from '../../notation/members.ts'
import {
  type ContentDefaults,
  type DecodedContent,
  needsSchema,
  type ParsedRecord,
  parseJsonRecord,
  serializeContent,
} from '../../notation/parse-record.ts'
import { RecordLines } from '../../notation/split-records.ts'
import type { ValueCodec } from '../../registry/value-codec.ts'
import { DeclarationError, type FileLine } from './declaration-error.ts'
import { besideFile, readDeclaredFile } from './declared-files.ts'
import { YamlFields } from './yaml-fields.ts'
import { recordOfYaml } from './yaml-record.ts'
import type { YamlValue } from './yaml-tree.ts'

export const schemaChoiceKeys = ['keySubject', 'valueSubject', 'keyMessage', 'valueMessage'] as const
type SchemaChoiceKey = (typeof schemaChoiceKeys)[number]

interface SchemaChoice {
  readonly subject: string
  /** The name of a Protobuf message; the first by default. */
  readonly message: string | undefined
}

type SchemaChoices = Readonly<Record<Part, SchemaChoice | null>>

export interface SeedRecord extends ParsedRecord {
  readonly at: FileLine | YamlValue
  readonly schemas: SchemaChoices
}

/** Twice the size of the console's largest export. */
const recordFileMiBMax = 256

/** @param subjects those that the file declares @throws DeclarationError */
export function seedRecordsOf(
  name: string,
  topic: YamlFields<SchemaChoiceKey | 'records'>,
  subjects: ReadonlySet<string>,
  disk: Disk,
): SeedRecord[] {
  const ofTopic = (part: Part) => {
    const subject = `${name}-${part}`
    return chooseSchema(part, topic, subjects.has(subject) ? { subject, message: undefined } : null, subjects)
  }
  const defaults = { key: ofTopic('key'), value: ofTopic('value') }
  return topic.list('records').flatMap((at) => {
    const isFile = at.kind === 'map' && at.entries.has('file')
    const names = new Set([...(isFile ? ['file', 'repartition'] : recordMembers), ...schemaChoiceKeys])
    const fields = new YamlFields(at, isFile ? 'a file of records' : 'a record', [...names])
    const schemaOf = (part: Part) => chooseSchema(part, fields, defaults[part], subjects)
    const schemas = { key: schemaOf('key'), value: schemaOf('value') }
    if (isFile) return seedsOfFile(at, fields, schemas, disk)
    const json = recordOfYaml(fields, (part) => schemas[part] !== null)
    return located(at, () => seedOf(at, json, schemas, { encoding: 'text' }))
  })
}

function seedsOfFile(
  namedAt: FileLine,
  fields: YamlFields<string>,
  schemas: SchemaChoices,
  disk: Disk,
): SeedRecord[] {
  const path = besideFile(namedAt.path, fields.text('file') ?? fields.missing('file'))
  const repartition =
    parseChoice(fields.text('repartition') ?? 'false', ['true', 'false']) ??
    fields.invalid('repartition', 'true or false')
  const lines = readDeclaredFile(disk, path, namedAt, recordFileMiBMax).split('\n')
  const reader = new RecordLines()
  const seedsAt = (at: FileLine, read: () => Iterable<Written>) =>
    located(at, () => Array.from(read(), (json) => seedOf(at, json, schemas)))
  const seeds = [
    ...lines.flatMap((text, index) => seedsAt({ path, line: index + 1 }, () => reader.push(text))),
    ...seedsAt({ path, line: lines.length }, () => reader.end()),
  ]
  return repartition === 'true' ? seeds.map((seed) => ({ ...seed, partition: undefined })) : seeds
}

function seedOf(
  at: FileLine,
  json: Written,
  schemas: SchemaChoices,
  defaults: ContentDefaults = {},
): SeedRecord {
  // A record with an offset was read from a topic, so whatever it shows without a schema has to stay as it is.
  const isCopy = objectOf(json)?.offset !== undefined
  const defaultsOf = (part: Part) => ({ ...defaults, schema: schemas[part] ?? undefined })
  return {
    ...parseJsonRecord(json, isCopy ? {} : { key: defaultsOf('key'), value: defaultsOf('value') }),
    at,
    schemas,
  }
}

/** Gives an InvalidRecord the line of its member, or else that of its record. */
function located<T>(at: SeedRecord['at'], convert: () => T): T {
  try {
    return convert()
  } catch (cause) {
    if (!(cause instanceof InvalidRecord)) throw cause
    const [name = ''] = cause.field?.split('.') ?? []
    const member = 'entries' in at ? at.entries.get(name)?.value : undefined
    throw new DeclarationError(member ?? at, cause.message, { cause })
  }
}

function chooseSchema(
  part: Part,
  fields: YamlFields<string>,
  inherited: SchemaChoice | null,
  subjects: ReadonlySet<string>,
): SchemaChoice | null {
  const named = fields.get(`${part}Subject`)
  const subject = named?.kind === 'null' ? undefined : (fields.text(`${part}Subject`) ?? inherited?.subject)
  const message = fields.text(`${part}Message`)
  if (subject === undefined)
    return message === undefined || fields.get(`${part}SchemaId`) !== undefined
      ? null
      : fields.invalid(`${part}Message`, `omitted for a ${part} without a schema`)
  if (named !== undefined && !subjects.has(subject))
    throw new DeclarationError(
      named,
      `the file declares no subject '${subject}'; ${hintFor(subject, [...subjects])}`,
    )
  return { subject, message: message ?? (subject === inherited?.subject ? inherited.message : undefined) }
}

/** A schema that the file has registered. */
export interface SeedSchema {
  readonly subject: string
  readonly id: number
  readonly guid: string
  readonly codec: ValueCodec
}

export interface EncodedSeed {
  readonly at: FileLine
  readonly record: ProducerRecord
}

/** @param registered in the order of the file @throws DeclarationError */
export function encodeSeed(topic: string, seed: SeedRecord, registered: readonly SeedSchema[]): EncodedSeed {
  const encode = (part: Part): Buffer | null => {
    const content = seed[part]
    if (!needsSchema(content)) return content
    return located(seed.at, () => serializeContent(content, codecOf(content, seed.schemas[part], registered)))
  }
  // The producer would pick a random partition for a record without a key, and two runs would differ.
  const { at, headers, timestamp, delay, partition = seed.key === null ? 0 : undefined } = seed
  return {
    at,
    record: { topic, partition, key: encode('key'), value: encode('value'), headers, timestamp, ...delay },
  }
}

/**
 * An id may come from a different registry, so the subject's last schema replaces one that is not among its versions.
 * It cannot replace a schema that a header keeps naming.
 */
function codecOf(
  { part, schema, framing }: DecodedContent,
  choice: SchemaChoice | null,
  registered: readonly SeedSchema[],
): ValueCodec {
  const isNamed = ({ id, guid }: SeedSchema) => schema === id || schema === guid
  const versions = framing === null ? registered.filter(({ subject }) => subject === choice?.subject) : []
  const found = versions.find(isNamed) ?? versions.at(-1) ?? registered.find(isNamed)
  if (found !== undefined) return found.codec
  throw new InvalidRecord(
    `the ${part} needs schema ${schema}: declare it as the topic's ${part} subject`,
    part,
  )
}

/** The subjects, ids and GUIDs whose codecs `encodeSeed` may need. */
export function seedSchemaNames({ key, value, schemas }: SeedRecord): (string | number | undefined)[] {
  return [key, value].filter(needsSchema).flatMap(({ part, schema }) => [schemas[part]?.subject, schema])
}

const seedsInFlightMax = 1000
/** The size is above any record that a broker accepts, so that only max.message.bytes limits the records. */
export const seedProducerOptions = { requestBytesMax: 128 * 1024 * 1024 }

/** @throws DeclarationError */
export async function produceSeeds(producer: Producer, seeds: readonly EncodedSeed[]): Promise<void> {
  const send = ({ at, record }: EncodedSeed) =>
    producer.send(record).then(
      () => null,
      (cause: unknown) =>
        new DeclarationError(at, `this record or its batch was rejected: ${messageOf(cause)}`, { cause }),
    )
  for (let from = 0; from < seeds.length; from += seedsInFlightMax) {
    const failures = await Promise.all(seeds.slice(from, from + seedsInFlightMax).map(send))
    for (const failure of failures) if (failure !== null) throw failure
  }
}
