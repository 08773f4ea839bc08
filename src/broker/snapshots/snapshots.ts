/**
 * Snapshots of applications (decision 20). The leader of a partition that holds snapshots checks each
 * new one before it exists, and lets the log start of the application's partition follow the oldest one kept.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { type TopicSettings, topicSettings } from '../../config/topic-settings.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { BackgroundLoop, Semaphore } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import {
  decodeDescription,
  isSnapshotsTopic,
  type SnapshotDescription,
  topicOfSnapshots,
} from '../../protocol/snapshot-format.ts'
import * as batch from '../../records/batch.ts'
import { readRecords } from '../../records/records.ts'
import { whenCommitted } from '../../replica/when-committed.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { AppendOptions, Partition } from '../partitions/partition.ts'
import type { PeerOffsets } from './peer-offsets.ts'
import { checkChunks, newestSnapshot, storedSnapshots } from './stored-snapshots.ts'

export interface SnapshotsOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly offsets: Pick<PeerOffsets, 'advanceLogStart' | 'committed'>
  readonly onEvent: (event: BrokerEvent) => void
}

const descriptionBytesMax = 65_536

/** Whether a produced batch describes a snapshot. Chunks have no timestamp. */
export function describesSnapshot(records: Buffer): boolean {
  return records.length >= batch.batchHeaderSize && batch.maxTimestamp(records, 0) >= 0
}

export class Snapshots {
  readonly #options: SnapshotsOptions
  readonly #loop: BackgroundLoop
  /** One snapshot of a partition is published or trimmed at a time. */
  readonly #turns = new WeakMap<Partition, Semaphore>()

  constructor(options: SnapshotsOptions) {
    this.#options = options
    this.#loop = new BackgroundLoop(options.clock)
  }

  /** Lets log starts follow what happens without a publication: commits of groups, changed settings. */
  start(): void {
    this.#loop.start(() => this.#run())
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
  }

