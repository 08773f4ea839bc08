/**
 * Deletes what snapshots have made obsolete: the snapshots that they replace, and the records of the application's
 * partition that every series covers. It runs on the leader of the snapshots, after each change and in the background.
 */
import type { ErrorName } from '../../base/error-codes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import { lostHoldsName } from '../../protocol/snapshot-series.ts'
import type { PartitionId } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { AbandonedUploads, type AbandonedUploadsOptions } from './abandoned-uploads.ts'
import type { ActiveUploads } from './active-uploads.ts'
import { canWriteCatalog, type Inventory, readCatalog, writeCatalog } from './catalog-record.ts'
import { maybeCompact } from './garbage.ts'
import type { HoldWatch } from './hold-watch.ts'
import { type InheritanceOptions, inheritHolds, wasAdded } from './inherited-holds.ts'
import { keepOnly, type SnapshotCopying } from './keep-only.ts'
import { lostHoldsEvent } from './lost-holds.ts'
import { OvertakenGroups } from './overtaken-groups.ts'
import { type OwnerLookup, ownerTopicOf, snapshottedOwnerOf } from './owner-topic.ts'
import type { PeerOffsets, TrimFence } from './peer-offsets.ts'
import { findSeries, indexedId, isIndexed, newestOffsetOf, type Series } from './series.ts'
import { settleInventory } from './series-changes.ts'
import { SettledLog } from './settled-log.ts'
import type { SnapshotAges } from './snapshot-ages.ts'
import { keptOfSeries, logStartOfSeries, thinnedSnapshots } from './snapshot-log-start.ts'

export interface SnapshotRetentionOptions extends AbandonedUploadsOptions, OwnerLookup {
  readonly calls: InheritanceOptions['calls']
  readonly partitions: Pick<HostedPartitions, 'onConfigured'>
  readonly offsets: Pick<
    PeerOffsets,
    'advanceLogStart' | 'fenceTrims' | 'committed' | 'groupsOfSnapshottedTopics'
  >
}

/** The result of a trim. It holds until the snapshots, the leader or the settings change. */
interface Trim {
  readonly epoch: number
  readonly settings: TopicSettings
  readonly series: readonly Series[]
  readonly logStart: number
}

/** Caps lograft.snapshot.keep for the series that the catalog lists, which has to fit into one record. */
const listedKeptMax = 16
/** With prompt retention, an incomplete trim is repeated this often: nothing announces the commits of pinned groups. */
const retrimMs = 2000

export class SnapshotRetention extends BackgroundLoop {
  /** Copies of snapshots stop when this loop does. */
  readonly copying: SnapshotCopying
  readonly #options: SnapshotRetentionOptions
  readonly #uploads: ActiveUploads
  readonly #abandoned: AbandonedUploads
  readonly #ages: SnapshotAges
  readonly #holds: HoldWatch
  readonly #overtaken: OvertakenGroups
  /** A mutex for each partition, so that only one publication or trim runs at a time. */
  readonly #turns = new WeakMap<Partition, Semaphore>()
  /** The partitions that hold snapshots here, each with its last trim if that has succeeded. */
  readonly #trims = new Map<Partition, Trim | null>()

  constructor(
    options: SnapshotRetentionOptions,
    uploads: ActiveUploads,
    ages: SnapshotAges,
    holds: HoldWatch,
  ) {
    super(options.clock)
    this.#options = options
    this.#uploads = uploads
    this.#ages = ages
    this.#holds = holds
    this.#overtaken = new OvertakenGroups(options, this.scope)
    this.copying = { loopBudget: options.loopBudget, space: options.space, scope: this.scope }
    this.#abandoned = new AbandonedUploads(options, this.copying)
    options.partitions.onConfigured((partition) => {
      if (isSnapshotsTopic(partition.topic.name)) this.markChanged(partition)
    })
  }

