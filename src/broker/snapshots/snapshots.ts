/**
 * Snapshots of applications (docs/internals/storage.md#snapshots). The leader of a partition that holds snapshots carries out
 * clients' requests here: it validates and publishes a new snapshot, discards a wrong one, and adds or retires a hold.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import { decodeDescription } from '../../protocol/snapshot-format.ts'
import { type SeriesId, seriesLabel } from '../../protocol/snapshot-series.ts'
import type { StalledHold } from '../../protocol/stalled-holds.ts'
import * as batch from '../../records/batch.ts'
import { readRecords } from '../../records/records.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import { refusalAfterCommit } from '../partitions/appender.ts'
import type { AppendOptions, Partition } from '../partitions/partition.ts'
import { diskFull } from '../storage/space-plan.ts'
import { ActiveUploads } from './active-uploads.ts'
import {
  canWriteCatalog,
  checkUploadId,
  type Inventory,
  peekInventory,
  readCatalog,
  readInventory,
  writeCatalog,
} from './catalog-record.ts'
import { withNotes } from './hold-notes.ts'
import { HoldWatch, type HoldWatchOptions } from './hold-watch.ts'
import type { SnapshotCopying } from './keep-only.ts'
import { offsetOfHolds, withLostHolds } from './lost-holds.ts'
import { ownerNameOf, snapshottedOwnerOf } from './owner-topic.ts'
import type { PeerOffsets } from './peer-offsets.ts'
import {
  findSeries,
  indexedId,
  isIndexed,
  lapsedVersions,
  newSeries,
  type Series,
  type SeriesCatalog,
  type SeriesHold,
  type Use,
  type UseTerms,
  withHold,
  withSeries,
} from './series.ts'
import {
  addToSeries,
  dropDescriptions,
  removeSeries,
  replaceNewest,
  settleInventory,
} from './series-changes.ts'
import { SettledLog } from './settled-log.ts'
import { SnapshotAges, type SnapshotAgesOptions } from './snapshot-ages.ts'
import {
  backgroundFailureOf,
  SnapshotRetention,
  type SnapshotRetentionOptions,
} from './snapshot-retention.ts'
import { checkedChunks, type Upload } from './stored-snapshots.ts'

export interface SnapshotsOptions extends SnapshotRetentionOptions, SnapshotAgesOptions {
  readonly partitions: SnapshotRetentionOptions['partitions'] & HoldWatchOptions['partitions']
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
  readonly offsets: SnapshotRetentionOptions['offsets'] & Pick<PeerOffsets, 'of' | 'fenceReplicas'>
}

/** A client's request to publish an upload in a series. */
export interface Save extends SeriesId {
  readonly upload: Upload
  /** The upload id of a snapshot that must still exist; empty for none. */
  readonly predecessor: string
  readonly replaces: boolean
}

const descriptionBytesMax = 65_536

/** Whether a produced batch describes a snapshot. Chunks have no timestamp. */
export function describesSnapshot(records: Buffer): boolean {
  return records.length >= batch.batchHeaderSize && batch.maxTimestamp(records, 0) >= 0
}

export class Snapshots {
  readonly uploads: ActiveUploads
  readonly retention: SnapshotRetention
  readonly holds: HoldWatch
  readonly #options: SnapshotsOptions
  readonly #ages: SnapshotAges
  readonly #copying: SnapshotCopying

