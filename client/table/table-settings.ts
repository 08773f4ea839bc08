import { defaultName } from '../../src/protocol/snapshot-series.ts'
import type { ConfigValue } from '../admin/admin-configs.ts'
import type { CallOptions } from '../base/abort.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { checkBoolean, checkFunction, checkOptions, checkWholeNumber } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { TopicType } from '../base/serdes.ts'
import { seriesIdOf } from '../snapshots/series.ts'

/** TypeScript has this type built in only from version 5.4 on. */
type NoInfer<T> = [T][T extends unknown ? 0 : never]

export interface TableOptions<S> {
  /** The number of partitions, if the topic must be created. Defaults to the cluster's num.partitions. */
  readonly partitions?: number
  /** The number of replicas, if the topic must be created. Defaults to the cluster's default.replication.factor. */
  readonly replicationFactor?: number
  /** Further configs, if the topic must be created. */
  readonly configs?: { readonly [name: string]: ConfigValue }
  /** Returns the partition of a key's bytes. All writers must agree on it. Defaults to `partitionOfKey`, which is Java's rule. */
  readonly partitionOf?: (key: Buffer, partitionCount: number) => number
  /**
   * The table fails when its estimated memory exceeds this. From 90 % on, it rejects the writes that would enlarge it.
   * Defaults to 512 MiB.
   */
  readonly bytesMax?: number
  /** The most writes that may be unfinished. Further ones are rejected. Defaults to 100,000. */
  readonly pendingMax?: number
  /**
   * Called with a record that has no key, is in the wrong partition, cannot be deserialized, or makes `evolve` throw.
   * Unless it returns true, the record fails the table or its key. All instances must skip the same records.
   */
  readonly skip?: (record: ConsumerRecord, error: unknown) => boolean
  /**
   * Makes a bad record fail only its key, instead of the table. The error is logged, `get` and `update` of that key throw
   * KeyFailed, and `failedKeys` lists it.
   */
  readonly isolateKeys?: boolean
  /** Converts a state that contains instances of your own classes to plain data, and back. */
  readonly codec?: { readonly encode: (state: S) => unknown; readonly decode: (data: never) => NoInfer<S> }
}

/**
 * A table of latest values refuses `snapshot`. Without that member, TypeScript would prefer this overload for an event
 * table whose `snapshot` is a variable, and infer no types for `evolve`.
 */
export type ValueTableOptions<V> = TableOptions<V> & Pick<EventTableOptions<V, never>, 'snapshot'>

export interface EventTableOptions<S, E, K = string> extends TableOptions<S> {
  /** Returns the state of a key without events. It is called once. */
  readonly initial: () => S
  /**
   * Returns the state after an event, or null to delete the key. It gets a copy of the state, which it may change. It
   * must be synchronous and depend only on its arguments, because it runs several times for each event.
   */
  readonly evolve: (state: S, event: E, key: K) => NoInfer<S> | null
  /** Makes the table start from a snapshot. Without this option, the table needs every event since offset 0. */
  readonly snapshot?: TableSnapshotOptions<NoInfer<S>, NoInfer<E>>
  /**
   * Opens a table whose name holds no events and cannot begin to, as without Write, although other names hold the log. It
   * cannot start again once their snapshots have deleted events. By default it is refused.
   */
  readonly allowUnheld?: boolean
}

export interface TableSnapshotOptions<S, E = unknown> {
  /**
   * Required. Names the code that folds the events: each service with its own `evolve` needs its own name. Snapshots that
   * were stored without a name have the name 'default'.
   */
  readonly name: string
  /**
   * Required. true keeps all events, until this version is retired, so that snapshots only make the start fast. false lets
   * the brokers delete the events that snapshots cover, after which no new projection can start.
   */
  readonly keepHistory: boolean
  /** The number of events of a partition after which a snapshot is due. Without it, this instance saves none. */
  readonly every?: number
  /** Raise it whenever `initial`, `evolve` or `codec` gives different results, or the fields of the key change. Defaults to 1. */
  readonly version?: number
  /**
   * Required with a `version` above 1. It gets each event that this instance writes, and returns the oldest version that
   * folds it correctly. Older code fails the event's key. An event for which it returns nothing needs this `version`.
   */
  readonly minVersion?: (event: E) => number | undefined
  /** Converts a key's state from a snapshot of the earlier `version`. The state has not passed `codec.decode`. It cannot delete the key, so null is refused. */
  readonly migrate?: (state: never, version: number) => S
}

