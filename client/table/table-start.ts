/** Decides from which snapshot or offset a partition starts, and restores that state. */
import { messageOf } from '../../src/base/errors.ts'
import { seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { asKafkaError, SerdeOptionMissing } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { StoredSeries } from '../snapshots/series.ts'
import { readContent, retryIfMoved, type StoredSnapshot } from '../snapshots/stored-snapshots.ts'
import { describeLateRollback, predecessorOf, usableSnapshots } from '../snapshots/versions.ts'
import { decodeEntries, type SnapshotHeader } from './snapshot-content.ts'
import { StateDigests } from './state-digests.ts'
import { fromText } from './state-text.ts'
import { TableFailed } from './table-errors.ts'
import { type EncodedKey, synchronous, type TableModel } from './table-model.ts'
import { entryOf, TablePartition } from './table-partition.ts'
import type { SeriesListing, TableSeries } from './table-series.ts'
import type { TableTopic } from './table-topic.ts'
import { Transitions } from './transitions.ts'

/** Throws TableFailed if the key may not be added to the state. */
type KeyCheck = (state: TablePartition, key: EncodedKey) => void

/** A snapshot of the table's own name and version was saved by code that folds the events differently. */
class OtherEvolve extends Error {}

export class TableStart {
  readonly #cluster: Cluster
  readonly #model: TableModel
  readonly #topic: TableTopic
  readonly #series: TableSeries
  readonly #slice: TimeSlice

  constructor(cluster: Cluster, model: TableModel, topic: TableTopic, series: TableSeries) {
    this.#cluster = cluster
    this.#model = model
    this.#topic = topic
    this.#series = series
    this.#slice = new TimeSlice(cluster.clock, 1)
  }

  /** Returns the states from which to read the log. The holds come last, so that a table which cannot start leaves none. */
  async statesOf(partitions: readonly number[], check: KeyCheck): Promise<TablePartition[]> {
    if (this.#model.settings.snapshot === undefined) return await this.#withoutSnapshots(partitions)
    const started = await mapConcurrently(partitions, (partition) =>
      retryIfMoved(async () => {
        const listing = await this.#series.list(partition)
        try {
          return { listing, state: await this.#startOf(listing, check), disputes: false }
        } catch (error) {
          if (!(error instanceof OtherEvolve)) throw error
          return { listing, state: this.#replayInstead(listing, error), disputes: true }
        }
      }),
    )
    await mapConcurrently(started, async ({ listing, disputes }) => {
      const isHeld = (await this.#series.hold(listing, 'open')) === null
      // Neither code can tell which is right, so the dispute keeps the events for both.
      if (isHeld && disputes && this.#model.settings.snapshot?.every !== undefined)
        await this.#series.dispute(listing.partition, 0)
    })
    for (const { state, listing } of started)
      if (state.origin === null) state.unsaved.noteSeries(listing, this.#series.id)
    return started.map(({ state }) => state)
  }

  async #withoutSnapshots(partitions: readonly number[]): Promise<TablePartition[]> {
    const starts = await this.#topic.offsets('beginning', partitions)
    const states = Array.from(starts, ([partition, { offset }]) => new TablePartition(partition, offset))
    const trimmed = states.find(({ offset }) => offset > 0)
    if (this.#model.settings.fold === null) {
      if (trimmed === undefined || this.#topic.knowsConfigs) return states
      throw new TableFailed(
        this.#topic.name,
        `the records of partition ${trimmed.partition} below offset ${trimmed.offset} were deleted, and without DescribeConfigs it is unknown whether retention has taken part of the state`,
        'allow this user DescribeConfigs on the topic',
      )
    }
    if (trimmed !== undefined)
      throw this.#eventsDeleted(trimmed.partition, trimmed.offset, 'the table has no option snapshot')
    await mapConcurrently(partitions, (partition) => this.#series.holdWithoutSnapshots(partition)).catch(
      (error: unknown) => {
        // The topic keeps no snapshots, so nothing needs to be held.
        if (asKafkaError(error).code !== 'POLICY_VIOLATION') throw error
      },
    )
    return states
  }

  /** Prefers a snapshot of this version, then a replay of all events, then a snapshot of an earlier version. */
  async #startOf(listing: SeriesListing, check: KeyCheck): Promise<TablePartition> {
    const { partition, logStart, own, versions, series } = listing
    const problems: string[] = []
    const firstOf = async (snapshots: readonly StoredSnapshot[], migrates: boolean) => {
      for (const snapshot of new Set(snapshots)) {
        try {
          const header = await this.#series.headerOf(snapshot)
          const objection = this.#series.objectionTo(header)
          if (header === null || objection !== null) throw new Error(`${objection}`)
          if (migrates === header.version < this.#series.id.version)
            return await this.#restore(snapshot, header, check)
        } catch (error) {
          if (error instanceof SerdeOptionMissing) throw error
          if (error instanceof TableFailed || error instanceof OtherEvolve || asKafkaError(error).retriable)
            throw error
          problems.push(`the snapshot at offset ${snapshot.offset} is unusable: ${messageOf(error)}`)
          this.#topic.warn(`in partition ${partition}, ${problems.at(-1)}`)
        }
      }
      return null
    }
    // Clients that knew no names have stored every version in the indexed series.
    const newestFirst = [own, versions.find(({ isIndexed }) => isIndexed)].flatMap((one) =>
      endsOf(one).reverse(),
    )
    const state =
      (await firstOf(newestFirst, false)) ??
      (logStart === 0
        ? this.#emptyState(partition, 0)
        : await firstOf(endsOf(predecessorOf(versions, this.#series.id)), true))
    if (state !== null) return state
    const others = series.filter((one) => endsOf(one).length > 0).map(seriesLabel)
    const why =
      others.length === 0
        ? 'no snapshot contains them'
        : `only the snapshots ${others.join(', ')} contain them`
    const remedy = describeLateRollback(versions, this.#series.id)
    throw this.#eventsDeleted(
      partition,
      logStart,
      problems[0] ?? (remedy === null ? why : `${why}. ${remedy}`),
    )
  }

  #emptyState(partition: number, offset: number): TablePartition {
    return new TablePartition(partition, offset, new StateDigests(), new Transitions(this.#model))
  }

  async #restore(snapshot: StoredSnapshot, header: SnapshotHeader, check: KeyCheck): Promise<TablePartition> {
    const model = this.#model
    const { version } = header
    const migrate = version < model.settings.version ? model.settings.snapshot?.migrate : null
    if (migrate === undefined)
      throw new Error(`it has version ${version}, and the table has no snapshot.migrate`)
    const state = this.#emptyState(snapshot.partition, snapshot.offset)
    const { offset, checksum, savedAtMs } = snapshot
    state.origin = { offset, checksum, savedAtMs, isMigrated: migrate !== null }
    if (migrate !== null) state.unsaved.makeDue()
    for await (const entries of decodeEntries(readContent(this.#cluster, snapshot))) {
      for (const [bytes, saved] of entries) {
        const decoded = model.decodeKey(Buffer.from(bytes, 'latin1'))
        const key = isPromise(decoded) ? await decoded : decoded
        const migrated = migrate && synchronous('migrate', migrate(fromText(saved) as never, version))
        if (migrate !== null && migrated === null)
          throw new Error('migrate has returned null, but only evolve can delete a key')
        const text = migrate === null ? saved : model.textOf(migrated)
        if (text === undefined) throw new Error('migrate has returned undefined')
        check(state, key)
        state.set(key.id, entryOf(key, text))
      }
      if (this.#slice.shouldYield()) await this.#slice.yieldToEventLoop()
    }
    state.digests?.record(state.offset)
    if (migrate === null) await this.#checkEvolve(state, header)
    return state
  }

  /** @throws OtherEvolve */
  async #checkEvolve(state: TablePartition, { transitions = [], mixedAfter }: SnapshotHeader): Promise<void> {
    const label = seriesLabel(this.#series.id)
    if (mixedAfter !== undefined)
      throw new OtherEvolve(
        `two kinds of evolve have saved the snapshots ${label} after offset ${mixedAfter}`,
      )
    const differing = await state.transitions?.restore(transitions, state.entries, this.#cluster.scope)
    if (differing !== undefined)
      throw new OtherEvolve(
        `evolve gives a different result for the event at offset ${differing.offset} than the code that has saved the snapshots ${label}`,
      )
  }

  /** Older snapshots are no way out: the check is only a sample, so they may stem from the other code although they pass. */
  #replayInstead({ partition, logStart }: SeriesListing, { message }: OtherEvolve): TablePartition {
    const advice =
      'make evolve depend only on its arguments. If you have changed it, raise snapshot.version. Another service needs its own snapshot.name'
    if (logStart > 0)
      throw new TableFailed(
        this.#topic.name,
        `in partition ${partition}, ${message}, and the events below offset ${logStart} were deleted`,
        `${advice}. A new version needs migrate to accept the saved states, and lograft snapshot discard removes wrong ones`,
      )
    this.#topic.warn(`partition ${partition} is replayed, because ${message}: ${advice}`)
    return this.#emptyState(partition, 0)
  }

  #eventsDeleted(partition: number, logStart: number, why: string): TableFailed {
    return new TableFailed(
      this.#topic.name,
      `the events of partition ${partition} below offset ${logStart} were deleted, and ${why}`,
      'if this code has saved snapshots, pass their name and version, or a later version and migrate. ' +
        'Code with a different evolve must not use them: it needs the events, from a backup',
    )
  }
}

/**
 * The oldest and the newest snapshot that can be continued. Old code keeps saving during a deployment, so new instances
 * migrate the oldest, and agree even if `migrate` and a replay give different states.
 */
function endsOf(series: StoredSeries | undefined): StoredSnapshot[] {
  const usable = usableSnapshots(series)
  return [...usable.slice(0, 1), ...usable.slice(1).slice(-1)]
}
