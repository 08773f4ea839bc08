/**
 * Tables keep the state of each key of a topic in memory. docs/state.md is their guide, and docs/internals/client-and-tools.md#tables
 * explains the design.
 */

import { messageOf } from '../../src/base/errors.ts'
import { CancellationScope } from '../base/cancellation-scope.ts'
import { describeValue } from '../base/describe-value.ts'
import { asKafkaError, ClientClosed, InvalidArgument, KafkaError } from '../base/errors.ts'
import { type Awaitable, andThen, isPromise } from '../base/is-promise.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { checkFunction } from '../base/options.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Producer } from '../producer/producer.ts'
import type { Drafts } from './drafts.ts'
import { PartitionWriter, type WriterContext } from './partition-writer.ts'
import { PendingWrite, type Write } from './pending-write.ts'
import { KeyFailed, NotWritten } from './table-errors.ts'
import { type EncodedKey, type StateText, synchronous, TableModel } from './table-model.ts'
import { TableReader } from './table-reader.ts'
import { TableSeries } from './table-series.ts'
import { checkCallOptions, type TableCallOptions, type TableSettings } from './table-settings.ts'
import { TableSnapshots } from './table-snapshots.ts'
import { TableStart } from './table-start.ts'
import { TableTopic, warnOf } from './table-topic.ts'

/** The mean pauses of the background tasks. */
const catchUpMs = 2_000
const saveMs = 500
const inspectMs = 10_000
const clockCheckMs = 500

interface Parts extends WriterContext {
  readonly snapshots: TableSnapshots
}

/** What both kinds of tables have. Every state that a table returns is a copy. A closed or failed table throws. */
export class Table<S, K = string> implements Iterable<[K, S]> {
  /** Resolves when the table has ended: with null after `close`, or else with the error. It never rejects. */
  readonly closed: Promise<KafkaError | null>
  /** @internal */
  protected readonly model: TableModel
  readonly #cluster: Cluster
  /** null until `open` has loaded the state. */
  #opened: Parts | null = null
  #writers: readonly PartitionWriter[] = []
  readonly #pending = new Set<PendingWrite>()
  /** Settles when the writes whose keys wait for a serde are queued. Later writes must not overtake them. */
  #routing: Promise<void> | null = null
  #lastRefresh: Promise<void> = Promise.resolve()
  #nextRefresh: Promise<void> | null = null
  #saving: Promise<void> = Promise.resolve()
  #closing: Promise<void> | null = null
  /** The monotonic time before which the table has every committed record. */
  #currentAt: number
  /** By how much the wall clock was ahead of the monotonic one at the last check. */
  #clockOffsetMs: number

