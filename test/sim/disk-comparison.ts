/**
 * Compares the disks at the end: all replicas of a partition must hold the same bytes, and the records that
 * were read.
 */

import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import { crc32c } from '../../src/base/crc32c.ts'
import { clusterPartition, clusterTopicId } from '../../src/broker/partitions/internal-topics.ts'
import type { Disk } from '../../src/io/world.ts'
import { batchesOf, recordsOf, segmentFiles } from '../../src/log/recovery/dump.ts'
import * as batch from '../../src/records/batch.ts'
import type { Machine } from '../support/machine.ts'
import type { Copy, Operation, Poll } from './checker/history.ts'
import type { Context } from './context.ts'
import type { Plan } from './plan.ts'
import type { StateChecker } from './state-checker.ts'
import type { Placement } from './workloads/probes.ts'
import { textOf } from './workloads/readers.ts'

type Logs = Pick<StateChecker, 'logOf' | 'damagedBatches'>

interface StoredBatch {
  readonly description: string
  readonly isTransactional: boolean
  readonly isEmpty: boolean
}

/** By base offset. */
type Batches = Map<number, StoredBatch>

/** Returns a sentence for each partition whose replicas hold different batches. */
export async function compareDisks(
  machines: readonly Machine[],
  placed: readonly Placement[],
  logs: Logs,
): Promise<string[]> {
  const disks = new Map<number, Map<string, Batches>>()
  for (const { nodeId, mount, dataDir } of machines)
    disks.set(nodeId, await batchesOn(mount, `${dataDir}/partitions`))
  const all = [...disks.keys()]
  const partitions = placed.map(({ topic, topicId, partition, replicas }) => {
    return { name: `${topic}-${partition}`, quorum: `${topicId}-${partition}`, replicas }
  })
  partitions.push({
    name: "the cluster's log",
    quorum: `${clusterTopicId}-${clusterPartition}`,
    replicas: all,
  })
  return partitions.flatMap(({ name, quorum, replicas }) => {
    const copies = replicas.map((nodeId) => {
      const batches = disks.get(nodeId)?.get(logs.logOf(quorum, nodeId)?.directory ?? '')
      return [nodeId, batches ?? new Map()] as const
    })
    const wasDamaged = (offset: number) =>
      [...logs.damagedBatches].some((one) => one.endsWith(`/${quorum} ${offset}`))
    // Retention may have removed more on one replica than on another, so that only what lies above all log
    // starts is compared.
    return differences(
      name,
      copies,
      Math.max(...replicas.map((nodeId) => logs.logOf(quorum, nodeId)?.start ?? 0)),
      wasDamaged,
    )
  })
}

function differences(
  name: string,
  copies: readonly (readonly [number, Batches])[],
  from: number,
  wasDamaged: (offset: number) => boolean,
): string[] {
  const [first, ...others] = copies
  if (first === undefined) return []
  for (const [nodeId, batches] of others) {
    const offsets = new Set([...first[1].keys(), ...batches.keys()])
    for (const offset of [...offsets].sort((a, b) => a - b)) {
      const [one, other] = [first[1].get(offset), batches.get(offset)]
      if (offset < from || one?.description === other?.description) continue
      if ((lacksRecordsOf(one, other) || lacksRecordsOf(other, one)) && wasDamaged(offset)) continue
      return [
        `${name} at ${offset}: n${first[0]} holds ${one?.description ?? 'nothing'}, n${nodeId} ${other?.description ?? 'nothing'}`,
      ]
    }
  }
  return []
}

/**
 * A repair may leave out aborted records (docs/recovery.md). replica-views.ts reports a replica that lacks
 * committed ones.
 */
const lacksRecordsOf = (one: StoredBatch | undefined, other: StoredBatch | undefined): boolean =>
  one?.isEmpty === true && other?.isTransactional === true

async function batchesOn(disk: Disk, path: string): Promise<Map<string, Batches>> {
  const directories = new Map<string, Batches>()
  for (const segment of segmentFiles(disk, path)) {
    const batches = directories.get(segment.directory) ?? new Map<number, StoredBatch>()
    directories.set(segment.directory, batches)
    for await (const { summary, buffer, at } of batchesOf(disk, segment)) {
      const { baseOffset, bytes, leaderEpoch } = summary
      const sum = crc32c(buffer.subarray(at, at + bytes))
      batches.set(baseOffset, {
        description: `a batch of epoch ${leaderEpoch}, ${bytes} bytes, sum ${sum}`,
        isTransactional: batch.isTransactional(buffer, at) && !batch.isControl(buffer, at),
        isEmpty: batch.recordCount(buffer, at) === 0,
      })
    }
  }
  return directories
}

/** Returns, for each partition, what was read at the end and what the disk of each replica holds. */
export async function readCopies(
  machines: readonly Machine[],
  placed: readonly Placement[],
  logs: Logs,
  { plan, partitions, recorder }: Context,
): Promise<Copy[]> {
  const copies: Copy[] = []
  for (const tp of partitions) {
    const read = readCopy(partitionName(tp), recorder.operations)
    const found = placed.find(({ topic, partition }) => topic === tp.topic && partition === tp.partition)
    if (read === null || found === undefined) continue
    copies.push(read)
    for (const { nodeId, host, mount } of machines.filter((one) => found.replicas.includes(one.nodeId))) {
      const directory = logs.logOf(`${found.topicId}-${found.partition}`, nodeId)?.directory
      const records = directory === undefined ? new Map<number, string>() : await recordsIn(mount, directory)
      const deletable = mayDelete(plan, tp) ? read.highWatermark : earlyStartOf(read.key, recorder)
      const first = Math.min(...records.keys(), deletable)
      copies.push({ ...read, node: host, start: Math.max(read.start, first), records })
    }
  }
  return copies
}

/** Whether the configs let a replica delete records that consumers could still read at the end. */
function mayDelete({ topics, tiering, fullMajority }: Plan, { topic }: TopicPartition): boolean {
  const configs = topics.find(({ name }) => name === topic)?.configs ?? {}
  return (tiering ?? fullMajority) !== undefined || 'retention.ms' in configs || 'retention.bytes' in configs
}

/** On a full disk, some replicas may carry out a deletion whose outcome the client never learns (docs/operations.md). */
function earlyStartOf(key: string, { counts, operations }: Context['recorder']): number {
  if (!counts.has('disk.low')) return 0
  const offsets = operations.flatMap((one) =>
    one.kind === 'trim' && one.key === key && one.outcome === 'info' ? one.offset : [],
  )
  return Math.max(0, ...offsets)
}

async function recordsIn(disk: Disk, directory: string): Promise<Map<number, string>> {
  const records = new Map<number, string>()
  if (disk.stat(directory) === null) return records
  for (const segment of segmentFiles(disk, directory)) {
    for await (const { buffer, at } of batchesOf(disk, segment)) {
      for (const { offset, value } of recordsOf(buffer, at, 1 << 20)) records.set(offset, textOf(value))
    }
  }
  return records
}

function readCopy(key: string, operations: readonly Operation[]): Copy | null {
  const polls = operations.filter((one): one is Poll => one.kind === 'poll' && one.key === key && one.isFinal)
  const last = polls.at(-1)
  if (last === undefined) return null
  const records = new Map(polls.flatMap((poll) => poll.records))
  const { logStart: start, highWatermark } = last
  return { key, node: 'readers', start, highWatermark, records }
}
