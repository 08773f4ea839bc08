/**
 * The partitions that the brokers keep for themselves: the metadata log, which is no topic because it
 * says which topics there are; the internal topics of consumer groups and of transactions, which are created when
 * the first client looks for a coordinator; and the topics that hold the snapshots of applications.
 */
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import type { LogKind } from '../storage/write-purposes.ts'
import { keyOf, parseDirectory } from './partition-table.ts'

/** The topic id of the metadata log, the same as in Kafka. */
export const clusterTopicId = '00000000-0000-0000-0000-000000000001'
export const clusterPartition = 0
/** The name of the metadata log's quorum and of its directory. Unlike that of a partition, it has no incarnation. */
export const clusterLogName = keyOf(clusterTopicId, clusterPartition)

/**
 * Kafka's names, by which tools know that the topics are internal. The format of their records is lograft's own
 * (docs/internals/groups.md).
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

export function logKindOf(topic: string): LogKind {
  if (hasMachine(topic)) return 'coordinator'
  return isSnapshotsTopic(topic) ? 'snapshots' : 'records'
}

/**
 * Returns the kind of data that a replica's log holds, given the name of the replica's directory.
 * @param nameOf returns the name of a topic by its id
 */
export function logKindOfDirectory(
  directoryName: string,
  nameOf: (id: string) => string | undefined,
): LogKind {
  const topicId = parseDirectory(directoryName)?.topicId ?? ''
  return topicId === clusterTopicId ? 'metadata' : logKindOf(nameOf(topicId) ?? '')
}

/** Whether the records of the topic are the changes of a replicated state machine, which only brokers write. */
export function hasMachine(name: string): boolean {
  return name === groupsTopicName || name === transactionsTopicName
}
