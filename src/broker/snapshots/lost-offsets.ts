/**
 * Keeps new records above the snapshots of their partition. After disks were restored from different moments, a snapshot
 * may contain records that the log has lost. New records at those offsets would be deleted as if it contained them, so
 * the log skips ahead, as it does in a recovery.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { recoveryGapOffsets, snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { skipOffsets } from '../../replica/restore-manifest.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { Partition } from '../partitions/partition.ts'
import { newestOffsetOf } from './series.ts'

export interface LostOffsetsOptions {
  readonly clock: Clock
  readonly image: Readonly<ClusterState>
  readonly calls: Pick<PeerCalls, 'callLeader'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** Producers wait at most this long for snapshots that have no leader. The next trim then makes the comparison. */
const waitMsMax = 10_000
const callTimeoutMs = 1000
const retryMs = 100

export class LostOffsets {
  readonly #options: LostOffsetsOptions
  readonly #scope: TaskScope
  /** A disk is restored while its broker is stopped, so each partition is compared once after it was opened. */
  readonly #comparisons = new WeakMap<Partition, Promise<void> | 'done'>()

  constructor(options: LostOffsetsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  /** Whether the leader has to await `compare` before it appends a batch. */
  mustCompare(partition: Partition): boolean {
    if (this.#comparisons.get(partition) === 'done') return false
    if (this.#separateCompanionOf(partition) !== null) return true
    this.#comparisons.set(partition, 'done')
    return false
  }

  /** Compares the end of the log with the newest snapshot. */
  async compare(partition: Partition): Promise<void> {
    const comparison =
      this.#comparisons.get(partition) ??
      this.#compare(partition).then(() => void this.#comparisons.set(partition, 'done'))
    this.#comparisons.set(partition, comparison)
    await comparison
  }

  /** Moves the end of the log above a snapshot that lies beyond it. Confirm the leadership first. @throws Refused */
  maybeSkip({ replica, name, isBeingRestored }: Partition, snapshotOffset: number): void {
    const { end } = replica.log
    if (snapshotOffset <= end || isBeingRestored) return
    skipOffsets(replica, snapshotOffset + recoveryGapOffsets)
    const message =
      `${name} ended at offset ${end}, but has a snapshot at offset ${snapshotOffset}, so it has lost records, as after a restore of ` +
      `older disks. It continues at offset ${replica.log.end}. If records were written since the restore, produce them again: the snapshot lacks them`
    this.#options.onEvent({ level: 'warn', event: 'snapshot.offsets.skipped', message, partition: name })
  }

  /** Ends the pending comparisons. Close the partitions first, so that none appends without its comparison. */
  close(): void {
    this.#scope.cancel()
  }

  async #compare(partition: Partition): Promise<void> {
    const { clock } = this.#options
    const id = this.#separateCompanionOf(partition)
    const endMs = clock.monotonic() + waitMsMax
    while (id !== null && !partition.isClosed && clock.monotonic() < endMs) {
      try {
        const { series } = await this.#options.calls.callLeader(id, peerCalls.savedSeries, id, callTimeoutMs)
        await partition.replica.confirmLeadership()
        return this.maybeSkip(partition, newestOffsetOf(series))
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        await this.#scope.sleep(retryMs)
      }
    }
  }

  /** The partition that holds the snapshots; null if it is on the same brokers, whose disks restore both alike. */
  #separateCompanionOf({ topic, index }: Partition): PartitionId | null {
    const companion = this.#options.image.topics.byName(snapshotsTopicOf(topic.name))
    const [own, other] = [topic, companion].map((one) =>
      one?.placements[index]?.toSorted((a, b) => a - b).join(),
    )
    return companion === undefined || own === other ? null : { topicId: companion.id, index }
  }
}