export interface TableCallOptions extends CallOptions {
  /** Defaults to the client's `callTimeoutMs`. */
  readonly timeoutMs?: number | undefined
}

type AllOptions = EventTableOptions<unknown, unknown, unknown>

export interface TableSettings extends TableOptions<unknown>, Pick<AllOptions, 'allowUnheld'> {
  readonly topic: string
  readonly type: TopicType
  readonly bytesMax: number
  readonly pendingMax: number
  /** null for a table of latest values. */
  readonly fold: Pick<AllOptions, 'initial' | 'evolve'> | null
  readonly snapshot: TableSnapshotOptions<unknown> | undefined
  readonly name: string
  readonly version: number
}

const optionNames = [
  'initial',
  'evolve',
  'snapshot',
  'allowUnheld',
  'partitions',
  'replicationFactor',
  'configs',
  'partitionOf',
  'bytesMax',
  'pendingMax',
  'skip',
  'isolateKeys',
  'codec',
]

/** @throws InvalidArgument naming the option */
export function tableSettingsOf(topic: string, type: TopicType, options: Partial<AllOptions>): TableSettings {
  checkTopic(topic)
  checkOptions('table', options, optionNames)
  const { initial, evolve, snapshot, codec, partitionOf, skip, partitions, replicationFactor } = options
  const { bytesMax = 512 * 1024 * 1024, pendingMax = 100_000 } = options
  if (snapshot !== undefined) checkSnapshotOptions(snapshot)
  const { name = defaultName, every, version = 1, minVersion, migrate } = snapshot ?? {}
  checkBoolean('isolateKeys', options.isolateKeys ?? false)
  checkBoolean('allowUnheld', options.allowUnheld ?? false)
  for (const [option, value] of Object.entries({
    bytesMax,
    pendingMax,
    every,
    partitions,
    replicationFactor,
  })) {
    if (value !== undefined && !(Number.isSafeInteger(value) && value > 0))
      throw new InvalidArgument(`${option} must be a whole number from 1, not ${describeValue(value)}`)
  }
  for (const [option, value] of Object.entries({ partitionOf, skip, migrate, minVersion }))
    if (value !== undefined) checkFunction(option, value)
  if (codec !== undefined) {
    checkFunction('codec.encode', codec?.encode)
    checkFunction('codec.decode', codec.decode)
  }
  const isFolding = [initial, evolve, snapshot].some((option) => option !== undefined)
  const fold = isFolding
    ? { evolve: checkFunction('evolve', evolve), initial: checkFunction('initial', initial) }
    : null
  return { ...options, topic, type, bytesMax, pendingMax, fold, snapshot, name, version }
}

/** These options have no default, because each possible one would lose data or keep it against somebody's will. */
function checkSnapshotOptions(snapshot: Partial<TableSnapshotOptions<unknown>>): void {
  checkOptions('snapshot', snapshot, ['name', 'every', 'version', 'minVersion', 'migrate', 'keepHistory'])
  const { name, keepHistory, version = 1, minVersion } = snapshot
  seriesIdOf({ name, version })
  if (keepHistory !== undefined) checkBoolean('keepHistory', keepHistory)
  const missing = [
    name === undefined &&
      "snapshot.name is required, and must differ for each service that folds this topic. A table that has saved snapshots without a name continues with name: 'default'",
    keepHistory === undefined &&
      'snapshot.keepHistory is required: true keeps the history of all events, and false deletes those that snapshots cover',
    version > 1 &&
      minVersion === undefined &&
      `snapshot.minVersion is required with version ${version}: for each event, return the oldest version that folds it correctly, or nothing if only version ${version} does`,
  ].filter((problem) => problem !== false)
  if (missing.length > 0) throw new InvalidArgument(missing.join('. '))
}

/** @throws InvalidArgument */
export function checkCallOptions(what: string, options: TableCallOptions): void {
  checkOptions(what, options, ['signal', 'timeoutMs'])
  if (options.timeoutMs !== undefined) checkWholeNumber('timeoutMs', options.timeoutMs)
}