  constructor(options: SnapshotsOptions) {
    this.#options = options
    this.uploads = new ActiveUploads(options.clock)
    this.#ages = new SnapshotAges(options)
    this.holds = new HoldWatch(options, this.#ages)
    options.calls.serve(reportCalls.stalledHolds, () => ({ holds: this.holds.list() }))
    this.retention = new SnapshotRetention(options, this.uploads, this.#ages, this.holds)
    this.#copying = this.retention.copying
  }

  /**
   * Checks a snapshot and appends its description, which publishes it. Resolves with the offset of the
   * description when that is committed and the log start has advanced, if it can.
   * @param records the produced batch with the description, which the log keeps
   * @throws Refused OFFSET_OUT_OF_RANGE below the log start offset or above the last stable offset,
   *   DUPLICATE_RESOURCE unless newer than the last, INVALID_RECORD for wrong chunks or a different topic id,
   *   POLICY_VIOLATION for a different cleanup.policy, NOT_ENOUGH_REPLICAS while the records have no leader,
   *   KAFKA_STORAGE_ERROR
   */
  publish(partition: Partition, records: Buffer, options: AppendOptions): Promise<number> {
    return this.#add(partition, (log, inventory) => this.#publish(log, inventory, records, options))
  }

  /**
   * Removes the newest snapshot of a series. It succeeds without a change if that snapshot is gone.
   * @throws Refused POLICY_VIOLATION if a newer snapshot exists, if the log cannot rebuild the state, or for a different
   *   cleanup.policy; KAFKA_STORAGE_ERROR without disk space for a copy of the other snapshots; NOT_ENOUGH_REPLICAS
   *   while a replica that may have deleted the records is offline
   */
  discard(partition: Partition, target: Pick<Upload, 'offset' | 'uploadId'>): Promise<void> {
    return this.#change(partition, (log, inventory) => this.#discard(log, inventory, target))
  }

  /**
   * Lists a partition's series. It does not queue behind changes, because checking a large snapshot takes long.
   * @throws Refused
   */
  async describe(
    partition: Partition,
  ): Promise<Pick<SeriesCatalog, 'indexedVersion' | 'series' | 'retired'> & { stalled: StalledHold[] }> {
    const { catalog, series } = await this.#asLeader(partition, peekInventory)
    const { indexedVersion, retired, notes } = catalog
    return { indexedVersion, series, retired, stalled: this.holds.stalledIn(partition, { series, notes }) }
  }

  /**
   * Makes a series hold the log. Most calls are renewals that change nothing, and do not queue behind other changes.
   * @throws Refused as `withHold`
   */
  async hold(partition: Partition, hold: SeriesHold, use: Use): Promise<void> {
    const { catalog } = await this.#asLeader(partition, readCatalog)
    if (this.#withHold(catalog, hold, this.#useTerms(partition, use)) === catalog) return
    await this.#change(partition, (log, inventory) => this.#hold(log, inventory, hold, use))
  }

  /** Like `publish`, for any series. @throws Refused as `publish`, and POLICY_VIOLATION during a dispute */
  save(partition: Partition, save: Save): Promise<void> {
    return this.#add(partition, (log, inventory) => this.#save(log, inventory, save))
  }

  /** Removes one version of a name, or all with version -1. @throws Refused */
  retire(partition: Partition, { name, version }: SeriesId): Promise<void> {
    return this.#change(partition, async (log, { series }) => {
      const retired = series.filter((one) => one.name === name && (version === -1 || one.version === version))
      await this.#retire(log, retired, 'by a client')
    })
  }

  /** Carries out DeleteRecords, and leaves `lost-holds` in place of a catalog that it deletes. @throws Refused */
  async deleteRecords(partition: Partition, offset: number): Promise<number> {
    const target = offset === -1 ? partition.highWatermark : offset
    const holdsAt = await offsetOfHolds(partition)
    if (holdsAt < target && target <= partition.highWatermark) {
      // On a full disk, the records before the catalog make space for its replacement.
      await partition.deleteRecords(holdsAt)
      await this.retention.inTurn(partition, () =>
        this.#asLeader(partition, (log) => this.#giveUpHolds(log, target)),
      )
    }
    return await partition.deleteRecords(target)
  }

  async #giveUpHolds(log: SettledLog, deletedEnd: number): Promise<void> {
    const { catalog, at } = await readCatalog(log)
    // A catalog that was written meanwhile survives the deletion.
    if (at >= deletedEnd) return
    await writeCatalog(log, withLostHolds(catalog))
    this.retention.markChanged(log.partition)
  }

