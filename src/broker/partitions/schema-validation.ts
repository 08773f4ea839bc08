/**
 * Topics with `lograft.value.schema.validation=true` accept only values that name a schema of their subject,
 * TOPIC-value, in the way of Confluent's serializers: a zero byte and the id of the schema, in 4 bytes. The
 * rest of a value is not looked at.
 * @source https://docs.confluent.io/platform/current/schema-registry/schema-validation.html
 */
import { messageOf, Refused } from '../../base/errors.ts'
import type { ValidBatch } from '../../records/produce-rules.ts'
import type { RecordView } from '../../records/records.ts'

/** What a broker knows of the schema registry. */
export interface RegisteredSchemas {
  /** Checks the local cache only, so it may return false for a schema that was registered a moment ago. */
  isKnown(id: number, subject: string): boolean
  /** Like `isKnown`, but catches up with the registry first. */
  isRegistered(id: number, subject: string): Promise<boolean>
  /** Catches up with the registry, and returns whether it stays within its share of the heap with these records. */
  fitsInHeap(records: readonly RecordView[]): Promise<boolean>
}

/** Whether this broker already knows that all schemas of the batch are registered for the topic. */
export function knowsSchemas(
  topic: string,
  { schemaIds }: ValidBatch,
  schemas: RegisteredSchemas | undefined,
): boolean {
  if (schemas === undefined || schemaIds === null) return true
  for (const [id] of schemaIds) if (!schemas.isKnown(id, subjectOf(topic))) return false
  return true
}

/** Looks up the schemas of the batch in the registry. Resolves with null if all are registered for the topic. */
export async function loadSchemas(
  topic: string,
  { schemaIds }: ValidBatch,
  schemas: RegisteredSchemas | undefined,
): Promise<Refused | null> {
  if (schemas === undefined || schemaIds === null) return null
  const subject = subjectOf(topic)
  try {
    for (const [id, index] of schemaIds) {
      if (schemas.isKnown(id, subject) || (await schemas.isRegistered(id, subject))) continue
      const detail = `record ${index} of the batch has schema id ${id}, which is not registered for subject '${subject}'`
      return new Refused('INVALID_RECORD', detail)
    }
    return null
  } catch (error) {
    return registryUnreadable(messageOf(error))
  }
}

/** Kafka also uses this code when it only wants the producer to retry (KIP-890). */
export function registryUnreadable(why: string): Refused {
  return new Refused(
    'NOT_ENOUGH_REPLICAS',
    `the schema registry could not be read (${why}): send the batch again`,
  )
}

const subjectOf = (topic: string): string => `${topic}-value`
