/**
 * Moves the snapshots of a tiered topic between its companion topic and the object store. The leader of the records
 * decides, because its manifest names them; the leader of the companion's partition reads and appends them.
 */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import type { Clock } from '../../io/world.ts'
import {
  catalogLabel,
  type Manifest,
  type RemoteSnapshot,
  snapshotsMax,
  uploadedEnd,
} from '../../log/state/manifest.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { chunkBytesMax, snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { type SeriesId, seriesLabel } from '../../protocol/snapshot-series.ts'
import type { RemoteTier } from '../../remote/remote-tier.ts'
import type {
  SavedSnapshot,
  SavedSnapshots,
  SnapshotsToUpload,
  TieredPartition,
} from '../../remote/upload/tiered-partition.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { diskFull } from '../storage/space-plan.ts'
import { decodeCatalog, peekInventory, readCatalog, readInventory, writeCatalog } from './catalog-record.ts'
import { catalogUpload, lostSnapshots, remoteLabel, restorable, seriesOf } from './remote-series.ts'
import { findSeries, newestOffsetOf, withSeries } from './series.ts'
import { addToSeries } from './series-changes.ts'
import { SettledLog } from './settled-log.ts'
import { appendChunks, checkedChunks } from './stored-snapshots.ts'

export interface TieredSnapshotsOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly remoteTier: Pick<RemoteTier, 'downloadSnapshot' | 'awaitSnapshot' | 'maintain'> | null
  /** Runs `act` while no snapshot of the partition is published or trimmed. */
  readonly inTurn: <Result>(partition: Partition, act: () => Promise<Result>) => Promise<Result>
  readonly onEvent: (event: BrokerEvent) => void
}

export class TieredSnapshots implements SavedSnapshots {
  readonly #options: TieredSnapshotsOptions
  /** A restore may outlast the call that began it. */
  readonly #restoring = new WeakSet<Partition>()

