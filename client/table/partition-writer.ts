/**
 * Carries out the writes of one partition, in rounds. A round decides the waiting updates in order, each on the results
 * of those before it, and appends all their records on the condition that no record after the state could
 * have changed a decision.
 *
 * A successful append proves that the state was current, and so also confirms the round's refusals. A round without
 * records needs the reader's barrier instead.
 */
import { hashText } from '../../src/base/text-hash.ts'
import { asKafkaError, KafkaError, OffsetConflict } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import type { StrippedSlot } from '../base/stripped-property.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import { ConditionalAppend } from '../producer/conditional-append.ts'
import type { Producer } from '../producer/producer.ts'
import { type ProducerSettings, producerSettingsOf } from '../producer/producer-settings.ts'
import type { FieldGuard, GuardSlot } from '../registry/later-fields.ts'
import { Drafts } from './drafts.ts'
import { appendHeaders, eventHeaders, type WriterHeaders } from './event-writers.ts'
import type { PendingWrite } from './pending-write.ts'
import { KeyFailed } from './table-errors.ts'
import type { EncodedKey, StateText, TableModel } from './table-model.ts'
import { type Entry, entryBytes, entryOf, type TablePartition } from './table-partition.ts'
import type { TableReader } from './table-reader.ts'
import type { TableTopic } from './table-topic.ts'

