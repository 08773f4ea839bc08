/** The offsets, sizes and rates of topics, from the reports of all brokers. */
import type { Client, TopicMetadata } from '../../../client/client.ts'
import { sumOf } from '../../base/sum.ts'
import type { ClusterReports, TopicReport } from '../../broker/status.ts'
import { fromLeaders } from './leaders.ts'

export interface LogExtent {
  readonly logStart: number
  readonly highWatermark: number
  /** null when the leader has not reported. */
  readonly bytes: number | null
  readonly remoteBytes?: number
}

export interface TopicOffsets {
  readonly metadata: TopicMetadata
  /** By index; undefined while no leader responds. */
  readonly partitions: (LogExtent | undefined)[]
  readonly recordsInPerSecond: number
  readonly bytesInPerSecond: number
}

export interface ClusterOffsets {
  /** By topic id. */
  readonly topics: ReadonlyMap<string, TopicOffsets>
  readonly unreported: readonly number[]
}

/** Collects offsets from the brokers' reports. `client` asks leaders that are just elected or too old to report. */
export async function offsetsOf(
  topics: readonly TopicMetadata[],
  reports: ClusterReports,
  client: Client,
): Promise<ClusterOffsets> {
  if (topics.length === 0) return { topics: new Map(), unreported: [] }
  const { items, unreported } = await reports.topics(topics.map(({ topicId }) => topicId))
  const reported = Map.groupBy(items, ({ topicId }) => topicId)
  const found = topics.map((metadata) => merged(metadata, reported.get(metadata.topicId) ?? []))
  await listMissing(found, client)
  return { topics: new Map(found.map((topic) => [topic.metadata.topicId, topic])), unreported }
}

function merged(metadata: TopicMetadata, reports: readonly TopicReport[]): TopicOffsets {
  const partitions: TopicOffsets['partitions'] = metadata.partitions.map(() => undefined)
  // Sort by epoch, so that the current leader's report overwrites that of a deposed one.
  for (const one of reports.flatMap((report) => report.partitions).sort((a, b) => a.epoch - b.epoch))
    if (one.index < partitions.length) partitions[one.index] = one
  return {
    metadata,
    partitions,
    recordsInPerSecond: sumOf(reports, ({ recordsPerSecond }) => recordsPerSecond),
    bytesInPerSecond: sumOf(reports, ({ bytesPerSecond }) => bytesPerSecond),
  }
}

async function listMissing(topics: readonly TopicOffsets[], client: Client): Promise<void> {
  const missing = topics.flatMap(({ metadata, partitions }) =>
    metadata.partitions
      .filter(({ index }) => partitions[index] === undefined)
      .map(({ index, leader }) => ({ topic: metadata.name, partition: index, leader })),
  )
  const rows = await fromLeaders(client, missing, async (admin, partitions) => {
    const list = (at: 'beginning' | 'end') => admin.listOffsets(partitions.map((one) => ({ ...one, at })))
    const [starts, ends] = await Promise.all([list('beginning'), list('end')])
    return ends.map((end, i) => ({ ...end, logStart: starts[i]?.offset ?? -1 }))
  })
  const byName = new Map(topics.map(({ metadata, partitions }) => [metadata.name, partitions]))
  for (const { topic, partition, logStart, offset } of rows) {
    const partitions = byName.get(topic) ?? []
    partitions[partition] = { logStart, highWatermark: offset, bytes: null }
  }
}

/** The field `remoteBytes` of a response, which is absent unless the object store holds records of these logs. */
export function remoteSizeOf(logs: readonly (LogExtent | undefined)[]): { remoteBytes?: number } {
  const remoteBytes = sumOf(logs, (log) => log?.remoteBytes ?? 0)
  return remoteBytes === 0 ? {} : { remoteBytes }
}

/** Returns null without parts or with an unknown one, because a partial sum would be mistaken for the total. */
export const sumIfKnown = (parts: readonly (number | null)[]): number | null =>
  parts.length === 0 || parts.includes(null) ? null : sumOf(parts, (part) => part ?? 0)