  constructor(options: TieredSnapshotsOptions) {
    this.#options = options
    const { calls } = options
    calls.serve(peerCalls.savedSeries, (id) =>
      this.#asLeader(id, async (log) => {
        const { series, catalog, at } = await peekInventory(log)
        return {
          series,
          indexedVersion: catalog.indexedVersion,
          retired: catalog.retired,
          hasCatalog: at !== Infinity,
          logStart: log.start,
        }
      }),
    )
    calls.serve(peerCalls.restoreSeries, ({ snapshots, logStart, logEnd, ...id }) =>
      this.#asLeader(id, async (log) => ({
        offset: await this.#restoreHere(log, snapshots, logStart, logEnd),
      })),
    )
    calls.serve(peerCalls.snapshotRecords, ({ offset, boundOffset, ...id }) =>
      this.#asLeader(id, async ({ partition }) => {
        const read = await partition.read(offset, { boundOffset, maxBytes: chunkBytesMax, minOne: true })
        const records = Buffer.concat(read.batches)
        releaseAll(read.batches)
        return { records, nextOffset: read.nextOffset }
      }),
    )
    calls.serve(peerCalls.restoreSnapshots, ({ snapshots, logStart, ...id }) =>
      this.#asLeader(id, async (log) => ({ offset: await this.#restoreHere(log, snapshots, logStart) })),
    )
  }

  mayExist({ topic }: TieredPartition): boolean {
    return this.#options.image.topics.byName(snapshotsTopicOf(topic.name)) !== undefined
  }

  areUploaded({ settings }: TieredPartition): boolean {
    return settings.keepsSnapshots && settings.remoteStorage === 'on'
  }

  async of(partition: TieredPartition): Promise<SnapshotsToUpload> {
    const { calls, loopBudget } = this.#options
    const id = this.#companionOf(partition)
    const read: Partition['read'] = async (offset, { boundOffset }) => {
      const { records, nextOffset } = await calls.callLeader(id, peerCalls.snapshotRecords, {
        ...id,
        offset,
        boundOffset,
      })
      return { batches: [Buffer.from(records)], bytes: records.length, nextOffset }
    }
    const saved = await calls.callLeader(id, peerCalls.savedSeries, id)
    const { snapshotsKept, snapshotUndoMs } = partition.settings
    const count = snapshotUndoMs > 0 ? snapshotsMax : Math.min(snapshotsKept, snapshotsMax)
    const bySeries = new Map<string, SavedSnapshot[]>(
      saved.hasCatalog ? [[catalogLabel, [catalogUpload(saved)]]] : [],
    )
    for (const one of saved.series) {
      const series = remoteLabel(one)
      const uploads = one.snapshots.slice(one.disputedFrom < 0 ? -count : -snapshotsMax).map((stored) => {
        const { offset, sizeBytes, checksum, savedAtMs, at } = stored
        const content = () => checkedChunks({ read }, stored, at, loopBudget)
        return { offset, sizeBytes, checksum, savedAtMs, ...(series !== '' && { series }), content }
      })
      bySeries.set(series, uploads)
    }
    return {
      bySeries,
      lost: lostSnapshots(saved, partition.replica.log.manifest.snapshots),
      hasEverSaved: saved.logStart > 0 || saved.series.some(({ snapshots }) => snapshots.length > 0),
    }
  }

  /** Limits a new log start so that every series would survive the loss of all disks. */
  async limitLogStart(partition: Partition, offset: number): Promise<number> {
    if (partition.isBeingRestored) return 0
    if (!this.areUploaded(partition)) return offset
    if (offset <= partition.start) {
      // A save within the undo period and a discard delete no records, but the store should follow them soon.
      this.#options.remoteTier?.maintain(partition)
      return offset
    }
    const id = this.#companionOf(partition)
    const saved = await this.#options.calls.callLeader(id, peerCalls.savedSeries, id)
    const lost = lostSnapshots(saved, partition.replica.log.manifest.snapshots)
    const series = [...saved.series, ...lost.map(seriesOf)]
    const labels = series.length === 0 ? [''] : series.map(remoteLabel)
    return Math.min(offset, (await this.#options.remoteTier?.awaitSnapshot(partition, offset, labels)) ?? 0)
  }

  async restore(partition: TieredPartition, manifest: Manifest): Promise<number> {
    if (!this.mayExist(partition)) return 0
    const id = this.#companionOf(partition)
    const { snapshots: all = [], start: logStart } = manifest
    if (all.some(({ series }) => series)) {
      const labelled = all.map((one) => ({ series: '', ...one }))
      const request = { ...id, snapshots: labelled, logStart, logEnd: uploadedEnd(manifest) }
      return (await this.#options.calls.callLeader(id, peerCalls.restoreSeries, request)).offset
    }
    // If records before the newest snapshot were never uploaded, no older one can be continued.
    const snapshots = all.some(({ offset }) => offset > uploadedEnd(manifest)) ? all.slice(-1) : all
    const request = { ...id, snapshots, logStart }
    return (await this.#options.calls.callLeader(id, peerCalls.restoreSnapshots, request)).offset
  }

  /** @throws Refused if the topic was deleted, in which case its name may belong to a new one */
  #companionOf({ topic, index }: TieredPartition): PartitionId {
    const { topics } = this.#options.image
    const companion = topics.byId(topic.id) && topics.byName(snapshotsTopicOf(topic.name))
    if (companion === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION')
    return { topicId: companion.id, index }
  }

  async #asLeader<Result>(
    { topicId, index }: PartitionId,
    act: (log: SettledLog) => Promise<Result>,
  ): Promise<Result> {
    const partition = this.#options.partitions.get(topicId, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    try {
      return await act(await SettledLog.of(partition, this.#options.clock))
    } catch (error) {
      throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
    }
  }

  async #restoreHere(
    log: SettledLog,
    entries: readonly RemoteSnapshot[],
    logStart: number,
    logEnd = Infinity,
  ): Promise<number> {
    const { partition } = log
    if (this.#restoring.has(partition))
      throw new Refused('REQUEST_TIMED_OUT', `the snapshots of ${partition.name} are still being downloaded`)
    this.#restoring.add(partition)
    const restore = async (): Promise<number> => {
      await partition.replica.confirmLeadership()
      const catalog = entries.find(({ series }) => series === catalogLabel)
      const snapshots = entries.filter((one) => one !== catalog)
      if (catalog !== undefined) await this.#download(log, catalog, (content) => restoreHolds(log, content))
      for (const snapshot of snapshots) await ensureHold(log, snapshot)
      const present = (await readInventory(log)).series
      for (const snapshot of restorable(present, snapshots, { logStart, logEnd })) {
        const id = seriesOf(snapshot)
        if (snapshot.offset > (findSeries(present, id)?.snapshots.at(-1)?.offset ?? -1))
          await this.#download(log, snapshot, (content) => this.#append(log, id, snapshot, content))
      }
      const { series } = await readInventory(log)
      const isLost =
        series.every((one) => one.snapshots.length === 0) && (logStart > 0 || snapshots.length > 0)
      if (isLost && log.start === 0) await this.#markLost(log, logStart)
      return newestOffsetOf(series)
    }
    return await this.#options.inTurn(partition, restore).finally(() => this.#restoring.delete(partition))
  }

  async #append(
    log: SettledLog,
    id: SeriesId,
    snapshot: RemoteSnapshot,
    content: AsyncIterable<Buffer>,
  ): Promise<void> {
    const { key: uploadId, offset, sizeBytes, checksum, savedAtMs } = snapshot
    const stored = await appendChunks(
      log,
      { uploadId, offset, sizeBytes, checksum, savedAtMs },
      content,
      () => {
        if (this.#options.space.allowance('records') === 0) throw diskFull('records')
      },
    )
    await addToSeries(log, id, stored)
  }

  /** Only reports a snapshot that is missing or damaged, which must not keep the records from being restored. */
  async #download(
    log: SettledLog,
    snapshot: RemoteSnapshot,
    store: (content: AsyncIterable<Buffer>) => Promise<void>,
  ): Promise<void> {
    const { remoteTier } = this.#options
    if (remoteTier === null) throw new Refused('INVALID_CONFIG', 'a broker has no object store')
    try {
      await store(remoteTier.downloadSnapshot(snapshot))
    } catch (error) {
      if (!(error instanceof StoreFaulted && (error.failure === 'missing' || error.failure === 'damaged')))
        throw error
      const what =
        snapshot.series === catalogLabel ? 'the list of names' : `the one at offset ${snapshot.offset}`
      this.#reportMissing(log, `${what} is lost (${error.description})`)
    }
  }

  /** Clients take a log start above 0 without a snapshot as a loss, and refuse to build a state from the rest. */
  async #markLost(log: SettledLog, logStart: number): Promise<void> {
    await log.append('lost', Buffer.alloc(0), -1)
    const { catalog, at } = await readInventory(log)
    if (at === 0) await writeCatalog(log, catalog)
    await log.trim(1)
    if (logStart === 0 && at !== Infinity) return
    this.#reportMissing(
      log,
      `none replaces the records below offset ${logStart}, and snapshot consumers get an error if any is gone`,
    )
  }

  #reportMissing({ partition: { name } }: SettledLog, detail: string): void {
    const message = `${name} was restored without a snapshot: in the object store, ${detail}. Save one from a copy with \`lograft snapshot save\`, or restore a backup`
    this.#options.onEvent({ level: 'warn', event: 'snapshot.restore.missing', message, partition: name })
  }
}

