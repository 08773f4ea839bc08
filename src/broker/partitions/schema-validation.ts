/**
 * Topics with `lograft.value.schema.validation=true` accept only values that name a schema of their subject,
 * TOPIC-value, in the way of Confluent's serializers: a zero byte and the id of the schema, in 4 bytes. The
 * rest of a value is not looked at.
 * @source https://docs.confluent.io/platform/current/schema-registry/schema-validation.html
 */
import { messageOf, Refused } from '../../base/errors.ts'
import { forEachRecord } from '../../records/records.ts'
import { expandedBytesMax } from './component-settings.ts'
import { producerSequence, type RefusedSequences } from './refused-sequences.ts'

/** What a broker knows of the schema registry. */
export interface RegisteredSchemas {
  /** false also for a schema that was registered a moment ago. */
  isKnown(id: number, subject: string): boolean
  /** Reads the registry anew. */
  isRegistered(id: number, subject: string): Promise<boolean>
}

/**
 * A batch with a schema that this broker does not know yet. The producer is to send it again, which keeps the
 * order of its batches; `outcome` says whether that makes sense, once the registry was read.
 */
export class UnknownSchema extends Refused {
  override name = 'UnknownSchema'
  constructor(
    detail: string,
    readonly outcome: Promise<Refused>,
  ) {
    // Kafka, too, uses this code where nothing but a repetition is asked for (KIP-890).
    super('NOT_ENOUGH_REPLICAS', detail)
  }
}

const headerBytes = 5

/**
 * `records`: a valid batch, whose order among those of its producer is known.
 * @throws Refused INVALID_RECORD; UnknownSchema
 */
export function checkSchemas(
  { topic, refusedSequences }: { topic: { name: string }; refusedSequences: RefusedSequences },
  records: Buffer,
  schemas: RegisteredSchemas | undefined,
): void {
  const refusal = schemas === undefined ? null : refusalOf(records, topic.name, schemas)
  if (refusal === null) return
  if (refusal instanceof UnknownSchema) refusedSequences.refused(producerSequence(records), refusal.code)
  throw refusal
}

function refusalOf(records: Buffer, topicName: string, schemas: RegisteredSchemas): Refused | null {
  const subject = `${topicName}-value`
  /** Most batches have one schema. */
  let accepted = -1
  let index = 0
  let refusal: Refused | null = null
  forEachRecord(records, 0, { maxExpandedBytes: expandedBytesMax }, ({ value }) => {
    // A record without a value deletes its key.
    if (value !== null) refusal = check(value, index)
    index++
    return refusal === null
  })
  return refusal

  function check(value: Buffer, at: number): Refused | null {
    if (value.length < headerBytes || value[0] !== 0) {
      return new Refused(
        'INVALID_RECORD',
        `record ${at} of the batch names no schema, which the topic asks for`,
      )
    }
    const id = value.readInt32BE(1)
    if (id === accepted) return null
    if (schemas.isKnown(id, subject)) {
      accepted = id
      return null
    }
    const detail = `record ${at} of the batch has schema id ${id}, which is not registered for subject '${subject}'`
    const again = (why: string) => new Refused('NOT_ENOUGH_REPLICAS', `${why}: send the batch again`)
    const outcome = schemas.isRegistered(id, subject).then(
      (isRegistered) =>
        isRegistered ? again(`schema id ${id} is new here`) : new Refused('INVALID_RECORD', detail),
      (error) => again(`the schema registry could not be read (${messageOf(error)})`),
    )
    return new UnknownSchema(detail, outcome)
  }
}
