/** The replicated changes of the delivery state, their layouts, and how they apply. */
import { assert } from '../../base/assert.ts'
import { array, int32, int64, layout, string, struct, uuid } from '../../protocol/notation.ts'
import {
  failuresShape,
  leaseStateShape,
  progressShape,
  sharePartitionShape,
  waitingChangesShape,
} from '../../protocol/peer/share-calls.ts'
import {
  emptyQueueState,
  type Failures,
  isEmptyLeaseState,
  type LeaseState,
  listProgress,
  noStateEpoch,
  noWaitingChanges,
  type QueueState,
  type SharePartitionId,
  type ShareProgress,
  type ShareState,
  type StoredProgress,
  storedProgress,
  truncated,
  type WaitingChanges,
} from './state.ts'
import { unpackRecords } from './waiting-records.ts'

export type ShareChange =
  /** A reset, which has version 0, clears the `QueueState`. A new owner keeps it up to `endOffset`. */
  | ({ readonly type: 'shareStateSet' } & SharePartitionId & Omit<StoredProgress, keyof QueueState>)
  | ({ readonly type: 'shareProgressed'; readonly version: number } & SharePartitionId & ShareProgress)
  | ({ readonly type: 'shareFailuresSet' } & SharePartitionId & Failures)
  | ({ readonly type: 'shareLeasesSet'; readonly leases: LeaseState } & SharePartitionId)
  | ({ readonly type: 'shareWaitingChanged' } & SharePartitionId & WaitingChanges)
  | { readonly type: 'shareTopicsDeleted'; readonly groupId: string; readonly topicIds: readonly string[] }
  /** Preserves `lastStateEpoch` in an image, since the state that had that epoch may have been deleted. */
  | { readonly type: 'shareEpochReached'; readonly stateEpoch: number }

const v0 = { versions: [0, 0], flexible: 0 } as const
const same = <T>(fields: T): T => fields

const progressedShape = { ...sharePartitionShape, ...progressShape, version: int64 } as const
const storedShape = { ...progressedShape, topic: string, stateEpoch: int64, leaderEpoch: int32 } as const
const failuresSetShape = { ...sharePartitionShape, ...failuresShape } as const
const leasesSetShape = { ...sharePartitionShape, leases: struct(leaseStateShape) } as const
const waitingChangedShape = { ...sharePartitionShape, ...waitingChangesShape } as const

/** Entries for the codec of the groups machine. */
export const shareChangeKinds = {
  shareStateSet: { kind: 40, layout: layout(storedShape, v0), toWire: same, fromWire: same },
  shareProgressed: { kind: 41, layout: layout(progressedShape, v0), toWire: same, fromWire: same },
  shareEpochReached: { kind: 43, layout: layout({ stateEpoch: int64 }, v0), toWire: same, fromWire: same },
  shareFailuresSet: { kind: 44, layout: layout(failuresSetShape, v0), toWire: same, fromWire: same },
  shareWaitingChanged: { kind: 45, layout: layout(waitingChangedShape, v0), toWire: same, fromWire: same },
  shareLeasesSet: { kind: 49, layout: layout(leasesSetShape, v0), toWire: same, fromWire: same },
  shareTopicsDeleted: {
    kind: 42,
    layout: layout({ groupId: string, topicIds: array(uuid) }, v0),
    toWire: same,
    fromWire: same,
  },
}

export function applyShareChange(state: ShareState, change: ShareChange): void {
  switch (change.type) {
    case 'shareStateSet': {
      const kept = change.version === 0 ? undefined : storedProgress(state, change)
      put(state, change, {
        ...(kept === undefined ? emptyQueueState : truncated(kept, change.endOffset)),
        ...change,
      })
      state.lastStateEpoch = change.stateEpoch
      return
    }
    case 'shareEpochReached':
      state.lastStateEpoch = change.stateEpoch
      return
    case 'shareProgressed':
    case 'shareFailuresSet':
    case 'shareLeasesSet':
      put(state, change, { ...existing(state, change), ...change })
      return
    case 'shareWaitingChanged': {
      const stored = existing(state, change)
      const waiting = stored.waiting
        .with(unpackRecords(change.added), change.removed)
        .within(change.startOffset)
      put(state, change, { ...stored, waiting })
      return
    }
    case 'shareTopicsDeleted':
      deleteTopics(state, change.groupId, change.topicIds)
      return
  }
}

function existing(state: ShareState, id: SharePartitionId): StoredProgress {
  const stored = storedProgress(state, id)
  assert(stored !== undefined, 'progress is written for a share partition that has state')
  return stored
}

/** Removes the state that any group has for these topics. */
export function forgetSharedTopics(state: ShareState, topicIds: readonly string[]): void {
  for (const groupId of state.groups.keys()) deleteTopics(state, groupId, topicIds)
}

function deleteTopics({ groups }: ShareState, groupId: string, topicIds: readonly string[]): void {
  const group = groups.get(groupId)
  for (const topicId of topicIds) group?.delete(topicId)
  if (group?.size === 0) groups.delete(groupId)
}

function put(
  { groups }: ShareState,
  { groupId, topicId, index }: SharePartitionId,
  stored: StoredProgress,
): void {
  const { topic, stateEpoch, version, leaderEpoch, endOffset, unfinished, waiting, archiving, discarded } =
    stored
  const group = groups.get(groupId) ?? new Map<string, Map<number, StoredProgress>>()
  const partitions = group.get(topicId) ?? new Map<number, StoredProgress>()
  partitions.set(index, {
    topic,
    stateEpoch,
    version,
    leaderEpoch,
    endOffset,
    unfinished,
    waiting,
    archiving,
    discarded,
    leases: stored.leases,
  })
  groups.set(groupId, group.set(topicId, partitions))
}

/** The changes that an image holds. Progress is immutable, so they capture the state. */
export function changesToRebuildShareState({ groups, lastStateEpoch }: Readonly<ShareState>): ShareChange[] {
  if (lastStateEpoch === noStateEpoch) return []
  const partitions = [...groups].flatMap(([groupId, group]) => listProgress(groupId, group))
  return [
    ...partitions.flatMap(changesToRebuildPartition),
    { type: 'shareEpochReached', stateEpoch: lastStateEpoch },
  ]
}

function changesToRebuildPartition(stored: SharePartitionId & StoredProgress): ShareChange[] {
  const { waiting, archiving, discarded, leases, ...progress } = stored
  const id = { groupId: stored.groupId, topicId: stored.topicId, index: stored.index }
  const changes: ShareChange[] = [{ type: 'shareStateSet', ...progress }]
  if (archiving.length + discarded > 0)
    changes.push({ type: 'shareFailuresSet', ...id, archiving, discarded })
  if (!isEmptyLeaseState(leases)) changes.push({ type: 'shareLeasesSet', ...id, leases })
  for (const added of waiting.chunks())
    changes.push({ type: 'shareWaitingChanged', ...id, ...noWaitingChanges, added })
  return changes
}
