/** Turns a stored record into a new batch with the same key, value and headers. */

import {
  deadLetterOf,
  type Original,
  type OriginalRecord,
  originalToRead,
  partitionOfKey,
  type RecordAddress,
  replayableOf,
  replayPartition,
} from '../../../../client/internal.ts'
import type { KnownTopic } from '../../../gateway/gateway.ts'
import { RecordFault } from '../../../notation/record-fault.ts'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import type { ProduceRules } from '../../../records/produce-rules.ts'
import { BatchBuilder, type RecordContent } from '../../../records/records.ts'
import type { Encoded } from './encode.ts'

/** The records are JSON, as they are read with encoding=base64. */
export type CopySource =
  | { readonly kind: 'resend'; readonly record: Uint8Array }
  | { readonly kind: 'replay'; readonly record: Uint8Array; readonly original: Original<Uint8Array> | null }

export interface CopyTask {
  readonly source: CopySource
  readonly expectedTimestamp: number | undefined
  readonly destination: Pick<KnownTopic, 'name' | 'partitionCount'>
  readonly rules: ProduceRules
}

interface Base64Record {
  readonly partition: number
  readonly timestamp: number
  readonly leaderEpoch: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly { readonly key: string; readonly value: string | null }[]
}

interface Copy extends OriginalRecord {
  readonly partition: number
}

const bytesOf = (base64: string | null) => (base64 === null ? null : Buffer.from(base64, 'base64'))
const conflict = (why: string) => new RecordFault(`the record was not sent: ${why}`, { status: 409 })

function parse(json: Uint8Array): Copy {
  const stored: Base64Record = JSON.parse(new TextDecoder().decode(json))
  return {
    partition: stored.partition,
    timestamp: stored.timestamp,
    leaderEpoch: stored.leaderEpoch,
    key: bytesOf(stored.key),
    value: bytesOf(stored.value),
    headers: stored.headers.map(({ key, value }) => ({ key, value: bytesOf(value) })),
  }
}

export const locateOriginal = async (letter: Uint8Array): Promise<RecordAddress | null> =>
  originalToRead(parse(letter))

/** @throws RecordFault 409 */
export async function copy({ source, expectedTimestamp, destination, rules }: CopyTask): Promise<Encoded> {
  if (destination.name === schemasTopicName)
    throw conflict('it would undo later changes in the schema registry')
  const stored = parse(source.record)
  if (expectedTimestamp !== undefined && stored.timestamp !== expectedTimestamp)
    throw conflict(`its timestamp is not ${expectedTimestamp}, so the topic may have been created again`)
  const content = source.kind === 'replay' ? replayed(stored, source.original, destination) : stored
  // With its old timestamp, retention could delete the copy before it is read.
  const record = { ...content, timestamp: rules.request.nowMs }
  const plain = batchOf(record, 'none')
  // The original may have fit its topic only because it was compressed.
  const bytes = plain.length <= rules.topic.maxBatchBytes ? plain : batchOf(record, 'gzip')
  const batches = [{ partition: record.partition, start: 0, end: bytes.length, records: [0] }]
  return { bytes: new Uint8Array(bytes), batches, timestamps: [record.timestamp], schemaIds: [] }
}

function replayed(
  record: Copy,
  original: Original<Uint8Array> | null,
  { name, partitionCount }: CopyTask['destination'],
): Copy {
  const letter = deadLetterOf(record.headers)
  if (letter === null) throw conflict('it has no dead-letter headers')
  if (letter.refusal !== null) throw conflict(letter.refusal)
  if (letter.topic !== name) throw conflict(`its origin is '${letter.topic}', not '${name}'`)
  const replayable = replayableOf(
    record,
    original?.state === 'found' ? { ...original, record: parse(original.record) } : original,
  )
  if (replayable.state === 'refused') throw conflict(replayable.reason)
  const { key } = replayable.content
  const partition =
    replayPartition(letter, partitionCount) ?? (key === null ? 0 : partitionOfKey(key, partitionCount))
  return { ...record, ...replayable.content, partition }
}

function batchOf(record: RecordContent, codec: 'none' | 'gzip'): Buffer {
  const builder = new BatchBuilder({ codec })
  builder.append(record)
  return builder.build()
}
