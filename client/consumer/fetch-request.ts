/** The version of a Fetch request, and the leader epochs in it. */
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { type ResponseOf, zeroUuid } from '../../src/protocol/notation.ts'
import type { Connection } from '../connection/connection.ts'
import type { Metadata } from '../connection/metadata.ts'
import type { PartitionReader } from './partition-reader.ts'

export type FetchResponse = ResponseOf<typeof Fetch>
export type PartitionFetchResponse = FetchResponse['responses'][number]['partitions'][number]

/** Earlier versions identify topics by name. */
export const topicIdsSince = 13

/**
 * Returns the highest version that fits both the broker and the known topic ids.
 * @throws UnsupportedVersion
 */
export function fetchVersion(connection: Connection, readers: readonly PartitionReader[]): number {
  const hasIds = readers.every(({ topicId }) => topicId !== null && topicId !== zeroUuid)
  return connection.versionOf(Fetch, hasIds ? undefined : topicIdsSince - 1)
}

/** -1 when unknown. */
export function leaderEpochOf(metadata: Metadata, { topic, partition }: PartitionReader): number {
  return metadata.lastKnownTopic(topic)?.partitions[partition]?.leaderEpoch ?? -1
}
