/**
 * Takes ownership of a share partition's stored state. The leader learns the current state epoch, has a majority
 * confirm that it still leads, and then replaces exactly that epoch. So a deposed leader can never take the state back
 * from its successor, and every write of an earlier owner is either in the loaded state or fenced.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { ShareConfig } from '../../config/group-settings.ts'
import { exponentialBackoff, type TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { parseObjectKey } from '../../log/state/object-key.ts'
import { isKnown } from '../../machines/groups/modern/start-positions.ts'
import { noLeaderEpoch, noStateEpoch } from '../../machines/share-state/state.ts'
import type { IsolationLevel, Partition } from '../partitions/partition.ts'
import type { LoadedState, StateStore } from './state-store.ts'
import { chosenResetOf, defaultResetOf, subscribedOffsetOf } from './subscriptions.ts'

export interface LoadedPartition {
  readonly groupId: string
  readonly partition: Partition
  readonly config: ShareConfig
  /** The level of the member whose fetch has opened the partition, by which a new group finds the log's end. */
  readonly startIsolation: IsolationLevel
}

export interface LoaderHost {
  readonly clock: Clock
  readonly store: Pick<StateStore, 'open' | 'catchUp' | 'startOf'>
  /** Called when a group gets records from before its subscription, although nobody has asked for that. */
  startAssumed(target: LoadedPartition): void
}

type ReadableEnds = Readonly<Record<IsolationLevel, number>>

/** A state epoch that never exists. Asking to replace it changes nothing and returns the current epoch. */
const unknownEpoch = -1
const backoff = exponentialBackoff(10, 500)

export class StateLoader {
  /** Why the last attempt has failed, if waiting is unlikely to help. */
  failure: Refused | null = null
  readonly #host: LoaderHost
  readonly #scope: TaskScope
  /** The log's ends at the first attempt, so that `latest` skips no record that arrives while the state is loading. */
  #firstEnds: ReadableEnds | null = null

  constructor(host: LoaderHost, scope: TaskScope) {
    this.#host = host
    this.#scope = scope
  }

  /** Retries until it owns the state. Resolves with false when the scope is cancelled first. */
  load(target: LoadedPartition): Promise<LoadedState | false> {
    return this.#scope.retry(backoff, async () => {
      const opened = target.partition.isReady ? await this.#attempt(target) : null
      return opened?.isOwned === true && opened
    })
  }

  async #attempt(target: LoadedPartition): Promise<LoadedState | null> {
    const { groupId, partition } = target
    const { topic, index, replica } = partition
    this.#firstEnds ??= {
      read_uncommitted: partition.highWatermark,
      read_committed: partition.lastStableOffset,
    }
    try {
      const id = { groupId, topic: topic.name, topicId: topic.id, index, leaderEpoch: replica.epoch }
      const found = await this.#host.store.open({
        ...id,
        replaces: unknownEpoch,
        initialOffset: 0,
        intactEnd: 0,
      })
      this.failure = null
      const initialOffset =
        found.stateEpoch === noStateEpoch ? await this.#initialOffset(target, this.#firstEnds) : 0
      await replica.confirmLeadership()
      if (this.#scope.isCancelled || !partition.isReady) return null
      const intactEnd = intactEndOf(partition, found)
      return await this.#host.store.open({ ...id, replaces: found.stateEpoch, initialOffset, intactEnd })
    } catch (error) {
      if (error instanceof Faulted) this.failure = new Refused('KAFKA_STORAGE_ERROR', error.description)
      else if (!(error instanceof Refused)) throw error
      // These come from the object store, in a lookup by time.
      else if (error.code === 'KAFKA_STORAGE_ERROR' || error.code === 'CORRUPT_MESSAGE') this.failure = error
      // Map GROUP_ID_NOT_FOUND, on which Java's consumer fails, to the code that Kafka sends here, which it retries.
      else
        this.failure =
          error.code === 'GROUP_ID_NOT_FOUND' ? new Refused('UNKNOWN_SERVER_ERROR', error.detail) : null
      return null
    }
  }

  async #initialOffset(target: LoadedPartition, ends: ReadableEnds): Promise<number> {
    // Catch up first: the choice is final, and a worker may have set share.auto.offset.reset through another broker
    // just before it fetched.
    await this.#host.store.catchUp()
    const { groupId, partition, config } = target
    const { topic, index } = partition
    const isolationLevel = target.startIsolation
    const start = await this.#host.store.startOf({ groupId, topic: topic.name, topicId: topic.id, index })
    const chosen = chosenResetOf(groupId, config, topic, start)
    const reset = chosen ?? defaultResetOf(groupId, topic)
    const subscribedEnd = start !== null && isKnown(start) ? start.highWatermark : ends.read_uncommitted
    if (chosen === null && reset === 'earliest' && subscribedEnd > partition.start)
      this.#host.startAssumed(target)
    // For read_committed, the end is the last stable offset, because a transaction that was open may still commit.
    const offsets = [reset === 'earliest' ? partition.start : ends[isolationLevel]]
    let sinceMs = typeof reset === 'number' ? this.#host.clock.now() - reset : Infinity
    if (start !== null && isKnown(start)) {
      const subscribed = Math.min(
        subscribedOffsetOf(start, reset, { isolationLevel }),
        intactEndOf(partition, start),
      )
      offsets.push(Math.max(subscribed, restoredEndBefore(partition, start.timeMs)))
    } else if (start !== null && reset !== 'earliest') {
      // The partition had no leader at the subscription, so only the timestamps tell which records came later.
      sinceMs = Math.min(sinceMs, start.timeMs)
    }
    const found =
      sinceMs === Infinity ? null : await partition.offsetForTime(Math.max(0, sinceMs), isolationLevel)
    return Math.min(...offsets, found?.offset ?? Infinity)
  }
}

/**
 * The end of the records that `topic restore` has brought back, as far as they were appended before `timeMs`; 0 without
 * any. They precede a subscription at that time, although their topic has appeared after it.
 */
function restoredEndBefore({ replica, topic }: Partition, timeMs: number): number {
  let end = 0
  for (const { key, lastAppendMs, endOffset } of replica.log.manifest.entries) {
    if ((parseObjectKey(key)?.topicId ?? topic.id) === topic.id || lastAppendMs > timeMs) break
    end = endOffset
  }
  return end
}

/**
 * Returns the offset up to which stored progress is valid: the end of the leader epoch in which it was stored. Progress
 * beyond it refers to records that the log has lost, and whose offsets new records may have by now.
 */
export function intactEndOf(partition: Partition, { leaderEpoch }: { leaderEpoch: number }): number {
  const { highWatermark } = partition
  if (leaderEpoch === noLeaderEpoch) return highWatermark
  // A stored epoch above the confirmed leader's means that the log has started over, so all its records may be new.
  if (leaderEpoch > partition.replica.epoch) return partition.start
  const { endOffset } = partition.epochEnd(leaderEpoch)
  return endOffset < 0 ? highWatermark : Math.min(endOffset, highWatermark)
}