  /** Use `client.table()`. */
  constructor(client: Cluster, settings: TableSettings) {
    this.model = new TableModel(settings, (message) => warnOf(client, settings.topic, message))
    const scope = new CancellationScope(client.clock)
    this.#cluster = client.within(scope)
    this.#currentAt = client.clock.monotonic()
    this.#clockOffsetMs = client.brokerTimeMs() - this.#currentAt
    this.closed = new Promise((resolve) =>
      scope.onCancel((reason) => {
        for (const call of this.#pending) call.interrupt(reason)
        resolve(reason instanceof ClientClosed ? null : reason)
      }),
    )
  }

  /** @internal */
  async open(): Promise<void> {
    const [cluster, model] = [this.#cluster, this.model]
    const { scope, settings } = cluster
    try {
      const topic = await TableTopic.open(cluster, model.settings)
      const series = new TableSeries(cluster, model, topic)
      const snapshots = new TableSnapshots(cluster, model, topic, series)
      const reader = new TableReader(cluster, model, topic, new TableStart(cluster, model, topic, series))
      reader.run().catch((error: unknown) => scope.cancel(error))
      await reader.loaded()
      const producer = new Producer(cluster, {
        createTopics: false,
        deliveryTimeoutMs: settings.callTimeoutMs,
      })
      const parts = { cluster, model, topic, snapshots, reader, producer }
      this.#opened = parts
      this.#writers = topic.partitions.map((partition) => new PartitionWriter(parts, partition))
    } catch (error) {
      scope.cancel(error)
      throw error
    }
    void this.#repeat(catchUpMs, () => this.#sharedRefresh())
    void this.#repeat(inspectMs, () => this.#inspect())
    if (model.settings.snapshot !== undefined)
      void this.#repeat(clockCheckMs, () => this.#inspectAfterClockJump())
    if (model.settings.snapshot?.every !== undefined) void this.#repeat(saveMs, () => this.#saveSnapshots())
    void this.closed.then(
      (error) =>
        error &&
        settings.logger.error(
          { topic: model.settings.topic, code: error.code },
          `a table has stopped: ${error.message}; ${error.advice}`,
        ),
    )
  }

  get #parts(): Parts {
    this.#cluster.scope.throwIfCancelled()
    if (this.#opened === null) throw new ClientClosed('table')
    return this.#opened
  }

  /**
   * The reader, for a read that makes a running `decide` depend on every key.
   * @throws InvalidArgument if that `decide` would read other partitions, and KeyFailed if it would overlook a key
   */
  get #wholeTable(): TableReader {
    const { reader, topic } = this.#parts
    if (reader.deciding === null) return reader
    if (reader.states.length > 1)
      this.#refuseRead(reader.deciding, 'size or iteration covers other partitions')
    reader.deciding.readsAll = true
    const [doubt] = reader.states[0]?.doubts.values() ?? []
    if (doubt !== undefined) throw new KeyFailed(topic.name, doubt.why, doubt.advice)
    return reader
  }

  /** A write to another partition causes no conflict, so a decision that rests on one could be wrong. */
  #refuseRead(drafts: Drafts, what: string): never {
    drafts.refusal = new InvalidArgument(
      `an update of table ${this.model.settings.topic} may read only the keys of its own partition, and ${what}. ` +
        'To keep a value unique, make it the key, or use one partition. If a stale value will do, read it before the update',
    )
    throw drafts.refusal
  }

  /** The number of keys. */
  get size(): number {
    const reader = this.#wholeTable
    let size = reader.states.reduce((sum, { entries }) => sum + entries.size, 0) - reader.splitKeys.length
    for (const [id, text] of reader.deciding?.texts ?? [])
      size += Number(text !== undefined) - Number(reader.find(id) !== undefined)
    return size
  }

  /** The estimated memory of the state, which `bytesMax` limits. */
  get sizeBytes(): number {
    return this.#wholeTable.sizeBytes
  }

  /**
   * The table has every write that any instance completed more than this many milliseconds ago. It asks the leaders about every
   * two seconds, so a value above 5,000 means that it lags or is disconnected.
   */
  get staleMs(): number {
    return this.#cluster.clock.monotonic() - this.#currentAt
  }

  /** The keys that have no state and reject updates, each with its error. `size` and iteration leave them out. */
  get failedKeys(): [K, KeyFailed][] {
    const { reader, model, topic } = this.#parts
    return [...new Map(reader.states.flatMap(({ doubts }) => [...doubts]))].flatMap(
      ([id, { why, advice }]): [K, KeyFailed][] =>
        id === null ? [] : [[model.keyOf(id) as K, new KeyFailed(topic.name, why, advice)]],
    )
  }

  /** Whether the key has records, and is not deleted. */
  has(key: K): boolean {
    return this.#textOf(key) !== undefined
  }

  /** Iterates over `[key, state]`, in no particular order. Changes that arrive while the loop awaits may be included. */
  *[Symbol.iterator](): IterableIterator<[K, S]> {
    const { model } = this
    const reader = this.#wholeTable
    const { states, deciding } = reader
    const pairOf = (id: string, text: string): [K, S] => [model.keyOf(id) as K, model.stateOf(text) as S]
    for (const { entries } of states)
      for (const [id, { text }] of entries)
        if (deciding?.texts.has(id) !== true && !reader.hasFailed(id)) yield pairOf(id, text)
    for (const [id, text] of deciding?.texts ?? []) if (text !== undefined) yield pairOf(id, text)
  }

