/**
 * Follows a table's topic, and folds its committed records into the state. Nothing else changes the state, not even
 * this instance's own writes.
 *
 * Each partition is invalid at first, then loading, then live. It becomes invalid again when it has missed records. Its
 * old state stays visible until the new one is live, so that reads do not go back in time.
 */
import { messageOf } from '../../src/base/errors.ts'
import * as batch from '../../src/records/batch.ts'
import type { RecordView } from '../../src/records/records.ts'
import { asKafkaError, KafkaError, LogTruncated, NoOffset, RegistryFailed, TimedOut } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import type { Isolation } from '../base/offsets.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type ConsumerSettings, consumerSettingsOf } from '../consumer/consumer-settings.ts'
import { Fetcher } from '../consumer/fetcher.ts'
import type { TakenBatch } from '../consumer/partition-reader.ts'
import { isUnknownSchema } from '../typed/typed-records.ts'
import { Feed } from './feed.ts'
import { TableFailed } from './table-errors.ts'
import {
  type Awaitable,
  andThen,
  type EncodedKey,
  type StateText,
  type TableModel,
  versionHeader,
} from './table-model.ts'
import { type Entry, entryOf, entryOverheadBytes, TablePartition } from './table-partition.ts'
import type { TableSnapshots } from './table-snapshots.ts'
import type { TableTopic } from './table-topic.ts'

/** A load may take this long whatever delete.retention.ms is, because no load could meet a value such as 0. */
const loadMsMin = 10_000

type Changes = Map<string, Entry | undefined>

export class TableReader {
  /** The visible state of each partition. Its offset is -1 before the first load. */
  readonly states: TablePartition[]
  readonly watchers = new Set<(id: string, text: StateText) => void>()
  /** Set when latest values are partitioned by an unknown rule, such as librdkafka's. They can then only be read. */
  routingHazard: TableFailed | null = null
  /** The partition of each tombstone under such a rule. It is null after the first load, whose order is arbitrary. */
  #deletedIn: Map<string, number> | null = new Map()
  /** Counts restored keys and applied batches. */
  #progress = 0
  /** An invalid partition has no feed. A loading one has a feed whose state is not visible yet. */
  readonly #feeds = new Map<number, Feed>()
  /** Each checks the condition of one wait. */
  readonly #waiters = new Set<() => void>()
  readonly #cluster: Cluster
  readonly #model: TableModel
  readonly #topic: TableTopic
  readonly #snapshots: TableSnapshots
  readonly #consumerSettings: ConsumerSettings
  readonly #fetcher: Fetcher
  readonly #slice: TimeSlice
  /** The error that has halted the fetcher. */
  #fetchError: KafkaError | null = null
  #wake = (): void => {}

