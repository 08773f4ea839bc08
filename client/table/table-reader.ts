/**
 * Follows a table's topic, and folds its committed records into the state. Nothing else changes the state: this
 * instance's own writes count only when the leader has returned them from its log.
 *
 * Each partition is invalid at first, then loading, then live. It becomes invalid again when it has missed records. Its
 * old state stays visible until the new one is live, so that reads do not go back in time.
 */
import { messageOf } from '../../src/base/errors.ts'
import { BoundedMap } from '../../src/base/maps.ts'
import * as batch from '../../src/records/batch.ts'
import type { RecordView } from '../../src/records/records.ts'
import {
  asKafkaError,
  KafkaError,
  LogTruncated,
  NoOffset,
  RegistryFailed,
  SerdeOptionMissing,
  TimedOut,
} from '../base/errors.ts'
import { type Awaitable, andThen, isPromise } from '../base/is-promise.ts'
import type { Isolation } from '../base/offsets.ts'
import type { StrippedSlot } from '../base/stripped-property.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type ConsumerSettings, consumerSettingsOf } from '../consumer/consumer-settings.ts'
import { Fetcher } from '../consumer/fetcher.ts'
import type { TakenBatch } from '../consumer/partition-reader.ts'
import { findTruncations } from '../consumer/truncation.ts'
import { hasAppendId } from '../producer/conditional-append.ts'
import { partitionOfKey } from '../producer/partitioner.ts'
import type { GuardSlot } from '../registry/later-fields.ts'
import { isUnknownSchema } from '../typed/typed-records.ts'
import type { Drafts } from './drafts.ts'
import { neededBy } from './event-writers.ts'
import { Feed } from './feed.ts'
import { KeyEncodings } from './key-encodings.ts'
import { TableFailed } from './table-errors.ts'
import type { EncodedKey, StateText, TableModel } from './table-model.ts'
import {
  type Entry,
  entryOf,
  entryOverheadBytes,
  type KeyDoubt,
  type LiveEncodings,
  TablePartition,
} from './table-partition.ts'
import type { TableStart } from './table-start.ts'
import type { TableTopic } from './table-topic.ts'
import { deletionDueMs, eventDueMs } from './unsaved.ts'

/** A load may take this long whatever delete.retention.ms is, because no load could meet a value such as 0. */
const loadMsMin = 10_000
/** The time between fetches while updates return the records. The writes of others may become visible this much later. */
const pacedFetchMs = 20
const deletedKeysMax = 10_000

/** The effects of a batch, before they become visible. */
interface StagedBatch {
  readonly state: TablePartition
  readonly entries: Map<string, Entry | undefined>
  readonly doubts: Map<string | null, KeyDoubt | undefined>
  readonly encodings: Map<string, LiveEncodings>
  /** Whether a conditional append has written it, as a table's updates do. */
  readonly isAppended: boolean
}

export class TableReader {
  /** The visible state of each partition. Its offset is -1 before the first load. */
  readonly states: TablePartition[]
  readonly watchers = new Set<(id: string, text: StateText) => void>()
  /** null for string keys, which have only one encoding. */
  readonly encodings: KeyEncodings | null
  /** The round whose `decide` is running. The application's reads then go through its drafts. */
  deciding: Drafts | null = null
  /** Set when latest values are partitioned by an unknown rule, such as librdkafka's. They can then only be read. */
  routingHazard: TableFailed | null = null
  /** The partition of each tombstone under such a rule. It is null after the first load, whose order is arbitrary. */
  #deletedIn: Map<string, number> | null = new Map()
  /** The bytes of the last deleted keys with a serde, as Latin-1, by id. */
  readonly #deletedKeys = new BoundedMap<string, string>(deletedKeysMax)
  /** Whether a load has met a key in two partitions, of which one may still delete it. */
  #hasOverlap = false
  /** The ids of the keys that have remained in two partitions after a load. */
  readonly #splitIds = new Set<string>()
  /** Counts restored keys and applied batches. */
  #progress = 0
  /** An invalid partition has no feed. A loading one has a feed whose state is not visible yet. */
  readonly #feeds = new Map<number, Feed>()
  /** Each checks the condition of one wait. */
  readonly #waiters = new Set<() => void>()
  readonly #cluster: Cluster
  readonly #model: TableModel
  readonly #topic: TableTopic
  readonly #start: TableStart
  readonly #consumerSettings: ConsumerSettings
  readonly #fetcher: Fetcher
  readonly #slice: TimeSlice
  /** The error that has halted the fetcher. */
  #fetchError: KafkaError | null = null
  #wake = (): void => {}

