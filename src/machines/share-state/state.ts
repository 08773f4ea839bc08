/**
 * The delivery state of share groups. It is part of the groups machine, so that a group's members and its delivery
 * state change atomically. The leader of a partition decides about deliveries, and stores the result here.
 * @source KIP-932
 */
import { sumOf } from '../../base/sum.ts'
import type { FailureReason } from '../../protocol/leases.ts'
import { WaitingRecords } from './waiting-records.ts'

/** Offsets from `firstOffset` to `lastOffset`, inclusive. */
export interface InclusiveRange {
  readonly firstOffset: number
  readonly lastOffset: number
}

export interface DeliveryRange extends InclusiveRange {
  readonly deliveryCount: number
}

/** Records that have failed for good: they were rejected, or have reached the delivery limit. */
export interface FailedRange extends DeliveryRange {
  readonly isRejected: boolean
}

/**
 * How far a group has come in one partition. Records below `endOffset` are finished, unless they are in `unfinished`
 * or in the `QueueState`.
 */
export interface ShareProgress {
  /** The first offset that no fetch has reached. */
  readonly endOffset: number
  /** The unfinished ranges, ascending and disjoint. Their counts are the attempts that have failed. */
  readonly unfinished: readonly DeliveryRange[]
}

export interface Failures {
  /** The records whose dead letters are not committed yet, ascending and disjoint. */
  readonly archiving: readonly FailedRange[]
  /** How many records have failed for good without a dead letter, since the last reset. */
  readonly discarded: number
}

/** Unfinished records that a member has leased, or that have been part of a crash. */
export interface LeasedRange extends InclusiveRange {
  /** null while the records are available. */
  readonly memberId: string | null
  /** Leases that have ended without an acknowledgement. They use no attempts. */
  readonly crashes: number
  /** Whether a member has announced that they run alone, and has acknowledged nothing since. */
  readonly isAlone: boolean
}

/** The part of the state that needs the feature `leases`. */
export interface LeaseState {
  /** Parts of `unfinished`, ascending and disjoint. */
  readonly ranges: readonly LeasedRange[]
  /** Why the ranges of `archiving` with these first offsets have failed. */
  readonly reasons: readonly { readonly firstOffset: number; readonly reason: FailureReason }[]
  /** The topic in which a member has last stored a dead letter itself. */
  readonly copyTopic: string | null
}

export const noLeases: LeaseState = { ranges: [], reasons: [], copyTopic: null }

export function isEmptyLeaseState({ ranges, reasons, copyTopic }: LeaseState): boolean {
  return ranges.length + reasons.length === 0 && copyTopic === null
}

/** The part of the state that needs the feature `jobQueues`. */
export interface QueueState extends Failures {
  readonly waiting: WaitingRecords
  readonly leases: LeaseState
}

export const emptyQueueState: QueueState = {
  waiting: WaitingRecords.none,
  archiving: [],
  discarded: 0,
  leases: noLeases,
}

/** Changes of the waiting records. Applying them twice has the same result as applying them once. */
export interface WaitingChanges {
  /** Packed records, which replace those at the same offsets. */
  readonly added: readonly Buffer[]
  /** Ascending offsets. */
  readonly removed: readonly number[]
  /** No record before this offset waits. */
  readonly startOffset: number
}

export const noWaitingChanges: WaitingChanges = { added: [], removed: [], startOffset: 0 }

export interface SharePartitionId {
  readonly groupId: string
  readonly topicId: string
  readonly index: number
}

export interface StoredProgress extends ShareProgress, QueueState {
  readonly topic: string
  /** Identifies the one leader that may write. It changes with each new owner and each reset, and is never reused. */
  readonly stateEpoch: number
  /** Orders the owner's writes. It is 0 after a reset, until a leader takes ownership. */
  readonly version: number
  /** The leader epoch of the last owner, or of the partition at a reset. `noLeaderEpoch` if it had no leader then. */
  readonly leaderEpoch: number
}