  /**
   * Calls the listener after a key has changed, with undefined if it was deleted. Changes that arrive together are
   * reported once. The listener is not awaited, and its errors are logged. Returns a function that ends the calls.
   * While a table has a listener, its updates conflict with every record of their partition, and are written one by one.
   */
  watch(listener: (key: K, state: S | undefined) => unknown): () => void {
    checkFunction('listener', listener)
    const { reader, model, topic } = this.#parts
    const call = async (id: string, text: StateText) =>
      listener(model.keyOf(id) as K, text === undefined ? undefined : (model.stateOf(text) as S))
    const watcher = (id: string, text: StateText): void =>
      void call(id, text).catch((error: unknown) => topic.warn(`a listener has failed: ${messageOf(error)}`))
    reader.watchers.add(watcher)
    return () => void reader.watchers.delete(watcher)
  }

  /** Resolves when the table has every write that any instance completed before the call. */
  async refresh(options: TableCallOptions = {}): Promise<void> {
    checkCallOptions('refresh', options)
    this.#cluster.scope.throwIfCancelled()
    await this.#cluster.runInScope('refresh', options, ({ scope, settings }) =>
      scope.withTimeout(
        this.#sharedRefresh(),
        settings.callTimeoutMs,
        `refresh of table ${this.model.settings.topic}`,
      ),
    )
  }

  /** Callers share the next barrier. The one in progress may have begun before a write that they must see. */
  #sharedRefresh(): Promise<void> {
    const start = (): Promise<void> => {
      this.#nextRefresh = null
      this.#lastRefresh = this.#catchUp()
      return this.#lastRefresh
    }
    this.#nextRefresh ??= this.#lastRefresh.then(start, start)
    return this.#nextRefresh
  }

  /** Waits for unfinished writes and a snapshot that is due, for `timeoutMs` at most. Never rejects. */
  close(options: { timeoutMs?: number } = {}): Promise<void> {
    const { scope, settings } = this.#cluster
    const end = (): void => scope.cancel(new ClientClosed('table'))
    scope.setTimer(options.timeoutMs ?? settings.requestTimeoutMs, end)
    this.#closing ??= Promise.allSettled([...this.#pending].map(({ result }) => result))
      .then(() => scope.race(this.#saveSnapshots()))
      .then(end, end)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal */
  protected read(key: K): unknown {
    return this.model.stateOf(this.#textOf(key))
  }

  #textOf(key: K): StateText {
    const { reader } = this.#parts
    const givenId = this.model.idOf(key)
    const id = reader.find(givenId) === undefined ? (this.model.storedIdOf(key) ?? givenId) : givenId
    const stored = reader.find(id)?.text
    const text = reader.deciding === null ? stored : this.#draftOf(key, id, stored, reader.deciding)
    const doubt = reader.doubtOf(id)
    if (doubt !== undefined) throw new KeyFailed(this.model.settings.topic, doubt.why, doubt.advice)
    return text
  }

  #draftOf(key: K, id: string, stored: StateText, drafts: Drafts): StateText {
    const { reader } = this.#parts
    const { states } = reader
    const { partition, readIds } = drafts
    const isOwn =
      states.length === 1 ||
      readIds.has(id) ||
      (stored === undefined
        ? this.model.belongsIn(key, reader.storedBytesOf(id), partition, states.length)
        : states[partition]?.entries.has(id) === true)
    if (!isOwn) this.#refuseRead(drafts, 'it has read a key of another partition')
    return drafts.read(id, stored)
  }

  /** @internal Resolves with the key's state after the write. */
  protected async write(key: K, write: Write, options: TableCallOptions): Promise<unknown> {
    const { topic, pendingMax } = this.model.settings
    const what = `write to table ${topic}`
    checkCallOptions(what, options)
    if (this.#closing !== null) throw new NotWritten(new ClientClosed('table'))
    this.#cluster.scope.throwIfCancelled()
    if (this.#pending.size >= pendingMax)
      throw new KafkaError('BUFFER_EXHAUSTED', `${what}: ${pendingMax} writes are unfinished (pendingMax)`, {
        retriable: true,
        advice: 'await earlier writes before the next ones',
      })
    const given = this.model.encodeKey(key)
    const encoded = write.needsEncodings === true ? andThen(given, (one) => this.#locate(one)) : given
    const call = new PendingWrite(this.#cluster, what, write, options)
    this.#pending.add(call)
    try {
      this.#routeInOrder(call, encoded)
      return this.model.stateOf(await call.result)
    } finally {
      this.#pending.delete(call)
    }
  }

  /** A key that this instance has yet to read may have a different encoding, and so be in any partition. */
  #locate(key: EncodedKey): Awaitable<EncodedKey> {
    const isKnown = this.#writers.length === 1 || this.#parts.reader.find(key.id) !== undefined
    return isKnown ? key : this.#sharedRefresh().then(() => key)
  }

  #routeInOrder(call: PendingWrite, key: Awaitable<EncodedKey>): void {
    if (this.#routing === null && !isPromise(key)) {
      this.#route(call, key)
      return
    }
    const routing = Promise.allSettled([key, this.#routing]).then(([outcome]) => {
      if (this.#routing === routing) this.#routing = null
      if (outcome.status === 'rejected') call.reject(outcome.reason)
      else this.#route(call, outcome.value)
    })
    this.#routing = routing
  }

  #route(call: PendingWrite, key: EncodedKey): void {
    try {
      const { reader } = this.#parts
      const bytes = reader.storedBytesOf(key.id) ?? key.bytes
      void reader.encodings?.check(key.bytes, bytes)
      const partition = this.model.partitionOf(bytes, this.#writers.length)
      // A deleted key counts as new: an instance that never read its records may serialize it differently, and so
      // write it to a different partition.
      const mayBeElsewhere =
        !this.model.hasStringKeys && this.#writers.length > 1 && reader.find(key.id) === undefined
      if (mayBeElsewhere && call.write.isConditional)
        call.confirm = () => this.#confirmNewKey(key.id, partition)
      this.#writers[partition]?.add(call, { id: key.id, bytes })
    } catch (error) {
      call.reject(error)
    }
  }

  /**
   * A writer that encodes a new key differently can create it in another partition, where no conflict shows. Each writer
   * reads all partitions after its own write, so at least one of two sees the other, and does not report success.
   */
  async #confirmNewKey(id: string, partition: number): Promise<void> {
    const { reader, topic } = this.#parts
    await this.#sharedRefresh()
    const doubt = reader.doubtOf(id)
    if (doubt !== undefined) throw new KeyFailed(topic.name, doubt.why, doubt.advice)
    if (reader.find(id) !== undefined && reader.states[partition]?.entries.has(id) !== true)
      throw new KafkaError(
        'OFFSET_CONFLICT',
        `table ${topic.name}: a writer that encodes keys differently has just created the key in another partition`,
        { retriable: true },
      )
  }

  /** Repeats a task until the table ends. The pauses vary, so that instances do not save the same snapshot at once. */
  async #repeat(meanPauseMs: number, task: () => Promise<void>): Promise<void> {
    const { scope, settings } = this.#cluster
    while (!scope.isCancelled) {
      try {
        await scope.sleep(meanPauseMs * (0.5 + settings.transport.random.float()))
        await task()
      } catch (error) {
        this.#opened?.topic.warn(asKafkaError(error).message)
      }
    }
  }

  async #catchUp(): Promise<void> {
    const { reader, topic, cluster } = this.#parts
    const startedAt = cluster.clock.monotonic()
    await reader.catchUp(topic.partitions, 'read_committed')
    this.#currentAt = startedAt
  }

  /** Timers miss the time that a suspension or the test kit skips, during which this version would seem unused. */
  async #inspectAfterClockJump(): Promise<void> {
    const before = this.#clockOffsetMs
    this.#clockOffsetMs = this.#cluster.brokerTimeMs() - this.#cluster.clock.monotonic()
    if (this.#clockOffsetMs - before > inspectMs) await this.#inspect()
  }

  /** Looks for what operators have changed. */
  async #inspect(): Promise<void> {
    const { topic, reader, snapshots } = this.#parts
    await topic.readConfigs()
    if (topic.hazard !== null) topic.warn(`writes are rejected until you ${topic.hazard.advice}`)
    if (this.model.settings.snapshot === undefined) return
    await mapConcurrently(topic.partitions, async (partition) => {
      const state = reader.liveState(partition)
      // One partition without a leader must not keep the holds of the others from being renewed.
      const isSuspect =
        state && (await snapshots.inspect(state).catch((error: unknown) => topic.warn(messageOf(error))))
      if (isSuspect === true && state === reader.liveState(partition))
        reader.invalidate(partition, 'its snapshot was discarded, or replaced by one that may differ')
    })
  }

  #saveSnapshots(): Promise<void> {
    const { topic, reader, snapshots } = this.#parts
    this.#saving = this.#saving.then(async () => {
      // Instances differ in which half of a split key they have, and no table could start from snapshots of both.
      const { splitKeys } = reader
      for (const partition of topic.partitions) {
        const state = reader.liveState(partition)
        if (state !== undefined && !splitKeys.some((id) => state.entries.has(id)))
          await snapshots.maybeSave(state, this.#closing !== null)
      }
    })
    return this.#saving
  }
}

