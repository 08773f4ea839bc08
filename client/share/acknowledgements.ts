/** Acknowledgements as ShareFetch and ShareAcknowledge carry them. */
import { acknowledgeType } from '../../src/protocol/apis/share-acknowledge.ts'
import { type outcome, outcomeKinds } from '../../src/protocol/leases.ts'
import type { PartitionId } from '../consumer/member-session.ts'
import type { OffsetRange } from './acquired-records.ts'
import type { RecordLock, Report } from './record-lock.ts'

export interface PendingAcknowledgement extends OffsetRange {
  readonly type: number
  /** null for offsets without a record. */
  readonly lock: RecordLock | null
  readonly report: Report | null
}

/** The acknowledgements of one partition in a request. A broker applies all of them or none. */
export interface PartitionAcknowledgements {
  readonly partition: PartitionId
  readonly items: readonly PendingAcknowledgement[]
}

const types = {
  accepted: acknowledgeType.accept,
  released: acknowledgeType.release,
  rejected: acknowledgeType.reject,
} as const

/** Renews a lock that has no outcome yet. */
export function acknowledgementOf(lock: RecordLock): PendingAcknowledgement {
  const type =
    lock.outcome === null ? acknowledgeType.renew : types[lock.isSentAsAccepted ? 'accepted' : lock.outcome]
  return { firstOffset: lock.offset, lastOffset: lock.offset, type, lock, report: lock.report }
}

export function announcementOf(lock: RecordLock, report: Report): PendingAcknowledgement {
  return { firstOffset: lock.offset, lastOffset: lock.offset, type: acknowledgeType.renew, lock, report }
}

export function acknowledgedTopics(partitions: readonly PartitionAcknowledgements[]) {
  const topics = new Map<string, { partitionIndex: number; acknowledgementBatches: Batch[] }[]>()
  for (const { partition, items } of partitions)
    topics.getOrInsert(partition.topicId, []).push({
      partitionIndex: partition.partition,
      acknowledgementBatches: batchesOf(items),
    })
  return [...topics].map(([topicId, rows]) => ({ topicId, partitions: rows }))
}

type WireOutcome = (typeof outcome)['in']

interface Batch {
  firstOffset: number
  lastOffset: number
  acknowledgeTypes: [number]
  outcome: WireOutcome | null
}

/** Brokers require ascending offsets. Neighbours of the same type share a batch, unless they have a report. */
function batchesOf(items: readonly PendingAcknowledgement[]): Batch[] {
  const batches: Batch[] = []
  for (const item of items.toSorted((a, b) => a.firstOffset - b.firstOffset)) {
    const { firstOffset, lastOffset, type } = item
    const outcome = outcomeOf(item)
    const last = batches.at(-1)
    const isJoined = last?.lastOffset === firstOffset - 1 && last.acknowledgeTypes[0] === type
    if (isJoined && last.outcome === null && outcome === null) last.lastOffset = lastOffset
    else batches.push({ firstOffset, lastOffset, acknowledgeTypes: [type], outcome })
  }
  return batches
}

function outcomeOf({ report, lock }: PendingAcknowledgement): WireOutcome | null {
  if (report === null) return null
  const { kind, delayMs = 0, dueMs = 0, copyTopic = null } = report
  const failure = kind === 'failed' ? (lock?.failure ?? null) : null
  // Only a dead letter of the broker has room for the stack, which is most of the bytes.
  const isLast = lock?.outcome === 'rejected' || (lock?.attempt ?? 0) >= (lock?.lease?.deliveryLimit ?? 0)
  return {
    kind: outcomeKinds.indexOf(kind),
    delayMs: Math.min(Math.ceil(delayMs), Number.MAX_SAFE_INTEGER),
    dueMs,
    reason: failure && {
      message: failure.reason,
      className: failure.className,
      code: failure.code,
      stack: isLast && copyTopic === null ? failure.stack : null,
    },
    copyTopic,
  }
}
