/** The heap that groups take. Offsets are the bulk, so they are counted by constants and not by `heapBytesOf`. */
import { heapBytesOf, textBytes } from '../../base/heap-bytes.ts'
import type { GrowthPriority } from '../../config/heap-shares.ts'
import type { Footprint, Growth } from '../footprint.ts'
import type { StoredProgress } from '../share-state/state.ts'
import type { GroupChange } from './changes.ts'
import type { CommitOffsetsCommand, GroupCommand } from './commands.ts'
import { measureChargedMembers, measureMembers, membersGrowth } from './member-footprint.ts'
import type { CommittedOffset, GroupRecord, GroupsState } from './state.ts'

const groupBytes = 700
/** What remains of a consumer group or share group without members, besides its topics and start positions. */
const modernBytes = 1000
const topicBytes = 300
const offsetBytes = 180
const producerBytes = 400
/** The bytes of a share partition, including what the partition's leader holds for the group. */
const sharePartitionBytes = 2000
const rangeBytes = 64

/**
 * The cluster's partitions bound the offsets of a group, but not their metadata. That may take this fraction of a
 * coordinator's part, which is too little to start the eviction of other groups.
 */
const metadataRatioMax = 1 / 2
/** A group with more metadata than this fraction of the part gets no reserve for further metadata. */
const smallMetadataRatio = 1 / 16

export const groupsFootprint: Footprint<GroupsState, GroupCommand, GroupChange> = {
  measure: (state, kind) => (kind === 'group members' ? measureMembers(state) : measureOffsets(state)),
  measureCharged: (state, kind, bytesMax) =>
    kind === 'group members' ? measureChargedMembers(state, bytesMax) : measureOffsets(state),
  growth(state, command, changes, bytesMaxOf) {
    switch (command.type) {
      case 'commitOffsets':
      case 'commitTransactionalOffsets':
        return commitGrowth(state, command, bytesMaxOf('committed offsets'))
      case 'endTransaction':
        return required(state.producers.has(command.producerId) ? 0 : producerBytes)
      case 'storeStartPositions':
        return shareGrowth(state, command.groupId, heapBytesOf(command.positions), 'joined')
      case 'openShareState':
        return shareGrowth(
          state,
          command.groupId,
          newPartitionBytes(state, command.groupId, [command]),
          'joined',
        )
      case 'alterShareOffsets':
        return shareGrowth(
          state,
          command.groupId,
          newPartitionBytes(state, command.groupId, command.offsets),
          'declared',
        )
      case 'writeShareState':
        return required(progressBytes(command))
      default:
        return membersGrowth(state, command, changes, bytesMaxOf('group members'))
    }
  },
}

const required = (bytes: number): Growth => ({ kind: 'committed offsets', bytes, isRequired: true })

/** Producers are never refused, so they could fill any reserve. They count only against ordinary growth. */
function offsetsGrowth(
  { producers }: Readonly<GroupsState>,
  bytes: number,
  priority: GrowthPriority,
): Growth {
  const exemptBytes = priority === 'ordinary' ? 0 : producerBytes * producers.size
  return { kind: 'committed offsets', bytes, priority, exemptBytes }
}

export function measureOffsets({ groups, producers, delivery }: Readonly<GroupsState>): number {
  let bytes = producerBytes * producers.size
  for (const [groupId, record] of groups) bytes += storedGroupBytes(groupId, record)
  for (const topics of delivery.groups.values()) {
    for (const partitions of topics.values()) {
      for (const stored of partitions.values()) bytes += sharePartitionBytes + progressBytes(stored)
    }
  }
  return bytes
}

function progressBytes({
  unfinished,
  archiving,
  leases,
}: Pick<StoredProgress, 'unfinished' | 'archiving' | 'leases'>): number {
  const reasonBytes = leases.reasons.length === 0 ? 0 : heapBytesOf(leases.reasons)
  return rangeBytes * (unfinished.length + archiving.length + 2 * leases.ranges.length) + reasonBytes
}

export function storedGroupBytes(
  groupId: string,
  { offsets, pending, modern, forgottenTopics }: GroupRecord,
): number {
  let bytes = groupBytes + textBytes(groupId) + (pending.size > 0 ? heapBytesOf(pending) : 0)
  if (modern !== null)
    bytes += modernBytes + textBytes(modern.id) + heapBytesOf([modern.topics, modern.startPositions])
  if (forgottenTopics.length > 0) bytes += heapBytesOf(forgottenTopics)
  for (const [name, partitions] of offsets) bytes += topicOffsetsBytes(name, partitions)
  return bytes
}

