/** The commands that read and change the delivery state, and their decisions. The groups machine checks the group. */
import { Refused } from '../../base/errors.ts'
import type { ShareChange } from './changes.ts'
import {
  emptyQueueState,
  type Failures,
  isEmptyLeaseState,
  type LeaseState,
  listProgress,
  noLeaderEpoch,
  noLeases,
  noStateEpoch,
  type SharePartitionId,
  type ShareProgress,
  type ShareState,
  type StoredProgress,
  storedProgress,
  truncated,
  type WaitingChanges,
} from './state.ts'

export interface OpenShareState extends SharePartitionId {
  readonly topic: string
  readonly leaderEpoch: number
  /** The state epoch that the caller expects, or `noStateEpoch`. It takes ownership only if that is still current. */
  readonly replaces: number
  /** Where the group starts if it has no state. */
  readonly initialOffset: number
  /** Stored progress from this offset on is dropped, because it refers to records that the log no longer has. */
  readonly intactEnd: number
}

export interface OpenedShareState extends ShareProgress, Failures {
  /** Whether the caller has become the owner. If not, `stateEpoch` is that of the current owner. */
  readonly isOwned: boolean
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly version: number
  /** The owner loads the records themselves with `readWaitingRecords`. */
  readonly waitingCount: number
  readonly leases: LeaseState
}

interface Owner extends SharePartitionId {
  readonly stateEpoch: number
}

export interface ReadWaitingRecords extends Owner {
  readonly fromOffset: number
}

export interface WriteShareState extends Owner, ShareProgress, Failures {
  readonly version: number
  /** The version of the last write that the owner saw committed, on which `waiting` builds. */
  readonly baseVersion: number
  readonly waiting: WaitingChanges
  readonly leases: LeaseState
}

export interface StartOffset {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly startOffset: number
  readonly leaderEpoch: number
}

export type ShareCommand =
  | ({ readonly type: 'openShareState' } & OpenShareState)
  | ({ readonly type: 'writeShareState' } & WriteShareState)
  | ({ readonly type: 'readWaitingRecords' } & ReadWaitingRecords)
  | { readonly type: 'readShareState'; readonly groupId: string }
  | { readonly type: 'alterShareOffsets'; readonly groupId: string; readonly offsets: readonly StartOffset[] }
  | { readonly type: 'deleteShareOffsets'; readonly groupId: string; readonly topicIds: readonly string[] }

export type ShareReplies = {
  openShareState: OpenedShareState
  writeShareState: null
  readWaitingRecords: { readonly chunk: readonly Buffer[] }
  readShareState: { readonly partitions: readonly (SharePartitionId & StoredProgress)[] }
  alterShareOffsets: null
  /** The topics that had state. */
  deleteShareOffsets: { readonly topicIds: readonly string[] }
}

interface Outcome {
  readonly changes: readonly ShareChange[]
  readonly reply: ShareReplies[keyof ShareReplies]
}

/** @throws Refused FENCED_STATE_EPOCH */
export function decideShareCommand(state: Readonly<ShareState>, command: ShareCommand): Outcome {
  const { groupId } = command
  switch (command.type) {
    case 'openShareState':
      return open(state, command)
    case 'writeShareState':
      return write(state, command)
    case 'readWaitingRecords':
      return { changes: [], reply: { chunk: ownedBy(state, command).waiting.chunkFrom(command.fromOffset) } }
    case 'readShareState':
      return { changes: [], reply: { partitions: listProgress(groupId, state.groups.get(groupId)) } }
    case 'alterShareOffsets': {
      const reset = { groupId, stateEpoch: state.lastStateEpoch + 1, version: 0, unfinished: [] }
      const changes = command.offsets.map(
        ({ startOffset: endOffset, ...partition }): ShareChange => ({
          type: 'shareStateSet',
          ...partition,
          ...reset,
          endOffset,
        }),
      )
      return { changes, reply: null }
    }
    case 'deleteShareOffsets': {
      const topicIds = command.topicIds.filter((topicId) => state.groups.get(groupId)?.has(topicId))
      const changes: ShareChange[] =
        topicIds.length > 0 ? [{ type: 'shareTopicsDeleted', groupId, topicIds }] : []
      return { changes, reply: { topicIds } }
    }
  }
}

function open(state: Readonly<ShareState>, command: OpenShareState): Outcome {
  const { groupId, topicId, index, topic, leaderEpoch } = command
  const stored = storedProgress(state, command)
  const current = stored ?? { stateEpoch: noStateEpoch, leaderEpoch: noLeaderEpoch, version: 0, endOffset: 0 }
  if (current.stateEpoch !== command.replaces) {
    const withheld = { unfinished: [], archiving: [], discarded: 0, waitingCount: 0, leases: noLeases }
    return { changes: [], reply: { ...current, ...withheld, isOwned: false } }
  }
  const { waiting, archiving, discarded, leases, ...progress } =
    stored === undefined
      ? { ...emptyQueueState, endOffset: command.initialOffset, unfinished: [] }
      : truncated(stored, command.intactEnd)
  const owned = {
    ...progress,
    leaderEpoch,
    version: current.version + 1,
    stateEpoch: state.lastStateEpoch + 1,
  }
  return {
    changes: [{ type: 'shareStateSet', groupId, topicId, index, topic, ...owned }],
    reply: { ...owned, archiving, discarded, leases, waitingCount: waiting.size, isOwned: true },
  }
}

function write(state: Readonly<ShareState>, command: WriteShareState): Outcome {
  const { groupId, topicId, index, version, endOffset, unfinished, archiving, discarded, waiting } = command
  const id = { groupId, topicId, index }
  const stored = ownedBy(state, command)
  // After a forced recovery of the coordinator, the owner's progress would mark the missing waiting records finished.
  if (stored.version < command.baseVersion)
    throw new Refused('FENCED_STATE_EPOCH', 'the coordinator has lost writes of the delivery state')
  // Ignore an outdated write: one that has timed out may arrive after its successor.
  if (version <= stored.version) return { changes: [], reply: null }
  const changes: ShareChange[] = [{ type: 'shareProgressed', ...id, version, endOffset, unfinished }]
  if (archiving.length + stored.archiving.length > 0 || discarded !== stored.discarded)
    changes.push({ type: 'shareFailuresSet', ...id, archiving, discarded })
  if (!isEmptyLeaseState(command.leases) || !isEmptyLeaseState(stored.leases))
    changes.push({ type: 'shareLeasesSet', ...id, leases: command.leases })
  if (waiting.added.length + waiting.removed.length > 0 || waiting.startOffset > stored.waiting.firstOffset)
    changes.push({ type: 'shareWaitingChanged', ...id, ...waiting })
  return { changes, reply: null }
}

function ownedBy(state: Readonly<ShareState>, owner: Owner): StoredProgress {
  const stored = storedProgress(state, owner)
  if (stored?.stateEpoch === owner.stateEpoch) return stored
  throw new Refused(
    'FENCED_STATE_EPOCH',
    'the delivery state was reset, deleted, or loaded by a different leader',
  )
}
