/**
 * The file `released` names, for each partition, the last replica that this broker has deleted. Incarnations only
 * rise, so only restored metadata can place that one or an earlier one here again. It must not start empty and vote.
 */
import { directoryOf, keyOf, parseDirectory, type ReplicaDirectory } from '../partitions/partition-table.ts'
import { unlessOutOfResources } from '../storage/inventory.ts'
import type { LineSet } from '../storage/line-set.ts'

export class ReleasedReplicas {
  readonly #lines: LineSet
  /** By partition key. */
  readonly #last = new Map<string, ReplicaDirectory>()

  constructor(lines: LineSet) {
    this.#lines = lines
    const replicas = this.#lines.values().flatMap((line) => parseDirectory(line) ?? [])
    for (const replica of replicas.sort((a, b) => a.incarnation - b.incarnation)) this.#set(replica)
  }

  has({ topicId, index, incarnation }: ReplicaDirectory): boolean {
    return incarnation <= (this.#last.get(keyOf(topicId, index))?.incarnation ?? -1)
  }

  /** Durable when it resolves, unless the disk is full: deleting the replica may be what frees it. @throws Faulted */
  async add(replica: ReplicaDirectory): Promise<void> {
    if (!this.has(replica)) this.#set(replica)
    await unlessOutOfResources(() => this.#lines.flush())
  }

  /** Forgets the topics that no longer exist. The next `add` writes that. */
  prune(exists: (topicId: string) => boolean): void {
    for (const [key, { topicId }] of this.#last) if (!exists(topicId)) this.#delete(key)
  }

  #set(replica: ReplicaDirectory): void {
    const key = keyOf(replica.topicId, replica.index)
    this.#lines.add(directoryOf(key, replica.incarnation))
    this.#delete(key)
    this.#last.set(key, replica)
  }

  #delete(key: string): void {
    const last = this.#last.get(key)
    if (last !== undefined) this.#lines.delete(directoryOf(key, last.incarnation))
    this.#last.delete(key)
  }
}
