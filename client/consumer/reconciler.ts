/**
 * Brings the partitions that a consumer reads in line with the assignment from its coordinator: it first revokes what
 * has to go, which includes a commit, and then starts what is new. All other partitions are read without interruption.
 * @source KIP-848
 */
import { exponentialBackoff } from '../base/backoff.ts'
import { toTopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { MemberListener } from './member.ts'
import type { MemberSession, PartitionId } from './member-session.ts'
import { type NamedPartition, nameTopics, partitionKey } from './topic-names.ts'

export class Reconciler {
  /** Incremented whenever `owned` may have changed. */
  version = 0
  readonly #cluster: Cluster
  readonly #topics: readonly string[]
  readonly #session: MemberSession
  readonly #listener: MemberListener
  /** The coordinator's last assignment, by key; null outside the group. */
  #target: ReadonlyMap<string, PartitionId> | null = null
  #applied: ReadonlyMap<string, PartitionId> | null = null
  /** The partitions that the consumer reads or is still revoking. */
  #held: readonly NamedPartition[] = []
  #running: Promise<void> | null = null

  constructor(cluster: Cluster, topics: readonly string[], session: MemberSession, listener: MemberListener) {
    this.#cluster = cluster
    this.#topics = topics
    this.#session = session
    this.#listener = listener
  }

  get isReconciled(): boolean {
    return this.#target !== null && this.#target === this.#applied
  }

  /**
   * What heartbeats report. It includes partitions that are about to be started, because the coordinator gives a
   * partition that is not reported to its next owner at once.
   */
  get owned(): PartitionId[] {
    const revoking = this.#held.filter((partition) => this.#target?.has(partitionKey(partition)) !== true)
    return [...(this.#target?.values() ?? []), ...revoking]
  }

  assign(partitions: readonly PartitionId[]): void {
    const target = new Map(partitions.map((partition) => [partitionKey(partition), partition]))
    if (this.#target?.size === target.size && [...target.keys()].every((key) => this.#target?.has(key)))
      return
    this.#target = target
    this.version++
    this.#session.wake()
    this.#running ??= this.#reconcile()
  }

  /** Gives up all partitions without a commit, because the membership has ended. */
  async loseAll(): Promise<void> {
    this.#target = null
    this.#listener.partitionsLost()
    await this.#running
    const lost = this.#held
    this.#held = []
    await this.#listener.partitionsRevoked(lost, true)
  }

  async #reconcile(): Promise<void> {
    const { scope, settings } = this.#cluster
    let failures = 0
    do {
      const target = this.#target ?? new Map()
      await this.#apply(target)
      if (this.#target !== target || this.isReconciled) continue
      await scope.sleep(exponentialBackoff(failures++, settings, settings.transport.random)).catch(() => {})
    } while (this.#isActive() && !this.isReconciled)
    this.#running = null
  }

  #isActive(): boolean {
    return this.#target !== null && !this.#session.isClosed && !this.#cluster.scope.isCancelled
  }

  async #apply(target: ReadonlyMap<string, PartitionId>): Promise<void> {
    const isCurrent = (): boolean => this.#target === target && this.#isActive()
    // This comes first, so that the offsets of a deleted topic are not committed for a new one of the same name.
    const named = await nameTopics(this.#cluster, [...target.values()], this.#topics)
    if (!isCurrent()) return
    const kept = this.#held.filter((partition) => target.has(partitionKey(partition)))
    const revoked = this.#held.filter((partition) => !target.has(partitionKey(partition)))
    if (revoked.length > 0) {
      await this.#listener.partitionsRevoked(revoked, false)
      this.#held = kept
      this.version++
      this.#session.wake()
      if (!isCurrent()) return
    }
    const keptKeys = new Set(kept.map(partitionKey))
    this.#held = [...kept, ...named.filter((partition) => !keptKeys.has(partitionKey(partition)))]
    await this.#listener.partitionsAssigned(this.#held.map(toTopicPartition))
    if (this.#held.length < target.size) return
    this.#applied = target
    this.#listener.reconciled()
  }
}