export function topicOffsetsBytes(name: string, partitions: ReadonlyMap<number, CommittedOffset>): number {
  let bytes = topicBytes + textBytes(name)
  for (const { metadata } of partitions.values()) bytes += offsetBytes + 2 * metadata.length
  return bytes
}

function newGroupBytes({ groups }: Readonly<GroupsState>, groupId: string): number {
  return groups.has(groupId) ? 0 : groupBytes + textBytes(groupId)
}

function commitGrowth(
  state: Readonly<GroupsState>,
  command: Extract<GroupCommand, { type: CommitOffsetsCommand['type'] | 'commitTransactionalOffsets' }>,
  bytesMax: number,
): Growth {
  const { groupId } = command
  const record = state.groups.get(groupId)
  const isFirst = record === undefined || record.offsets.size + record.pending.size === 0
  // The first offset accounts for the group itself, which would otherwise be deleted soon after its members have left.
  let bytes =
    isFirst && record !== undefined ? storedGroupBytes(groupId, record) : newGroupBytes(state, groupId)
  let addsOffset = false
  let addedMetadata = 0
  for (const { name, partitions } of command.topics) {
    const known = record?.offsets.get(name)
    if (known === undefined) bytes += topicBytes + textBytes(name)
    const pending = command.type === 'commitOffsets' ? undefined : record?.pending.get(name)
    for (const { index, metadata } of partitions) {
      // Count the first pending offset of a partition in place of the committed one that it is about to replace.
      const replaced = pending?.has(index) === true ? undefined : known?.get(index)
      addsOffset ||= replaced === undefined
      if (replaced === undefined) bytes += offsetBytes
      addedMetadata += 2 * (metadata.length - (replaced?.metadata.length ?? 0))
    }
  }
  bytes += addedMetadata
  const metadataBytes = addedMetadata > 0 ? addedMetadata + storedMetadataBytes(record) : 0
  if (metadataBytes > metadataRatioMax * bytesMax) {
    const refusal =
      `the metadata of the offsets of group ${JSON.stringify(groupId)} would take more than ` +
      `${Math.floor(metadataRatioMax * bytesMax)} bytes, the limit for one group: commit shorter metadata, or give all ` +
      'brokers a larger heap (NODE_OPTIONS=--max-old-space-size=MB)'
    return { kind: 'committed offsets', bytes, refusal }
  }
  if (metadataBytes > smallMetadataRatio * bytesMax) return offsetsGrowth(state, bytes, 'ordinary')
  const hasMembers = ((record?.modern ?? state.live.get(groupId))?.members.size ?? 0) > 0
  if (isFirst) return offsetsGrowth(state, bytes, hasMembers ? 'joined' : 'ordinary')
  // A consumer that assigns its own partitions is no member, but its topics grow too.
  return offsetsGrowth(state, bytes, hasMembers || addsOffset ? 'established' : 'ordinary')
}

function storedMetadataBytes(record: GroupRecord | undefined): number {
  let length = 0
  const add = (offsets: ReadonlyMap<number, CommittedOffset>): void => {
    for (const { metadata } of offsets.values()) length += metadata.length
  }
  record?.offsets.forEach(add)
  for (const partitions of record?.pending.values() ?? []) partitions.forEach(add)
  return 2 * length
}

/** @param priority applies if the group is new */
function shareGrowth(
  state: Readonly<GroupsState>,
  groupId: string,
  bytes: number,
  priority: GrowthPriority,
): Growth {
  return state.groups.has(groupId)
    ? offsetsGrowth(state, bytes, 'established')
    : offsetsGrowth(state, bytes + modernBytes + newGroupBytes(state, groupId), priority)
}

function newPartitionBytes(
  state: Readonly<GroupsState>,
  groupId: string,
  partitions: readonly { readonly topicId: string; readonly index: number }[],
): number {
  const known = state.delivery.groups.get(groupId)
  const added = partitions.filter(({ topicId, index }) => known?.get(topicId)?.has(index) !== true)
  return sharePartitionBytes * added.length
}
