/** Compares the directories in `partitions/` with the image at the start, and deletes those of released replicas. */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { incarnationOf, memberOf, memberOn } from '../../base/member.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { type ClusterState, historyOf } from '../../machines/cluster/state.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'
import { directoryOf, keyOf, parseDirectory, type ReplicaDirectory } from '../partitions/partition-table.ts'
import type { DataDirectory, Orphan } from '../storage/data-directory.ts'
import { recoverCommand, recoveryAdvice } from '../storage/kept-copies.ts'

export interface ReplicaDirectoriesOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'now'>
  readonly loopBudget: LoopBudget
  readonly image: Readonly<ClusterState>
  readonly dataDirectory: DataDirectory
  readonly scope: TaskScope
  /** See `LocalReplicas.eraseWal`. */
  readonly eraseWal: () => void
  readonly onEvent: (event: BrokerEvent) => void
}

const removalRetryMs = 1000

export class ReplicaDirectories {
  readonly #options: ReplicaDirectoriesOptions
  /** The directories for the next deletion. Those that arrive during one are batched, to share syncs. */
  #batch: { readonly names: string[]; readonly done: Promise<void> } | null = null
  #deleting: Promise<void> = Promise.resolve()
  /** The removal of the files in `deleted/`, which begins with those that an earlier process left. */
  #removal: Promise<void>

  constructor(options: ReplicaDirectoriesOptions) {
    this.#options = options
    this.#removal = this.#removeFiles()
  }

  /**
   * Moves unknown directories to `orphans/`, and brings the inventory in line with the image, which must be current.
   * Both read the image synchronously. `known` lists the remaining directories.
   */
  survey(): { readonly known: readonly ReplicaDirectory[]; readonly done: Promise<unknown> } {
    const known = this.#options.dataDirectory.replicaNames().flatMap((name) => this.#parseKnown(name) ?? [])
    for (const replica of known) this.#reportLeftover(replica)
    return { known, done: Promise.all([this.#moveOrphansAside(), this.#reconcileInventory()]) }
  }

  /** Resolves when the directory is gone from `partitions/`. Its files are removed in the background. */
  delete(name: string): Promise<void> {
    if (this.#batch === null) {
      const names: string[] = []
      this.#deleting = this.#deleting.then(() => this.#deleteAll(names))
      this.#batch = { names, done: this.#deleting }
    }
    this.#batch.names.push(name)
    return this.#batch.done
  }

  async idle(): Promise<void> {
    await this.#deleting
    await this.#removal
  }

  /** The directories that `survey` would move to `orphans/`. */
  orphans(): string[] {
    return this.#options.dataDirectory.replicaNames().filter((name) => !this.#isKnown(name))
  }

  #isKnown(name: string): boolean {
    return name === clusterLogName || this.#parseKnown(name) !== null
  }

  /** Returns null unless the image shows that this replica is placed here, or once may have been. */
  #parseKnown(name: string): ReplicaDirectory | null {
    const { nodeId, image } = this.#options
    const replica = parseDirectory(name)
    if (replica === null) return null
    const { topicId, index, incarnation } = replica
    const topic = image.topics.byId(topicId)
    if (topic === undefined) return image.deletedTopics.has(topicId) ? replica : null
    const mayHaveBeenHere = topic.histories.has(index) || topic.placements[index]?.includes(nodeId) === true
    return mayHaveBeenHere && incarnation <= historyOf(topic, index).revision ? replica : null
  }

  #reportLeftover({ topicId, index, incarnation }: ReplicaDirectory): void {
    const { nodeId, image, dataDirectory, onEvent } = this.#options
    const topic = image.topics.byId(topicId)
    if (topic === undefined || historyOf(topic, index).members.includes(memberOf(nodeId, incarnation))) return
    if (!dataDirectory.hasPartition(directoryOf(keyOf(topicId, index), incarnation))) return
    const partition = `${topic.name}-${index}`
    const message = `the files that ${partition} had here are removed once it has a leader, because a reassignment has released that replica`
    onEvent({ level: 'info', event: 'partition.leftover.removed', message, partition })
  }

  async #moveOrphansAside(): Promise<void> {
    const { dataDirectory, clock } = this.#options
    const moved = new Set(await dataDirectory.moveOrphansAside((name) => this.#isKnown(name), clock.now()))
    for (const orphan of dataDirectory.orphans()) if (moved.has(orphan.path)) this.#reportOrphan(orphan)
  }

  #reportOrphan({ name, path }: Orphan): void {
    const { image, onEvent } = this.#options
    const replica = parseDirectory(name)
    const topic = replica && image.topics.byId(replica.topicId)
    const partition = replica && topic ? `${topic.name}-${replica.index}` : null
    const advice =
      partition === null
        ? `\`${recoverCommand(path)} --topic TOPIC\` appends its records to a topic, and \`lograft log discard\` deletes it`
        : `after a restore it may hold acknowledged records that ${partition} lacks. Leave it in place while that ` +
          `partition has no leader. Afterwards, ${recoveryAdvice(path)}`
    onEvent({
      level: 'warn',
      event: 'folder.orphan',
      message: `a partition directory belongs to no replica that the cluster knows, and was moved aside to ${path}; ${advice}`,
      path,
      ...(partition !== null && { partition }),
    })
  }

  /** @throws Faulted */
  async #reconcileInventory(): Promise<void> {
    const { nodeId, image, dataDirectory, onEvent } = this.#options
    const { standings } = dataDirectory
    const placed = new Map([[clusterLogName, false]])
    for (const topic of image.topics.all()) {
      for (const index of topic.placements.keys()) {
        const { members } = historyOf(topic, index)
        const member = memberOn(members, nodeId)
        if (member === undefined) continue
        placed.set(directoryOf(keyOf(topic.id, index), incarnationOf(member)), members.length > 1)
      }
    }
    const wasLost = !standings.isComplete
    await standings.reconcile(placed, wasLost)
    if (!wasLost) return
    onEvent({
      level: 'warn',
      event: 'inventory.rebuilt',
      message:
        `${standings.inventoryPath} was missing or empty and has been rebuilt from the partition directories; a replica that ` +
        'has no files here is treated as lost. Find out what removed the file',
      path: standings.inventoryPath,
    })
  }

  async #deleteAll(names: readonly string[]): Promise<void> {
    const { dataDirectory, loopBudget } = this.#options
    this.#batch = null
    await this.#despiteShortage(() => dataDirectory.delete(names, loopBudget))
    this.#removal = this.#removal.then(() => this.#removeFiles())
  }

  /** Removes the files in `deleted/`. If the broker stops first, the next start removes the rest. */
  #removeFiles(): Promise<void> {
    const { dataDirectory, scope, eraseWal } = this.#options
    return this.#despiteShortage(async () => {
      for (const name of dataDirectory.deleted) {
        if (scope.isCancelled) return
        eraseWal()
        await dataDirectory.removeDeleted(name)
      }
    })
  }

  /** Runs `remove`, retrying while resources are short, because these files may be what fills the disk. */
  async #despiteShortage(remove: () => Promise<void>): Promise<void> {
    const { scope, onEvent } = this.#options
    try {
      await scope.retryOnError(removalRetryMs, remove, (error) => error instanceof OutOfResources)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      // `OutOfResources` gets here only when the broker is stopping, so it needs no report.
      if (error instanceof OutOfResources) return
      const message = `files of deleted partitions use disk space until the next start removes them: ${error.message}`
      onEvent({ level: 'error', event: 'folder.remove.failed', message })
    }
  }
}
