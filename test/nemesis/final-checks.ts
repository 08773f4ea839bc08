/**
 * The checks after the faults: everything is read once more, the disks are compared, and the history is
 * checked.
 */

import { readdirSync } from 'node:fs'
import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import { Faulted } from '../../src/base/errors.ts'
import { directoryOf, keyOf, parseDirectory } from '../../src/broker/partitions/partition-table.ts'
import { NodeDisk } from '../../src/io/node-disk.ts'
import { batchesOf, segmentFiles } from '../../src/log/recovery/dump.ts'
import { crc } from '../../src/records/batch.ts'
import { check } from '../sim/checker/check.ts'
import type { Anomaly, Copy } from '../sim/checker/history.ts'
import { until } from '../support/until.ts'
import { floodTopic } from './clients/flood.ts'
import { readWhole } from './clients/readers.ts'
import type { Load } from './load.ts'

const readTimeoutMs = 60_000
const inSyncTimeoutMs = 60_000

export interface Verdict {
  readonly anomalies: readonly Anomaly[]
  readonly violations: readonly string[]
  /** How many records all partitions hold. */
  readonly records: number
}

/** Expects a healed cluster, and stops it to compare the disks. */
export async function judge(load: Load): Promise<Verdict> {
  const { context } = load
  const { recording, cluster, partitions } = context
  const ends: number[] = []
  try {
    await load.stop()
    for (const tp of partitions) {
      recording.begin('final')('ok', { kind: 'seek', key: partitionName(tp) })
      ends.push(await readWhole(context, 'final', tp, readTimeoutMs))
    }
    await load.finish(ends)
    await load.transactions.check()
    const topicId = await inSync(load, partitions[0]?.topic ?? '')
    const floodId = load.flood && (await inSync(load, floodTopic.name))
    for (const node of cluster.nodes)
      if (node.hasDied) recording.violate(`broker ${node.id} ended by itself:\n${node.tail()}`)
    await Promise.all(cluster.nodes.map((node) => node.stop()))
    if (floodId !== null) await checkFloodReplicas(load, floodId)
    const differing = await compareDisks(load, topicId, ends)
    const anomalies = [...check(recording.history()), ...differing]
    return { anomalies, violations: recording.violations, records: ends.reduce((sum, end) => sum + end, 0) }
  } catch (error) {
    recording.violate(`the final checks failed: ${error instanceof Error ? error.stack : String(error)}`)
    const anomalies = check(recording.history())
    return { anomalies, violations: recording.violations, records: ends.reduce((sum, end) => sum + end, 0) }
  }
}

/** Waits until all replicas are in sync. Resolves with the id of the topic. */
async function inSync({ context }: Load, topic: string): Promise<string> {
  const client = context.cluster.client('final-metadata')
  let topicId = ''
  let state = ''
  const isInSync = async (): Promise<boolean> => {
    const { topics } = await client.metadata.fetch([topic], false)
    const found = topics.get(topic)
    topicId = found?.topicId ?? ''
    state = (found?.partitions ?? [])
      .map(({ index, leader, inSync }) => `${index}: ${leader} of ${inSync}`)
      .join('; ')
    return found?.partitions.every(({ replicas, inSync }) => inSync.length === replicas.length) ?? false
  }
  await until(() => `all replicas are in sync: ${state}`, isInSync, inSyncTimeoutMs)
  return topicId
}

async function compareDisks({ context }: Load, topicId: string, ends: readonly number[]): Promise<Anomaly[]> {
  const anomalies: Anomaly[] = []
  for (const [i, tp] of context.partitions.entries()) {
    const copies: Copy[] = []
    for (const node of context.cluster.nodes) {
      const directory = replicaDirectory(node.dataDir, topicId, tp.partition)
      copies.push(await copyOf(directory, `broker ${node.id}`, tp, ends[i] ?? 0))
    }
    anomalies.push(
      ...check({ operations: [], disruptions: [], unsynced: new Set(), policies: new Map(), copies }),
    )
  }
  return anomalies
}

async function checkFloodReplicas({ context, flood }: Load, topicId: string): Promise<void> {
  for (const { dataDir } of context.cluster.nodes)
    for (let partition = 0; partition < floodTopic.partitions; partition++)
      await flood?.checkReplica(partition, replicaDirectory(dataDir, topicId, partition))
}

/** The directory of the newest incarnation: a repair gives the replica a new one. */
function replicaDirectory(dataDir: string, topicId: string, index: number): string {
  const incarnations = readdirSync(`${dataDir}/partitions`)
    .flatMap((name) => parseDirectory(name) ?? [])
    .filter((one) => one.topicId === topicId && one.index === index)
    .map(({ incarnation }) => incarnation)
  return `${dataDir}/partitions/${directoryOf(keyOf(topicId, index), Math.max(0, ...incarnations))}`
}

async function copyOf(
  directory: string,
  node: string,
  tp: TopicPartition,
  highWatermark: number,
): Promise<Copy> {
  const disk = new NodeDisk()
  const records = new Map<number, string>()
  try {
    for (const segment of segmentFiles(disk, directory)) {
      for await (const found of batchesOf(disk, segment)) {
        const { baseOffset, lastOffset, leaderEpoch } = found.summary
        // The checksum does not cover the base offset and the epoch.
        const identity = `${crc(found.buffer, found.at)} of epoch ${leaderEpoch} at ${baseOffset}`
        for (let offset = baseOffset; offset <= lastOffset; offset++) records.set(offset, identity)
      }
    }
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
    // Records that could not be read are missing from the copy, and are reported as a difference.
  }
  return { key: partitionName(tp), node, start: 0, highWatermark, records }
}