  constructor(cluster: Cluster, model: TableModel, topic: TableTopic, start: TableStart) {
    this.#cluster = cluster
    this.#model = model
    this.#topic = topic
    this.#start = start
    this.#slice = new TimeSlice(cluster.clock, 16)
    this.states = topic.partitions.map((partition) => new TablePartition(partition, -1))
    this.encodings = model.hasStringKeys ? null : new KeyEncodings(model, this.states.length)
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

  /**
   * The bytes that a key with a serde has in the topic. It keeps them, and so its partition, when its encoding changes.
   * That also holds for a deleted key, because an instance that has yet to read the deletion still writes there.
   */
  storedBytesOf(id: string): Buffer | undefined {
    if (this.#model.hasStringKeys) return undefined
    const stored =
      this.find(id)?.key ??
      this.states.flatMap((state) => state.encodingsOf(id))[0] ??
      this.#deletedKeys.get(id)
    return stored === undefined ? undefined : Buffer.from(stored, 'latin1')
  }

  doubtOf(id: string): KeyDoubt | undefined {
    return this.states.find(({ doubts }) => doubts.size > 0 && doubts.has(id))?.doubts.get(id)
  }

  hasFailed(id: string): boolean {
    return this.doubtOf(id) !== undefined
  }

  /** The ids of the keys that have an entry in one partition, and have failed because of their records in another. */
  get splitKeys(): string[] {
    const doubted = new Set(this.states.flatMap(({ doubts }) => [...doubts.keys()]))
    return [...doubted].filter((id) => id !== null).filter((id) => this.find(id) !== undefined)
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
    if ((this.#feeds.get(partition)?.position ?? -1) < offset) this.#fetcher.pace(0)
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

  /** Accepts the batches that the leader has returned with an update, as if they had been fetched. */
  addCommitted(partition: number, batches: Buffer): void {
    if (this.#feeds.get(partition)?.addCommitted(batches) !== true) return
    // Without a pause, every update would also end a waiting Fetch, which would only bring the same records again.
    if (this.#waiters.size === 0) this.#fetcher.pace(pacedFetchMs)
    this.#wake()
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
    const before = new Map(
      [...this.#feeds.values()].map((feed) => [feed, { offset: feed.state.offset, epoch: feed.lastEpoch }]),
    )
    // ListOffsets knows topics only by name.
    const [ends] = await Promise.all([
      this.#topic.offsets('end', partitions, isolation),
      this.#topic.checkUnchanged(),
    ])
    for (const [partition, { offset, leaderEpoch }] of ends) {
      const feed = this.#feeds.get(partition)
      const read = feed && before.get(feed)
      if (feed !== undefined && read !== undefined) {
        const isBehind = offset < read.offset || (leaderEpoch >= 0 && leaderEpoch < read.epoch)
        if (isBehind || (await this.#hasDiverged(feed, leaderEpoch)))
          this.invalidate(partition, 'the log has lost records')
      }
      await this.reach(partition, offset)
    }
  }

  /** A restored log may have grown to its former length before the fetcher learns of the new epoch. */
  async #hasDiverged(feed: Feed, leaderEpoch: number): Promise<boolean> {
    if (leaderEpoch <= Math.max(feed.lastEpoch, feed.checkedEpoch)) return false
    const cluster = this.#cluster
    return await cluster.retry(`the epochs of ${feed.name}`, async () => {
      const { lastEpoch } = feed
      const { leader } = await cluster.metadata.leader(feed.topic, feed.partition)
      const found = (await findTruncations(cluster, leader, [feed])).get(feed)
      if (found instanceof KafkaError) throw found
      // The fetcher enters a new epoch only after its own check.
      return found !== undefined && feed.lastEpoch === lastEpoch
    })
  }

  /** A leader epoch whose log had all records of the partition's state; -1 if unknown. */
  epochOf(partition: number): number {
    return this.#feeds.get(partition)?.lastEpoch ?? -1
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
        if (this.#isReady(feed) && !this.#rereadSplitKeys(feed)) this.#publish(feed)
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
      if (position < (starts.get(partition)?.offset ?? 0) || position > (ends.get(partition)?.offset ?? 0))
        this.invalidate(partition, 'its position is no longer in the log')
    }
    this.#fetchError = null
    this.#fetcher.resume()
  }

  async #load(): Promise<void> {
    const topic = this.#topic
    const partitions = topic.partitions.filter((partition) => !this.#feeds.has(partition))
    let bytes = partitions.reduce(
      (rest, partition) => rest - (this.states[partition]?.sizeBytes ?? 0),
      this.sizeBytes,
    )
    const counted = new Map<number, number>()
    const states = await this.#start.statesOf(partitions, ({ partition, sizeBytes }, key) => {
      this.#progress++
      this.#checkPartition(partition, key)
      bytes += sizeBytes - (counted.get(partition) ?? 0)
      counted.set(partition, sizeBytes)
      this.#checkSize(bytes)
    })
    const ends = await topic.offsets('end', partitions, 'read_committed')
    for (const state of states) {
      const { partition } = state
      const end = ends.get(partition)
      if (end === undefined) continue
      // Keys with a schema may be in two of the snapshots, which were restored side by side.
      if (!this.#model.hasStringKeys)
        for (const [id, { key }] of state.entries)
          this.#checkPartition(partition, { id, bytes: Buffer.from(key, 'latin1') })
      if (end.offset < state.offset)
        throw new TableFailed(
          topic.name,
          `partition ${partition} ends at offset ${end.offset}, before its snapshot`,
          "the log has lost records: see the brokers' logs",
        )
      // Latest values may be compacted. But a gap in the records that follow the load may have held a tombstone.
      const completeFrom = this.#model.settings.fold === null ? end.offset : 0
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
    if (delivered >= feed.liveAt) {
      this.#reportFailures(feed)
      this.#reportPartlyDeleted(state)
    }
    if (feed.hasData) this.#wake()
  }

  /** A batch becomes visible as a whole, so no reader sees some of an update's events without the others. */
  async #applyBatch(state: TablePartition, taken: TakenBatch): Promise<void> {
    const records = taken.decode().filter(({ offset }) => offset >= state.offset)
    const changes: StagedBatch['entries'] = new Map()
    const staging: StagedBatch = {
      state,
      entries: changes,
      doubts: new Map(),
      encodings: new Map(),
      isAppended: hasAppendId(records[0]?.headers ?? []),
    }
    const neededVersions = this.#model.settings.fold === null ? [] : state.writers.note(records, this.#model)
    for (const [index, record] of records.entries()) {
      const neededVersion = neededVersions[index] ?? 0
      try {
        const staged = this.#stage(staging, record, neededVersion)
        if (isPromise(staged)) await staged
      } catch {
        await this.#outlastOutages(() => this.#stage(staging, record, neededVersion)).catch(
          (error: unknown) => this.#skipOrFail(staging, record, error),
        )
      }
      if (this.#slice.shouldYield()) await this.#slice.yieldToEventLoop()
    }
    this.#cluster.scope.throwIfCancelled()
    for (const [id, doubt] of staging.doubts) state.setDoubt(id, doubt)
    // A producer's timestamp counts only between the last snapshot and the present.
    const timestamp = Math.max(batch.maxTimestamp(taken.bytes, taken.at), state.origin?.savedAtMs ?? 0)
    const writtenAtMs = Math.min(timestamp, this.#cluster.brokerTimeMs())
    if (state.origin !== null) state.unsaved.saveBy(writtenAtMs + eventDueMs)
    for (const [id, entry] of changes) {
      state.set(id, entry)
      if (entry === undefined) state.unsaved.saveBy(writtenAtMs + deletionDueMs)
      if (entry === undefined && this.routingHazard !== null) this.#deletedIn?.set(id, state.partition)
    }
    for (const [id, encodings] of staging.encodings) state.setEncodings(id, encodings)
    state.offset = Math.max(state.offset, batch.nextOffset(taken.bytes, taken.at))
    state.digests?.record(state.offset)
    state.unsaved.events += records.length
    state.unsaved.bytes += batch.batchSize(taken.bytes, taken.at)
    this.#progress++
    this.#checkSize(this.sizeBytes + (this.#deletedIn?.size ?? 0) * entryOverheadBytes)
    if (state === this.states[state.partition])
      for (const [id, entry] of changes) this.#notify(id, entry?.text)
  }

  #stage(staging: StagedBatch, record: RecordView, neededVersion: number): Awaitable<void> {
    const { state, entries, doubts, encodings } = staging
    const { headers, value } = record
    const model = this.#model
    const isFolding = model.settings.fold !== null
    return andThen(model.decodeKey(record.key, headers), (key) => {
      const doubt = (doubts.has(key.id) ? doubts : state.doubts).get(key.id)
      if (isFolding && doubt !== undefined) return
      const before = (entries.has(key.id) ? entries : state.entries).get(key.id)
      const live =
        isFolding || model.hasStringKeys ? null : (encodings.get(key.id)?.keys ?? state.encodingsOf(key.id))
      // A tombstone has to follow its encoding, wherever a producer has put that.
      const completesDeletion = value === null && live?.includes(key.bytes.toString('latin1')) === true
      if (before === undefined && !completesDeletion) this.#checkPartition(state.partition, key)
      if (live !== null) encodings.set(key.id, encodingsAfter(live, key, record))
      if (neededVersion > model.settings.version)
        return this.#failKey(staging, key.id, {
          why: `the event at offset ${record.offset} of partition ${state.partition} needs version ${neededVersion}, and this table has only version ${model.settings.version}`,
          advice: `deploy version ${neededVersion} or a later one`,
        })
      const slot: (GuardSlot & StrippedSlot) | undefined = isFolding ? undefined : {}
      return andThen(model.decodeValue(value, headers, slot, slot), (event) => {
        const text =
          state.transitions === null
            ? model.apply(key.id, before?.text, event)
            : state.transitions.apply(key, before?.text, event, record, state.offset)
        const entry =
          before === undefined || text === undefined ? entryOf(key, text) : { key: before.key, text }
        entries.set(key.id, entry && slot ? guarded(entry, slot) : entry)
        if (text === undefined && !model.hasStringKeys)
          this.#deletedKeys.set(key.id, before?.key ?? key.bytes.toString('latin1'))
        // A latest value does not depend on the key's earlier records.
        if (doubt !== undefined) doubts.set(key.id, undefined)
      })
    })
  }

  async #skipOrFail(staging: StagedBatch, record: RecordView, error: unknown): Promise<void> {
    this.#cluster.scope.throwIfCancelled()
    // A missing option, or a registry that denies access, says nothing about the record.
    if (error instanceof SerdeOptionMissing) throw error
    if (error instanceof RegistryFailed && !isUnknownSchema(error)) throw error
    const { topic, name, skip, fold, isolateKeys = false } = this.#model.settings
    const { partition } = staging.state
    const key = await this.#keyOf(record)
    const isMisplaced = error instanceof TableFailed
    const reason = messageOf(error).replace(`table ${topic}: `, '')
    const why = `the record at offset ${record.offset} of partition ${partition} cannot be applied: ${reason}`
    const correction = fold === null ? 'write a correct value for its key' : 'correct the code'
    const advice = isMisplaced ? error.advice : `${correction}, or leave the record out with the option skip`
    if (isMisplaced && key !== null && this.#predatesPartitions(staging, key))
      throw new TableFailed(topic, why, advice, error)
    if (skip?.(Object.assign(record, { topic, partition }), error) === true) {
      if (isMisplaced) this.#topic.warn(`it skips records in a wrong partition: ${advice}`)
      return
    }
    // A later value corrects a bad one, and a declared event may be of a type that is new to this projection.
    const needed = neededBy(record.headers, name)
    const mayBeNew = needed !== null && needed.version > 1 && needed.name !== name
    const isOfKey = key !== null && !isMisplaced && (fold === null || mayBeNew)
    if (!isolateKeys && !isOfKey) throw new TableFailed(topic, why, advice, error)
    if (record.key === null)
      return this.#topic.warn(`it ignores records without a key in partition ${partition}`)
    this.#failKey(staging, key?.id ?? null, { why, advice, cause: error })
  }

  #failKey({ state, doubts, entries }: StagedBatch, id: string | null, doubt: KeyDoubt): void {
    doubts.set(id, doubt)
    if (id !== null) entries.set(id, undefined)
    this.#feeds.get(state.partition)?.unreportedKeys.add(id)
  }

  async #keyOf({ key, headers }: RecordView): Promise<EncodedKey | null> {
    try {
      return await this.#model.decodeKey(key, headers)
    } catch {
      return null
    }
  }

  /** Whether a misplaced key was in the right partition before partitions were added. Its records are no strays. */
  #predatesPartitions({ state, isAppended }: StagedBatch, { bytes }: EncodedKey): boolean {
    const { length } = this.states
    const rule = this.#model.settings.partitionOf ?? partitionOfKey
    if (rule(bytes, length) === state.partition) return false
    const countMin = this.#topic.initialPartitions ?? (isAppended ? 1 : length)
    for (let count = countMin; count < length; count++)
      if (rule(bytes, count) === state.partition) return true
    return false
  }

  /** Bad records count only once the partition has caught up, because a later value may have corrected them. */
  #reportFailures({ topic, partition, state, unreportedKeys }: Feed): void {
    if (unreportedKeys.size === 0) return
    const failures = [...unreportedKeys].flatMap((id) => state.doubts.get(id) ?? [])
    const [first] = failures
    unreportedKeys.clear()
    if (first === undefined) return
    const { fold, isolateKeys } = this.#model.settings
    if (fold === null && isolateKeys !== true)
      throw new TableFailed(topic, first.why, first.advice, first.cause)
    // Keys stay out of the log, because they may be personal data.
    const subject =
      failures.length === 1 ? 'a key has failed' : `${failures.length} keys have failed, the first`
    this.#cluster.settings.logger.error(
      { topic, partition, code: 'KEY_FAILED' },
      `table ${topic}: ${subject} because ${first.why}; ${first.advice}. table.failedKeys lists the keys that can be decoded`,
    )
  }

  /** A table that only reads must not write, so it cannot complete the deletions of others. */
  #reportPartlyDeleted({ partition, partlyDeleted }: TablePartition): void {
    const [offset] = partlyDeleted.values()
    if (offset === undefined) return
    this.#model.warnOnce(
      `the tombstone at offset ${offset} of partition ${partition} deletes only one of the encodings of its key, so the key ` +
        `would return after compaction (${partlyDeleted.size} in this partition). Delete such keys with table.delete, which covers them all`,
      `partly deleted ${partition} ${offset}`,
    )
  }

  /** Records in different partitions have no order, so a key's state is defined only if they are all in one. */
  #checkPartition(partition: number, { id, bytes }: EncodedKey): void {
    if (this.states.length === 1) return
    this.encodings?.note({ id, bytes })
    const { topic, fold, partitionOf } = this.#model.settings
    const expected = this.#model.partitionOf(bytes, this.states.length)
    // The bytes of a key with a schema contain the id of that schema, so two writers may hash the key differently.
    if (expected === partition && this.routingHazard === null && this.#model.hasStringKeys) return
    const holder =
      [...this.#feeds.values()].find(({ state }) => state.entries.has(id))?.partition ??
      this.#deletedIn?.get(id) ??
      partition
    const isLoading = this.liveState(holder) === undefined || this.liveState(partition) === undefined
    const mayHaveMoved =
      isLoading && expected === partition && this.routingHazard === null && !this.#splitIds.has(id)
    if (holder !== partition && mayHaveMoved) this.#hasOverlap = true
    else if (holder !== partition)
      throw new TableFailed(
        topic,
        `a key has records in partitions ${holder} and ${partition}, which have no order`,
        'make all writers encode and partition keys alike. Both partitions may have acknowledged writes, which skip would ' +
          'drop: to keep them, see "A key in two partitions" in docs/reference/tables.md',
      )
    if (expected === partition || this.routingHazard !== null) return
    const error = new TableFailed(
      topic,
      `a key in partition ${partition} belongs in partition ${expected}`,
      'if partitions were added or the producers use a different hash, pass their rule as partitionOf. If they have ' +
        'already used the added partitions, see "A key in two partitions" in docs/reference/tables.md',
    )
    if (fold !== null || partitionOf !== undefined) throw error
    this.routingHazard = error
    if (this.#deletedIn === null) return
    // The first load starts over, because it has not noted its tombstones so far.
    this.#feeds.clear()
    this.#wake()
  }

  /**
   * A key may have been deleted in one partition, and created again with other bytes in another. A load reads these
   * records in any order, so only its result tells. If a key is still in both, they are read again, and it then fails.
   */
  #rereadSplitKeys({ partition, state }: Feed): boolean {
    if (!this.#hasOverlap) return false
    const holders = this.#topic.partitions.filter((other) => {
      const ids = [...(this.liveState(other)?.entries.keys() ?? [])].filter((id) => state.entries.has(id))
      for (const id of ids) this.#splitIds.add(id)
      return ids.length > 0
    })
    if (holders.length === 0) return false
    for (const one of [partition, ...holders])
      this.invalidate(one, 'one of its keys is also in another partition')
    return true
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
    for (const watcher of this.watchers) if (!this.hasFailed(id)) watcher(id, text)
  }
}

/** A record counts here even if its value is skipped or fails the key, because compaction keeps it all the same. */
function encodingsAfter(
  live: readonly string[],
  { bytes }: EncodedKey,
  { offset, value }: RecordView,
): LiveEncodings {
  const key = bytes.toString('latin1')
  const others = live.filter((one) => one !== key)
  return value === null
    ? { keys: others, deletedAt: offset }
    : { keys: [...others, key], deletedAt: undefined }
}

/** Adds what an update must not lose. Absent properties take no memory. */
function guarded(entry: Entry, { found, stripped, rounded }: GuardSlot & StrippedSlot): Entry {
  if (found === undefined && stripped === undefined && rounded === undefined) return entry
  return { ...entry, guard: found, stripped, rounded }
}
