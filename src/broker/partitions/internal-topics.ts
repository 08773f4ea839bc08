/**
 * The partitions that the brokers keep for themselves: the metadata log, which is no topic because it
 * says which topics there are; the internal topics of consumer groups and of transactions, which are created when
 * the first client looks for a coordinator; and the topics that hold the snapshots of applications.
 */

import type { WritePurpose } from '../../io/world.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import { keyOf } from './partition-table.ts'

/** The topic id of the metadata log, the same as in Kafka. */
export const clusterTopicId = '00000000-0000-0000-0000-000000000001'
export const clusterPartition = 0
/** The name of the metadata log's quorum and of its directory. Unlike that of a partition, it has no incarnation. */
export const clusterLogName = keyOf(clusterTopicId, clusterPartition)

/**
 * Kafka's names, by which tools know that the topics are internal. The format of their records is lograft's own
 * (docs/internals/coordinators.md).
 */
export const groupsTopicName = '__consumer_offsets'
export const transactionsTopicName = '__transaction_state'

/** Kafka's third internal topic. It stays empty here: the state of share groups is in the groups' topic. */
const shareStateTopicName = '__share_group_state'
/** The name under which Kafka's APIs know the metadata log. */
export const metadataTopicName = '__cluster_metadata'

/** Whether the topic belongs to the brokers, so that users may not change or delete it. */
export function isInternalTopic(name: string): boolean {
  return isClosedToClients(name) || isSnapshotsTopic(name)
}

/** Whether clients may neither append nor delete records. */
export function isClosedToClients(name: string): boolean {
  return hasMachine(name) || name === shareStateTopicName
}

/** The purpose for which a replica of the topic writes the batches that its leader has accepted. */
export function appendPurposeOf(topic: string): WritePurpose {
  if (hasMachine(topic)) return 'coordinator'
  return isSnapshotsTopic(topic) ? 'snapshot' : 'progress'
}

/** Whether the records of the topic are the changes of a replicated state machine, which only brokers write. */
export function hasMachine(name: string): boolean {
  return name === groupsTopicName || name === transactionsTopicName
}
