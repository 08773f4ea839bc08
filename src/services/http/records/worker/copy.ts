/** Turns a stored record into a new batch with the same key, value and headers. */
import {
  deadLetterOf,
  originalHeaders,
  replayPartition,
} from '../../../../../client/handlers/dead-letter-headers.ts'
import { partitionOfKey } from '../../../../../client/producer/partitioner.ts'
import { schemasTopicName } from '../../../../protocol/schemas-topic.ts'
import { BatchBuilder, type RecordContent } from '../../../../records/records.ts'
import type { ProduceRules } from '../../../../records/validate.ts'
import type { KnownTopic } from '../../../gateway/gateway.ts'
import { RecordFault } from '../record-fault.ts'
import type { Encoded } from './encode.ts'

export interface CopyTask {
  /** The record as it is read with encoding=base64. */
  readonly json: Uint8Array
  readonly kind: 'resend' | 'replay'
  readonly expectedTimestamp: number | undefined
  readonly destination: Pick<KnownTopic, 'name' | 'partitionCount'>
  readonly rules: ProduceRules
}

interface Base64Record {
  readonly partition: number
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly { readonly key: string; readonly value: string | null }[]
}

interface Copy extends RecordContent {
  readonly partition: number
}

const bytesOf = (base64: string | null) => (base64 === null ? null : Buffer.from(base64, 'base64'))
const conflict = (why: string) => new RecordFault(`the record was not sent: ${why}`, { status: 409 })

/** @throws RecordFault 409 */
export async function copy({
  json,
  kind,
  expectedTimestamp,
  destination,
  rules,
}: CopyTask): Promise<Encoded> {
  if (destination.name === schemasTopicName)
    throw conflict('it would undo later changes in the schema registry')
  const stored: Base64Record = JSON.parse(new TextDecoder().decode(json))
  if (expectedTimestamp !== undefined && stored.timestamp !== expectedTimestamp)
    throw conflict(`its timestamp is not ${expectedTimestamp}, so the topic may have been created again`)
  const same: Copy = {
    partition: stored.partition,
    key: bytesOf(stored.key),
    value: bytesOf(stored.value),
    headers: stored.headers.map(({ key, value }) => ({ key, value: bytesOf(value) })),
    // With its old timestamp, retention could delete the copy before it is read.
    timestamp: rules.nowMs,
  }
  const record = kind === 'replay' ? replayed(same, destination) : same
  const plain = batchOf(record, 'none')
  // The original may have fit its topic only because it was compressed.
  const bytes = plain.length <= rules.maxBatchBytes ? plain : batchOf(record, 'gzip')
  const batches = [{ partition: record.partition, start: 0, end: bytes.length, records: [0] }]
  return { bytes: new Uint8Array(bytes), batches, timestamps: [record.timestamp], schemaIds: [] }
}

function replayed(record: Copy, { name, partitionCount }: CopyTask['destination']): Copy {
  const { key, headers = [] } = record
  const letter = deadLetterOf(headers)
  if (letter === null) throw conflict('it has no dead-letter headers')
  if (letter.refusal !== null) throw conflict(letter.refusal)
  if (letter.topic !== name) throw conflict(`its origin is '${letter.topic}', not '${name}'`)
  const partition =
    replayPartition(letter, partitionCount) ?? (key === null ? 0 : partitionOfKey(key, partitionCount))
  return { ...record, partition, headers: originalHeaders(headers) }
}

function batchOf(record: RecordContent, codec: 'none' | 'gzip'): Buffer {
  const builder = new BatchBuilder({ codec })
  builder.append(record)
  return builder.build()
}
