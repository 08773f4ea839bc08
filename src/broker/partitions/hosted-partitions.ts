/**
 * The partitions of this broker: opens a replica for each partition that the cluster's image places here, and
 * closes and removes those that it places elsewhere. A partition that cannot be served is offline, and does
 * not affect the others.
 */
import { assert } from '../../base/assert.ts'
import { Faulted, OutOfResources, UpgradeRequired } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { groupBy } from '../../base/group-by.ts'
import type { Settings } from '../../config/settings.ts'
import { type TopicSettings, topicSettings } from '../../config/topic-settings.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { Pauses, Semaphore } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import { type ClusterState, type Topic, votersAtOpen } from '../../machines/cluster/state.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import type { Replica } from '../../replica/replica.ts'
import type { DataFolder } from '../storage/data-folder.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { hasMachine } from './internal-topics.ts'
import type { LocalReplicas } from './local-replicas.ts'
import { Partition } from './partition.ts'
import { keyOf, PartitionTable } from './partition-table.ts'
import type { RegisteredSchemas } from './schema-validation.ts'
import type { Traffic } from './traffic.ts'

export interface HostedPartitionsOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly folder: DataFolder
  readonly replicas: LocalReplicas
  readonly space: Pick<DiskSpace, 'refusal'>
  readonly schemas?: RegisteredSchemas
  readonly traffic?: Traffic
  readonly onEvent: (event: BrokerEvent) => void
}

export interface PartitionListener {
  /** The replica of a partition has changed; see `Replica.onChange`. */
  partitionChanged(partition: Partition): void
  /** The log of a partition is damaged. Returns whether the replica is being repaired. */
  partitionDamaged(topic: Topic, index: number, fault: Faulted): boolean
  /** The replica could not be opened or has failed, and is not being repaired. */
  partitionOffline(topic: Topic, index: number): void
}

interface Hosted {
  readonly topic: Topic
  readonly index: number
  /** Resolves when the partition is open, with null when it is offline. */
  opening: Promise<Partition | null>
  /** null while it is opened, when it is offline, and from the moment when it is closed. */
  partition: Partition | null
  /** The reason for which it is offline. */
  fault: Faulted | null
  /** See `ReplicaOptions`. */
  readonly onlyVoterEpoch?: number | undefined
}

/**
 * Partitions that are opened or closed at the same time. Each takes a few file operations and one or two
 * syncs, and more at once are no faster.
 */
const inFlightMax = 16
const removalRetryMs = 1000

export class HostedPartitions {
  readonly #options: HostedPartitionsOptions
  readonly #hosted = new PartitionTable<Hosted>()
  readonly #openings = new Semaphore(inFlightMax)
  readonly #pauses: Pauses
  #listener: PartitionListener | null = null
  #isClosed = false
  /** The removal of files of deleted partitions, which begins with those that an earlier process left. */
  #removal: Promise<void>

  constructor(options: HostedPartitionsOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
    this.#removal = this.#removeFiles()
  }

  /** To be called before the first partition is opened. */
  listen(listener: PartitionListener): void {
    this.#listener = listener
  }

  /**
   * undefined while the partition is not open here. One whose disk has failed since is returned, and refuses
   * clients.
   */
  get(topicId: string, index: number): Partition | undefined {
    return this.#hosted.get(topicId, index)?.partition ?? undefined
  }

