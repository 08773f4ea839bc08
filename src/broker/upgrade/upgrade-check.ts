/**
 * Releases without coordinated compaction remove tombstones and markers whether or not every replica has them. A
 * replica that lacked offsets when such a release compacted them may serve deleted keys and aborted records, so it
 * counts as damaged and is restored from the others. This is checked once after each start.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'

export interface UpgradeCheckOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly partitions: Pick<HostedPartitions, 'all' | 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

const retryMs = 250
/** Bounds the size of a call, and the files that it reads in one turn of the event loop. */
const partitionsPerCall = 256

export class UpgradeCheck {
  readonly #options: UpgradeCheckOptions
  readonly #scope: TaskScope
  /** For each broker, the partitions about which it still has to be asked. */
  readonly #pending = new Map<number, Partition[]>()

  constructor(options: UpgradeCheckOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(peerCalls.uncoordinatedOffsets, ({ partitions }) => ({
      offsets: partitions.map(({ topicId, index }) => offsetOf(options.partitions.get(topicId, index))),
    }))
  }

  /** To be called when all partitions that are placed here are open. */
  start(): void {
    const { nodeId, partitions } = this.#options
    for (const partition of partitions.all()) {
      const { topic, index, settings, endOffsetAtOpen } = partition
      if (!settings.isCompacted || endOffsetAtOpen === 0) continue
      // Skip a replica that is being added: it is expected to be behind.
      const replicas = topic.reassignments.get(index)?.from ?? topic.placements[index] ?? []
      for (const id of replicas.includes(nodeId) ? replicas : []) {
        if (id === nodeId) continue
        const asked = this.#pending.get(id) ?? []
        this.#pending.set(id, asked)
        asked.push(partition)
      }
    }
    this.#scope.spawn(() => this.#scope.retry(retryMs, () => this.#checkPending()))
  }

  async stop(): Promise<void> {
    await this.#scope.close()
  }

  /** Returns whether every broker has responded for all of its partitions. */
  async #checkPending(): Promise<boolean> {
    await Promise.all([...this.#pending].map(([id, partitions]) => this.#checkWith(id, partitions)))
    return this.#pending.size === 0
  }

  async #checkWith(id: number, partitions: readonly Partition[]): Promise<void> {
    const left = partitions.filter(
      ({ isClosed, topic, index }) => !isClosed && topic.placements[index]?.includes(id),
    )
    const unsettled: Partition[] = []
    try {
      while (left.length > 0) {
        const asked = left.slice(0, partitionsPerCall)
        const request = { partitions: asked.map(({ topic, index }) => ({ topicId: topic.id, index })) }
        const { offsets } = await this.#options.calls.call(id, peerCalls.uncoordinatedOffsets, request)
        left.splice(0, asked.length)
        unsettled.push(...asked.filter((partition, at) => !settle(partition, id, offsets[at] ?? -1)))
      }
    } catch (error) {
      if (!(error instanceof Refused)) throw error
    }
    unsettled.push(...left)
    if (unsettled.length > 0) this.#pending.set(id, unsettled)
    else this.#pending.delete(id)
  }
}

/** Marks the replica damaged if broker `id` compacted, uncoordinated, past its end. Returns false to ask again. */
function settle(partition: Partition, id: number, offset: number): boolean {
  const { topic, index, endOffsetAtOpen, start } = partition
  if (offset < 0) return false
  if (offset <= endOffsetAtOpen || start >= endOffsetAtOpen) return true
  // Postpone the repair, because a reassignment may need this replica to finish.
  if (topic.reassignments.has(index)) return false
  const cause =
    `this replica ended at offset ${endOffsetAtOpen}, and an older release on broker ${id} has compacted the log ` +
    `up to ${offset}, so it may have missed tombstones and transaction markers`
  partition.damaged(new Faulted('bytes', cause), 'replica')
  return true
}

/** Returns how far an older release has compacted the log; -1 if the replica is not open or cannot be read now. */
function offsetOf(partition: Partition | undefined): number {
  try {
    return partition?.replica.log.uncoordinatedOffset ?? -1
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
    return -1
  }
}
