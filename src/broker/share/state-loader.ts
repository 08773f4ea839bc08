/**
 * Takes ownership of a share partition's stored state. The leader learns the current state epoch, has a majority
 * confirm that it still leads, and then replaces exactly that epoch. So a deposed leader can never take the state back
 * from its successor, and every write of an earlier owner is either in the loaded state or fenced.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { ShareConfig } from '../../config/group-settings.ts'
import { Pauses } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { OpenedShareState } from '../../machines/share-state/commands.ts'
import { noLeaderEpoch, noStateEpoch } from '../../machines/share-state/state.ts'
import type { IsolationLevel, Partition } from '../partitions/partition.ts'
import { backoffMs, type StateStore } from './state-store.ts'

export interface LoadedPartition {
  readonly groupId: string
  readonly partition: Partition
  readonly config: ShareConfig
}

type ReadableEnds = Readonly<Record<IsolationLevel, number>>

/** No state has this epoch, so a call that replaces it only learns the current one. */
const unknownEpoch = -1

export class StateLoader {
  /** Why the last attempt has failed, if waiting is unlikely to help. */
  failure: Refused | null = null
  readonly #clock: Clock
  readonly #store: Pick<StateStore, 'open' | 'catchUp'>
  readonly #pauses: Pauses
  /** Taken at the first attempt, so that `latest` skips no record that arrives while the state is loaded. */
  #firstEnds: ReadableEnds | null = null
  #isClosed = false

  constructor(clock: Clock, store: Pick<StateStore, 'open' | 'catchUp'>) {
    this.#clock = clock
    this.#store = store
    this.#pauses = new Pauses(clock)
  }

  /** Retries until it owns the state. Resolves with null when the loader is closed first. */
  async load(target: LoadedPartition): Promise<OpenedShareState | null> {
    for (let failures = 0; !this.#isClosed; failures++) {
      const opened = target.partition.isReady ? await this.#attempt(target) : null
      if (opened?.isOwned === true) return this.#isClosed ? null : opened
      await this.#pauses.wait(backoffMs(failures))
    }
    return null
  }

  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  async #attempt(target: LoadedPartition): Promise<OpenedShareState | null> {
    const { groupId, partition } = target
    const { topic, index, replica } = partition
    this.#firstEnds ??= {
      read_uncommitted: partition.highWatermark,
      read_committed: partition.lastStableOffset,
    }
    try {
      const id = { groupId, topic: topic.name, topicId: topic.id, index, leaderEpoch: replica.epoch }
      const found = await this.#store.open({ ...id, replaces: unknownEpoch, initialOffset: 0, intactEnd: 0 })
      this.failure = null
      const initialOffset =
        found.stateEpoch === noStateEpoch ? await this.#initialOffset(target, this.#firstEnds) : 0
      await replica.confirmLeadership()
      if (this.#isClosed || !partition.isReady) return null
      const intactEnd = intactEndOf(partition, found)
      return await this.#store.open({ ...id, replaces: found.stateEpoch, initialOffset, intactEnd })
    } catch (error) {
      if (error instanceof Faulted) this.failure = new Refused('KAFKA_STORAGE_ERROR', error.description)
      else if (!(error instanceof Refused)) throw error
      // Kafka's code for a partition without state. Java's consumer retries it, and fails on GROUP_ID_NOT_FOUND.
      else
        this.failure =
          error.code === 'GROUP_ID_NOT_FOUND' ? new Refused('UNKNOWN_SERVER_ERROR', error.detail) : null
      return null
    }
  }

  async #initialOffset(target: LoadedPartition, ends: ReadableEnds): Promise<number> {
    // The choice is final, and a worker sets share.auto.offset.reset through any broker just before it fetches.
    await this.#store.catchUp()
    const { partition } = target
    const { autoOffsetReset, isolationLevel } = target.config
    // A transaction that was open may still commit, and its records are new to a read_committed group.
    const end = ends[isolationLevel]
    if (autoOffsetReset === 'latest') return end
    if (autoOffsetReset === 'earliest') return partition.start
    const found = await partition.offsetForTime(
      Math.max(0, this.#clock.now() - autoOffsetReset),
      isolationLevel,
    )
    return found?.offset ?? end
  }
}

/**
 * Neither an owner nor a reset can know of records after the end of its leader epoch. Progress beyond it is about
 * records that the log has lost, and whose offsets new records may have by now.
 */
function intactEndOf(partition: Partition, { leaderEpoch }: OpenedShareState): number {
  const { highWatermark } = partition
  if (leaderEpoch === noLeaderEpoch) return highWatermark
  // The leader is confirmed, so only a log that has lost its history has a lower epoch. Any record in it may be new.
  if (leaderEpoch > partition.replica.epoch) return partition.start
  const { endOffset } = partition.epochEnd(leaderEpoch)
  return endOffset < 0 ? highWatermark : Math.min(endOffset, highWatermark)
}