  /** Like `#change`, for a new snapshot, which is acknowledged as a batch with acks=all is. */
  #add<T>(partition: Partition, act: (log: SettledLog, inventory: Inventory) => Promise<T>): Promise<T> {
    return this.#change(partition, async (log, inventory) => {
      const result = await act(log, inventory)
      const refusal = refusalAfterCommit(partition)
      if (refusal !== null) throw refusal
      return result
    })
  }

  /** Carries out a client's change of the snapshots, and then trims. */
  #change<T>(partition: Partition, act: (log: SettledLog, inventory: Inventory) => Promise<T>): Promise<T> {
    return this.retention.inTurn(partition, () =>
      this.#asLeader(partition, async (log) => {
        this.retention.markChanged(partition)
        const result = await act(log, await settleInventory(this.#copying, log))
        await this.retention.maybeTrim(partition)
        return result
      }),
    )
  }

  async #asLeader<T>(partition: Partition, act: (log: SettledLog) => Promise<T>): Promise<T> {
    try {
      await partition.replica.confirmLeadership()
      return await act(await SettledLog.of(partition, this.#options.clock))
    } catch (error) {
      throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
    }
  }

  #useTerms(partition: Partition, use: Use): UseTerms {
    return {
      use,
      nowMs: this.#ages.nowMs(partition),
      isTimeCertain: (this.#options.clock.expiryTime?.() ?? 0) > 0,
      rollbackMs: snapshottedOwnerOf(this.#options, partition).settings.snapshotRollbackMs,
    }
  }

  #withHold(catalog: SeriesCatalog, hold: SeriesHold, terms: UseTerms): SeriesCatalog {
    const held = withHold(catalog, hold, terms)
    // On a full disk, a hold that exists must not fail for the sake of a note.
    return canWriteCatalog(this.#options.space) ? withNotes(held, hold, terms) : held
  }

  async #hold(
    log: SettledLog,
    { catalog, indexed, series }: Inventory,
    hold: SeriesHold,
    use: Use,
  ): Promise<void> {
    const terms = this.#useTerms(log.partition, use)
    const before = findSeries(series, hold) ?? newSeries(hold)
    // Ignore a dispute whose snapshots were discarded meanwhile: nothing would be left to discard to end it.
    const disputedFrom = before.snapshots.some(({ offset }) => offset >= hold.disputedFrom)
      ? hold.disputedFrom
      : -1
    // A client without names saves snapshots without a hold. Its series needs an entry in the catalog, or its unused
    // time could not be counted, and it would never lapse.
    const lacksEntry = indexed.length > 0 && !findSeries(catalog.series, indexedId(catalog))
    const held = this.#withHold(
      lacksEntry ? withSeries(catalog, indexedId(catalog), {}) : catalog,
      { ...hold, disputedFrom },
      terms,
    )
    if (held === catalog) return
    if (!canWriteCatalog(this.#options.space)) throw diskFull('upload')
    await writeCatalog(log, held)
    if (disputedFrom >= 0 && before.disputedFrom < 0) {
      const [partition, label] = [ownerNameOf(log.partition), seriesLabel(hold)]
      const message = `instances disagree about the snapshots ${label} of ${partition} from offset ${disputedFrom} on, so its records are kept: give each service its own name, and discard those snapshots`
      this.#options.onEvent({ level: 'warn', event: 'snapshot.disputed', message, partition, series: label })
    }
    // Versions lapse by their unused time from before this use. So one that is still running has until the next use to
    // renew its hold.
    if (use !== 'none')
      await this.#retire(
        log,
        lapsedVersions(series, hold, terms.rollbackMs),
        'after lograft.snapshot.rollback.ms',
      )
  }

  async #retire(log: SettledLog, retired: readonly Series[], why: string): Promise<void> {
    if (retired.length === 0) return
    await removeSeries(this.#copying, log, retired)
    const partition = ownerNameOf(log.partition)
    for (const series of retired.map(seriesLabel)) {
      const message = `the snapshots ${series} of ${partition} were retired ${why}, and no longer hold its records`
      this.#options.onEvent({ level: 'info', event: 'snapshot.retired', message, partition, series })
    }
  }

  async #discard(
    log: SettledLog,
    inventory: Inventory,
    { offset, uploadId }: Pick<Upload, 'offset' | 'uploadId'>,
  ): Promise<void> {
    const { index } = log.partition
    const { topic } = snapshottedOwnerOf(this.#options, log.partition)
    const indexed = findSeries(inventory.series, indexedId(inventory.catalog))
    const series = inventory.series.find(({ snapshots }) =>
      snapshots.some((one) => one.uploadId === uploadId && one.offset === offset),
    )
    // The request names no series. If its snapshot is gone, the series is known only if the partition has just one.
    const remaining = [
      ...((series ?? (inventory.series.length === 1 ? indexed : undefined))?.snapshots ?? []),
    ]
    const newest = remaining.pop()
    log.checkLeads()
    if (newest !== undefined && newest.offset > offset) {
      const advice = 'stop the applications that save snapshots, and discard that one first'
      throw new Refused('POLICY_VIOLATION', `a newer snapshot exists at offset ${newest.offset}: ${advice}`)
    }
    if (series === undefined || newest === undefined) return
    const { logStart, unreached } = await this.#options.offsets.fenceReplicas(
      { topicId: topic.id, index },
      offset,
    )
    const rebuiltFrom = remaining.at(-1)?.offset ?? 0
    if (logStart > rebuiltFrom) {
      throw new Refused(
        'POLICY_VIOLATION',
        `the records below offset ${logStart} are deleted, and no other snapshot contains them. ` +
          'The config lograft.snapshot.undo.ms keeps the records of future snapshots',
      )
    }
    const name = `${topic.name}-${index}`
    // An offline replica may have deleted the records up to the newest snapshot. An older snapshot proves that it has
    // not, because a trim removes that one first. With several series there is no such proof: a slower series may have
    // kept the older snapshot from being trimmed.
    const isUntrimmed =
      inventory.series.length === 1 && remaining.some(({ firstChunk }) => firstChunk < newest.firstChunk)
    if (unreached.length > 0 && !isUntrimmed) {
      throw new Refused(
        'NOT_ENOUGH_REPLICAS',
        `every replica of ${name} must confirm that it has the records, and broker ${unreached.join(' and ')} has not: ` +
          'start it or move the partition, and raise lograft.snapshot.undo.ms meanwhile',
      )
    }
    await replaceNewest(this.#copying, log, series, null)
    this.#options.onEvent({
      level: 'info',
      event: 'snapshot.discarded',
      message: `the snapshot of ${name} at offset ${offset} was discarded; applications rebuild its state from offset ${rebuiltFrom}`,
      partition: name,
      offset,
    })
  }

  async #publish(
    log: SettledLog,
    inventory: Inventory,
    records: Buffer,
    options: AppendOptions,
  ): Promise<number> {
    const { partition } = log
    const upload = readDescription(records)
    const stored = inventory.indexed
    this.uploads.end(partition, upload.uploadId)
    // Detect a retry: the client sends the description again if the first response was lost.
    const same = stored.find(
      ({ uploadId, offset }) => uploadId === upload.uploadId && offset === upload.offset,
    )
    if (same !== undefined) return same.at
    const { topic, settings } = snapshottedOwnerOf(this.#options, partition)
    if (upload.topicId !== undefined && upload.topicId !== topic.id) {
      throw new Refused(
        'INVALID_RECORD',
        `topic '${topic.name}' was deleted and created again since the state was read`,
      )
    }
    await this.#checkUpload(log, inventory, indexedId(inventory.catalog), upload)
    const restamped = settings.snapshotUndoMs > 0 ? this.#ages.restamped(partition, records, upload) : null
    const { verdict: _, ...unvalidated } = options
    const appended = restamped ? partition.append(restamped, unvalidated) : partition.append(records, options)
    await log.whenCommitted(appended)
    // A client without names renews no hold, so its save counts as a use, which keeps its version from lapsing.
    if (inventory.at !== Infinity)
      await backgroundFailureOf(
        this.#hold(log, await readInventory(log), newSeries(indexedId(inventory.catalog)), 'begun'),
      )
    return appended.baseOffset
  }

  async #save(log: SettledLog, inventory: Inventory, save: Save): Promise<void> {
    const { partition } = log
    const { uploadId, offset, firstChunk, savedAtMs } = save.upload
    const { topic } = snapshottedOwnerOf(this.#options, partition)
    const series = findSeries(inventory.series, save)
    const what = `the snapshots ${seriesLabel(save)}`
    this.uploads.end(partition, uploadId)
    if (series === undefined) throw new Refused('POLICY_VIOLATION', `${what} do not exist, or were retired`)
    const has = (id: string): boolean => series.snapshots.some((one) => one.uploadId === id)
    if (has(uploadId)) return
    const snapshot = {
      ...save.upload,
      topicId: topic.id,
      // The client's `firstChunk` is only a lower bound, which the trim of another series may have passed. If chunks
      // were really trimmed, the checksum fails.
      firstChunk: Math.min(Math.max(firstChunk, log.start), partition.highWatermark),
      savedAtMs: this.#ages.timeOf(partition, savedAtMs),
    }
    const at = partition.highWatermark
    if (save.replaces) {
      if (series.snapshots.at(-1)?.offset !== offset)
        throw new Refused(
          'POLICY_VIOLATION',
          `only the newest of ${what} can be replaced, and none at offset ${offset} is`,
        )
      await this.#checkChunks(log, snapshot, at)
      return await replaceNewest(this.#copying, log, series, { ...snapshot, at })
    }
    if (series.disputedFrom >= 0)
      throw new Refused(
        'POLICY_VIOLATION',
        `instances disagree about ${what}: discard those from offset ${series.disputedFrom} on`,
      )
    if (save.predecessor !== '' && !has(save.predecessor))
      throw new Refused(
        'DUPLICATE_RESOURCE',
        'the snapshot that this one continues was replaced or discarded',
      )
    await this.#checkUpload(log, inventory, series, snapshot)
    await addToSeries(log, series, { ...snapshot, at: partition.highWatermark })
  }

  /** Checks that an upload is whole, and can be the next snapshot of its series. */
  async #checkUpload(
    log: SettledLog,
    { catalog, series }: Inventory,
    id: SeriesId,
    upload: Upload,
  ): Promise<void> {
    const { partition } = log
    const { topic } = snapshottedOwnerOf(this.#options, partition)
    const last = findSeries(series, id)?.snapshots.at(-1)
    // Look for a description at this offset or later, which a lookup by time would find instead of the new one.
    const hiding = isIndexed(catalog, id) ? await partition.offsetForTime(upload.offset) : null
    const newest = last === undefined ? -Infinity : Math.max(last.offset, hiding?.timestamp ?? 0)
    if (newest >= upload.offset) {
      throw new Refused(
        'DUPLICATE_RESOURCE',
        `a snapshot at offset ${newest} exists, and one at ${upload.offset} is not newer`,
      )
    }
    await this.#checkOffset(topic, partition.index, upload.offset)
    if (hiding !== null) await dropDescriptions(this.#copying, log, upload.offset)
    await this.#checkChunks(log, upload, partition.highWatermark)
  }

  async #checkChunks(log: SettledLog, upload: Upload, boundOffset: number): Promise<void> {
    checkUploadId(upload.uploadId)
    checkUntrimmed(log, upload)
    for await (const _ of checkedChunks(log.partition, upload, boundOffset, this.#options.loopBudget))
      log.checkLeads()
    checkUntrimmed(log, upload)
    log.checkLeads()
  }

  /** Checks that no record from `offset` on is deleted, and that no transaction below it is open. */
  async #checkOffset(topic: Topic, index: number, offset: number): Promise<void> {
    const offsets = await this.#options.offsets.of({ topicId: topic.id, index }).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error
      // The error concerns a different partition. Replace it by one that producers retry as "not stored".
      throw new Refused(
        'NOT_ENOUGH_REPLICAS',
        `the leader of ${topic.name}-${index} cannot confirm the offset: ${error.message}`,
      )
    })
    const { logStart, lastStableOffset, highWatermark } = offsets
    const outOfRange = (where: string, why = '') =>
      new Refused('OFFSET_OUT_OF_RANGE', `offset ${offset} is ${where} of ${topic.name}-${index}${why}`)
    if (offset > highWatermark) throw outOfRange(`above the high watermark ${highWatermark}`)
    if (offset > lastStableOffset) {
      const why =
        ', so the state may contain records of a transaction that is aborted later; read with read_committed'
      throw outOfRange(`above the last stable offset ${lastStableOffset}`, why)
    }
    if (offset < logStart) {
      throw outOfRange(
        `below the log start offset ${logStart}`,
        ', so the records between them would be missing',
      )
    }
  }
}