/** The progress of one group by topic id and partition. */
export type TopicsProgress = Map<string, Map<number, StoredProgress>>

export interface ShareState {
  /** The progress by group id. */
  readonly groups: Map<string, TopicsProgress>
  lastStateEpoch: number
}

/** The state epoch of a share partition without state. */
export const noStateEpoch = 0

export const noLeaderEpoch = -1

export function emptyShareState(): ShareState {
  return { groups: new Map(), lastStateEpoch: noStateEpoch }
}

export function storedProgress(
  state: Readonly<ShareState>,
  { groupId, topicId, index }: SharePartitionId,
): StoredProgress | undefined {
  return state.groups.get(groupId)?.get(topicId)?.get(index)
}

export function listProgress(
  groupId: string,
  group: TopicsProgress | undefined,
): (SharePartitionId & StoredProgress)[] {
  return [...(group ?? [])].flatMap(([topicId, partitions]) =>
    [...partitions].map(([index, stored]) => ({ groupId, topicId, index, ...stored })),
  )
}

/** The topics for which any group has state. */
export function sharedTopics({ groups }: Readonly<ShareState>): { name: string; topicId: string }[] {
  const names = new Map<string, string>()
  for (const group of groups.values()) {
    for (const [topicId, [first]] of group) if (first !== undefined) names.set(topicId, first[1].topic)
  }
  return [...names].map(([topicId, name]) => ({ name, topicId }))
}

/** The waiting records of all groups. */
export function waitingCountOf({ groups }: Readonly<ShareState>): number {
  let count = 0
  for (const group of groups.values())
    for (const partitions of group.values())
      for (const { waiting } of partitions.values()) count += waiting.size
  return count
}

export function recordsIn(ranges: readonly InclusiveRange[]): number {
  return sumOf(ranges, ({ firstOffset, lastOffset }) => lastOffset - firstOffset + 1)
}

/** The parts of the ranges that lie in [from, end). */
export function rangesWithin<Range extends InclusiveRange>(
  ranges: readonly Range[],
  from: number,
  end: number,
): Range[] {
  return ranges.flatMap((range) => {
    const firstOffset = Math.max(range.firstOffset, from)
    const lastOffset = Math.min(range.lastOffset, end - 1)
    return firstOffset <= lastOffset ? [{ ...range, firstOffset, lastOffset }] : []
  })
}

/** The share-partition start offset: everything before it is finished. */
export function startOffsetOf({
  endOffset,
  unfinished,
  archiving,
  waiting,
}: ShareProgress & Partial<QueueState>): number {
  return Math.min(
    unfinished[0]?.firstOffset ?? endOffset,
    archiving?.[0]?.firstOffset ?? endOffset,
    waiting?.firstOffset ?? endOffset,
  )
}

/** The state without the offsets from `end` on. */
export function truncated(state: ShareProgress & QueueState, end: number): ShareProgress & QueueState {
  return {
    endOffset: Math.min(state.endOffset, end),
    unfinished: rangesWithin(state.unfinished, 0, end),
    waiting: state.waiting.within(0, end),
    archiving: rangesWithin(state.archiving, 0, end),
    discarded: state.discarded,
    leases: {
      ranges: rangesWithin(state.leases.ranges, 0, end),
      reasons: state.leases.reasons.filter(({ firstOffset }) => firstOffset < end),
      copyTopic: state.leases.copyTopic,
    },
  }
}

/** The number of offsets in the log that are not finished. @source KIP-1226 */
export function lagOf(
  {
    endOffset,
    unfinished,
    archiving = [],
    waiting = WaitingRecords.none,
  }: ShareProgress & Partial<QueueState>,
  { logStart, highWatermark }: { logStart: number; highWatermark: number },
): number {
  return (
    Math.max(0, highWatermark - Math.max(endOffset, logStart)) +
    recordsIn(rangesWithin([...unfinished, ...archiving], logStart, highWatermark)) +
    waiting.within(logStart, highWatermark).size
  )
}