  *all(): Iterable<Partition> {
    for (const { partition } of this.#hosted.values()) if (partition !== null) yield partition
  }

  /** The fault for which a partition is offline, whether it could not be opened or failed later. */
  fault(topicId: string, index: number): Faulted | undefined {
    return this.#hosted.get(topicId, index)?.fault ?? undefined
  }

  /** The partitions that are offline because the disk was full, or because there was no descriptor, by topic. */
  get waitingForRoom(): ReadonlyMap<Topic, readonly number[]> {
    const waiting = [...this.#hosted.values()].filter(({ fault }) => fault instanceof OutOfResources)
    const byTopic = [...groupBy(waiting, ({ topic }) => topic)]
    return new Map(byTopic.map(([topic, hosted]) => [topic, hosted.map(({ index }) => index)]))
  }

  /** The size of all records that were accepted and are not in a file yet. */
  get unwrittenBytes(): number {
    let bytes = 0
    for (const { replica } of this.all()) bytes += replica.log.unwrittenBytes
    return bytes
  }

  /**
   * Opens every partition of a topic that is placed here, and removes those that are not any more; resolves
   * with the open ones. May be called when nothing has changed. A partition that cannot be opened is reported
   * and stays offline.
   */
  async open(topic: Topic): Promise<Partition[]> {
    const indexes = [...topic.placements.keys()]
    const placed = indexes.filter((index) => topic.placements[index]?.includes(this.#options.nodeId))
    const gone = indexes.filter(
      (index) => !placed.includes(index) && this.#hosted.get(topic.id, index) !== undefined,
    )
    if (gone.length > 0) await this.#remove(topic, gone)
    const opened = await Promise.all(placed.map((index) => this.#openOnce(topic, index)))
    return opened.flatMap((partition) => partition ?? [])
  }

  #openOnce(topic: Topic, index: number, onlyVoterEpoch?: number): Promise<Partition | null> {
    const found = this.#hosted.get(topic.id, index)
    if (found !== undefined) return found.opening
    const hosted: Hosted = {
      topic,
      index,
      opening: Promise.resolve(null),
      partition: null,
      fault: null,
      onlyVoterEpoch,
    }
    this.#hosted.set(topic.id, index, hosted)
    hosted.opening = this.#open(hosted).catch((error: unknown) => {
      this.#failed(hosted, error)
      return null
    })
    return hosted.opening
  }

  /** @throws Faulted */
  async #open(hosted: Hosted): Promise<Partition | null> {
    await this.#openings.acquire()
    try {
      await this.#options.loopBudget.yieldIfSpent()
      if (this.#isClosed) return null
      const { settings, space, schemas, replicas, onEvent } = this.#options
      const { topic, index } = hosted
      const effective = topicSettings(settings, topic.configs)
      const replica = await this.#openReplica(hosted, effective)
      const onDamaged = (fault: Faulted) => {
        if (this.#listener?.partitionDamaged(topic, index, fault) === true) hosted.fault = fault
      }
      const meter = this.#options.traffic?.open(topic.id)
      const options = { topic, index, replica, settings: effective, space, meter, onEvent, onDamaged }
      const partition = new Partition(schemas === undefined ? options : { ...options, schemas })
      try {
        // With other voters, the leader may need an election and brokers that are not up yet.
        if (replica.isSingleVoter) await replica.whenReady()
      } catch (error) {
        partition.close()
        await replicas.close(partition.name, replica)
        throw replica.fault ?? error
      }
      // `configure` has missed this partition if the topic's settings changed while it was opened.
      this.#configure(partition)
      hosted.partition = partition
      replica.onChange(() => {
        if (replica.fault !== null) this.#failed(hosted, replica.fault)
        this.#listener?.partitionChanged(partition)
      })
      this.#listener?.partitionChanged(partition)
      return partition
    } finally {
      this.#openings.release()
    }
  }

  async #openReplica({ topic, index, onlyVoterEpoch }: Hosted, settings: TopicSettings): Promise<Replica> {
    const { nodeId, image, replicas } = this.#options
    assert(topic.placements[index] !== undefined, 'a partition that is opened has a placement')
    const voters = votersAtOpen(topic, index, nodeId)
    const disks = voters.map((id): [number, string] => [id, image.brokers.get(id)?.diskId ?? ''])
    return await replicas.open({
      name: keyOf(topic.id, index),
      voters,
      disks: new Map(disks.filter(([, disk]) => disk !== '')),
      isOnlyReplica: topic.placements[index].length === 1,
      wasReassigned: !haveSameMembers(voters, topic.placements[index]),
      asksForCopyTarget: isEnabled(image, 'copyTargets'),
      settings,
      hasMachine: hasMachine(topic.name),
      onlyVoterEpoch,
    })
  }

  /**
   * Takes a partition offline and reports it, once, unless it is being repaired. @throws `error` unless it is
   * Faulted
   */
  #failed(hosted: Hosted, error: unknown): void {
    if (!(error instanceof Faulted)) throw error
    if (hosted.fault !== null) return
    hosted.fault = error
    const { topic, index } = hosted
    const isDamaged = error.door === 'bytes'
    if (isDamaged && this.#listener?.partitionDamaged(topic, index, error) === true) return
    this.#listener?.partitionOffline(topic, index)
    const partition = `${topic.name}-${index}`
    const name = keyOf(topic.id, index)
    const folder = this.#options.folder.partitionFolder(name)
    const alternative = isDamaged ? `. ${this.#options.folder.acceptedLosses.advice(name)}` : ''
    this.#options.onEvent({
      level: 'error',
      event: 'partition.offline',
      message: `${partition} is offline${remedyFor(error, folder)}: ${error.description}${alternative}`,
      partition,
      folder,
    })
  }

  /** Applies the settings of the topic and of the broker, which may have changed. */
  configure(topic: Topic): void {
    for (const index of topic.placements.keys()) {
      const partition = this.get(topic.id, index)
      if (partition !== undefined) this.#configure(partition)
    }
  }

  #configure(partition: Partition): void {
    const { settings, replicas } = this.#options
    const effective = topicSettings(settings, partition.topic.configs)
    partition.configure(effective)
    replicas.configure(partition.replica, effective)
  }