/** A table that folds each key's events into a state. */
export class EventTable<S, E, K = string> extends Table<S, K> {
  /** Returns the key's state, or the initial state. It includes the completed writes of this instance. */
  get(key: K): S {
    return this.read(key) as S
  }

  /**
   * Calls `decide` with the key's current state, appends the events that it returns atomically, and resolves with the
   * state after them. `decide` must be synchronous. It runs again after a conflict, and only its last run counts.
   * Reads of the table within it include the earlier updates of this instance. Reading a key of another partition
   * fails the update.
   * @throws what `decide` or `evolve` throws, or a KafkaError. Nothing is written unless its `mayHaveSucceeded` is true
   */
  async update(key: K, decide: (state: S) => readonly E[], options: TableCallOptions = {}): Promise<S> {
    checkFunction('decide', decide)
    const { model } = this
    const values = (text: StateText) => {
      const events = synchronous('decide', decide(model.stateOf(text) as S))
      if (!Array.isArray(events))
        throw new InvalidArgument(`decide must return a list of events, not ${describeValue(events)}`)
      if (events.includes(undefined))
        throw new InvalidArgument('decide must return a list of events, none of them undefined')
      return events.map((event) => model.encode('value', event))
    }
    return (await this.write(key, { isConditional: true, values }, options)) as S
  }
}