  /**
   * Checks a snapshot and appends its description, with which it exists. Resolves with the offset of the
   * description when that is committed and the log start has advanced, if it can.
   * @param records the produced batch with the description, which the log keeps
   * @throws Refused OFFSET_OUT_OF_RANGE above the high watermark, DUPLICATE_RESOURCE unless newer than the
   *   last, INVALID_RECORD for wrong chunks, POLICY_VIOLATION for another cleanup.policy, KAFKA_STORAGE_ERROR
   */
  async publish(partition: Partition, records: Buffer, options: AppendOptions): Promise<number> {
    try {
      return await this.#inTurn(partition, async () => {
        const offset = await this.#publish(partition, records, options)
        await this.#maybeTrim(partition)
        return offset
      })
    } catch (error) {
      throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
    }
  }

  async #publish(partition: Partition, records: Buffer, options: AppendOptions): Promise<number> {
    const { replica } = partition
    await replica.confirmLeadership()
    const { epoch } = replica
    const { uploadId, ...description } = readDescription(records)
    const newest = await newestSnapshot(partition)
    // The description is sent again, because the first answer was lost.
    if (newest?.uploadId === uploadId && newest.offset === description.offset) return newest.at
    if (newest !== null && description.offset <= newest.offset) {
      throw new Refused(
        'DUPLICATE_RESOURCE',
        `a snapshot at offset ${newest.offset} exists, and one at ${description.offset} is not newer`,
      )
    }
    const { topic } = this.#snapshotted(partition)
    const { highWatermark } = await this.#options.offsets.advanceLogStart(topic.id, partition.index, 0)
    if (description.offset > highWatermark) {
      throw new Refused(
        'OFFSET_OUT_OF_RANGE',
        `offset ${description.offset} is above the high watermark ${highWatermark} of ${topic.name}-${partition.index}`,
      )
    }
    await checkChunks(partition, uploadId, description, replica.log.end, this.#options.loopBudget)
    // Another leader may have published a snapshot since the first check.
    if (replica.epoch !== epoch) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    const appended = partition.append(records, options)
    await whenCommitted(replica, appended)
    return appended.baseOffset
  }

  async #run(): Promise<void> {
    await this.#loop.pause(this.#options.settings.get('log.retention.check.interval.ms'))
    for (const partition of this.#options.partitions.all()) {
      if (this.#loop.isStopped) return
      if (!isSnapshotsTopic(partition.topic.name) || !partition.isReady) continue
      await this.#inTurn(partition, () => this.#maybeTrim(partition))
      await this.#options.loopBudget.yieldIfSpent()
    }
  }

  async #inTurn<T>(partition: Partition, act: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(partition) ?? new Semaphore(1)
    this.#turns.set(partition, turn)
    await turn.acquire()
    try {
      return await act()
    } finally {
      turn.release()
    }
  }

  /** Trims what the snapshots make superfluous. A failure only delays it until the next time. */
  async #maybeTrim(partition: Partition): Promise<void> {
    try {
      await this.#trim(partition)
    } catch (error) {
      if (!(error instanceof Refused || error instanceof Faulted)) throw error
      // Another broker leads the partition of the snapshots now, or the policy has changed.
      if (error instanceof Refused && ['NOT_LEADER_OR_FOLLOWER', 'POLICY_VIOLATION'].includes(error.code))
        return
      this.#options.onEvent({
        level: 'warn',
        event: 'snapshot.trim.failed',
        message: `records that the snapshots in ${partition.name} cover still take up room: ${error.message}`,
        partition: partition.name,
      })
    }
  }

  async #trim(partition: Partition): Promise<void> {
    const { topic, settings } = this.#snapshotted(partition)
    const kept = (await storedSnapshots(partition)).slice(-settings.snapshotsKept)
    const [oldest] = kept
    if (oldest === undefined) return
    const start = Math.min(oldest.offset, await this.#pinned(topic, partition.index, settings))
    await this.#options.offsets.advanceLogStart(topic.id, partition.index, start)
    await partition.deleteRecords(Math.min(...kept.map(({ firstChunk }) => firstChunk)))
  }

  /** The smallest offset that a group of `lograft.snapshot.pin.groups` still needs; Infinity without one. */
  async #pinned(topic: Topic, index: number, { snapshotPinGroups }: TopicSettings): Promise<number> {
    let pinned = Number.POSITIVE_INFINITY
    for (const groupId of snapshotPinGroups) {
      const committed = await this.#options.offsets.committed(groupId, topic.name, index)
      pinned = Math.min(pinned, Math.max(0, committed))
      if (committed >= 0) continue
      this.#options.onEvent({
        level: 'warn',
        event: 'snapshot.pin.uncommitted',
        message:
          `no records of ${topic.name}-${index} are removed, because group ${groupId} of ` +
          'lograft.snapshot.pin.groups has committed no offset there',
        partition: `${topic.name}-${index}`,
        group: groupId,
      })
    }
    return pinned
  }

  /** The topic whose snapshots a partition holds. @throws Refused POLICY_VIOLATION if it keeps none now */
  #snapshotted(partition: Partition): { topic: Topic; settings: TopicSettings } {
    const name = topicOfSnapshots(partition.topic.name)
    const topic = this.#options.image.topics.byName(name)
    if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
    const settings = topicSettings(this.#options.settings, topic.configs)
    if (settings.cleanupPolicy !== 'snapshot') {
      throw new Refused('POLICY_VIOLATION', `cleanup.policy of topic '${name}' is ${settings.cleanupPolicy}`)
    }
    return { topic, settings }
  }
}

/** @throws Refused INVALID_RECORD, CORRUPT_MESSAGE */
function readDescription(records: Buffer): SnapshotDescription & { readonly uploadId: string } {
  if (batch.batchSize(records, 0) !== records.length || !batch.verifyCrc(records, 0)) {
    throw new Refused('CORRUPT_MESSAGE', 'the batch with the description of a snapshot fails its checksum')
  }
  const [record, ...others] = readRecords(records, 0, { maxExpandedBytes: descriptionBytesMax })
  const description = decodeDescription(record?.value ?? null)
  if (record === undefined || others.length > 0 || description === null) {
    throw new Refused(
      'INVALID_RECORD',
      'a batch with timestamps is the description of a snapshot, and this is none',
    )
  }
  if (record.timestamp !== description.offset) {
    throw new Refused(
      'INVALID_RECORD',
      'the timestamp of a description is the offset that the snapshot covers',
    )
  }
  return { ...description, uploadId: String(record.key) }
}
