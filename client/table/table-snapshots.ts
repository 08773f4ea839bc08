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
import { readChunks } from '../snapshots/content-chunks.ts'
import { upload } from '../snapshots/snapshots.ts'
import { findSnapshottedTopic } from '../snapshots/snapshotted-topic.ts'
import { findSnapshots, logStartOf, readContent, type StoredSnapshot } from '../snapshots/stored-snapshots.ts'
import { decodeEntries, decodeHeader, encodeSnapshot, type SnapshotHeader } from './snapshot-content.ts'
import { StateDigests } from './state-digests.ts'
import { fromText } from './state-text.ts'
import { TableFailed } from './table-errors.ts'
import { type EncodedKey, synchronous, type TableModel } from './table-model.ts'
import { entryOf, TablePartition } from './table-partition.ts'
import type { TableTopic } from './table-topic.ts'

/** A larger state is saved only after events of a tenth of its size, so that snapshots cost a constant per event. */
const smallStateBytes = 1024 * 1024

/** Throws TableFailed if the key may not be added to the state. */
type KeyCheck = (state: TablePartition, key: EncodedKey) => void

/** A state's standing is unknown if it has not reached the newest snapshot, or if a rebuild could not restore that one. */
type Standing = 'sound' | 'suspect' | 'unknown'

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
    for (const snapshot of new Set(await this.#candidates(stored, logStart))) {
      try {
        return await this.#restore(snapshot, check)
      } catch (error) {
        if (error instanceof TableFailed || asKafkaError(error).retriable) throw error
        problems.push(`the snapshot at offset ${snapshot.offset} is unusable: ${messageOf(error)}`)
        this.#topic.warn(`in partition ${partition}, ${problems.at(-1)}`)
      }
    }
    if (logStart === 0) return new TablePartition(partition, 0, options && new StateDigests())
    const why =
      problems[0] ??
      (options === undefined ? 'the table has no option snapshot' : 'no snapshot contains them')
    throw new TableFailed(
      topic,
      `the events of partition ${partition} below offset ${logStart} were deleted, and ${why}`,
      "pass the option snapshot with the version of the topic's snapshots, or with a later version and migrate",
    )
  }

  /**
   * Old code keeps saving during a deployment. New instances therefore all start from the oldest point, so that they
   * agree even if `migrate` and a replay give different states.
   */
  async #candidates(stored: readonly StoredSnapshot[], logStart: number): Promise<StoredSnapshot[]> {
    const [oldest, newest] = [stored[0], stored.at(-1)]
    if (oldest === undefined || newest === undefined) return []
    const header = await this.#headerOf(newest).catch((error: unknown) => {
      if (asKafkaError(error).retriable) throw error
      return null
    })
    if (header === null || header.version === this.#model.settings.version) return [newest, oldest]
    return logStart === 0 ? [] : [oldest, newest]
  }

  async #restore(snapshot: StoredSnapshot, check: KeyCheck): Promise<TablePartition> {
    const model = this.#model
    const { version } = await this.#headerOf(snapshot)
    const migrate = version < model.settings.version ? model.settings.snapshot?.migrate : null
    if (migrate === undefined)
      throw new Error(`it has version ${version}, and the table has no snapshot.migrate`)
    const state = new TablePartition(snapshot.partition, snapshot.offset, new StateDigests())
    state.advanceOrigin(snapshot)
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
    state.digests?.record(state.offset)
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

  /** Whether the state may stem from a discarded snapshot. Any removal advances the start of the snapshots' topic. */
  async isDiscarded(state: TablePartition): Promise<boolean> {
    const { origin, partition } = state
    if (origin === null) return false
    const storageStart = await logStartOf(this.#cluster, {
      topic: snapshotsTopicOf(this.#topic.name),
      partition,
    })
    if (storageStart === origin.checkedAt) return false
    const { standing } = await this.#compare(state)
    if (standing === 'sound') origin.checkedAt = storageStart
    return standing === 'suspect'
  }

  /**
   * Compares the state with the stored snapshots. Brokers remove replaced snapshots just like discarded ones, so a state
   * whose origin is gone is sound only if it agrees with a later snapshot.
   */
  async #compare(state: TablePartition): Promise<{ standing: Standing; newest: StoredSnapshot | undefined }> {
    const { origin, partition } = state
    const stored = await this.#list(partition)
    const newest = stored.at(-1)
    const isNew = newest !== undefined && newest.offset > (origin?.offset ?? -1)
    const standing = isNew ? await this.#compareWith(state, newest) : 'suspect'
    const isKept =
      origin === null ||
      stored.some(({ offset, checksum }) => offset === origin.offset && checksum === origin.checksum)
    // A discard leaves a snapshot or all events. After any other loss, this state may be the only copy.
    const isOnlyCopy =
      newest === undefined && (await logStartOf(this.#cluster, { topic: this.#topic.name, partition })) > 0
    return { standing: isKept || isOnlyCopy ? 'sound' : standing, newest }
  }

  async #compareWith(state: TablePartition, snapshot: StoredSnapshot): Promise<Standing> {
    const { version, snapshot: options } = this.#model.settings
    const header = await decodeHeader(readContent(this.#cluster, snapshot))
    if (header === null || header.version > version || snapshot.offset > state.offset) return 'unknown'
    if (header.version < version) return options?.migrate === undefined ? 'unknown' : 'suspect'
    if (header.initial !== this.#model.initialText) return 'unknown'
    const digest = state.digests?.at(snapshot.offset)
    if (digest === undefined) return 'suspect'
    if (digest === header.digest) {
      state.advanceOrigin(snapshot)
      return 'sound'
    }
    this.#topic.warn(
      `in partition ${state.partition}, the snapshot at offset ${snapshot.offset} differs from this instance's state. ` +
        'Unless a snapshot was discarded, evolve is not deterministic or has changed without a new snapshot.version: ' +
        'correct that, and discard the wrong snapshots before their events are deleted',
    )
    return 'suspect'
  }

  isDue({ unsaved, sizeBytes }: TablePartition): boolean {
    const every = this.#model.settings.snapshot?.every
    return every !== undefined && unsaved.events >= every && unsaved.bytes * 10 >= sizeBytes - smallStateBytes
  }

  /** Never rejects: without a snapshot, the brokers just keep the events. */
  async save(state: TablePartition): Promise<void> {
    const { partition, offset, writerVersion, unsaved } = state
    const entries = [...state.entries.values()]
    const digest = state.digests?.current
    state.unsaved = { events: 0, bytes: 0 }
    const { topic, version } = this.#model.settings
    try {
      if (writerVersion > version)
        throw new Error(
          `version ${writerVersion} has written events, and this table has only version ${version}`,
        )
      const { standing, newest } = await this.#compare(state)
      const isUpgrade = newest === undefined || (await this.#headerOf(newest)).version < version
      const uncovered = offset - (newest?.offset ?? 0)
      if (!isUpgrade && uncovered < unsaved.events) {
        // A different instance has saved a snapshot, so only the events after that one count.
        state.unsaved.events += Math.max(0, uncovered)
        return
      }
      if (uncovered <= 0 || standing === 'suspect') return
      const content = encodeSnapshot(
        { version, initial: this.#model.initialText, digest },
        entries,
        this.#slice,
      )
      const target = { topic, partition, offset, topicId: this.#topic.topicId }
      state.advanceOrigin(await upload(this.#cluster, target, readChunks(content), newest))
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