/** A table of each key's latest value. V is the type that it returns, and I the type that it accepts. */
export class ValueTable<V, I = V, K = string> extends Table<V, K> {
  /** Returns the key's value. It includes the completed writes of this instance. */
  get(key: K): V | undefined {
    return this.read(key) as V | undefined
  }

  /** Sets the key's value, and resolves when this instance has read the record. */
  async put(key: K, value: I, options: TableCallOptions = {}): Promise<void> {
    if (value === undefined || value === null)
      throw new InvalidArgument(`put needs a value, not ${value}: to remove a key, call delete`)
    // The value is encoded now, because the caller may change it. The write reports an error later.
    const encoded = this.model.encode('value', value)
    if (isPromise(encoded)) encoded.catch(() => {})
    await this.write(key, { isConditional: false, values: () => [encoded] }, options)
  }

  /** Removes the key, by writing a tombstone for each encoding that it has in the topic. */
  async delete(key: K, options: TableCallOptions = {}): Promise<void> {
    await this.write(
      key,
      { isConditional: false, needsEncodings: !this.model.hasStringKeys, values: () => [null] },
      options,
    )
  }

  /**
   * Like `EventTable.update`, but `decide` returns the new value, null to delete the key, or undefined to write nothing.
   * It fails if it would erase a field that a later version of the value's registered schema has added, or a
   * property that the check of `json` strips, or if the stored JSON has a decimal that a number would round. It needs
   * lograft brokers.
   */
  async update(
    key: K,
    decide: (value: V | undefined) => I | null | undefined,
    options: TableCallOptions = {},
  ): Promise<V | undefined> {
    checkFunction('decide', decide)
    const { model } = this
    const values = (text: StateText) => {
      const value = synchronous('decide', decide(model.stateOf(text) as V | undefined))
      return value === undefined ? [] : [model.encode('value', value)]
    }
    return (await this.write(key, { isConditional: true, values }, options)) as V | undefined
  }
}
