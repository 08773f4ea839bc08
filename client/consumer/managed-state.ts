/**
 * A state that the consumer restores, passes to the application with each record, and saves. It belongs to one reader,
 * so a handler that outlives its assignment changes only a state that nobody uses any more.
 */
import type { KafkaError } from '../base/errors.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

export interface ManagedState {
  /** Undefined while it is restored. */
  readonly value: object | undefined
  /** No record is taken meanwhile. */
  readonly isHeld: boolean
  /** Replaces the state with a new one. Resolves with the offset of the first record that it does not contain. */
  restore(): Promise<number>
  /** The state may not match the reader's position, so it is neither saved nor continued. */
  discard(): void
  /** Makes the reader of a discarded state start again. */
  resume(): void
  /** Saves the state unless a record is unfinished. Never rejects. */
  saveLast(): Promise<void>
  /** The partition has left the consumer. Ends the restore or save in progress. */
  release(): void
}

/** What a managed state needs of its `PartitionReader`. */
export interface StateReader extends TopicPartition {
  readonly name: string
  readonly delivered: number
  readonly processed: number
  readonly isRevoked: boolean
  readonly isLost: boolean
  readonly managed: ManagedState | undefined
  seek(start: 'beginning'): void
}

/** What a managed state needs of its consumer. */
export interface StateHost {
  /** Ends with the consumer. */
  readonly cluster: Cluster
  hasUnfinished(reader: StateReader): boolean
  /** The reader may have records to take, or need a position. */
  wake(): void
  /** Ends the loop or `run` with this error. */
  fail(error: KafkaError): void
}

/** Saves what it can within `timeoutMs`. The next owner reads the other records again. Never rejects. */
export async function releaseStates(
  { scope, settings }: Cluster,
  readers: readonly StateReader[],
  timeoutMs: number,
): Promise<void> {
  const states = readers.flatMap(({ managed }) => managed ?? [])
  if (states.length === 0) return
  const saved = mapConcurrently(states, (state) => state.saveLast())
  await scope.withTimeout(saved, timeoutMs, 'snapshots').catch(() => {
    if (scope.isCancelled) return
    settings.logger.warn(
      {},
      `consumer: not all snapshots were saved within ${Math.round(timeoutMs)} ms of a rebalance or close, so the records since the last ones will be delivered again`,
    )
  })
  for (const state of states) state.release()
}
