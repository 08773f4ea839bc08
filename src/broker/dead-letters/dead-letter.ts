/**
 * A dead letter and its two forms as a record: a *copy* has the content of the failed record, and a *reference* only
 * names it.
 * @source KIP-1191, Kafka's ShareGroupDLQRecordHelper and ShareGroupDLQManager
 */
import { deadLetterHeaderPrefix, deadLetterHeaders } from '../../protocol/dead-letter-headers.ts'
import type { FailureReason } from '../../protocol/leases.ts'
import { deliverAtHeader } from '../../records/deliver-at.ts'
import { BatchBuilder, type RecordContent, type RecordHeader, readRecords } from '../../records/records.ts'

/** The share partition in which records have failed. */
export interface Origin {
  readonly groupId: string
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** The epoch of the leader that writes the dead letters. No failed record has a higher one. */
  readonly leaderEpoch: number
}

export interface DeadLetter {
  readonly offset: number
  readonly deliveryCount: number
  /** Otherwise the record has reached the delivery limit. */
  readonly isRejected: boolean
  /** null unless the member has named one. */
  readonly reason: FailureReason | null
  /** The failed record as an uncompressed batch of its own; null if it is not copied. */
  readonly original: Buffer | null
}

/** Why a record was not copied, although its group asks for copies. */
export interface Omission {
  readonly offset: number
  readonly reason: string
}

export type LetterRecord = Omit<RecordContent, 'timestamp'>

function headersOf(
  origin: Origin,
  { offset, deliveryCount, isRejected, reason }: DeadLetter,
): RecordHeader[] {
  const cause = isRejected ? 'Offset rejected by client.' : 'Offset delivery count exceeded the threshold.'
  return deadLetterHeaders({
    topic: origin.topic,
    partition: origin.index,
    offset,
    group: origin.groupId,
    'delivery.count': deliveryCount,
    message: reason?.message ?? cause,
    class: reason?.className ?? null,
    code: reason?.code ?? null,
    stack: reason?.stack ?? null,
    // These tell a replay whether a different record has taken the offset.
    'topic.id': origin.topicId,
    'leader.epoch': origin.leaderEpoch,
  })
}

/** An upper bound on the size of a reference without a reason. */
export function referenceBytes({ groupId, topic }: Origin): number {
  return 360 + topic.length + Buffer.byteLength(groupId)
}

/**
 * Returns null without an original. Its own dead-letter headers are dropped, so that a producer cannot forge any. So is
 * its delay, which has passed or is invalid, and for which the topic could reject the copy for good.
 */
export function copyRecordOf(origin: Origin, letter: DeadLetter): LetterRecord | null {
  const { original } = letter
  const [record] = original === null ? [] : readRecords(original, 0, { maxExpandedBytes: original.length })
  if (record === undefined) return null
  const own = record.headers.filter(
    ({ key }) => !key.startsWith(deadLetterHeaderPrefix) && key !== deliverAtHeader,
  )
  return { key: record.key, value: record.value, headers: [...own, ...headersOf(origin, letter)] }
}

export function referenceRecordOf(origin: Origin, letter: DeadLetter): LetterRecord {
  return { key: null, value: null, headers: headersOf(origin, letter) }
}

export function batchOf(records: readonly LetterRecord[], timestamp: number): Buffer {
  const builder = new BatchBuilder({ codec: 'none' })
  for (const record of records) builder.append({ ...record, timestamp })
  return builder.build()
}
