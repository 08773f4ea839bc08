/**
 * The state of one groups machine. `groups` and `producers` are replicated: they are the same on every replica
 * and after every restart. The rest is volatile state of the leading coordinator: joining members, parked requests,
 * sessions. `live` is derived from `groups` when the coordinator starts to lead, and changes `groups` only
 * through replicated changes.
 */

import { KeyedHeap } from '../../base/heap.ts'
import { emptyShareState, type ShareState } from '../share-state/state.ts'
import type { Group, GroupMembership } from './group.ts'
import type { ModernGroup } from './modern/group.ts'
import { MemberSessions } from './modern/sessions.ts'

export interface GroupsState {
  readonly groups: Map<string, GroupRecord>
  /** The producers whose transactions have committed offsets here, by producer id. Replicated. */
  readonly producers: Map<number, TransactionalProducer>
  /** How far share groups have come in their partitions. Replicated. */
  readonly delivery: ShareState

  /** The groups that have members or pending ids. For any other group the record is enough. */
  readonly live: Map<string, Group>
  /**
   * A lower bound of each live group's deadline, in monotonic ms. Heartbeats renew
   * sessions without updating it.
   */
  readonly deadlines: KeyedHeap<string>
  readonly memberSessions: MemberSessions
  sweep: Sweep
  /**
   * The coordinator's time at monotonic 0. Offsets age by the coordinator's time, which resumes from the newest stored
   * timestamp, so neither a jump of the wall clock nor a period without a coordinator expires an offset.
   */
  timeZeroMs: number
}

export interface GroupRecord {
  membership: GroupMembership
  /** Set for a consumer group or share group. `membership` then has no members, and the group is never in `live`. */
  modern: ModernGroup | null
  readonly offsets: Offsets
  readonly pending: PendingOffsets
  /**
   * The time of the last commit that was removed with its topic; -1 if there is none, or the group has committed since.
   * The group stays as long as that offset would have, so that its consumers do not take their next start for the first.
   */
  forgottenCommitMs: number
  /**
   * The names of the deleted topics in which the group had offsets, oldest first. Its consumers read a new topic of such
   * a name from the beginning.
   */
  forgottenTopics: readonly string[]
}

/** Committed offsets by topic name and partition. */
export type Offsets = Map<string, Map<number, CommittedOffset>>

export interface CommittedOffset {
  /** See `TopicIdentity`. */
  readonly topicId: string
  readonly offset: number
  /** -1 when the client sent none. */
  readonly leaderEpoch: number
  readonly metadata: string
  /** When it was committed, in the coordinator's time: see `GroupsState.timeZeroMs`. */
  readonly committedMs: number
  /**
   * When it expires, in the coordinator's time, if the client sent a retention time (OffsetCommit 2 to 4). With -1 the
   * broker's retention applies.
   */
  readonly expireMs: number
}

/**
 * The offsets of open transactions by topic name, partition and producer id. Those of a partition are in the
 * order of their commits.
 */
export type PendingOffsets = Map<string, Map<number, Map<number, PendingOffset>>>

export interface PendingOffset extends CommittedOffset {
  /** True when a later commit has already taken effect. This offset is then dropped even if its transaction commits. */
  readonly isOutdated: boolean
}

export interface TransactionalProducer {
  /** The newest epoch that was seen. Commits of older ones are refused. */
  readonly epoch: number
  /** The epoch of the transaction coordinator that wrote its last marker; -1 if that is unknown. */
  readonly coordinatorEpoch: number
  /** How many of its transactions have ended here. It wraps around as an int32, and is only compared for equality. */
  readonly endedCount: number
  /** The coordinator's time of its last commit or marker. */
  readonly changedMs: number
  /** Where its open transaction has pending offsets: partitions by group id and topic name. */
  readonly pending: Map<string, Map<string, Set<number>>>
}

/** The progress of the search for expired offsets, which examines a part of the groups at a time. */
export interface Sweep {
  /** When the next step is due, in monotonic ms; Infinity on a member that does not lead. */
  readonly nextMs: number
  /** The groups of this sweep. Those before `position` were examined. */
  readonly groupIds: readonly string[]
  readonly position: number
}

export const noSweep: Sweep = { nextMs: Number.POSITIVE_INFINITY, groupIds: [], position: 0 }

export function emptyGroupsState(): GroupsState {
  return {
    groups: new Map(),
    producers: new Map(),
    delivery: emptyShareState(),
    live: new Map(),
    deadlines: new KeyedHeap(),
    memberSessions: new MemberSessions(),
    sweep: noSweep,
    timeZeroMs: 0,
  }
}

export const simpleMembership: GroupMembership = {
  generation: 0,
  protocolType: null,
  protocol: null,
  leader: null,
  changedMs: -1,
  members: [],
}

/** The newest time in the state; -1 when there is none. */
export function newestMs(state: Readonly<GroupsState>): number {
  let newest = -1
  for (const { changedMs } of state.producers.values()) newest = Math.max(newest, changedMs)
  for (const { membership, offsets, forgottenCommitMs } of state.groups.values()) {
    newest = Math.max(newest, membership.changedMs, forgottenCommitMs)
    for (const partitions of offsets.values()) {
      for (const { committedMs } of partitions.values()) newest = Math.max(newest, committedMs)
    }
  }
  return newest
}
