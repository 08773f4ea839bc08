/**
 * The partitions that are open on this broker, and the faults of those that are offline. replicas/reconciler.ts opens
 * and closes them.
 */
import { type Faulted, OutOfResources } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { SegmentLimits } from '../storage/segment-limits.ts'
import { logSettings, replicaSettings, sharedTopicSettings } from './component-settings.ts'
import type { Partition } from './partition.ts'
import { keyOf, PartitionTable } from './partition-table.ts'

export class HostedPartitions {
  readonly #settings: Settings
  readonly #segmentLimits: SegmentLimits
  readonly #open = new PartitionTable<Partition>()
  readonly #faults = new PartitionTable<Faulted>()
  readonly #listeners: ((partition: Partition) => void)[] = []

  constructor(settings: Settings, segmentLimits: SegmentLimits) {
    this.#segmentLimits = segmentLimits
    this.#settings = settings
  }

  /**
   * Returns undefined unless the partition is open here. An open one may have failed since; it then refuses clients.
   */
  get(topicId: string, index: number): Partition | undefined {
    return this.#open.get(topicId, index)
  }

  all(): Iterable<Partition> {
    return this.#open.values()
  }

  /** The fault that has taken a partition offline, while it was opened or later. */
  fault(topicId: string, index: number): Faulted | undefined {
    return this.#faults.get(topicId, index)
  }

  /** The size of all records that were accepted and are not in a file yet. */
  get unwrittenBytes(): number {
    let bytes = 0
    for (const { replica } of this.all()) bytes += replica.log.unwrittenBytes
    return bytes
  }

  /** The number of open logs, and the total size of their segments. */
  get stored(): { logs: number; bytes: number } {
    const stored = { logs: 0, bytes: 0 }
    for (const { replica } of this.all()) {
      stored.logs++
      stored.bytes += replica.log.sizeBytes
    }
    return stored
  }

  /** Whether a log is waiting, or cannot be opened, because the file system has refused it space. */
  get isWriteRefused(): boolean {
    for (const { replica } of this.all()) if (replica.log.writeStall?.isDiskFull === true) return true
    for (const fault of this.#faults.values())
      if (fault instanceof OutOfResources && fault.isDiskFull) return true
    return false
  }

  /** Calls the listener with each partition that is added, and again whenever its settings may have changed. */
  onConfigured(listener: (partition: Partition) => void): void {
    this.#listeners.push(listener)
  }

  add(partition: Partition): void {
    // Apply the settings again, because they may have changed while the partition was being opened.
    this.#configure(partition)
    this.#open.set(partition.topic.id, partition.index, partition)
  }

  /** Closes the partition to clients, and wakes those that wait. Its replica stays open. */
  remove(partition: Partition): void {
    partition.close()
    this.#open.delete(partition.topic.id, partition.index)
  }

  setFault(topicId: string, index: number, fault: Faulted | null): void {
    if (fault === null) this.#faults.delete(topicId, index)
    else this.#faults.set(topicId, index, fault)
  }

  /** Applies the settings of the topic and of the broker, which may have changed. */
  configure(topic: Topic): void {
    for (const index of topic.placements.keys()) {
      const partition = this.get(topic.id, index)
      if (partition !== undefined) this.#configure(partition)
    }
  }

  #configure(partition: Partition): void {
    const effective = sharedTopicSettings(this.#settings, partition.topic)
    partition.configure(effective)
    partition.replica.configure(replicaSettings(effective, this.#settings))
    partition.replica.maintenance.configure(
      logSettings(effective, this.#settings, keyOf(partition.topic.id, partition.index), this.#segmentLimits),
    )
    for (const listener of this.#listeners) listener(partition)
  }
}
