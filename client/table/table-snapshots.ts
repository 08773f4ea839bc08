/**
 * Decides which snapshot a partition starts from, and when it may save one. A snapshot lets the brokers delete events,
 * so only code that has understood all of them may save it.
 */
import { messageOf } from '../../src/base/errors.ts'
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import { asKafkaError } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Snapshots } from '../snapshots/snapshots.ts'
import { findSnapshottedTopic } from '../snapshots/snapshotted-topic.ts'
import { findSnapshots, logStartOf, readContent, type StoredSnapshot } from '../snapshots/stored-snapshots.ts'
import { decodeEntries, decodeHeader, encodeSnapshot, type SnapshotHeader } from './snapshot-content.ts'
import { fromText } from './state-text.ts'
import { TableFailed } from './table-errors.ts'
import { type EncodedKey, synchronous, type TableModel } from './table-model.ts'
import { entryOf, TablePartition } from './table-partition.ts'
import type { TableTopic } from './table-topic.ts'

/** A larger state is saved only after events of a tenth of its size, so that snapshots cost a constant per event. */
const smallStateBytes = 1024 * 1024

/** Throws TableFailed if the key may not be added to the state. */
type KeyCheck = (state: TablePartition, key: EncodedKey) => void

export class TableSnapshots {
  readonly #cluster: Cluster
  readonly #model: TableModel
  readonly #topic: TableTopic
  readonly #slice: TimeSlice

  constructor(cluster: Cluster, model: TableModel, topic: TableTopic) {
    this.#cluster = cluster
    this.#model = model
    this.#topic = topic
    this.#slice = new TimeSlice(cluster.clock, 1)
  }

