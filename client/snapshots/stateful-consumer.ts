/** A snapshot consumer that owns the state of each of its partitions. */
import { InvalidArgument } from '../base/errors.ts'
import { checkFunction, checkTypes } from '../base/options.ts'
import { partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import { checkMinimum } from '../base/settings.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Consumer, type ConsumerBatch } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/consumer-settings.ts'
import type { RecordGuard, RestoredState } from '../consumer/restored-state.ts'
import type { DeliveredRecord, Handler } from '../handlers/handler.ts'
import { createProducer } from '../producer/producer.ts'
import type { SnapshotContent } from './content-chunks.ts'
import type { KeyOptions } from './key-placement.ts'
import { holdLog } from './log-hold.ts'
import { newStateCheck, OwnedState, type StateStore } from './owned-state.ts'
import { isTrimmed, restoreNewest, type StateSource } from './partition-state.ts'
import type { SnapshotName } from './series.ts'
import type { RestoredSnapshot } from './snapshot.ts'
import { commitMetadataOf } from './stateful-groups.ts'

/** How a snapshot consumer creates, restores and saves the state of a partition. */
export interface StateOptions<S extends object> extends KeyOptions {
  /** Returns a new, empty state for a partition without a snapshot. */
  readonly initial: (partition: TopicPartition) => S
  /**
   * Returns a new state with the content of a snapshot. It is called when a partition is assigned, when a newer
   * snapshot has deleted unread records, and when a loop begins after one that was left early.
   */
  readonly restore: (snapshot: RestoredSnapshot) => S | Promise<S>
  /**
   * Like `restore`, for a snapshot of the earlier `version` that ran last. It is called while this version has no snapshot of
   * the partition. Without it, a raised version reads all records again, and fails if the first ones are deleted.
   */
  readonly migrate?: (snapshot: RestoredSnapshot, version: number) => S | Promise<S>
  /**
   * Returns the content of a snapshot. It is required with `groupId`, and refused without. The partition delivers no
   * record until the content has been read, so a stream may iterate over the state.
   */
  readonly save?: (state: S, partition: TopicPartition) => SnapshotContent | Promise<SnapshotContent>
  /** How often a partition with new records is saved; 60000 by default. It is also saved when it is revoked, and on close. */
  readonly saveIntervalMs?: number
}

/** What each record of a `StatefulConsumer` has. */
export interface WithState<S> {
  /** The state of its partition. Change it only before the loop's body or the handler ends. */
  readonly state: S
}

export interface StatefulBatch<S> extends ConsumerBatch {
  readonly records: readonly (ConsumerRecord & WithState<S>)[]
}

/** What the consumer needs of `Snapshots`. */
export interface StateAccess {
  sourceOf(partition: TopicPartition): StateSource
  guardOf(topic: string): RecordGuard | undefined
  save(
    snapshot: TopicPartition & SnapshotName & { topicId: string; offset: number; content: SnapshotContent },
    signal: AbortSignal,
  ): Promise<unknown>
}

/** These act on failed records, which end a stateful consumer instead. */
const retryOptions = ['retryDelayMs', 'deadLetter', 'onFailure'] as const

/**
 * A `Consumer` whose records have the property `state`. A handler that throws may have changed the state in part, so
 * `run` then rejects instead of retrying. It supports neither `seek` nor transactions, because its positions come from
 * snapshots alone.
 */
export class StatefulConsumer<S extends object> extends Consumer {
  /** By partition name, from the latest assignment. */
  readonly #states: ReadonlyMap<string, OwnedState>

  /** Use `client.snapshots.consumer()`. */
  constructor(
    cluster: Cluster,
    options: ConsumerOptions & Omit<StateOptions<S>, keyof KeyOptions>,
    access: StateAccess,
  ) {
    const { initial, restore, migrate, save, saveIntervalMs, ...others } = checked(options)
    const states = new Map<string, OwnedState>()
    const checkIsNew = newStateCheck()
    const restoredOf = (assigned: TopicPartition): RestoredState => {
      const partition = toTopicPartition(assigned)
      const source = access.sourceOf(partition)
      const guard = access.guardOf(partition.topic)
      const confirm = (within: Cluster) =>
        within.retry(`topic ${partition.topic}`, async () => await guard?.confirm?.(within))
      let hasSnapshot = false
      let loads = 0
      let state: OwnedState | undefined
      const store: StateStore = {
        async load(within) {
          // An added partition has to fail the consumer even while it is empty.
          await confirm(within)
          const found = await restoreNewest(within, source, restore, migrate)
          const isMigrated = found?.isMigrated === true
          hasSnapshot = found !== null
          const value =
            found === null
              ? checkIsNew('initial', initial(partition))
              : checkIsNew(isMigrated ? 'migrate' : 'restore', found.result)
          // The retries end with the assignment, or when the next restore requests the hold again.
          const load = ++loads
          await holdLog(within, source, { saves: save !== undefined, isNeeded: () => load === loads })
          return { value, offset: found?.offset ?? 0, isMigrated }
        },
        saving: save && {
          intervalMs: saveIntervalMs ?? 60_000,
          serialize: (value) => save(value as S, partition),
          store: (offset, content, signal) =>
            access.save({ ...partition, ...source.series, topicId: source.topicId, offset, content }, signal),
          confirm,
        },
      }
      return {
        topicId: source.topicId,
        guard,
        commitMetadata: commitMetadataOf(source.series),
        get needsEveryRecord() {
          return hasSnapshot && !source.allowCompacted
        },
        async restoreAgain(within, position) {
          if (await isTrimmed(within, partition, position)) state?.restart()
          return null
        },
        manage(reader, host) {
          state = new OwnedState(reader, host, store)
          states.set(reader.name, state)
          return state
        },
      }
    }
    // With an eager assignor, every rebalance would save and restore all partitions.
    const isClassic = others.groupId !== undefined && others.groupProtocol !== 'consumer'
    const assignors = others.assignors ?? (isClassic ? (['cooperative-sticky'] as const) : undefined)
    super(cluster, createProducer, { ...others, ...(assignors && { assignors }) }, restoredOf)
    this.#states = states
  }

  /**
   * The state of a partition; undefined while it is restored, or if this consumer does not own the partition. After
   * `close` it is the last state.
   */
  stateOf(partition: TopicPartition): S | undefined {
    return this.#states.get(partitionName(partition))?.ownedValue as S | undefined
  }

  /** @internal */
  override seek(): never {
    throw new InvalidArgument('a consumer with states cannot seek: each state continues at its own offset')
  }

  /** @internal */
  override batchesToCommit(): never {
    throw noTransactions()
  }

  /** @internal */
  override uncommitted(): never {
    throw noTransactions()
  }

  override [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord & WithState<S>> {
    return super[Symbol.asyncIterator]() as AsyncIterator<ConsumerRecord & WithState<S>>
  }

  /** Like `Consumer.batches`. All records of a batch have the same `state`. */
  override batches(): AsyncIterableIterator<StatefulBatch<S>> {
    return super.batches() as AsyncIterableIterator<StatefulBatch<S>>
  }

  /** Like `Consumer.run`, but it rejects with the first error of the handler. */
  override run(handler: Handler<DeliveredRecord & WithState<S>>, ...extra: never[]): Promise<void> {
    return super.run(handler as Handler, ...extra)
  }
}

function noTransactions(): InvalidArgument {
  return new InvalidArgument(
    'the offsets of a consumer with states cannot be part of a transaction: it reads the records since its snapshots again after a crash',
  )
}

/** @throws InvalidArgument */
function checked<O extends ConsumerOptions & Partial<Record<keyof StateOptions<object>, unknown>>>(
  options: O,
): O {
  const { groupId, save, saveIntervalMs } = options
  for (const name of groupId === undefined ? ['initial'] : ['initial', 'save']) {
    if (typeof Reflect.get(options, name) !== 'function')
      throw new InvalidArgument(
        `${name} must be a function: a snapshot consumer with a groupId, or with initial, keeps the state of each partition`,
      )
  }
  if (groupId === undefined && (save ?? saveIntervalMs) !== undefined)
    throw new InvalidArgument('save and saveIntervalMs need a groupId; without one, call snapshots.save')
  if (options.migrate !== undefined) checkFunction('migrate', options.migrate)
  checkTypes({ saveIntervalMs: 0 }, options)
  if (typeof saveIntervalMs === 'number') checkMinimum('saveIntervalMs', saveIntervalMs, 1)
  const retry = retryOptions.find((name) => options[name] !== undefined)
  if (retry !== undefined)
    throw new InvalidArgument(
      `a consumer with states has no option '${retry}': a failed handler may have changed the state, so catch its errors in the handler`,
    )
  return options
}
