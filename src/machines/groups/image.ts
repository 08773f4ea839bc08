/** Encodes all groups and offsets of one machine. */
import { array, bool, int16, int32, int64, layout, nearest64, string } from '../../protocol/notation.ts'
import { decodeImage, encodeImage } from '../image-codec.ts'
import { coordinatorEpochField, membershipShape, ownMembership, topicIdField } from './changes.ts'
import { addPartition, child, listPending } from './pending-offsets.ts'
import { emptyGroupsState, type GroupRecord, type GroupsState } from './state.ts'

/** Version 1 adds transactions. */
const imageLayout = layout(
  {
    groups: array({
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
      /** In the order of the commits. */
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
    }),
    producers: array({
      producerId: int64,
      epoch: int16,
      endedCount: int32,
      changedMs: int64,
      coordinatorEpoch: coordinatorEpochField,
    }).since(1),
  },
  { versions: [0, 1], flexible: 0, name: 'groups image' },
)

export const groupsImage = {
  encode(state: Readonly<GroupsState>): Buffer {
    // Without transactions, brokers of the release before can still be installed from the image.
    const version = state.producers.size === 0 ? 0 : imageLayout.max
    const groups = [...state.groups].map(([groupId, { membership, offsets, pending }]) => ({
      groupId,
      ...membership,
      topics: [...offsets].map(([name, partitions]) => ({
        name,
        partitions: [...partitions].map(([index, committed]) => ({ index, ...committed })),
      })),
      pending: listPending(pending),
    }))
    const producers = [...state.producers].map(([producerId, producer]) => ({ producerId, ...producer }))
    return encodeImage(imageLayout, { groups, producers }, version)
  },

  /** @throws Faulted when a newer release wrote it */
  decode(image: Buffer): GroupsState {
    const fields = decodeImage(imageLayout, 'groups', image)
    const state = emptyGroupsState()
    for (const { producerId, ...producer } of fields.producers) {
      state.producers.set(producerId, { ...producer, pending: new Map() })
    }
    for (const { groupId, topics, pending, ...membership } of fields.groups) {
      const offsets = new Map(
        topics.map(({ name, partitions }) => [
          name,
          new Map(partitions.map(({ index, ...committed }) => [index, committed])),
        ]),
      )
      const record: GroupRecord = { membership: ownMembership(membership), offsets, pending: new Map() }
      state.groups.set(groupId, record)
      for (const { topic, index, producerId, ...offset } of pending) {
        child(child(record.pending, topic), index).set(producerId, { ...offset, expireMs: -1 })
        const producer = state.producers.get(producerId)
        if (producer !== undefined) addPartition(producer, groupId, topic, index)
      }
    }
    return state
  },
}
