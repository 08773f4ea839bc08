/** Decides from which snapshot or offset a partition starts, and restores that state. */
import { messageOf } from '../../src/base/errors.ts'
import { defaultName, seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { asKafkaError } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { StoredSeries } from '../snapshots/series.ts'
import { readContent, retryIfMoved, type StoredSnapshot } from '../snapshots/stored-snapshots.ts'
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
        return { listing, state: await this.#startOf(listing, check) }
      }),
    )
    await mapConcurrently(started, ({ listing }) => this.#series.hold(listing, 'open'))
    for (const { state, listing } of started)
      if (state.origin === null) state.unsaved.noteSeries(listing, this.#series.id)
    return started.map(({ state }) => state)
  }

  async #withoutSnapshots(partitions: readonly number[]): Promise<TablePartition[]> {
    const starts = await this.#topic.offsets('beginning', partitions)
    const states = Array.from(starts, ([partition, { offset }]) => new TablePartition(partition, offset))
    if (this.#model.settings.fold === null) return states
    const trimmed = states.find(({ offset }) => offset > 0)
    if (trimmed !== undefined)
      throw this.#eventsDeleted(trimmed.partition, trimmed.offset, 'the table has no option snapshot')
    await mapConcurrently(partitions, async (partition) =>
      this.#series.holdDefault(await this.#series.list(partition)),
    ).catch((error: unknown) => {
      // The topic keeps no snapshots, so nothing needs to be held.
      if (asKafkaError(error).code !== 'POLICY_VIOLATION') throw error
    })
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
          if (error instanceof TableFailed || asKafkaError(error).retriable) throw error
          problems.push(`the snapshot at offset ${snapshot.offset} is unusable: ${messageOf(error)}`)
          this.#topic.warn(`in partition ${partition}, ${problems.at(-1)}`)
        }
      }
      return null
    }
    // Clients that know no names save every version in the indexed series.
    const newestFirst = [own, versions.find(({ isIndexed }) => isIndexed)].flatMap((one) =>
      endsOf(one).reverse(),
    )
    const state =
      (await firstOf(newestFirst, false)) ??
      (logStart === 0
        ? this.#emptyState(partition, 0)
        : await firstOf(endsOf(this.#predecessor(listing)), true))
    if (state !== null) return state
    const others = series.filter((one) => endsOf(one).length > 0).map(seriesLabel)
    const why =
      others.length === 0
        ? 'no snapshot contains them'
        : `only the snapshots ${others.join(', ')} contain them`
    const later = versions.findLast((one) => one.version > this.#series.id.version && endsOf(one).length > 0)
    const remedy =
      later === undefined
        ? ''
        : `. It is too late to roll back: deploy version ${later.version}, or a later one whose migrate corrects its states, or restore a backup`
    throw this.#eventsDeleted(partition, logStart, problems[0] ?? why + remedy)
  }

  /**
   * The series to migrate: the earlier version that was used last, so that a version which was rolled back is skipped.
   * Unnamed tables roll back by raising the version within the undo period, so they also skip a version that is that young.
   */
  #predecessor({ versions }: SeriesListing): StoredSeries | undefined {
    const { name, version } = this.#series.id
    const earlier = versions.filter((one) => one.version <= version && endsOf(one).length > 0)
    // A copy of the topic, as on a standby, has no times of use.
    if (earlier.every(({ usedAtMs }) => usedAtMs === 0)) earlier.sort((a, b) => a.version - b.version)
    if (name !== defaultName) return earlier.at(-1)
    const undoableFromMs = this.#cluster.brokerTimeMs() - this.#topic.undoMs
    return (
      earlier.findLast(({ snapshots }) => snapshots.some(({ savedAtMs }) => savedAtMs <= undoableFromMs)) ??
      earlier.at(-1)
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
          model.warnOnce(
            "migrate has returned null, which becomes the key's state: only evolve deletes a key",
          )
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

  async #checkEvolve(state: TablePartition, { transitions = [], mixedAfter }: SnapshotHeader): Promise<void> {
    const differing = await state.transitions?.restore(transitions, state.entries, this.#cluster.scope)
    state.mixedAfter = mixedAfter ?? (differing && state.offset)
    if (state.mixedAfter === undefined) return
    const { partition } = state
    const label = seriesLabel(this.#series.id)
    const finding =
      differing === undefined
        ? `in partition ${partition}, two kinds of evolve have saved the snapshots ${label}`
        : `evolve gives a different result for the event at offset ${differing.offset} of partition ${partition} than the code that has saved the snapshots ${label}`
    const deadline =
      this.#model.settings.snapshot?.keepHistory === true
        ? ''
        : `. Snapshots after offset ${state.mixedAfter} mix both results. If those are wrong, remove them with ` +
          `lograft snapshot discard ${this.#topic.name} --name ${label} --partition ${partition} ` +
          'within the undo period (lograft.snapshot.undo.ms), after which their events are deleted'
    this.#topic.warn(
      `${finding}. Make evolve depend only on its arguments, and raise snapshot.version${deadline}`,
    )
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
  const { snapshots = [], disputedFrom = -1 } = series ?? {}
  const usable = snapshots.filter(
    ({ hasTail, offset }) => hasTail && (disputedFrom < 0 || offset < disputedFrom),
  )
  return [...usable.slice(0, 1), ...usable.slice(1).slice(-1)]
}