/** These bound the work that one conflict wastes. */
const roundWritesMax = 1024
const roundBytesMax = 256 * 1024
/** Writes stop below bytesMax, because those of other partitions and instances are not counted until they are read. */
const writableShare = 0.9
/** A turn lasts at least this long, which covers an attempt on a local network. */
const turnMsMin = 10
/** The records that have caused a conflict may never be committed, so after this long the barrier takes over. */
const commitWaitMs = 1000
/** One update can cause these errors for the whole batch. */
const recordErrors = new Set(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE', 'INVALID_RECORD'])

/** What the writers of a table share. */
export interface WriterContext {
  readonly cluster: Cluster
  readonly model: TableModel
  readonly topic: TableTopic
  readonly reader: TableReader
  readonly producer: Producer
}

interface Queued {
  readonly call: PendingWrite
  readonly key: EncodedKey
  /** A barrier has passed since the call, so the state contains all that was acknowledged before the call. */
  isCaughtUp: boolean
}

interface DecidedRecord {
  readonly key: Buffer
  readonly value: Buffer | null
  readonly headers: WriterHeaders | undefined
}

interface Decision {
  readonly call: PendingWrite
  readonly records: readonly DecidedRecord[]
  /** Reports the decision to the caller. */
  settle(): void
}

export class PartitionWriter {
  readonly #context: WriterContext
  readonly #partition: number
  /** A write stays here until it is settled. */
  readonly #queue = new Set<Queued>()
  readonly #producerSettings: ProducerSettings
  readonly #slice: TimeSlice
  readonly #writerId: number
  #isRunning = false
  #roundWrites = roundWritesMax
  /** The conflicts since the last append. Times are monotonic milliseconds. */
  #contention: { readonly since: number; readonly lastAt: number } | null = null

  constructor(context: WriterContext, partition: number) {
    const { settings, clock } = context.cluster
    this.#context = context
    this.#partition = partition
    this.#producerSettings = producerSettingsOf({ deliveryTimeoutMs: settings.callTimeoutMs }, settings)
    this.#slice = new TimeSlice(clock, 16)
    this.#writerId = 1 + Math.floor(settings.transport.random.float() * (2 ** 31 - 1))
  }

  add(call: PendingWrite, key: EncodedKey): void {
    if (call.stage === 'settled') return
    const queued = { call, key, isCaughtUp: false }
    this.#queue.add(queued)
    call.dequeue = () => this.#queue.delete(queued)
    if (!this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#queue.size > 0) {
      // Yielding lets all writes of this turn of the event loop share one append.
      await this.#slice.yieldToEventLoop()
      const round = this.#nextRound()
      await this.#play(round).catch((error: unknown) => this.#roundFailed(round, asKafkaError(error)))
    }
    this.#contention = null
    this.#isRunning = false
  }

  #nextRound(): Queued[] {
    const round: Queued[] = []
    for (const queued of this.#queue) {
      const isAlike = queued.call.write.isConditional === (round[0] ?? queued).call.write.isConditional
      if (!isAlike || round.push(queued) === this.#roundWrites) break
    }
    return round
  }

  async #roundFailed(round: readonly Queued[], error: KafkaError): Promise<void> {
    const { cluster } = this.#context
    // After a transient error, the writes that were not sent continue until their own timeouts.
    for (const { call } of round) if (call.stage === 'sent' || !error.retriable) call.interrupt(error)
    if (error.retriable) await cluster.scope.sleep(cluster.retryDelayMs(error, 0)).catch(() => {})
  }

  async #play(round: readonly Queued[]): Promise<void> {
    const { reader, topic } = this.#context
    // An instance that already knows of added partitions would put a new key elsewhere. An existing key makes it fail.
    // A conditional append states the number of partitions, so only `put` and `delete` have to ask.
    const known = reader.states[this.#partition]?.entries
    const isConditional = round[0]?.call.write.isConditional === true
    if (!isConditional && round.some(({ key, isCaughtUp }) => !isCaughtUp && known?.has(key.id) !== true))
      await topic.checkUnchanged()
    if (round.some(({ call, isCaughtUp }) => call.write.needsEncodings === true && !isCaughtUp))
      await this.#catchUp()
    const state = await reader.reach(this.#partition, 0)
    const { offset } = state
    const drafts = new Drafts(this.#partition)
    const decisions = await this.#decideAll(round, state, drafts)
    const writing = decisions.filter(({ records }) => records.length > 0)
    const isVoid = () => state !== reader.liveState(this.#partition)
    // A call that has ended meanwhile must not be written, and later decisions may depend on it.
    if (decisions.length === 0 || isVoid() || writing.some(({ call }) => call.stage === 'settled')) return
    if (!isConditional) return this.#send(writing, offset)
    if (writing.length === 0) await this.#catchUp()
    const isConfirmed =
      writing.length === 0
        ? !isVoid() && state.offset === offset
        : await this.#append(writing, drafts, offset)
    if (isConfirmed) for (const decision of decisions) decision.settle()
  }

  /** Returns the decisions that need a confirmation, and settles the others. */
  async #decideAll(round: readonly Queued[], state: TablePartition, drafts: Drafts): Promise<Decision[]> {
    const { model, reader, topic } = this.#context
    const decisions: Decision[] = []
    let freeBytes = model.settings.bytesMax * writableShare - reader.sizeBytes
    let roundBytes = 0
    for (const queued of round) {
      const { call, key, isCaughtUp } = queued
      // Listeners learn of a write only once it is committed, and the next `decide` may consult their index.
      const awaitsListeners = call.write.isConditional && reader.watchers.size > 0 && drafts.texts.size > 0
      if (roundBytes >= roundBytesMax || awaitsListeners) break
      if (this.#slice.shouldYield()) await this.#slice.yieldToEventLoop()
      if (call.stage === 'settled') continue
      const stored = state.entries.get(key.id)
      const before = drafts.read(key.id, stored?.text)
      // Only `put` and `delete` may drop the fields of a later schema, and a key that the round has deleted has none.
      const guard = call.write.isConditional && before !== undefined ? stored?.guard : undefined
      const replaced = call.write.isConditional ? (drafts.losses.get(key.id) ?? stored) : undefined
      let decision: Decision
      try {
        if (reader.routingHazard !== null) throw reader.routingHazard
        const doubt = call.write.isConditional ? reader.doubtOf(key.id) : undefined
        if (doubt !== undefined) throw new KeyFailed(topic.name, doubt.why, doubt.advice)
        const { records: decided, after, losses } = await this.#preview(queued, before, drafts, guard)
        if (replaced !== undefined && decided.some(({ value }) => value !== null))
          checkReplaceable(topic.name, replaced)
        const deletes = model.settings.fold === null && decided[0]?.value === null && !model.hasStringKeys
        const records = deletes ? tombstonesOf(key, state) : decided
        const growth = entryBytes(entryOf(key, after)) - entryBytes(entryOf(key, before))
        if (growth > Math.max(0, freeBytes)) throw tableFull(model)
        if (records.length > 0 && topic.writeRefusal !== null) throw topic.writeRefusal
        if (records.length > 0) {
          drafts.texts.set(key.id, after)
          if (losses !== undefined) drafts.losses.set(key.id, losses)
        }
        freeBytes -= growth
        for (const record of records) roundBytes += record.key.length + (record.value?.length ?? 0)
        const isIncomplete = () =>
          deletes && reader.states[this.#partition]?.partlyDeleted.has(key.id) === true
        const settle = () =>
          isIncomplete() ? call.interrupt(missedEncoding(topic.name)) : call.resolve(after)
        decision = { call, records, settle }
      } catch (error) {
        decision = { call, records: [], settle: () => call.reject(error) }
      }
      const isFinal = !call.write.isConditional || (isCaughtUp && drafts.texts.size === 0)
      if (decision.records.length === 0 && isFinal) decision.settle()
      else decisions.push(decision)
    }
    return decisions
  }

  #decide({ call }: Queued, before: StateText, drafts: Drafts) {
    const { reader } = this.#context
    // `decide` may consult an index that a listener keeps, and which any record can change.
    if (reader.watchers.size > 0) drafts.readsAll = true
    reader.deciding = drafts
    try {
      const values = call.write.values(before)
      if (drafts.refusal === null) return values
      void Promise.allSettled(values.filter(isPromise))
      throw drafts.refusal
    } finally {
      reader.deciding = null
      drafts.refusal = null
    }
  }

  /** Folds the records as readers will, so that a record that would stop them is never written. */
  async #preview(queued: Queued, before: StateText, drafts: Drafts, replaced: FieldGuard | undefined) {
    const { model } = this.#context
    const { id, bytes } = queued.key
    const encoded = this.#decide(queued, before, drafts)
    const values = encoded.some(isPromise)
      ? await Promise.all(encoded.map(async (value) => value))
      : (encoded as (Buffer | null)[])
    const records: DecidedRecord[] = []
    const isUpdate = queued.call.write.isConditional && model.settings.fold === null
    const losses: StrippedSlot | undefined = isUpdate ? {} : undefined
    let after = before
    for (const value of values) {
      const slot: GuardSlot | undefined = replaced && { replaced }
      // `evolve` may change an event that shares memory with the bytes.
      const event = await model.decodeValue(value && Buffer.from(value), [], slot, losses)
      const needed = model.minVersionOf(event)
      records.push({ key: bytes, value, headers: needed ? eventHeaders(needed) : slot?.headers })
      after = model.apply(id, after, event)
    }
    return { records, after, losses }
  }

  /** Resolves with true when the records are committed and applied, and with false if they must be decided again. */
  async #append(writing: readonly Decision[], drafts: Drafts, expectedOffset: number): Promise<boolean> {
    const { cluster, model, topic, reader } = this.#context
    const { settings } = model
    const records = writing
      .flatMap((decision) => decision.records)
      .map((record, i) =>
        i === 0 && settings.snapshot !== undefined
          ? { ...record, headers: { ...appendHeaders(settings), ...record.headers } }
          : record,
      )
    const append = {
      topic: topic.name,
      topicId: topic.topicId,
      partition: this.#partition,
      expectedOffset,
      records,
    }
    for (const { call } of writing) call.moveTo('sent')
    const terms = {
      lastEpoch: reader.epochOf(this.#partition),
      partitionCount: topic.partitions.length,
      wantsRecords: true,
      ...this.#keyCondition(drafts),
      ...this.#requestTurn(),
    }
    let endOffset: number
    let committed: Buffer | null
    try {
      const request = new ConditionalAppend(cluster, this.#producerSettings, append, terms)
      const [first] = await request.run(cluster, {})
      committed = request.committedRecords
      endOffset = (first?.offset ?? expectedOffset) + records.length
    } catch (cause) {
      const error = asKafkaError(cause)
      if (error.mayHaveSucceeded) throw error
      for (const { call } of writing) call.moveTo('queued')
      await this.#appendRefused(writing, error)
      return false
    }
    this.#contention = null
    this.#roundWrites = Math.min(roundWritesMax, this.#roundWrites * 2)
    if (committed !== null) reader.addCommitted(this.#partition, committed)
    await reader.reach(this.#partition, endOffset)
    return true
  }

  /** The keys with which the round conflicts. An empty list stands for all. */
  #keyCondition({ readIds, readsAll }: Drafts) {
    // Other instances may encode or identify a key with a serde differently.
    const isByKey = !readsAll && this.#context.model.hasStringKeys
    const keyHashes = isByKey ? Array.from(readIds, (id) => hashText(id)) : []
    return { keyHashes, producerKeyHashes: keyHashes }
  }

  /** Asks for twice the time of the last attempt, so that the turn fits a slow network or a slow `decide`. */
  #requestTurn() {
    const now = this.#context.cluster.clock.monotonic()
    // The first conflict makes the leader read the keys of produced batches, which is usually enough.
    const pausesProducers = this.#contention !== null
    const { since, lastAt } = this.#contention ?? { since: now, lastAt: now }
    this.#contention = { since, lastAt: now }
    const toInt32 = (ms: number) => Math.min(Math.round(ms), 2 ** 31 - 1)
    return {
      writerId: this.#writerId,
      waitedMs: toInt32(now - since),
      turnMs: toInt32(turnMsMin + 2 * (now - lastAt)),
      pausesProducers,
    }
  }

  async #appendRefused(writing: readonly Decision[], error: KafkaError): Promise<void> {
    const { cluster, topic } = this.#context
    if (error instanceof OffsetConflict) {
      await this.#passConflict(error)
      // A conflict counts once it is passed, because until then the update may be waiting for an open transaction.
      for (const { call } of writing) call.conflicts++
    } else if (error.code === 'POSITION_OUT_OF_RANGE' || error.code === 'INVALID_PARTITIONS') {
      // The barrier rebuilds the state or ends the table, unless a broker with outdated metadata has responded.
      await this.#catchUp()
      await cluster.scope.sleep(turnMsMin)
    } else if (recordErrors.has(error.code) && writing.length > 1) {
      this.#roundWrites = Math.ceil(writing.length / 2)
    } else {
      if (error.code.startsWith('UNKNOWN_TOPIC')) await topic.checkUnchanged()
      for (const { call } of writing) call.interrupt(error)
    }
  }

  async #passConflict({ expectedOffset, endOffset }: OffsetConflict): Promise<void> {
    const reaches = async (offset: number, timeoutMs: number): Promise<boolean> => {
      const [{ status }] = await Promise.allSettled([
        this.#context.reader.reach(this.#partition, offset, timeoutMs),
      ])
      return status === 'fulfilled'
    }
    if (endOffset < expectedOffset || !(await reaches(endOffset, commitWaitMs))) await this.#catchUp()
    // If the log has not grown, a different writer has the turn. That writer may never use it.
    await reaches(expectedOffset + 1, turnMsMin)
  }

  async #catchUp(): Promise<void> {
    const waiting = this.#nextRound()
    await this.#context.reader.catchUp([this.#partition], 'read_uncommitted')
    for (const queued of waiting) queued.isCaughtUp = true
  }

  /** Writes without a condition, which Apache Kafka supports too. */
  async #send(writing: readonly Decision[], stateOffset: number): Promise<void> {
    const { producer, reader, topic } = this.#context
    const partition = this.#partition
    const offsets = await Promise.all(
      writing.map(async ({ call, records }) => {
        call.moveTo('sent')
        try {
          const stored = await producer.sendAll(
            records.map((record) => ({ ...record, topic: topic.name, partition })),
          )
          return stored.map(({ offset }) => offset)
        } catch (error) {
          call.reject(error)
          return []
        }
      }),
    ).then((lists) => lists.flat())
    // The offset of a retried record may be unknown, and that in a re-created topic may be low.
    if (Math.min(...offsets) < stateOffset) await this.#catchUp()
    await reader.reach(partition, Math.max(...offsets) + 1)
    for (const decision of writing) decision.settle()
  }
}

