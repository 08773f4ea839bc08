/**
 * Where a share group starts in the partitions from which it has not fetched yet. When the group first subscribes to a
 * topic, it stores where the partitions end at that moment, so that every later record is delivered however late the
 * first fetch comes. A partition that did not exist then has only later records.
 */
import { noLeaderEpoch } from '../../share-state/state.ts'

/** The offsets of a partition at one moment. */
export interface LogOffsets {
  readonly logStart: number
  readonly lastStableOffset: number
  readonly highWatermark: number
  readonly leaderEpoch: number
}

export interface StartPosition {
  readonly topic: string
  /** The topic that had the name at the subscription; zeros if there was none. */
  readonly topicId: string
  /** The time of the subscription. */
  readonly timeMs: number
  /** What a member has asked for in place of the group's `share.auto.offset.reset`; '' for nothing. */
  readonly offsetReset: string
  /** By index. `unknownOffsets` stands for a partition that had no leader. */
  readonly partitions: readonly LogOffsets[]
}

/** The part of a start position that concerns one partition. */
export interface PartitionStart extends Pick<StartPosition, 'timeMs' | 'offsetReset'>, LogOffsets {}

export interface NamedPartitionId {
  readonly topic: string
  readonly topicId: string
  readonly index: number
}

/** A group needs no record below `offset` in the partition at position `at` of a query. */
export interface GroupStart {
  readonly at: number
  readonly groupId: string
  readonly offset: number
  /** The leader epoch in which the offset was stored. */
  readonly leaderEpoch: number
}

export type StartCommand =
  /** Creates the group if it is missing. Of a topic that has a position already, only `offsetReset` changes. */
  | {
      readonly type: 'storeStartPositions'
      readonly groupId: string
      readonly positions: readonly StartPosition[]
    }
  | ({ readonly type: 'readStartPosition'; readonly groupId: string } & NamedPartitionId)
  | {
      readonly type: 'readGroupStarts'
      /** The id of one group; null for all share groups. */
      readonly only: string | null
      readonly partitions: readonly NamedPartitionId[]
    }

export type StartReplies = {
  storeStartPositions: null
  readStartPosition: PartitionStart | null
  readGroupStarts: { readonly starts: readonly GroupStart[] }
}

const offsetsAt = (offset: number): LogOffsets => ({
  logStart: offset,
  lastStableOffset: offset,
  highWatermark: offset,
  leaderEpoch: noLeaderEpoch,
})

export const unknownOffsets = offsetsAt(-1)

export const isKnown = ({ logStart }: LogOffsets): boolean => logStart >= 0

/** Returns null if the group has never subscribed to the topic's name. */
export function partitionStartOf(
  group: { readonly startPositions: ReadonlyMap<string, StartPosition> } | null | undefined,
  { topic, topicId, index }: NamedPartitionId,
): PartitionStart | null {
  const position = group?.startPositions.get(topic)
  if (position === undefined) return null
  const offsets = position.topicId === topicId ? position.partitions[index] : undefined
  return { timeMs: position.timeMs, offsetReset: position.offsetReset, ...(offsets ?? offsetsAt(0)) }
}
