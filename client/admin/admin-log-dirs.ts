/** The brokers' disks, and the sizes of the replicas on them. */
import { DescribeLogDirs } from '../../src/protocol/apis/describe-log-dirs.ts'
import { type BrokerStorage, DescribeStorage } from '../../src/protocol/apis/describe-storage.ts'
import type { TopicStalledHold } from '../../src/protocol/stalled-holds.ts'
import { expectNoError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

export interface LogDir {
  readonly nodeId: number
  readonly path: string
  readonly partitions: readonly (TopicPartition & { readonly bytes: number })[]
  /** The size of the volume; -1 when the broker does not send it. */
  readonly totalBytes: number
  readonly usableBytes: number
}

export function logDirsOf(cluster: Cluster, nodeId: number): Promise<LogDir[]> {
  return cluster.retry(`log dirs of broker ${nodeId}`, () => requestLogDirs(cluster, nodeId))
}

export function allLogDirs(cluster: Cluster): Promise<LogDir[]> {
  return cluster.retryAtAllBrokers('log dirs', (nodeId) => requestLogDirs(cluster, nodeId))
}

async function requestLogDirs(cluster: Cluster, nodeId: number): Promise<LogDir[]> {
  const response = await cluster.request(nodeId, DescribeLogDirs, { topics: null, wantsDiskBytes: true })
  expectNoError(response.errorCode, `log dirs of broker ${nodeId}`)
  return response.results.map((row) => {
    expectNoError(row.errorCode, `log dir ${row.logDir} of broker ${nodeId}`)
    return {
      nodeId,
      path: row.logDir,
      partitions: row.topics.flatMap(({ name, partitions }) =>
        partitions
          .filter(({ isFutureKey }) => !isFutureKey)
          .map((p) => ({ topic: name, partition: p.partitionIndex, bytes: p.partitionSize })),
      ),
      totalBytes: row.totalBytes,
      usableBytes: row.usableBytes,
    }
  })
}

/** Leaves out the brokers that refuse the request or do not respond. */
export async function availableLogDirs(cluster: Cluster, nodeIds: Iterable<number>): Promise<LogDir[]> {
  const calls = [...new Set(nodeIds)].map((id) => cluster.bestEffort((brief) => logDirsOf(brief, id)))
  return (await Promise.all(calls)).flatMap((dirs) => dirs ?? [])
}

export async function describeStorage(cluster: Cluster): Promise<BrokerStorage[]> {
  return (await reportStorage(cluster)).brokers
}

export function reportStorage(
  cluster: Cluster,
): Promise<{ brokers: BrokerStorage[]; stalledHolds: TopicStalledHold[] }> {
  const what = "the brokers' storage"
  return cluster.retry(what, async () => {
    const { errorCode, errorMessage, brokers, stalledHolds } = await cluster.request(
      'any',
      DescribeStorage,
      {},
    )
    expectNoError(errorCode, what, errorMessage)
    return { brokers: brokers.sort((a, b) => a.nodeId - b.nodeId), stalledHolds }
  })
}
