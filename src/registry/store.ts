/**
 * The state of the registry on one broker. Its topic is read to the end before each response, and written only at the
 * end that was read. So every broker can serve the registry, and of two that write at once one reads and decides again.
 */
import { KafkaError } from '../../client/client.ts'
import type { BrokerEvent } from '../base/event.ts'
import { registryFullMessage, schemasTopicName } from '../protocol/schemas-topic.ts'
import { RegistryError, storeFailed } from './errors.ts'
import type { RawRecord, RegistryHost } from './host.ts'
import { MalformedRecord, parseRecord, type RegistryDecision } from './records.ts'
import { settle } from './schema-analysis.ts'
import type { SchemasLog } from './schemas-log.ts'
import { RegistryState } from './state.ts'

/**
 * A write is retried for this long if other records keep reaching the schemas topic between its read and its append.
 * Brokers take turns to write, so such conflicts come from clients that produce to the topic directly.
 */
const contentionMsMax = 30_000
const queuedWritesMax = 10_000

export interface SchemaStoreOptions {
  readonly host: RegistryHost
  readonly log: SchemasLog
  readonly onEvent: (event: BrokerEvent) => void
}

/**
 * Decides what a write appends, without changing the state. It runs again if the state has changed, or if it lacked a
 * result of `SchemaAnalysis`.
 */
export type Decide<Reply> = (state: RegistryState) => RegistryDecision<Reply>

/** Ids have 31 bits, which a few gaps of the largest size would use up. */
const skippedIdsMax = 1_000_000

/** How far one incarnation of the topic has been applied. */
interface Progress {
  readonly topicId: string | undefined
  offset: number
}

export class SchemaStore {
  /** The registry's state as of the last read. */
  readonly state = new RegistryState()
  readonly #options: SchemaStoreOptions
  #progress: Progress = { topicId: undefined, offset: 0 }
  #reading: Promise<void> | null = null
  #readingLocal: Promise<void> | null = null
  /** The end of the chain that runs this broker's writes one at a time, so that they do not conflict. */
  #writing: Promise<unknown> = Promise.resolve()
  #queuedWrites = 0
  /** The last failure to create or read the topic. */
  #failure: KafkaError | null = null

  constructor(options: SchemaStoreOptions) {
    this.#options = options
  }