  override start(): void {
    super.start()
    this.scope.repeat(() => this.#trimPromptly())
  }

  /** Forgets the partition's last trim, so that the next check does not skip it. */
  markChanged(partition: Partition): void {
    this.#trims.set(partition, null)
  }

  /** Trims periodically, to pick up new commits of pinned groups and changed settings. */
  protected async runRound(): Promise<void> {
    await this.scope.sleep(this.#options.settings.get('log.retention.check.interval.ms'))
    await this.sweep()
  }

  /** Applies retention to all partitions whose snapshots this broker leads. */
  async sweep(): Promise<void> {
    for (const partition of this.#trims.keys()) {
      if (this.scope.isCancelled) return
      if (!partition.isReady) continue
      await this.inTurn(partition, () => this.maybeTrim(partition))
      await this.inTurn(partition, () => this.#maybeRemoveAbandoned(partition))
      await this.#options.loopBudget.yieldIfSpent()
    }
    this.#holds.warn()
  }

  /**
   * Frees space in topics with `cleanup.policy=snapshot` without waiting for the next periodic retention check. Deletes
   * the records that have become obsolete. If a disk is nearly full, also removes abandoned snapshot uploads. This
   * method runs often, so it logs no warnings.
   */
  async #trimPromptly(): Promise<void> {
    await this.scope.sleep(retrimMs)
    for (const partition of this.#trims.keys()) {
      if (this.scope.isCancelled) return
      if (partition.isClosed) this.#trims.delete(partition)
      const settings = partition.isClosed ? undefined : ownerTopicOf(this.#options, partition)?.settings
      if (!partition.isReady || settings?.keepsSnapshots !== true) continue
      const isUrgent = partition.replica.space.isShort
      if (isUrgent) await this.inTurn(partition, () => backgroundFailureOf(this.#abandoned.remove(partition)))
      if (!isUrgent && !settings.actsAtDeadlines) continue
      if (this.#isTrimmed(partition, settings)) continue
      await this.inTurn(partition, () => backgroundFailureOf(this.#trim(partition, () => {})))
      await this.#options.loopBudget.yieldIfSpent()
    }
  }

  #isTrimmed(partition: Partition, settings: TopicSettings): boolean {
    const last = this.#trims.get(partition)
    if (last?.epoch !== partition.replica.epoch || last.settings !== settings) return false
    return logStartOfSeries(this.#ages.of(partition, last.series), settings, []) <= last.logStart
  }

  /** Runs `act` when no other change of the partition's snapshots is in progress. */
  inTurn<T>(partition: Partition, act: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(partition) ?? new Semaphore(1)
    this.#turns.set(partition, turn)
    return turn.run(act)
  }

  /** Trims what the snapshots make superfluous. Call it within `inTurn`. A failure only delays the trim. */
  async maybeTrim(partition: Partition): Promise<void> {
    const trimFailure = await backgroundFailureOf(this.#trim(partition, this.#options.onEvent))
    const failure = (await backgroundFailureOf(this.#thin(partition))) ?? trimFailure
    if (failure === null) return
    this.#options.onEvent({
      level: 'warn',
      event: 'snapshot.trim.failed',
      message: `records that the snapshots in ${partition.name} cover still take up disk space: ${failure}`,
      partition: partition.name,
    })
  }

  async #maybeRemoveAbandoned(partition: Partition): Promise<void> {
    const failure = await backgroundFailureOf(this.#abandoned.remove(partition))
    if (failure === null) return
    this.#options.onEvent({
      level: 'warn',
      event: 'snapshot.upload.kept',
      message:
        `abandoned uploads in ${partition.name} still take up disk space, and their removal is tried again: ${failure}; ` +
        'on a full disk, free some space or see "Abandoned uploads" in docs/retention.md',
      partition: partition.name,
    })
  }

  async #trim(partition: Partition, onEvent: SnapshotRetentionOptions['onEvent']): Promise<void> {
    const { topic, settings } = snapshottedOwnerOf(this.#options, partition)
    const { index, replica } = partition
    const { epoch } = replica
    this.#trims.set(partition, null)
    const log = await SettledLog.of(partition, this.#options.clock)
    const inventory = await settleInventory(this.copying, log)
    const series = this.#kept(partition, inventory, settings)
    this.#holds.observe(partition, { series, notes: inventory.catalog.notes })
    const kept = series.flatMap(({ snapshots }) => snapshots)
    if (series.some(({ name }) => name === lostHoldsName)) onEvent(lostHoldsEvent(topic.name, index))
    // Replaced snapshots are trimmed before the records, because a discard assumes that a stored snapshot still has its tail.
    await this.#trimSnapshots(log, inventory, series)
    let logStart = 0
    // A log that was trimmed may have had its only snapshot discarded, of which the object store has to learn.
    if (kept.length > 0 || log.start > 0) {
      const id = { topicId: topic.id, index }
      const start = logStartOfSeries(series, settings, await this.#pins(topic, index, settings, onEvent))
      const fenced = await this.#fence(log, id, newestOffsetOf(series))
      const isFirst = start > 0 && fenced.logStart === 0
      const hasInherited = isFirst && wasAdded(topic, index) && (await inheritHolds(this.#options, log))
      log.checkLeads()
      const before = start > fenced.logStart ? this.#overtaken.askGroups() : null
      logStart = await this.#options.offsets.advanceLogStart(id, hasInherited ? 0 : start, fenced.fence)
      // A limit of age or size may have moved the log start beyond `start`.
      const deleted = { from: fenced.logStart, to: Math.min(logStart, start) }
      const names = series.map(({ name }) => name)
      this.#overtaken.observe(partition, { topic, index, ...deleted, names }, before)
    }
    this.#trims.set(partition, { epoch, settings, series, logStart })
  }

  /**
   * Returns each series with only the snapshots that it keeps. Thinning a listed series just changes the catalog. The
   * indexed series is left to `#thin`, because its snapshots have to be copied.
   */
  #kept(partition: Partition, { catalog, series }: Inventory, settings: TopicSettings) {
    const { snapshotsKept, snapshotUndoMs } = settings
    const listing = { snapshotsKept: Math.min(snapshotsKept, listedKeptMax), snapshotUndoMs }
    return this.#ages.of(partition, series).map((one) => {
      if (isIndexed(catalog, one)) return { ...one, snapshots: keptOfSeries(one, settings) }
      const kept = keptOfSeries(one, listing)
      return { ...one, snapshots: thinnedSnapshots(kept, listing) ?? kept }
    })
  }

  /** Drops the replaced snapshots from the catalog, and trims all before the first one that is kept. */
  async #trimSnapshots(
    log: SettledLog,
    { catalog, at }: Inventory,
    series: readonly Series[],
  ): Promise<void> {
    const kept = series.flatMap(({ snapshots }) => snapshots)
    if (kept.length === 0 && catalog.garbageEnd <= log.start) return
    const firstKept = Math.min(...kept.map(({ firstChunk }) => firstChunk))
    const horizon = Math.min(firstKept, this.#trimLimit(log.partition, series))
    // On a full disk, trim without writing the catalog, but not past it. `readCatalog` leaves out trimmed snapshots.
    if (!canWriteCatalog(this.#options.space)) return await log.trim(Math.min(horizon, at))
    const listed = catalog.series.map((one) =>
      isIndexed(catalog, one) ? one : (findSeries(series, one) ?? one),
    )
    const hasDropped = listed.some((one, i) => one.snapshots.length !== catalog.series[i]?.snapshots.length)
    if (hasDropped || at < horizon) await writeCatalog(log, { ...catalog, series: listed })
    await log.trim(horizon)
  }

  /**
   * Returns the offset up to which snapshots may be trimmed. With several series, uploads in progress are spared. With
   * one, an upload that began before the kept snapshots has been overtaken, and is not needed.
   */
  #trimLimit(partition: Partition, series: readonly Series[]): number {
    return series.length > 1 ? this.#uploads.startIn(partition) : partition.highWatermark
  }

  async #fence(
    log: SettledLog,
    id: PartitionId,
    newestSnapshot: number,
  ): Promise<{ fence: TrimFence; logStart: number }> {
    const fenced = await this.#options.offsets.fenceTrims(id, newestSnapshot)
    // A successor may have discarded a snapshot before the fence was issued.
    await log.partition.replica.confirmLeadership()
    return fenced
  }

  /** Bounds the number of snapshots that the undo period keeps, and the garbage between those of several series. */
  async #thin(partition: Partition): Promise<void> {
    const { settings } = snapshottedOwnerOf(this.#options, partition)
    const log = await SettledLog.of(partition, this.#options.clock)
    if (settings.snapshotUndoMs === 0 && (await readCatalog(log)).at === Infinity) return
    const inventory = await settleInventory(this.copying, log)
    const series = this.#kept(partition, inventory, settings)
    const indexed = findSeries(series, indexedId(inventory.catalog))
    const kept = indexed?.snapshots ?? []
    const remaining = thinnedSnapshots(kept, settings)
    if (remaining !== null && series.length === 1) return await keepOnly(this.copying, log, remaining)
    if (inventory.at === Infinity) return
    const [limit, nowMs] = [this.#uploads.startIn(partition), this.#ages.nowMs(partition)]
    await maybeCompact(this.copying, log, { inventory, keptIndexed: remaining ?? kept, limit, nowMs })
  }

  /** The committed offsets of the groups in `lograft.snapshot.pin.groups`; -1 for none. */
  async #pins(
    topic: Topic,
    index: number,
    { snapshotPinGroups }: TopicSettings,
    onEvent: SnapshotRetentionOptions['onEvent'],
  ): Promise<number[]> {
    const pins: number[] = []
    for (const groupId of snapshotPinGroups) {
      const committed = await this.#options.offsets.committed(groupId, topic.name, index)
      pins.push(committed)
      if (committed >= 0) continue
      onEvent({
        level: 'warn',
        event: 'snapshot.pin.uncommitted',
        message:
          `no records of ${topic.name}-${index} are removed, because group ${groupId} of ` +
          'lograft.snapshot.pin.groups has committed no offset there',
        partition: `${topic.name}-${index}`,
        group: groupId,
      })
    }
    return pins
  }
}

/** Errors that only mean that the work is no longer needed: the leader or policy changed, or the topic is deleted. */
const notFailures: readonly ErrorName[] = [
  'NOT_LEADER_OR_FOLLOWER',
  'POLICY_VIOLATION',
  'UNKNOWN_TOPIC_OR_PARTITION',
]

/** Why background work has failed; null when it has not, or is no longer needed here. */
export async function backgroundFailureOf(work: Promise<void>): Promise<string | null> {
  try {
    await work
    return null
  } catch (error) {
    if (!(error instanceof Refused || error instanceof Faulted)) throw error
    return error instanceof Refused && notFailures.includes(error.code) ? null : error.message
  }
}
