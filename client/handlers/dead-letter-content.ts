/**
 * Decides what a replay sends. A broker's dead letter (KIP-1191) has no key or value by default, and Kafka's copy may lack
 * the record's headers, so both are completed from the original.
 */
import { deliverAtHeader } from '../../src/records/deliver-at.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import type { TopicPartition } from '../base/partition.ts'
import { brokerOriginOf, deadLetterOf, originalHeaders } from './dead-letter-headers.ts'

export interface Content {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
}

export interface StoredContent extends Content {
  readonly timestamp: number
}

export interface OriginalRecord extends StoredContent {
  /** The leader epoch of its batch. */
  readonly leaderEpoch: number
}

export interface RecordAddress extends TopicPartition {
  readonly offset: number
}

interface Obstacle {
  readonly reason: string
  /** A later attempt may succeed. */
  readonly isTemporary: boolean
}

/** The committed record at exactly the requested offset, or why there is none. */
export type Original<Stored = OriginalRecord> =
  | { readonly state: 'found'; readonly topicId: string; readonly record: Stored }
  | ({ readonly state: 'missing' } & Obstacle)

export type Replayable =
  { readonly state: 'ready'; readonly content: Content } | ({ readonly state: 'refused' } & Obstacle)

const isEmpty = ({ key, value, headers }: Content): boolean =>
  key === null && value === null && headers.every((header) => header.key === deliverAtHeader)
const isSame = (a: Buffer | null, b: Buffer | null): boolean =>
  a === null || b === null ? a === b : a.equals(b)

export function hasOnlyHeaders(letter: Content): boolean {
  const origin = brokerOriginOf(letter.headers)
  if (origin === null) return false
  // Only lograft's brokers copy a record's headers, which may be all that it has.
  const headers = origin.topicId === null ? [] : originalHeaders(letter.headers)
  return isEmpty({ key: letter.key, value: letter.value, headers })
}

/** Returns the record that `replayableOf` needs; null if it needs none, or the headers name none. */
export function originalToRead(letter: Content): RecordAddress | null {
  const { headers } = letter
  const origin = deadLetterOf(headers)
  const mayLackHeaders = brokerOriginOf(headers)?.topicId === null && originalHeaders(headers).length === 0
  if (origin === null || !(mayLackHeaders || hasOnlyHeaders(letter))) return null
  const { topic, partition, offset, refusal } = origin
  return refusal !== null || partition === null || offset === null ? null : { topic, partition, offset }
}

/** @param original null where `originalToRead` is */
export function replayableOf(letter: StoredContent, original: Original | null): Replayable {
  const verified = verify(letter, original)
  if (verified.state === 'found') return ready(verified.record)
  if (!hasOnlyHeaders(letter)) return ready({ ...letter, headers: originalHeaders(letter.headers) })
  return {
    ...verified,
    state: 'refused',
    reason: `it has only headers, and its original is not available: ${verified.reason}`,
  }
}

/** A replayed job is due at once. */
const ready = ({ key, value, headers }: Content): Replayable => ({
  state: 'ready',
  content: { key, value, headers: headers.filter((header) => header.key !== deliverAtHeader) },
})

export const missing = (reason: string): Original<never> => ({ state: 'missing', reason, isTemporary: false })
export const blocked = (reason: string): Original<never> => ({ state: 'missing', reason, isTemporary: true })

/** A different record has the offset once the topic was re-created, or has lost its end in a restore. */
function verify(letter: StoredContent, original: Original | null): Original {
  if (original === null) return missing('the headers name no valid partition and offset')
  if (original.state === 'missing') return original
  const { record } = original
  const { topicId = null, leaderEpoch = null } = brokerOriginOf(letter.headers) ?? {}
  if (topicId !== null && topicId !== original.topicId)
    return missing('the topic was deleted and created again')
  if (!hasOnlyHeaders(letter))
    return isSame(letter.key, record.key) && isSame(letter.value, record.value)
      ? original
      : missing('a different record has its offset')
  // A log that has lost records continues in a higher epoch, and those that remain keep theirs.
  if (leaderEpoch !== null && record.leaderEpoch > leaderEpoch)
    return missing('the partition has lost it, and a different record has its offset')
  // In Kafka's dead letters, the timestamp is the only evidence.
  if (leaderEpoch === null && record.timestamp > letter.timestamp)
    return missing(
      'the record at its offset is newer than the dead letter, so the topic may have been re-created or restored',
    )
  // The topic id and the epoch prove that an empty record is the original.
  return isEmpty(record) && leaderEpoch === null ? missing('the record at its offset is empty') : original
}