/** @throws Refused INVALID_RECORD */
function checkUntrimmed(log: SettledLog, { firstChunk }: Upload): void {
  if (firstChunk >= log.start) return
  throw new Refused(
    'INVALID_RECORD',
    'the first chunks of the snapshot were trimmed, because a different one was saved meanwhile, one was discarded, or the upload ' +
      'stalled for lograft.snapshot.upload.timeout.ms; save it again',
  )
}

/** @throws Refused INVALID_RECORD, CORRUPT_MESSAGE */
function readDescription(records: Buffer): Upload {
  if (batch.batchSize(records, 0) !== records.length || !batch.verifyCrc(records, 0)) {
    throw new Refused('CORRUPT_MESSAGE', 'the batch that describes the snapshot fails its checksum')
  }
  const [record, ...others] = readRecords(records, 0, { maxExpandedBytes: descriptionBytesMax })
  const description = decodeDescription(record?.value ?? null)
  if (record === undefined || others.length > 0 || description === null) {
    throw new Refused(
      'INVALID_RECORD',
      'a batch with timestamps must be a snapshot description, and this one is not',
    )
  }
  if (record.timestamp !== description.offset) {
    throw new Refused(
      'INVALID_RECORD',
      'the timestamp of a snapshot description must be the offset that the snapshot covers',
    )
  }
  return { ...description, uploadId: String(record.key) }
}