  /**
   * Returns the state from which to read the log. If the newest snapshot is unusable, the oldest one is the most likely
   * to precede the deployment or the mistake.
   */
  async startOf(partition: number, check: KeyCheck): Promise<TablePartition> {
    const { topic, fold, snapshot: options } = this.#model.settings
    const logStart = await logStartOf(this.#cluster, { topic, partition })
    if (fold === null) return new TablePartition(partition, logStart)
    const stored = options === undefined ? [] : (await this.#list(partition)).filter(({ hasTail }) => hasTail)
    const problems: string[] = []
    for (const snapshot of new Set([...stored.slice(-1), ...stored.slice(0, 1)])) {
      try {
        return await this.#restore(snapshot, check)
      } catch (error) {
        if (error instanceof TableFailed || asKafkaError(error).retriable) throw error
        problems.push(`the snapshot at offset ${snapshot.offset} is unusable: ${messageOf(error)}`)
        this.#topic.warn(`in partition ${partition}, ${problems.at(-1)}`)
      }
    }
    if (logStart === 0) return new TablePartition(partition, 0)
    const why =
      problems[0] ??
      (options === undefined ? 'the table has no option snapshot' : 'no snapshot contains them')
    throw new TableFailed(
      topic,
      `the events of partition ${partition} below offset ${logStart} were deleted, and ${why}`,
      "pass the option snapshot with the version of the topic's snapshots, or with a later version and migrate",
    )
  }

  async #restore(snapshot: StoredSnapshot, check: KeyCheck): Promise<TablePartition> {
    const model = this.#model
    const { version } = await this.#headerOf(snapshot)
    const migrate = version < model.settings.version ? model.settings.snapshot?.migrate : null
    if (migrate === undefined)
      throw new Error(`it has version ${version}, and the table has no snapshot.migrate`)
    const state = new TablePartition(snapshot.partition, snapshot.offset)
    state.origin = { offset: snapshot.offset, checksum: snapshot.checksum, checkedAt: -1 }
    if (migrate !== null) state.unsaved = { events: Infinity, bytes: Infinity }
    for await (const entries of decodeEntries(readContent(this.#cluster, snapshot))) {
      for (const [bytes, saved] of entries) {
        const decoded = model.decodeKey(Buffer.from(bytes, 'latin1'))
        const key = isPromise(decoded) ? await decoded : decoded
        const text =
          migrate === null
            ? saved
            : model.textOf(synchronous('migrate', migrate(fromText(saved) as never, version)))
        if (text === undefined) throw new Error('migrate has returned undefined')
        check(state, key)
        state.set(key.id, entryOf(key, text))
      }
      if (this.#slice.shouldYield()) await this.#slice.yieldToEventLoop()
    }
    return state
  }

  /** @throws unless this version of the table, or an earlier one, has saved the snapshot */
  async #headerOf(snapshot: StoredSnapshot): Promise<SnapshotHeader> {
    const { settings, initialText } = this.#model
    const header = await decodeHeader(readContent(this.#cluster, snapshot))
    if (header === null) throw new Error('the stored snapshot was not saved by a table')
    if (header.version > settings.version)
      throw new Error(
        `the stored snapshot has version ${header.version}, and this table has only version ${settings.version}`,
      )
    if (header.version === settings.version && header.initial !== initialText)
      throw new Error('the stored snapshot has the same version, but a different initial state')
    return header
  }

  /**
   * Whether an operator has discarded the snapshot from which the state was restored. Brokers remove a snapshot by
   * themselves only if a later one exists. Any removal advances the start of the topic that holds them.
   */
  async isDiscarded({ origin, partition }: TablePartition): Promise<boolean> {
    if (origin === null) return false
    const storageStart = await logStartOf(this.#cluster, {
      topic: snapshotsTopicOf(this.#topic.name),
      partition,
    })
    if (storageStart === origin.checkedAt) return false
    const stored = await this.#list(partition)
    const isKept = stored.some(
      ({ offset, checksum }) =>
        offset > origin.offset || (offset === origin.offset && checksum === origin.checksum),
    )
    if (isKept) origin.checkedAt = storageStart
    return !isKept
  }

  isDue({ unsaved, sizeBytes }: TablePartition): boolean {
    const every = this.#model.settings.snapshot?.every
    return every !== undefined && unsaved.events >= every && unsaved.bytes * 10 >= sizeBytes - smallStateBytes
  }

  /** Never rejects: without a snapshot, the brokers just keep the events. */
  async save(state: TablePartition): Promise<void> {
    const { partition, offset, writerVersion, unsaved } = state
    const entries = [...state.entries.values()]
    state.unsaved = { events: 0, bytes: 0 }
    const { topic, version } = this.#model.settings
    try {
      if (writerVersion > version)
        throw new Error(
          `version ${writerVersion} has written events, and this table has only version ${version}`,
        )
      const newest = (await this.#list(partition)).at(-1)
      const isUpgrade = newest === undefined || (await this.#headerOf(newest)).version < version
      const uncovered = offset - (newest?.offset ?? 0)
      if (!isUpgrade && uncovered < unsaved.events) {
        // A different instance has saved a snapshot, so only the events after that one count.
        state.unsaved.events += Math.max(0, uncovered)
        return
      }
      if (uncovered <= 0 || (await this.isDiscarded(state))) return
      const content = encodeSnapshot({ version, initial: this.#model.initialText }, entries, this.#slice)
      await new Snapshots(this.#cluster).save({
        topic,
        partition,
        offset,
        topicId: this.#topic.topicId,
        content,
      })
    } catch (error) {
      if (asKafkaError(error).code !== 'DUPLICATE_RESOURCE')
        this.#topic.warn(
          `no snapshot of partition ${partition} was saved, so its events are kept: ${messageOf(error)}`,
        )
    }
  }

  async #list(partition: number): Promise<StoredSnapshot[]> {
    const found = await findSnapshottedTopic(this.#cluster, { topic: this.#topic.name, partition })
    if (found.topicId !== this.#topic.topicId) await this.#topic.checkUnchanged()
    return findSnapshots(this.#cluster, found, [partition])
  }
}
