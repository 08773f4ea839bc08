/** Lists and changes the series of a partition: the snapshots of each name and version. */
import { errorName } from '../../src/base/error-codes.ts'
import { AlterSnapshots, snapshotActions } from '../../src/protocol/apis/alter-snapshots.ts'
import { DescribeSnapshots } from '../../src/protocol/apis/describe-snapshots.ts'
import type { Decoded, RequestInput } from '../../src/protocol/notation.ts'
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import {
  defaultName,
  isSnapshotName,
  nameRule,
  type SeriesId,
  type seriesFields,
  seriesLabel,
} from '../../src/protocol/snapshot-series.ts'
import type { StalledHold } from '../../src/protocol/stalled-holds.ts'
import { describeValue } from '../base/describe-value.ts'
import { asKafkaError, BrokerRefused, expectNoError, InvalidArgument } from '../base/errors.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { checkWholeNumber } from '../base/options.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { SnapshottedTopic } from './snapshotted-topic.ts'
import { logStartOf, type StoredSnapshot } from './stored-snapshots.ts'

export interface SnapshotName {
  /** Keeps the snapshots apart from those of other applications. Defaults to 'default'. */
  readonly name?: string
  /** Keeps them apart from those of other releases of the application. Defaults to 1. */
  readonly version?: number
}

export type NamedSnapshot = StoredSnapshot & SeriesId

export interface StoredSeries
  extends TopicPartition,
    Readonly<Omit<Decoded<typeof seriesFields>, 'snapshots'>> {
  /** Whether clients that give neither a name nor a version use this series. */
  readonly isIndexed: boolean
  readonly snapshots: readonly NamedSnapshot[]
}

export interface PartitionSeries {
  readonly partition: number
  /** The log start offset before the series were listed. */
  readonly logStart: number
  /** The series are ordered by their last use, with the most recent one at the end. */
  readonly series: readonly StoredSeries[]
  /** The labels of the last series that were retired. */
  readonly retired: readonly string[]
  readonly stalled: readonly StalledHold[]
}

export type SeriesChange = Omit<RequestInput<typeof AlterSnapshots>, 'topicId' | 'index' | 'action'>

/** The broker may check or copy a large snapshot, which must not delay the other requests of the client. */
const purpose = 'snapshots'

/** Returns null if neither a name nor a version is given. @throws InvalidArgument */
export function seriesIdOf({
  name,
  version,
}: { readonly [K in keyof SeriesId]?: SeriesId[K] | undefined }): SeriesId | null {
  if (name !== undefined && !isSnapshotName(name))
    throw new InvalidArgument(`the name of a snapshot must have ${nameRule}, not ${describeValue(name)}`)
  if (version !== undefined) checkWholeNumber('version', version)
  if ((name ?? defaultName) === defaultName && version === undefined) return null
  return { name: name ?? defaultName, version: version ?? 1 }
}

/** The snapshots of one series, or with null of all versions of the default name. The oldest is first. */
export function snapshotsIn(all: readonly StoredSeries[], id: SnapshotName | null): NamedSnapshot[] {
  return all
    .filter(({ name, version }) => name === (id?.name ?? defaultName) && version === (id?.version ?? version))
    .flatMap(({ snapshots }) => snapshots)
    .sort((a, b) => a.offset - b.offset || a.version - b.version)
}

/** @throws KafkaError */
export async function describeSeries(
  cluster: Cluster,
  topic: SnapshottedTopic,
  partition: number,
): Promise<PartitionSeries> {
  const place = { topic: topic.name, partition }
  const what = `the snapshots of ${partitionName(place)}`
  // The log start is read first, because it advances only after the snapshots that cover it exist.
  const logStart = await logStartOf(cluster, place)
  const described = await cluster.retryUntilTopicExists(what, async () => {
    const { leader } = await cluster.metadata.leader(snapshotsTopicOf(topic.name), partition)
    const response = await cluster.request(leader, DescribeSnapshots, {
      topicId: topic.topicId,
      index: partition,
    })
    expectNoError(response.errorCode, what, response.errorMessage)
    return response
  })
  const series = described.series.map((one) => {
    const { name, version } = one
    const source = { ...place, name, version, snapshotsTopicId: topic.snapshotsTopicId }
    const snapshots = one.snapshots.map((snapshot) => ({
      hasTail: snapshot.offset >= logStart,
      ...snapshot,
      ...source,
    }))
    const isIndexed = name === defaultName && version === described.indexedVersion
    return { ...one, ...place, snapshots, isIndexed }
  })
  const { retired, stalled } = described
  return { partition, logStart, series, retired, stalled }
}

/** @param partitions all by default @throws KafkaError */
export function describeAllSeries(
  cluster: Cluster,
  topic: SnapshottedTopic,
  partitions: readonly number[] = [...Array(topic.partitions).keys()],
): Promise<PartitionSeries[]> {
  return mapConcurrently(partitions, (partition) => describeSeries(cluster, topic, partition))
}

/** @throws KafkaError */
export async function alterSeries(
  cluster: Cluster,
  place: TopicPartition & { readonly topicId: string },
  action: keyof typeof snapshotActions,
  change: SeriesChange,
): Promise<void> {
  const { topic, topicId, partition: index } = place
  const what = `the snapshots ${change.version < 0 ? change.name : seriesLabel(change)} of ${partitionName(place)}`
  const request = { ...change, topicId, index, action: snapshotActions[action] }
  const attempt = async (timeoutMs: number): Promise<void> => {
    const { leader } = await cluster.metadata.leader(snapshotsTopicOf(topic), index)
    const { errorCode, errorMessage } = await cluster.request(leader, AlterSnapshots, request, {
      purpose,
      timeoutMs,
    })
    if (errorCode !== 0) throw new BrokerRefused(errorName(errorCode), what, errorMessage)
  }
  await cluster.retry(what, attempt, { isFinal: ({ code }) => code === 'KAFKA_STORAGE_ERROR' })
}

/** Whether a hold has failed where reading still works: without the ACL Write, on a standby, or on a full disk. */
export function isHoldDenied(error: unknown): boolean {
  return ['TOPIC_AUTHORIZATION_FAILED', 'POLICY_VIOLATION', 'KAFKA_STORAGE_ERROR'].includes(
    asKafkaError(error).code,
  )
}