  /** Closes a partition, which stays offline until `reset`. */
  async takeOffline(topic: Topic, index: number): Promise<void> {
    const hosted = this.#hosted.get(topic.id, index)
    if (hosted === undefined) return
    await this.#closeAll([hosted])
    hosted.opening = Promise.resolve(null)
  }

  /** Closes a partition that is offline and forgets its fault, so that the next `open` tries again. */
  async reset(topic: Topic, index: number): Promise<void> {
    await this.takeOffline(topic, index)
    this.#hosted.delete(topic.id, index)
  }

  async reopenAsOnlyVoter({ topic, index, replica }: Partition): Promise<void> {
    await this.reset(topic, index)
    await this.#openOnce(topic, index, replica.epoch + 1)
  }

  /**
   * Closes partitions, by default all of a topic. Their files are removed in the background, which may take long.
   */
  async remove(topic: Topic, indexes = [...topic.placements.keys()]): Promise<void> {
    await this.#remove(topic, indexes)
  }

  async #remove(topic: Topic, indexes: readonly number[]): Promise<void> {
    await this.#closeAll(
      indexes.flatMap((index) => this.#hosted.get(topic.id, index) ?? []),
      'discard',
    )
    for (const index of indexes) this.#hosted.delete(topic.id, index)
    if (this.#options.image.topics.byId(topic.id) === undefined) this.#options.traffic?.topicDeleted(topic.id)
    try {
      await this.#options.folder.delete(indexes.map((index) => keyOf(topic.id, index)))
    } catch (error) {
      this.#removalFailed(error)
    }
    this.#removal = this.#removal.then(() => this.#removeFiles())
  }

  /** The next start removes what is left when the broker stops. */
  async #removeFiles(): Promise<void> {
    const { folder } = this.#options
    while (!this.#isClosed) {
      try {
        for (const name of folder.deleted) {
          if (this.#isClosed) return
          await folder.removeDeleted(name)
        }
        return
      } catch (error) {
        if (!(error instanceof OutOfResources)) {
          this.#removalFailed(error)
          return
        }
      }
      // No descriptor is left. The files may be all that fills the disk.
      await this.#pauses.wait(removalRetryMs)
    }
  }

  /** @throws `error` unless it is Faulted */
  #removalFailed(error: unknown): void {
    if (!(error instanceof Faulted)) throw error
    this.#options.onEvent({
      level: 'error',
      event: 'folder.remove.failed',
      message: `files of deleted partitions use disk space until the next start removes them: ${error.message}`,
    })
  }

  /** Flushes and closes all partitions, and opens none from now on. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#pauses.close()
    await this.#closeAll([...this.#hosted.values()])
    await this.#removal
  }

  async #closeAll(hosted: readonly Hosted[], how: 'close' | 'discard' = 'close'): Promise<void> {
    // All of them refuse clients at once, and answer those that wait, before the first is flushed.
    for (const one of hosted) stopServing(one)
    const left = hosted.values()
    const closeNext = async (): Promise<void> => {
      for (const one of left) {
        await this.#options.loopBudget.yieldIfSpent()
        const partition = await one.opening
        // The partition may have been opened during these two awaits.
        stopServing(one)
        partition?.close()
        if (partition !== null) await this.#options.replicas.close(partition.name, partition.replica, how)
      }
    }
    await Promise.all(Array.from({ length: inFlightMax }, closeNext))
  }
}

function stopServing(hosted: Hosted): void {
  hosted.partition?.close()
  hosted.partition = null
}

function remedyFor(fault: Faulted, folder: string): string {
  if (fault instanceof OutOfResources) return ', and is reopened automatically when there is disk space'
  if (fault instanceof UpgradeRequired) return '; its data is intact'
  return ` until its disk or its directory ${folder} is repaired and the broker restarted`
}
