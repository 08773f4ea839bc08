/**
 * Encodes all groups and offsets of one machine, in steps.
 *
 *     int16 version, compact array of groups, compact array of changes (since version 2), the trailer
 *
 * Version 1 adds transactions. Version 2 adds consumer groups and share groups, as the changes that rebuild them.
 * An image has the lowest version that can hold the state, so that earlier releases can read it.
 */

import { Reader } from '../../base/bytes.ts'
import { runSteps, type Steps } from '../../base/steps.ts'
import { Writer } from '../../base/writer.ts'
import {
  array,
  bool,
  bytes,
  int16,
  int32,
  int64,
  layout,
  nearest64,
  string,
  type ValueOf,
} from '../../protocol/notation.ts'
import { imageVersion } from '../image-codec.ts'
import { changesToRebuildShareState } from '../share-state/changes.ts'
import { applyGroupChange } from './apply.ts'
import {
  coordinatorEpochField,
  type GroupChange,
  groupChanges,
  membershipShape,
  membershipToWire,
  ownMembership,
  topicIdField,
} from './changes.ts'
import { changesToRebuild } from './modern/changes.ts'
import { addPartition, listPending } from './pending-offsets.ts'
import { type CommittedOffset, emptyGroupsState, type GroupRecord, type GroupsState } from './state.ts'
import { WorkCounter } from './work-counter.ts'

const options = { versions: [0, 2], flexible: 0, name: 'groups image' } as const
const changesSince = 2

const groupLayout = layout(
  {
    groupId: string,
    ...membershipShape,
    topics: array({
      name: string,
      partitions: array({
        index: int32,
        offset: nearest64,
        leaderEpoch: int32,
        metadata: string,
        committedMs: int64,
        expireMs: int64,
        topicId: topicIdField,
      }),
    }),
    /** The pending offsets, in the order of their commits. */
    pending: array({
      topic: string,
      index: int32,
      producerId: int64,
      offset: nearest64,
      leaderEpoch: int32,
      metadata: string,
      committedMs: int64,
      isOutdated: bool,
      topicId: topicIdField,
    }).since(1),
    forgottenCommitMs: int64.or(-1).tag(0),
    forgottenTopics: array(string).tag(1),
  },
  options,
)

const changeLayout = layout({ key: bytes, value: bytes }, options)

const trailerLayout = layout(
  {
    producers: array({
      producerId: int64,
      epoch: int16,
      endedCount: int32,
      changedMs: int64,
      coordinatorEpoch: coordinatorEpochField,
    }).since(1),
  },
  options,
)

/** Captures a group for the image. It copies only references, because memberships and offsets are immutable. */
function capture(
  groupId: string,
  { membership, offsets, pending, forgottenCommitMs, forgottenTopics }: GroupRecord,
) {
  const topics: { name: string; indexes: number[]; committed: CommittedOffset[] }[] = []
  for (const [name, all] of offsets)
    topics.push({ name, indexes: [...all.keys()], committed: [...all.values()] })
  return {
    groupId,
    membership,
    topics,
    forgottenCommitMs,
    forgottenTopics,
    pending: pending.size === 0 ? [] : listPending(pending),
  }
}

function* encodeInSteps(state: Readonly<GroupsState>): Steps<Buffer> {
  const groups: ReturnType<typeof capture>[] = []
  const changes: GroupChange[] = []
  for (const [groupId, record] of state.groups) {
    groups.push(capture(groupId, record))
    if (record.modern === null) continue
    for (const change of changesToRebuild(record.modern, record.membership.changedMs)) changes.push(change)
  }
  for (const change of changesToRebuildShareState(state.delivery)) changes.push(change)
  const producers = [...state.producers].map(([producerId, producer]) => ({ producerId, ...producer }))
  const version = changes.length > 0 ? changesSince : Math.min(producers.length, 1)

  const work = new WorkCounter()
  const writer = new Writer()
  writer.int16(version)
  writer.uvarint(groups.length + 1)
  for (const { groupId, membership, pending, forgottenCommitMs, forgottenTopics, ...captured } of groups) {
    const topics = captured.topics.map(({ name, indexes, committed }) => ({
      name,
      partitions: committed.map((offset, at) => ({ index: indexes[at] as number, ...offset })),
    }))
    const group = {
      groupId,
      ...membershipToWire(membership),
      topics,
      pending,
      forgottenCommitMs,
      forgottenTopics,
    }
    groupLayout.encode(writer, group, version)
    if (work.isStepOver(weightOf(group))) yield
  }
  if (version >= changesSince) writer.uvarint(changes.length + 1)
  for (const change of changes) {
    const encoded = groupChanges.encode(change)
    changeLayout.encode(writer, encoded, version)
    if (work.isStepOver(changeWeight(encoded.value))) yield
  }
  trailerLayout.encode(writer, { producers }, version)
  return Buffer.concat(writer.finish())
}

/** @throws UpgradeRequired when a newer release wrote it */
function* decodeInSteps(image: Buffer): Steps<GroupsState> {
  const version = imageVersion(groupLayout, 'groups', image)
  const work = new WorkCounter()
  const reader = new Reader(image, 2)
  const state = emptyGroupsState()
  for (let left = reader.compactCount(1, false, 'groups'); left > 0; left--) {
    const group = groupLayout.decode(reader, version)
    state.groups.set(group.groupId, recordOf(group))
    if (work.isStepOver(weightOf(group))) yield
  }
  for (let left = version < changesSince ? 0 : reader.compactCount(1, false, 'changes'); left > 0; left--) {
    const { key, value } = changeLayout.decode(reader, version)
    applyGroupChange(state, groupChanges.decode(key, value))
    if (work.isStepOver(changeWeight(value))) yield
  }
  const { producers } = trailerLayout.decode(reader, version)
  reader.expectEnd('groups image')
  for (const { producerId, ...producer } of producers)
    state.producers.set(producerId, { ...producer, pending: new Map() })
  for (const [groupId, { pending }] of state.groups) {
    if (pending.size === 0) continue
    for (const { topic, index, producerId } of listPending(pending)) {
      const producer = state.producers.get(producerId)
      if (producer !== undefined) addPartition(producer, groupId, topic, index)
    }
  }
  return state
}

function recordOf({
  groupId: _,
  topics,
  pending,
  forgottenCommitMs,
  forgottenTopics,
  ...membership
}: ValueOf<typeof groupLayout>): GroupRecord {
  const offsets = new Map(
    topics.map(({ name, partitions }) => [
      name,
      new Map(partitions.map(({ index, ...committed }) => [index, committed])),
    ]),
  )
  const record: GroupRecord = {
    membership: ownMembership(membership),
    modern: null,
    offsets,
    pending: new Map(),
    forgottenCommitMs,
    forgottenTopics,
  }
  for (const { topic, index, producerId, ...offset } of pending) {
    record.pending
      .getOrInsertComputed(topic, () => new Map())
      .getOrInsertComputed(index, () => new Map())
      .set(producerId, { ...offset, expireMs: -1 })
  }
  return record
}

function weightOf(group: {
  members: readonly unknown[]
  topics: readonly { partitions: readonly unknown[] }[]
}): number {
  return group.topics.reduce((sum, { partitions }) => sum + 2 * partitions.length, 10 + group.members.length)
}

const changeWeight = (value: Buffer): number => 20 + value.length / 8

export const groupsImage = {
  encode: (state: Readonly<GroupsState>): Buffer => runSteps(encodeInSteps(state)),
  decode: (image: Buffer): GroupsState => runSteps(decodeInSteps(image)),
  encodeInSteps,
  decodeInSteps,
}
