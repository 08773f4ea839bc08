/**
 * Applies the changes of transactions. Their offsets are pending until the marker commits or drops them.
 *
 * When several transactions, or a transaction and a plain commit, write the offset of one partition, the last commit
 * wins, not the last marker. @source Kafka's OffsetMetadataManager.replayEndTransactionMarker
 */
import type { GroupChange } from './changes.ts'
import type {
  CommittedOffset,
  GroupRecord,
  GroupsState,
  PendingOffset,
  PendingOffsets,
  TransactionalProducer,
} from './state.ts'

type Committed = Extract<GroupChange, { type: 'transactionalOffsetsCommitted' }>
type Ended = Extract<GroupChange, { type: 'transactionEnded' }>

export function commitPending(state: GroupsState, { pending }: GroupRecord, change: Committed): void {
  const { producerId, groupId, committedMs } = change
  const producer = updateProducer(state, producerId, { epoch: change.producerEpoch, changedMs: committedMs })
  for (const { name, topicId, partitions } of change.topics) {
    for (const { index, offset, leaderEpoch, metadata } of partitions) {
      const byProducer = pending
        .getOrInsertComputed(name, () => new Map())
        .getOrInsertComputed(index, () => new Map())
      // Delete first, so that a repeated commit moves to the end of the order of commits.
      byProducer.delete(producerId)
      byProducer.set(producerId, {
        ...{ topicId, offset, leaderEpoch, metadata, committedMs, expireMs: -1 },
        isOutdated: false,
      })
      addPartition(producer, groupId, name, index)
    }
  }
}

export function addPartition(
  { pending }: TransactionalProducer,
  groupId: string,
  topic: string,
  index: number,
): void {
  const topics = pending.getOrInsertComputed(groupId, () => new Map())
  const partitions = topics.get(topic)
  if (partitions === undefined) topics.set(topic, new Set([index]))
  else partitions.add(index)
}

/** Runs `remove`, which deletes pending offsets of a group, then rebuilds the producers' index of those offsets. */
export function removingPending(state: GroupsState, groupId: string, remove: () => void): void {
  const pendingOf = () => listPending(state.groups.get(groupId)?.pending ?? new Map())
  for (const { producerId } of pendingOf()) state.producers.get(producerId)?.pending.delete(groupId)
  remove()
  for (const { producerId, topic, index } of pendingOf()) {
    const producer = state.producers.get(producerId)
    if (producer !== undefined) addPartition(producer, groupId, topic, index)
  }
}

export function listPending(pending: PendingOffsets) {
  return [...pending].flatMap(([topic, partitions]) =>
    [...partitions].flatMap(([index, byProducer]) =>
      [...byProducer].map(([producerId, offset]) => ({ topic, index, producerId, ...offset })),
    ),
  )
}

export function endPending(state: GroupsState, change: Ended): void {
  const { producerId, isCommit } = change
  const known = state.producers.get(producerId)
  for (const [groupId, topics] of known?.pending ?? []) {
    const record = state.groups.get(groupId)
    if (record === undefined) continue
    for (const [topic, partitions] of topics) {
      for (const index of partitions) settle(record, topic, index, producerId, isCommit)
    }
  }
  known?.pending.clear()
  updateProducer(state, producerId, {
    epoch: change.producerEpoch,
    coordinatorEpoch: change.coordinatorEpoch,
    changedMs: change.endedMs,
    endedCount: ((known?.endedCount ?? 0) + 1) | 0,
  })
}

/** Ends one pending offset, unless the offset was deleted meanwhile. */
function settle(
  { offsets, pending }: GroupRecord,
  topic: string,
  index: number,
  producerId: number,
  isCommit: boolean,
): void {
  const byProducer = pending.get(topic)?.get(index)
  const ended = byProducer?.get(producerId)
  if (byProducer === undefined || ended === undefined) return
  if (isCommit && !ended.isOutdated) {
    const { isOutdated: _, ...committed } = ended
    offsets.getOrInsertComputed(topic, () => new Map()).set(index, committed satisfies CommittedOffset)
    markOutdated(byProducer, producerId)
  }
  byProducer.delete(producerId)
  if (byProducer.size === 0) deletePending(pending, topic, index)
}

/** Marks all pending offsets of a partition as outdated, when a commit without a transaction supersedes them. */
export function outdatePending(pending: PendingOffsets, topic: string, index: number): void {
  const byProducer = pending.get(topic)?.get(index)
  if (byProducer !== undefined) markOutdated(byProducer, null)
}

/** Marks the pending offsets that came before that of `producerId` as outdated; all of them for null. */
function markOutdated(byProducer: Map<number, PendingOffset>, producerId: number | null): void {
  for (const [id, offset] of byProducer) {
    if (id === producerId) return
    // Replacing a value keeps the order of a map.
    byProducer.set(id, { ...offset, isOutdated: true })
  }
}

export function deletePending(pending: PendingOffsets, topic: string, index: number): void {
  const partitions = pending.get(topic)
  partitions?.delete(index)
  if (partitions?.size === 0) pending.delete(topic)
}

function updateProducer(
  { producers }: GroupsState,
  producerId: number,
  update: Pick<TransactionalProducer, 'epoch' | 'changedMs'> & Partial<TransactionalProducer>,
): TransactionalProducer {
  const known = producers.get(producerId) ?? { coordinatorEpoch: -1, endedCount: 0, pending: new Map() }
  const producer = { ...known, ...update }
  producers.set(producerId, producer)
  return producer
}