  constructor(cluster: Cluster, model: TableModel, topic: TableTopic, snapshots: TableSnapshots) {
    this.#cluster = cluster
    this.#model = model
    this.#topic = topic
    this.#snapshots = snapshots
    this.#slice = new TimeSlice(cluster.clock, 16)
    this.states = topic.partitions.map((partition) => new TablePartition(partition, -1))
    this.#consumerSettings = consumerSettingsOf({
      topics: [topic.name],
      isolation: 'read_committed',
      offsetReset: 'none',
    })
    const purpose = `fetch-${cluster.nextId()}` as const
    this.#fetcher = new Fetcher(cluster, this.#consumerSettings, purpose, cluster.scope, {
      recordsFetched: () => this.#wake(),
      hasUnfinished: () => false,
      failed: (error) => {
        this.#fetchError = error
        this.#wake()
      },
    })
    cluster.scope.onCancel((reason) => cluster.brokers.closeConnections(purpose, reason))
  }

  get sizeBytes(): number {
    return this.states.reduce(
      (sum, { partition, sizeBytes }) => sum + (this.#feeds.get(partition)?.state.sizeBytes ?? sizeBytes),
      0,
    )
  }

  /** Searches the partitions, because finding a key's partition may need an asynchronous serde. */
  find(id: string): Entry | undefined {
    for (const { entries } of this.states) {
      const entry = entries.get(id)
      if (entry !== undefined) return entry
    }
    return undefined
  }

  /** Returns undefined while the partition is invalid or loading. */
  liveState(partition: number): TablePartition | undefined {
    const state = this.states[partition]
    return state === this.#feeds.get(partition)?.state ? state : undefined
  }

  /** Resolves with the partition's state when it is live and contains the records below `offset`. */
  reach(
    partition: number,
    offset: number,
    timeoutMs = this.#cluster.settings.callTimeoutMs,
  ): Awaitable<TablePartition> {
    const reached = () => {
      const state = this.liveState(partition)
      return state !== undefined && state.offset >= offset ? state : undefined
    }
    const { scope, clock } = this.#cluster
    return (
      reached() ??
      scope.wait((resolve, reject) => {
        const check = (): void => {
          const state = reached()
          if (state !== undefined) resolve(state)
        }
        const timer = clock.setTimer(timeoutMs, () =>
          reject(
            new TimedOut(`reading ${this.#topic.name}-${partition}`, timeoutMs, {
              advice:
                'check that the brokers are reachable, and that no transaction stays open in the partition',
            }),
          ),
        )
        this.#waiters.add(check)
        return () => {
          timer.cancel()
          this.#waiters.delete(check)
        }
      })
    )
  }

  /** Resolves when all partitions are live. Only a load that makes no progress times out. */
  async loaded(): Promise<void> {
    while (this.#topic.partitions.some((partition) => this.liveState(partition) === undefined)) {
      const before = this.#progress
      try {
        for (const partition of this.#topic.partitions) await this.reach(partition, 0)
      } catch (error) {
        if (!(error instanceof TimedOut) || this.#progress === before) throw error
      }
    }
    this.#deletedIn = null
  }

  /**
   * The read barrier: resolves when the state contains all that was committed before the call. With 'read_uncommitted'
   * it also waits for the transactions that are open now.
   */
  async catchUp(partitions: readonly number[], isolation: Isolation): Promise<void> {
    const before = this.states.map(({ offset }) => offset)
    // ListOffsets knows topics only by name.
    const [ends] = await Promise.all([
      this.#topic.offsets('end', partitions, isolation),
      this.#topic.checkUnchanged(),
    ])
    for (const [partition, end] of ends) {
      if (end < (before[partition] ?? 0) && this.liveState(partition) !== undefined)
        this.invalidate(partition, 'the log has lost records')
      await this.reach(partition, end)
    }
  }

  invalidate(partition: number, why: string): void {
    if (!this.#feeds.delete(partition)) return
    this.#topic.warn(`partition ${partition} is being rebuilt, because ${why}`)
    this.#fetcher.assign([...this.#feeds.values()])
    this.#wake()
  }

  /** Runs until the table is closed. @throws the error that ends the table */
  async run(): Promise<never> {
    for (;;) {
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve
      })
      if (this.#fetchError !== null) await this.#outlastOutages(() => this.#recover())
      if (this.#feeds.size < this.states.length) await this.#outlastOutages(() => this.#load())
      for (const feed of this.#feeds.values()) {
        if (feed.hasData || feed.delivered > feed.state.offset) await this.#read(feed)
        if (this.#isReady(feed)) this.#publish(feed)
      }
      for (const check of this.#waiters) check()
      await this.#cluster.scope.race(woken)
    }
  }

  async #outlastOutages(work: () => Awaitable<void>): Promise<void> {
    for (let failures = 0; ; failures++) {
      try {
        return await work()
      } catch (error) {
        if (!(error instanceof KafkaError && error.retriable)) throw error
        this.#topic.warn(`retrying after an error: ${error.message}`)
        await this.#cluster.scope.sleep(this.#cluster.retryDelayMs(error, failures))
      }
    }
  }

  /** Invalidates the partitions whose position is no longer in the log, and resumes fetching. */
  async #recover(): Promise<void> {
    const [topic, error] = [this.#topic, asKafkaError(this.#fetchError)]
    await topic.checkUnchanged()
    if (error instanceof LogTruncated) this.invalidate(error.truncation.partition, 'the log has lost records')
    else if (!(error instanceof NoOffset || error.retriable)) throw error
    const positions = [...this.#feeds.values()].map(({ partition, position }) => ({ partition, position }))
    const starts = await topic.offsets('beginning', topic.partitions)
    const ends = await topic.offsets('end', topic.partitions)
    for (const { partition, position } of positions) {
      if (position < (starts.get(partition) ?? 0) || position > (ends.get(partition) ?? 0))
        this.invalidate(partition, 'its position is no longer in the log')
    }
    this.#fetchError = null
    this.#fetcher.resume()
  }

  async #load(): Promise<void> {
    const topic = this.#topic
    for (const partition of topic.partitions) {
      if (this.#feeds.has(partition)) continue
      const othersBytes = this.sizeBytes - (this.states[partition]?.sizeBytes ?? 0)
      const state = await this.#snapshots.startOf(partition, (restored, key) => {
        this.#progress++
        this.#checkPartition(partition, key)
        this.#checkSize(othersBytes + restored.sizeBytes)
      })
      const end = (await topic.offsets('end', [partition], 'read_committed')).get(partition) ?? 0
      if (end < state.offset)
        throw new TableFailed(
          topic.name,
          `partition ${partition} ends at offset ${end}, before its snapshot`,
          "the log has lost records: see the brokers' logs",
        )
      // Latest values may be compacted. But a gap in the records that follow the load may have held a tombstone.
      const completeFrom = this.#model.settings.fold === null ? end : 0
      this.#feeds.set(
        partition,
        new Feed(topic, this.#consumerSettings, state, end, completeFrom, this.#cluster.clock.monotonic()),
      )
    }
    this.#fetcher.assign([...this.#feeds.values()])
  }

  async #read(feed: Feed): Promise<void> {
    const { partition, state, gapAt } = feed
    if (gapAt !== null) {
      if (this.#model.settings.fold === null)
        return this.invalidate(partition, 'compaction has removed records that it had not read')
      throw new TableFailed(
        feed.topic,
        `compaction or a repair has removed events of partition ${partition} after offset ${gapAt}`,
        'restore the topic from a backup',
      )
    }
    const batches = feed.takeResponse()
    const { delivered } = feed
    this.#fetcher.wake()
    for (const taken of batches) await this.#applyBatch(state, taken)
    state.offset = delivered
    if (feed.hasData) this.#wake()
  }

  /** A batch becomes visible as a whole, so no reader sees some of an update's events without the others. */
  async #applyBatch(state: TablePartition, taken: TakenBatch): Promise<void> {
    const changes: Changes = new Map()
    const records = taken.decode().filter(({ offset }) => offset >= state.offset)
    for (const record of records) {
      try {
        const staged = this.#stage(state, record, changes)
        if (isPromise(staged)) await staged
      } catch {
        await this.#outlastOutages(() => this.#stage(state, record, changes)).catch((error: unknown) =>
          this.#skipOrFail(state.partition, record, error),
        )
      }
      if (this.#slice.shouldYield()) await this.#slice.yieldToEventLoop()
    }
    this.#cluster.scope.throwIfCancelled()
    for (const [id, entry] of changes) {
      state.set(id, entry)
      if (entry === undefined && this.routingHazard !== null) this.#deletedIn?.set(id, state.partition)
    }
    const version = records[0]?.headers.find(({ key }) => key === versionHeader)?.value
    state.writerVersion = Math.max(state.writerVersion, Number(version?.toString()) || 0)
    state.offset = Math.max(state.offset, batch.nextOffset(taken.bytes, taken.at))
    state.digests?.record(state.offset)
    state.unsaved.events += records.length
    state.unsaved.bytes += batch.batchSize(taken.bytes, taken.at)
    this.#progress++
    this.#checkSize(this.sizeBytes + (this.#deletedIn?.size ?? 0) * entryOverheadBytes)
    if (state === this.states[state.partition])
      for (const [id, entry] of changes) this.#notify(id, entry?.text)
  }

  #stage(state: TablePartition, record: RecordView, changes: Changes): Awaitable<void> {
    const { headers, value } = record
    return andThen(this.#model.decodeKey(record.key, headers), (key) => {
      const before = (changes.has(key.id) ? changes : state.entries).get(key.id)
      if (before === undefined) this.#checkPartition(state.partition, key)
      return andThen(this.#model.apply(key.id, before?.text, value, headers), (text) => {
        changes.set(
          key.id,
          before === undefined || text === undefined ? entryOf(key, text) : { key: before.key, text },
        )
      })
    })
  }

  #skipOrFail(partition: number, record: RecordView, error: unknown): void {
    this.#cluster.scope.throwIfCancelled()
    // A registry that denies access says nothing about the record.
    if (error instanceof RegistryFailed && !isUnknownSchema(error)) throw error
    const { topic, skip } = this.#model.settings
    if (skip?.(Object.assign(record, { topic, partition }), error) === true) return
    const why = messageOf(error).replace(`table ${topic}: `, '')
    const advice =
      error instanceof TableFailed
        ? error.advice
        : 'correct the code, or leave the record out with the option skip'
    throw new TableFailed(
      topic,
      `the record at offset ${record.offset} of partition ${partition} cannot be applied: ${why}`,
      advice,
      error,
    )
  }

  /** Records in different partitions have no order, so a key's state is defined only if they are all in one. */
  #checkPartition(partition: number, { id, bytes }: EncodedKey): void {
    if (this.states.length === 1) return
    const { topic, fold, partitionOf } = this.#model.settings
    const expected = this.#model.partitionOf(bytes, this.states.length)
    // The bytes of a key with a schema contain the id of that schema, so two writers may hash the key differently.
    if (expected === partition && this.routingHazard === null && this.#model.hasStringKeys) return
    const holder =
      [...this.#feeds.values()].find(({ state }) => state.entries.has(id))?.partition ??
      this.#deletedIn?.get(id) ??
      partition
    if (holder !== partition)
      throw new TableFailed(
        topic,
        `a key has records in partitions ${holder} and ${partition}, which have no order`,
        'choose one partition with partitionOf, and skip the other records',
      )
    if (expected === partition || this.routingHazard !== null) return
    const error = new TableFailed(
      topic,
      `a key in partition ${partition} belongs in partition ${expected}`,
      'if partitions were added or the producers use a different hash, pass their rule as partitionOf',
    )
    if (fold !== null || partitionOf !== undefined) throw error
    this.routingHazard = error
    if (this.#deletedIn === null) return
    // The first load starts over, because it has not noted its tombstones so far.
    this.#feeds.clear()
    this.#wake()
  }

  #checkSize(bytes: number): void {
    const { topic, bytesMax } = this.#model.settings
    if (bytes > bytesMax)
      throw new TableFailed(topic, `its state needs more than ${bytesMax} bytes (bytesMax)`, 'raise bytesMax')
  }

  #isReady(feed: Feed): boolean {
    const { partition, state, liveAt } = feed
    return state !== this.states[partition] && state.offset >= liveAt && this.#feeds.get(partition) === feed
  }

  #publish({ topic, partition, state, createdAt }: Feed): void {
    if (this.#cluster.clock.monotonic() - createdAt > Math.max(loadMsMin, this.#topic.tombstoneRetentionMs))
      throw new TableFailed(
        topic,
        'loading took longer than tombstones are kept, so it may have missed a deletion',
        'raise delete.retention.ms of the topic',
      )
    const old = this.states[partition]?.entries
    this.states[partition] = state
    if (old === undefined || this.watchers.size === 0) return
    for (const id of old.keys()) if (!state.entries.has(id)) this.#notify(id, undefined)
    for (const [id, { text }] of state.entries) if (old.get(id)?.text !== text) this.#notify(id, text)
  }

  #notify(id: string, text: StateText): void {
    for (const watcher of this.watchers) watcher(id, text)
  }
}
