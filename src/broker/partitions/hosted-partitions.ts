/**
 * The partitions that are open on this broker, and the faults of those that are offline. replicas/reconciler.ts opens
 * and closes them.
 */
import { type Faulted, isDiskFull } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import type { LogUsage } from '../storage/space-plan.ts'
import { logSettings, replicaSettings, sharedTopicSettings } from './component-settings.ts'
import type { Partition } from './partition.ts'
import { keyOf, PartitionTable } from './partition-table.ts'

export class HostedPartitions {
  readonly #settings: Settings
  readonly #space: Pick<DiskSpace, 'plan'>
  readonly #open = new PartitionTable<Partition>()
  readonly #faults = new PartitionTable<Faulted>()
  readonly #listeners: ((partition: Partition) => void)[] = []

  constructor(settings: Settings, space: Pick<DiskSpace, 'plan'>) {
    this.#space = space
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

  get logUsage(): LogUsage {
    const usage = { count: 0, bytes: 0, unwrittenBytes: 0, isStalled: false }
    for (const { replica } of this.all()) {
      usage.count++
      usage.bytes += replica.log.sizeBytes
      usage.unwrittenBytes += replica.log.unwrittenBytes
      usage.isStalled ||= isDiskFull(replica.log.writeStall)
    }
    for (const fault of this.#faults.values()) usage.isStalled ||= isDiskFull(fault)
    return usage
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

  configureAll(): void {
    for (const partition of this.all()) this.#configure(partition)
  }

  #configure(partition: Partition): void {
    const effective = sharedTopicSettings(this.#settings, partition.topic)
    partition.configure(effective)
    partition.replica.configure(replicaSettings(effective, this.#settings))
    partition.replica.maintenance.configure(
      logSettings(
        effective,
        this.#settings,
        keyOf(partition.topic.id, partition.index),
        this.#space.plan.segmentBytesMax,
      ),
    )
    for (const listener of this.#listeners) listener(partition)
  }
}
