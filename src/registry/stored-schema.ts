/** One version of a subject, and the hashes that identify its content. */
import { createHash } from 'node:crypto'
import { uuidAt } from '../base/uuid.ts'
import { type Contract, contractText, mergeContracts, parseMetadata, parseRuleSet } from './contract.ts'
import { isRecordValue, MalformedRecord, type RecordValue } from './records.ts'

export interface SchemaReference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** What makes two schemas the same one. */
export interface SchemaContent extends Contract {
  readonly schemaType: string
  readonly schema: string
  /** The references, with the full names of their subjects. */
  readonly targets: readonly SchemaReference[]
}

export interface HashedContent extends SchemaContent {
  /** Identifies the text. For a text that an import has kept as it was, it is the hash of the canonical text. */
  readonly textHash: string
}

export const textHashOf = (text: string): string => createHash('sha256').update(text).digest('base64url')

export interface StoredSchema extends HashedContent {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** The context that the id belongs to, and that the subjects of references are relative to. */
  readonly idContext: string
  readonly guid: string
  /** A hash of the content. */
  readonly fingerprint: string
  /** The references as they were registered. */
  readonly references: readonly SchemaReference[]
  /** Soft-deleted: its id can still be resolved, and it can be registered again. */
  readonly deleted: boolean
  readonly registeredMs: number
  /** The value of its record, with any fields that only other registries know. */
  readonly value: RecordValue
}

/** Returns a text for comparing references, which is sorted because clients write them in any order. */
export const referencesText = (references: readonly SchemaReference[]): string =>
  JSON.stringify(
    references.map(({ name, subject, version }) => JSON.stringify([name, subject, version])).sort(),
  )

export function fingerprintOf(content: HashedContent): string {
  const head = JSON.stringify([content.schemaType, referencesText(content.targets), contractText(content)])
  return createHash('sha256').update(head).update(content.textHash).digest('base64')
}

/**
 * A GUID is derived from the content, so a schema that was stored without one has the same on every broker. Without
 * metadata and rules, it hashes the same input as Confluent's registry.
 * @source io.confluent.kafka.schemaregistry.storage.MD5
 */
export function guidOf(content: SchemaContent): string {
  const hash = createHash('md5').update(content.schema)
  for (const { name, subject, version } of content.targets) {
    const number = Buffer.alloc(4)
    number.writeInt32BE(version | 0)
    hash.update(name).update(subject).update(number)
  }
  return uuidAt(hash.update(contractText(content)).digest(), 0)
}

export interface SchemaPlace {
  readonly subject: string
  readonly version: number
  readonly idContext: string
  readonly timestamp: number
  /** Returns the full name of a referenced subject. */
  qualify(subject: string): string
}

/** @throws MalformedRecord */
export function storedSchemaOf(value: RecordValue, place: SchemaPlace): StoredSchema {
  const { subject, version, idContext, timestamp } = place
  const { id, schema, guid, ts } = value
  const references: unknown = value.references ?? []
  if (
    typeof id !== 'number' ||
    !Number.isInteger(id) ||
    !Number.isInteger(version) ||
    typeof schema !== 'string'
  )
    throw new MalformedRecord('it lacks the id, the version or the text of a schema')
  if (!Array.isArray(references) || !references.every(isReference))
    throw new MalformedRecord('its references are malformed')
  const content = {
    schemaType: typeof value.schemaType === 'string' ? value.schemaType : 'AVRO',
    schema,
    textHash: typeof value.textHash === 'string' ? value.textHash : textHashOf(schema),
    targets: references.map((reference) => ({ ...reference, subject: place.qualify(reference.subject) })),
    ...storedContractOf(value.metadata, value.ruleSet),
  }
  return {
    ...content,
    ...{ subject, version, id, idContext, references, value },
    guid: typeof guid === 'string' ? guid.toLowerCase() : guidOf(content),
    fingerprint: fingerprintOf(content),
    deleted: value.deleted === true,
    registeredMs: typeof ts === 'number' && Number.isSafeInteger(ts) ? ts : timestamp,
  }
}

/** @throws MalformedRecord */
export function storedContractOf(metadata: unknown, ruleSet: unknown): Contract {
  if ((metadata ?? ruleSet ?? null) === null) return {}
  try {
    return mergeContracts({
      metadata: parseMetadata(metadata as object),
      ruleSet: parseRuleSet(ruleSet as object),
    })
  } catch {
    throw new MalformedRecord('its metadata or rules are malformed')
  }
}

const isReference = (json: unknown): json is SchemaReference =>
  isRecordValue(json) &&
  typeof json.name === 'string' &&
  typeof json.subject === 'string' &&
  Number.isInteger(json.version)