/** Lists a snapshot's series even if the store has lost the catalog, so that an operator can see and retire it. */
async function ensureHold(log: SettledLog, snapshot: RemoteSnapshot): Promise<void> {
  const { catalog, at } = await readCatalog(log)
  const id = seriesOf(snapshot)
  const needsCatalog = at !== Infinity || remoteLabel(id) !== ''
  if (needsCatalog && !findSeries(catalog.series, id)) await writeCatalog(log, withSeries(catalog, id, {}))
}

/** Adds the series of an uploaded catalog that the partition lacks. They hold the log until their snapshots follow. */
async function restoreHolds(log: SettledLog, content: AsyncIterable<Buffer>): Promise<void> {
  const parts: Buffer[] = []
  for await (const part of content) parts.push(part)
  const uploaded = decodeCatalog(Buffer.concat(parts))
  if (uploaded === null) throw new StoreFaulted('damaged', 'it cannot be decoded')
  const { catalog, series } = await readInventory(log)
  const missing = uploaded.series.filter(
    (one) => !findSeries(catalog.series, one) && !catalog.retired.includes(seriesLabel(one)),
  )
  const { indexedVersion } = series.length === 0 ? uploaded : catalog
  await writeCatalog(log, { ...catalog, indexedVersion, series: [...missing, ...catalog.series] })
}
