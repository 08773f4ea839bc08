/**
 * The part of log truncations that changes files. It happens in the order in which it has to become durable:
 *
 * 1. The barrier is lowered. Otherwise recovery after a power loss would report the missing bytes as damage.
 * 2. The files are truncated.
 * 3. If a mark other than an epoch start was removed, the truncated files are synced before the journal
 *    records the truncation. Otherwise a power loss could bring back the batches after the mark without it,
 *    one position lower. After a removed epoch start, such batches are recognized by their epoch.
 *
 * Nothing else is written until all of this is done, and the batches that stay are flushed first.
 */
import type { Durability } from './durability.ts'
import type { DiskQueue } from './files/disk-queue.ts'
import type { WriteBehind } from './write-behind.ts'

const nothing = (): void => {}

export class FileTruncations {
  readonly #diskQueue: DiskQueue
  readonly #durability: Durability
  readonly #writeBehind: WriteBehind
  readonly #pending: (() => void)[] = []
  #removesNonEpochMark = false

  constructor(diskQueue: DiskQueue, durability: Durability, writeBehind: WriteBehind) {
    this.#diskQueue = diskQueue
    this.#durability = durability
    this.#writeBehind = writeBehind
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0
  }

  /** Queues a truncation. `truncateFiles` runs once the barrier is low enough. */
  add(truncateFiles: () => void, removesNonEpochMark: boolean): void {
    this.#pending.push(truncateFiles)
    this.#removesNonEpochMark ||= removesNonEpochMark
  }

  /** Carries out all pending truncations. Call it from an action in the disk queue. @throws Faulted */
  async apply(): Promise<void> {
    while (!this.isEmpty) {
      await this.#writeBehind.flushed()
      const count = this.#pending.length
      await this.#diskQueue.guard(() => this.#durability.lowerBarrier())
      if (this.#pending.length !== count) continue // another truncation came and needs a lower barrier
      this.#diskQueue.guardSync(() => {
        // A placeholder keeps `isEmpty` false, so that nothing is written before the sync below.
        for (const truncateFiles of this.#pending.slice(0, count)) truncateFiles()
        this.#pending.splice(0, count, nothing)
      })
      if (this.#removesNonEpochMark) {
        this.#removesNonEpochMark = false
        await this.#diskQueue.guard(() => this.#durability.syncTruncations())
      }
      this.#pending.shift()
    }
  }
}
