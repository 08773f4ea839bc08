/** Recognizes a group that takes its positions from snapshots. Its offsets only show its lag, so a reset would do nothing. */
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import {
  defaultName,
  isSnapshotName,
  parseSeriesLabel,
  type SeriesId,
  seriesLabel,
} from '../../src/protocol/snapshot-series.ts'
import { asKafkaError, KafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import { describeSeries } from './series.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'

const metadataPrefix = 'lograft.snapshots='

/** The metadata with which such a group commits. */
export function commitMetadataOf(series: SeriesId | null): string {
  return `${metadataPrefix}${series === null ? defaultName : seriesLabel(series)}`
}

/** @throws KafkaError POLICY_VIOLATION if the group restores its state of one of the topics from snapshots */
export async function checkUsesOffsets(
  cluster: Cluster,
  groupId: string,
  topics: readonly string[],
  committed: readonly { readonly topic: string; readonly metadata?: string | null }[],
): Promise<void> {
  for (const { topic, metadata } of committed) {
    const label = metadata?.startsWith(metadataPrefix) ? metadata.slice(metadataPrefix.length) : ''
    if (parseSeriesLabel(label) !== null && topics.includes(topic)) throw resetRefused(groupId, topic, label)
  }
  // The group may commit nothing, or another tool may have replaced the metadata. Its snapshots have its name by default.
  if (topics.length === 0 || !isSnapshotName(groupId)) return
  const stores = await cluster.retry('topics of the group', () =>
    cluster.metadata.fetch(topics.map(snapshotsTopicOf), false),
  )
  for (const topic of topics.filter((name) => stores.topics.has(snapshotsTopicOf(name)))) {
    const series = await lastUsedSeries(cluster, topic, groupId)
    if (series !== undefined) throw resetRefused(groupId, topic, seriesLabel(series))
  }
}

async function lastUsedSeries(cluster: Cluster, topic: string, name: string): Promise<SeriesId | undefined> {
  try {
    const found = await findSnapshottedTopic(cluster, { topic, partition: 0 })
    const { series } = await describeSeries(cluster, found, 0)
    // A series with a fingerprint belongs to a table.
    return series.findLast((one) => one.name === name && one.fingerprint === '')
  } catch (error) {
    // A user without Read may preview a reset, but cannot commit it.
    if (asKafkaError(error).code === 'TOPIC_AUTHORIZATION_FAILED') return undefined
    throw error
  }
}

function resetRefused(groupId: string, topic: string, label: string): KafkaError {
  return new KafkaError(
    'POLICY_VIOLATION',
    `group ${groupId} continues from its snapshots of ${topic}, and not from its offsets, so a reset would have no effect. ` +
      'To skip a bad record, deploy a handler that leaves it out. ' +
      `To rebuild the state, stop the group, and run \`lograft snapshot discard ${topic} --name ${label} --partition N\` ` +
      'for each wrong snapshot. If the group no longer keeps a state, retire its snapshots and delete it. ' +
      'See "Repair a state" in docs/state.md',
  )
}