  /** The state after everything that was written before the call. */
  async read(): Promise<RegistryState> {
    // Wait for a read in progress, then read again, as it may have missed the last record. If it fails, so does this.
    if (this.#reading !== null) await this.#reading
    await this.#startReading()
    return this.state
  }

  /**
   * Returns a state in which to look up an id or a GUID. Neither is ever reused, so if this broker or its replica knows
   * the schema, the leader is not awaited. A read in the background then picks up a permanent deletion.
   * @param isKnown whether the state has the schema
   * @param isUsable whether the state is good enough when the leader cannot be read
   */
  async readUnless(isKnown: (state: RegistryState) => boolean, isUsable = isKnown): Promise<RegistryState> {
    const { state } = this
    this.#checkTopic()
    if (!isKnown(state)) await this.#readLocal()
    if (isKnown(state)) {
      this.#startReading().catch(() => {})
      return state
    }
    return await this.read().catch((error: unknown) => {
      if (error instanceof KafkaError && isUsable(state)) return state
      throw error
    })
  }

  async write<Reply>(decide: Decide<Reply>): Promise<Reply> {
    // Decide once before queueing, so that parsing, refusals and repeated registrations do not hold up the queue.
    const state = await this.read()
    const { records, reply } = await settle(() => decide(state))
    if (records.length === 0) return reply
    if (this.#queuedWrites === queuedWritesMax)
      throw new RegistryError(42901, `${queuedWritesMax} changes of the registry are waiting: try again`)
    const earlierFailure = this.#failure
    this.#queuedWrites++
    const outcome = this.#writing.then(async () => {
      // Queued writes fail together, instead of each after its own timeout.
      if (this.#failure !== earlierFailure) throw this.#failure
      await this.#options.log.create().catch((error: unknown) => this.#fail(error))
      return await this.#options.host.inTurn(() => this.#write(decide))
    })
    this.#writing = outcome.catch(() => {}).finally(() => this.#queuedWrites--)
    return await outcome
  }

  /** Whether the state stays within its share of the heap when a producer appends these records. */
  async fitsInHeap(records: readonly RawRecord[]): Promise<boolean> {
    const { loopBudget, stateBytesMax = Infinity } = this.#options.host
    // Each record is measured by itself, because a later one of the batch may remove it again.
    const scratch = new RegistryState()
    const textBytes = new Map<string, number>()
    let addedBytes = 0
    for (const record of records) {
      scratch.clear()
      applyRecord(scratch, record)
      addedBytes += scratch.heapBytes - scratch.texts.heapBytes
      for (const [hash, bytes] of scratch.texts.sizes()) textBytes.set(hash, bytes)
      await loopBudget.yieldIfSpent()
    }
    if (addedBytes === 0) return true
    const state = await this.read()
    for (const [hash, bytes] of textBytes) if (!state.texts.has(hash)) addedBytes += bytes
    return state.heapBytes + addedBytes <= stateBytesMax
  }

  close(): Promise<void> {
    return this.#options.log.close()
  }

  async #write<Reply>(decide: Decide<Reply>): Promise<Reply> {
    const { host, log } = this.#options
    const { clock } = host
    const deadlineMs = clock.monotonic() + contentionMsMax
    do {
      const state = await this.read()
      const { records, reply, progress, end } = await settle(() => ({
        ...decide(state),
        progress: this.#progress,
        end: this.#progress.offset,
      }))
      if (records.length === 0) return reply
      if (state.heapBytes >= (host.stateBytesMax ?? Infinity)) checkAddsNothing(state, records)
      const encoded = records.map(({ key, value }) => ({
        key: Buffer.from(JSON.stringify(key)),
        value: value && Buffer.from(JSON.stringify(value)),
      }))
      if (!(await log.append(end, encoded).catch(appendFailed))) {
        // The log is shorter after an operator has accepted the loss of records.
        if ((await log.end()) < end) this.#startOver()
        continue
      }
      // Apply the records at once, because `readUnless` may not read the topic, yet must see this broker's changes.
      const timestamp = clock.now()
      await this.#applyAll(
        progress,
        encoded.map((record, at) => ({ ...record, offset: end + at, timestamp })),
      )
      return reply
    } while (clock.monotonic() < deadlineMs)
    throw new RegistryError(50002, `Other writers keep appending to ${schemasTopicName}: try again`)
  }

  #startReading(): Promise<void> {
    this.#reading ??= this.#readToEnd()
      .catch((error: unknown) => this.#fail(error))
      .finally(() => {
        this.#reading = null
      })
    return this.#reading
  }

  #fail(error: unknown): never {
    if (error instanceof KafkaError) this.#failure = error
    throw error
  }

  #readLocal(): Promise<void> {
    const progress = this.#progress
    this.#readingLocal ??= this.#applyAll(progress, this.#options.host.readLocal(progress.offset)).finally(
      () => {
        this.#readingLocal = null
      },
    )
    return this.#readingLocal
  }

  async #readToEnd(): Promise<void> {
    const { host, log } = this.#options
    this.#checkTopic()
    if (host.topicId === undefined) return
    const progress = this.#progress
    const end = await log.end()
    if (end <= progress.offset) return
    await this.#applyAll(progress, log.read(progress.offset))
    // The last offsets may have no record, for example those of a transaction marker.
    if (progress === this.#progress) this.#passGap(end)
  }

  /** Starts over if the topic's id has changed, because it was then deleted and created again. */
  #checkTopic(): void {
    if (this.#options.host.topicId !== this.#progress.topicId) this.#startOver()
  }

  #startOver(): void {
    const { host, onEvent } = this.#options
    if (this.#progress.topicId !== undefined) {
      onEvent({
        level: 'warn',
        event: 'registry.reloaded',
        message: `${schemasTopicName} was deleted or has lost records, so the registry reads it again. Import any missing schemas with their ids before new ones are registered`,
      })
    }
    this.state.clear()
    this.#progress = { topicId: host.topicId, offset: 0 }
  }

  /** Applies records, and skips those that another read or an append has applied meanwhile. */
  async #applyAll(
    progress: Progress,
    records: AsyncIterable<RawRecord> | Iterable<RawRecord>,
  ): Promise<void> {
    for await (const record of records) {
      if (progress !== this.#progress) return
      if (record.offset < progress.offset) continue
      this.#passGap(record.offset)
      this.#apply(record)
      progress.offset = record.offset + 1
      await this.#options.host.loopBudget.yieldIfSpent()
    }
  }

  /**
   * Advances over offsets without records. `cluster recover` leaves such a gap in the place of lost records, each of which
   * may have assigned an id that stored values still name. A single offset is a transaction's marker.
   */
  #passGap(end: number): void {
    const missing = end - this.#progress.offset
    if (missing > 1) this.state.skipIds(Math.min(missing, skippedIdsMax))
    if (missing > 0) this.#progress.offset = end
  }

  #apply(record: RawRecord): void {
    const malformed = applyRecord(this.state, record)
    if (malformed === null) return
    this.#options.onEvent({
      level: 'warn',
      event: 'registry.record.ignored',
      message: `the record at offset ${record.offset} of ${schemasTopicName} is ignored, because ${malformed.message}: only a schema registry should write to this topic`,
    })
  }
}

function applyRecord(state: RegistryState, { timestamp, key, value }: RawRecord): MalformedRecord | null {
  try {
    if (key !== null) state.apply(parseRecord(key.toString(), value?.toString() ?? null), timestamp)
    return null
  } catch (error) {
    if (error instanceof MalformedRecord) return error
    throw error
  }
}

/** Rejects additions to a full registry. Deletions pass, as do the global config and mode, which they may need. */
function checkAddsNothing(state: RegistryState, records: RegistryDecision<unknown>['records']): void {
  const adds = records.some(({ key: { keytype, subject, version = 0 }, value }) => {
    if (value === null || subject == null) return false
    if (keytype === 'SCHEMA') return state.version(subject, version) === undefined
    return keytype === 'CONFIG' || (keytype === 'MODE' && !state.modes.has(subject))
  })
  if (!adds) return
  throw new RegistryError(42205, registryFullMessage)
}

function appendFailed(error: unknown): never {
  if (!(error instanceof KafkaError)) throw error
  if (error.code === 'MESSAGE_TOO_LARGE' || error.code === 'RECORD_LIST_TOO_LARGE')
    throw new RegistryError(
      42209,
      `The schema is too large for max.message.bytes of ${schemasTopicName}: ${error.message}`,
    )
  throw storeFailed(error, `Register operation failed: ${error.message}`)
}
