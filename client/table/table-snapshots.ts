/**
 * Saves a table's snapshots, and compares its state with those of other instances. A snapshot lets the brokers delete
 * events, so only code that has understood all of them may save it.
 */
import { messageOf } from '../../src/base/errors.ts'
import { isSameSeries, parseSeriesLabel, seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { asKafkaError } from '../base/errors.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import { readChunks } from '../snapshots/content-chunks.ts'
import { upload } from '../snapshots/snapshots.ts'
import { retryIfMoved, type StoredSnapshot } from '../snapshots/stored-snapshots.ts'
import { encodeSnapshot } from './snapshot-content.ts'
import type { TableModel } from './table-model.ts'
import type { TablePartition } from './table-partition.ts'
import type { SeriesListing, TableSeries } from './table-series.ts'
import type { TableTopic } from './table-topic.ts'
import { deletionDueMs, Unsaved } from './unsaved.ts'

/** A suspect state may stem from a discarded snapshot. A disputed one differs from a snapshot of the same events. */
type Standing = 'sound' | 'suspect' | 'disputed'

/** A snapshot is incomparable if the state has not reached it, or if a rebuild could not restore it. */
type Comparison = 'equal' | 'different' | 'unproven' | 'incomparable'

export class TableSnapshots {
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

  /** Renews the hold on the log, and returns whether the state has to be rebuilt. */
  inspect(state: TablePartition): Promise<boolean> {
    return retryIfMoved(() => this.#inspect(state))
  }

  async #inspect(state: TablePartition): Promise<boolean> {
    const { origin } = state
    const listing = await this.#series.list(state.partition)
    await this.#series.hold(listing, 'renew', this.#laterVersion(state, listing))
    // A save that has completed meanwhile is missing from the listing.
    if (state.origin !== origin) return false
    state.unsaved.noteSeries(listing, this.#series.id)
    return (await this.#standingOf(state, listing)) === 'suspect'
  }

  /**
   * The later version that some unsaved events may need; 0 if none. A foreign event may be meant for any version that has
   * run, which matters unless a replay can correct the state.
   */
  #laterVersion({ writers }: TablePartition, { own, versions, retired, logStart }: SeriesListing): number {
    const { name, version, snapshot } = this.#model.settings
    const isReplayable = snapshot?.keepHistory === true && logStart === 0
    const hasForeign = !isReplayable && writers.lastForeign >= (own?.snapshots.at(-1)?.offset ?? 0)
    const deployed = hasForeign ? [...versions, ...retired.map(parseSeriesLabel)] : []
    const latest = Math.max(
      writers.highestVersion,
      ...deployed.map((id) => (id?.name === name ? (id.version ?? 0) : 0)),
    )
    return latest > version ? latest : 0
  }

  /** Brokers remove replaced snapshots just like discarded ones, so a state whose origin is gone must agree with a later one. */
  async #standingOf(state: TablePartition, { own, versions, logStart }: SeriesListing): Promise<Standing> {
    const { origin, partition } = state
    const { id } = this.#series
    const stored = versions
      .filter(({ version }) => version <= id.version)
      .flatMap(({ snapshots }) => snapshots)
    const base = stored.find(
      ({ offset, checksum }) => offset === origin?.offset && checksum === origin.checksum,
    )
    const newest = own?.snapshots.at(-1)
    // A replacement of the origin is not compared, because an operator's edit leaves the digest in its header unchanged.
    const comparedFrom = origin === null || origin.isMigrated ? 0 : origin.offset + 1
    const isNew = newest !== undefined && newest !== base && newest.offset >= comparedFrom
    const comparison = isNew ? await this.#compare(state, newest, this.#series.hasClaimed(own)) : 'unproven'
    // All instances of a new version adopt its first snapshot. The earlier version moves on without them.
    if (origin?.isMigrated && own !== undefined && isSameSeries(own, id))
      return comparison === 'different' && own.disputedFrom < 0 ? 'suspect' : 'sound'
    if (comparison === 'different' && (origin === null ? logStart === 0 : base?.hasTail)) {
      if (this.#model.settings.snapshot?.every !== undefined)
        await this.#series.dispute(partition, (origin?.offset ?? -1) + 1)
      return 'disputed'
    }
    // A discard leaves a snapshot or all events. After any other loss, this state may be the only copy.
    if (origin === null || base !== undefined || (stored.length === 0 && logStart > 0)) return 'sound'
    return comparison === 'equal' || comparison === 'incomparable' ? 'sound' : 'suspect'
  }

  async #compare(state: TablePartition, snapshot: StoredSnapshot, isOwner: boolean): Promise<Comparison> {
    const { version, snapshot: options } = this.#model.settings
    const header = await this.#series.headerOf(snapshot)
    if (header === null) return 'incomparable'
    // Code with a different initial state has taken the series over, and would delete this table's events.
    if (this.#series.objectionTo(header) !== null)
      return isOwner && header.version === version ? this.#differs(snapshot) : 'incomparable'
    if (snapshot.offset > state.offset) return 'incomparable'
    if (header.version < version) return options?.migrate === undefined ? 'incomparable' : 'unproven'
    const digest = state.digests?.at(snapshot.offset)
    if (digest !== undefined && digest === header.digest) {
      state.advanceOrigin(snapshot)
      return 'equal'
    }
    // Equal states have different texts after a change in the order of properties, or in a Date of the initial state.
    if (digest === undefined || header.initial !== this.#model.initialText || state.doubts.size > 0)
      return 'unproven'
    return this.#differs(snapshot)
  }

  #differs({ partition, offset }: StoredSnapshot): 'different' {
    this.#topic.warn(
      `in partition ${partition}, the snapshot at offset ${offset} differs from this instance's state. ` +
        'Unless a snapshot was discarded, another service uses this snapshot.name, evolve is not deterministic, or evolve or ' +
        'the fields of the key have changed without a new snapshot.version: correct that, and discard the wrong snapshots',
    )
    return 'different'
  }

  /** Saves a snapshot if one is due. A closing table does not leave a deleted key to the next instance. Never rejects. */
  async maybeSave(state: TablePartition, isClosing: boolean): Promise<void> {
    const every = this.#model.settings.snapshot?.every
    if (every === undefined) return
    const isOverdue = state.unsaved.isOverdue(this.#cluster.brokerTimeMs() + (isClosing ? deletionDueMs : 0))
    if (isOverdue || state.unsaved.isDueByCount(every, state.sizeBytes)) await this.save(state, isOverdue)
  }

  /** Never rejects: without a snapshot, the brokers just keep the events. */
  async save(state: TablePartition, isOverdue: boolean): Promise<void> {
    const { partition, unsaved } = state
    state.unsaved = new Unsaved(this.#cluster.brokerTimeMs())
    try {
      const uncovered = await retryIfMoved(() => this.#save(state, isOverdue ? 1 : unsaved.events))
      state.unsaved.events += uncovered
      if (uncovered > 0) state.unsaved.saveBy(unsaved.deadlineMs)
    } catch (error) {
      const isOvertaken = asKafkaError(error).code === 'DUPLICATE_RESOURCE'
      state.unsaved.saveBy(isOvertaken ? unsaved.deadlineMs : -Infinity)
      if (!isOvertaken)
        this.#topic.warn(`no snapshot of partition ${partition} was saved: ${messageOf(error)}`)
    }
  }

  /** Returns how many events no snapshot covers. It saves none for fewer than `eventsMin`: another instance was faster. */
  async #save(state: TablePartition, eventsMin: number): Promise<number> {
    const { partition, offset } = state
    const { id } = this.#series
    const keepsHistory = this.#model.settings.snapshot?.keepHistory === true
    const [doubt] = state.doubts.values()
    if (doubt !== undefined) throw new Error(`its events are kept, because ${doubt.why}`)
    const entries = [...state.entries.values()]
    const noted = state.transitions?.list() ?? []
    const header = { version: id.version, initial: this.#model.initialText, digest: state.digests?.current }
    const listing = await this.#heldListing(state)
    const standing = await this.#standingOf(state, listing)
    if (standing === 'suspect') throw new Error('its state may stem from a discarded snapshot')
    if (standing === 'disputed' || (listing.own?.disputedFrom ?? -1) >= 0)
      throw new Error(
        `its events are kept, because instances disagree about the snapshots ${seriesLabel(id)}: see lograft topic retention`,
      )
    const predecessor = listing.own?.snapshots.at(-1)
    const last = predecessor === undefined ? header : await this.#series.headerOf(predecessor)
    const objection = this.#series.objectionTo(last)
    if (objection !== null) throw new Error(objection)
    const uncovered = Math.max(0, offset - (predecessor?.offset ?? 0))
    if (last?.version === id.version && uncovered < eventsMin) return uncovered
    if (uncovered === 0)
      throw new Error(
        `one of version ${last?.version} has its offset, and replaces the events unless you discard it`,
      )
    const target = { topic: this.#topic.name, partition, offset, topicId: this.#topic.topicId }
    // Where events are deleted, one outlives its deletion by a single snapshot at most.
    const keptFrom = keepsHistory ? 0 : (predecessor?.offset ?? 0)
    const transitions = noted.filter((transition) => transition.offset >= keptFrom)
    const chunks = readChunks(encodeSnapshot({ ...header, transitions }, entries, this.#slice))
    const saved = await upload(this.#cluster, target, chunks, { series: id, predecessor })
    state.advanceOrigin({ ...saved, savedAtMs: this.#cluster.brokerTimeMs() })
    return 0
  }

  /**
   * Lists the series once this table holds the log.
   * @throws if it does not, or if the events must stay for a later version
   */
  async #heldListing(state: TablePartition): Promise<SeriesListing> {
    const { partition, writers } = state
    const series = this.#series
    const listing = await series.list(partition)
    const later = this.#laterVersion(state, listing)
    const denial = await series.hold(listing, 'renew', later)
    if (later > 0) {
      const why =
        later === writers.highestVersion
          ? `version ${later} has written some`
          : `those of other producers that lack the header lograft.table.needs may be meant for version ${later}`
      throw new Error(
        `its events are kept, because ${why}, and this table has only version ${series.id.version}. ` +
          'The log grows until you deploy that version, or a later one that understands its events',
      )
    }
    if (denial !== null) throw denial
    const isListed = listing.own !== undefined && isSameSeries(listing.own, series.id)
    return isListed ? listing : await series.list(partition)
  }
}
