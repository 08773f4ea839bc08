/**
 * Finds the largest topics on the brokers that are out of disk space. The result contains only the topics that the
 * requesting user is allowed to describe.
 */

import type { Admin, Client, LogDir, TopicMetadata } from '../../../client/client.ts'
import { hasSnapshotPolicy } from '../../base/cleanup-policy.ts'
import { sumOf } from '../../base/sum.ts'
import { table } from '../../config/table.ts'
import { isSnapshotsTopic, topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import { seriesLabel } from '../../protocol/snapshot-series.ts'
import { nullIfRefused } from '../errors.ts'
import type { TopicConfigs } from '../retention/preview.ts'
import { coveredByAll, hasNamedHolders } from '../retention/preview.ts'
import { adviseOnDisk, adviseOnSharedTopic, type SpaceAdvice, type TopicOnDisk } from './advice.ts'
import { reportedNeedsOf, spaceNeedsOf } from './needs.ts'

export interface FullBroker {
  readonly nodeId: number
  /** The bytes on the disk that are not replicas, such as the write-ahead log and the files of other programs. */
  readonly otherBytes: number | null
  /** The total size of the broker's replicas. `logBytes` and `otherBytes` are null if DescribeLogDirs has failed. */
  readonly logBytes: number | null
  /** Advice to try before the commands in `topics`; null if there is none. */
  readonly firstStep: string | null
  /** The topics that take the most space on this broker, largest first. Topics hidden from the user are omitted. */
  readonly topics: ({ readonly name: string; readonly bytes: number } & SpaceAdvice)[]
}

const topicsMax = 5
/** The timeout of each admin request. It is short, so that one unresponsive broker does not delay all the advice. */
const timeoutMs = 3000

/**
 * Returns the largest topics of each broker in `nodeIds`, with commands that would free the topics' disk space.
 * @param nodeIds the brokers that are out of disk space
 * @param clusterFlags the connection flags to add to each command, such as `--bootstrap`
 */
export async function describeFullBrokers(
  client: Client,
  nodeIds: readonly number[],
  clusterFlags: readonly string[],
): Promise<FullBroker[]> {
  if (nodeIds.length === 0) return []
  const admin = client.admin({ timeoutMs })
  const listed = await nullIfRefused(admin.listTopics({ internal: true }))
  const visible = new Map(listed?.map((topic) => [topic.name, topic]))
  const describe = async (nodeId: number) => {
    const disk = await inspectDisk(admin, nodeId)
    if (disk === null) return { nodeId, otherBytes: null, logBytes: null, firstStep: null, topics: [] }
    const { logDir, contents, needs } = disk
    const topics = largestTopics(logDir, visible).map(async ({ topic, bytes, partition, replicas }) => ({
      ...(await inspect(client, admin, topic, partition)),
      bytes,
      replicas,
      needs,
    }))
    const { logBytes, otherBytes } = contents
    const firstStep = adviseOnDisk(contents)
    return { nodeId, otherBytes, logBytes, firstStep, topics: await Promise.all(topics) }
  }
  const brokers = await Promise.all(nodeIds.map(describe))
  const all = brokers.flatMap(({ topics }) => topics)
  return brokers.map((broker) => ({
    ...broker,
    topics: broker.topics.map((topic) => ({
      name: topic.name,
      bytes: topic.bytes,
      ...adviseOnSharedTopic(topic, all, clusterFlags),
    })),
  }))
}

/** Returns what a broker's disk holds and needs; null if the broker does not say. */
export async function inspectDisk(admin: Admin, nodeId: number) {
  const [logDirs, reports] = await Promise.all([
    nullIfRefused(admin.describeLogDirs([nodeId])),
    nullIfRefused(admin.describeStorage()),
  ])
  const logDir = logDirs?.[0]
  if (logDir === undefined) return null
  const { totalBytes, usableBytes: freeBytes } = logDir
  const logBytes = sumOf(logDir.partitions, ({ bytes }) => bytes)
  const report = reports?.find((one) => one.nodeId === nodeId)
  const contents = {
    report,
    totalBytes,
    freeBytes,
    logBytes,
    otherBytes: Math.max(0, totalBytes - freeBytes - logBytes),
  }
  if (report !== undefined) return { logDir, contents, needs: reportedNeedsOf(contents, report.plan) }
  const minimumName = 'lograft.disk.free.bytes.min'
  const configs = await nullIfRefused(
    admin.describeConfigs({ type: 'broker', name: `${nodeId}` }, [minimumName]),
  )
  const minimum = Number(configs?.[0]?.value ?? table[minimumName].default)
  return { logDir, contents, needs: spaceNeedsOf(contents, minimum) }
}

/** Returns the largest topics in a log directory, each with the index of its largest partition. */
function largestTopics({ partitions }: LogDir, visible: ReadonlyMap<string, TopicMetadata>) {
  const filled = partitions.filter(({ bytes }) => bytes > 0).sort((a, b) => b.bytes - a.bytes)
  return [...Map.groupBy(filled, ({ topic }) => topic)]
    .flatMap(([name, replicas]) => {
      const topic = visible.get(name)
      const partition = replicas[0]?.partition ?? 0
      return topic === undefined
        ? []
        : { topic, partition, replicas, bytes: sumOf(replicas, ({ bytes }) => bytes) }
    })
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, topicsMax)
}

async function inspect(
  client: Client,
  admin: Admin,
  { name, isInternal }: TopicMetadata,
  partition: number,
): Promise<Omit<TopicOnDisk, 'replicas' | 'needs'>> {
  const snapshotsOf = isSnapshotsTopic(name) ? topicOfSnapshots(name) : null
  const [entries, described] = await Promise.all([
    nullIfRefused(admin.describeConfigs({ type: 'topic', name: snapshotsOf ?? name })),
    isInternal ? null : nullIfRefused(admin.describeRetention([{ topic: name, partition }])),
  ])
  const configs: TopicConfigs | null =
    entries && Object.fromEntries(entries.map((entry) => [entry.name, entry.value ?? '']))
  const series =
    !isInternal && hasSnapshotPolicy(configs?.['cleanup.policy'])
      ? await nullIfRefused(client.snapshots.series(name, { partitions: [partition], timeoutMs }))
      : null
  const snapshotOffset = series && coveredByAll(series)
  const holders = series !== null && hasNamedHolders(series) ? series.map(seriesLabel) : []
  return { name, isInternal, snapshotsOf, configs, largest: described?.[0] ?? null, snapshotOffset, holders }
}