function tableFull({ settings: { topic, bytesMax } }: TableModel): KafkaError {
  return new KafkaError(
    'BUFFER_EXHAUSTED',
    `table ${topic}: the state would exceed 90 % of ${bytesMax} bytes (bytesMax)`,
    { advice: 'delete keys, or raise bytesMax' },
  )
}

/** The latest value's encoding comes last, so no earlier value returns if only some tombstones are written. */
function tombstonesOf({ id, bytes }: EncodedKey, state: TablePartition): DecidedRecord[] {
  const live = state.encodingsOf(id).map((key) => Buffer.from(key, 'latin1'))
  // An earlier write of the round may have used the key's own bytes.
  const keys = live.some((key) => key.equals(bytes)) ? live : [...live, bytes]
  return keys.map((key) => ({ key, value: null, headers: undefined }))
}

/** Repeating the deletion unasked could delete a value that another writer has stored after it. */
function missedEncoding(topic: string): KafkaError {
  return new KafkaError(
    'OFFSET_CONFLICT',
    `table ${topic}: a writer that encodes keys differently has written the key during its deletion, so it would return after compaction`,
    { retriable: true, advice: 'delete the key again' },
  )
}

/**
 * Refuses to update a value that `decide` gets only in part. Nothing shows whether the new value derives from that part.
 * @throws KafkaError
 */
function checkReplaceable(topic: string, { stripped, rounded }: Pick<Entry, 'stripped' | 'rounded'>): void {
  if (stripped !== undefined) throw erasesProperty(topic, stripped)
  if (rounded === undefined) return
  throw new KafkaError(
    'SERDE_FAILED',
    `table ${topic}: an update would round ${rounded === '' ? 'the value' : `the value's number ${rounded}`}, which is stored with more digits than a JavaScript number has`,
    {
      advice:
        'store such decimals as strings, or replace the whole value with put. If they are measurements, accept the rounding with exactIntegers: false',
    },
  )
}

function erasesProperty(topic: string, path: string): KafkaError {
  return new KafkaError(
    'SERDE_FAILED',
    `table ${topic}: an update of the value would erase its property ${path}, which the serde's check strips`,
    {
      advice:
        'let the check keep unknown properties. To drop this one, declare it as optional and leave it out of the new value, or use put',
    },
  )
}
