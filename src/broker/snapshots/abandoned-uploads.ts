/** Removes the chunks of uploads that never got a description. They usually follow the newest snapshot. */
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import type { Partition } from '../partitions/partition.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { catalogKey, readInventory } from './catalog-record.ts'
import { keepOnly, type SnapshotCopying, yieldOrStop } from './keep-only.ts'
import { SettledLog } from './settled-log.ts'
import { committedRecords, type StoredSnapshot } from './stored-snapshots.ts'

export interface AbandonedUploadsOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** The high watermark of a partition at a monotonic time. */
interface Observation {
  readonly offset: number
  readonly atMs: number
}

/**
 * How soon an unfinished snapshot upload counts as abandoned on a full disk. The time is short, because the upload's
 * chunks hold space that the next upload needs.
 */
const fullDiskTimeoutMs = 10_000
/** Snapshots are not copied to free less than this share of their size. */
const freedShareMin = 0.1
/**
 * Outdated catalogs are removed like abandoned uploads, but only above this size. Each removal writes a new catalog,
 * and would otherwise cause the next one.
 */
const catalogBytesMin = 256 * 1024
/** The most active uploads whose ids are tracked in memory. With more, the removal is postponed. */
const activeUploadsMax = 1000

export class AbandonedUploads {
  readonly #options: AbandonedUploadsOptions
  readonly #copying: SnapshotCopying
  readonly #observed = new WeakMap<Partition, Observation>()

  constructor(options: AbandonedUploadsOptions, copying: SnapshotCopying) {
    this.#options = options
    this.#copying = copying
  }

  /**
   * Removes abandoned uploads. Call it regularly on the partition's leader, and never during a publication.
   * @throws Refused, Faulted
   */
  async remove(partition: Partition): Promise<void> {
    const { clock, settings } = this.#options
    const configuredMs = settings.get('lograft.snapshot.upload.timeout.ms')
    const timeoutMs = partition.replica.space.isShort
      ? Math.min(configuredMs, fullDiskTimeoutMs)
      : configuredMs
    const observed = this.#observed.get(partition)
    const nowMs = clock.monotonic()
    if (observed !== undefined && nowMs - observed.atMs < timeoutMs) return
    this.#observed.set(partition, { offset: partition.highWatermark, atMs: nowMs })
    if (observed === undefined || observed.offset <= partition.start) return
    await this.#removeBelow(await SettledLog.of(partition, clock), observed.offset)
  }

  /** Removes the abandoned uploads below `horizon`, where all records are older than the upload timeout. */
  async #removeBelow(log: SettledLog, horizon: number): Promise<void> {
    const { onEvent } = this.#options
    const { partition } = log
    const { indexed: snapshots, series, at: catalogAt } = await readInventory(log)
    // Postpone if a snapshot lies beyond the horizon: it would stay in place and hide the copies of older ones.
    if (snapshots.some(({ at }) => at >= horizon)) return
    log.checkLeads()
    const copied = series.flatMap((one) => one.snapshots).filter(({ firstChunk }) => firstChunk < horizon)
    const bytes = bytesOutside(log, copied, horizon)
    const copiedBytes = copied.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    if (bytes === 0 || bytes < copiedBytes * freedShareMin) return
    if (catalogAt !== Infinity && bytes < catalogBytesMin) return
    if (await this.#hasActiveUploadBelow(log, horizon)) return
    await keepOnly(this.#copying, log, snapshots, horizon)
    onEvent({
      level: 'info',
      event: 'snapshot.upload.removed',
      message: `about ${bytes} bytes of abandoned uploads were removed from ${partition.name}; its snapshots are unchanged`,
      partition: partition.name,
      bytes,
    })
  }

  /** Whether an upload has chunks on both sides of `horizon`. */
  async #hasActiveUploadBelow(log: SettledLog, horizon: number): Promise<boolean> {
    const { partition } = log
    const active = new Set<string>()
    for await (const { key } of committedRecords(partition, horizon, partition.highWatermark)) {
      if (active.add(String(key)).size > activeUploadsMax) return true
      await yieldOrStop(this.#copying)
    }
    active.delete(catalogKey)
    if (active.size === 0) return false
    for await (const { key } of committedRecords(partition, log.start, horizon)) {
      if (active.has(String(key))) return true
      await yieldOrStop(this.#copying)
    }
    return false
  }
}

/** About how many bytes below `end` lie outside the offset ranges of the snapshots; 0 only when none do. */
function bytesOutside(log: SettledLog, snapshots: readonly StoredSnapshot[], end: number): number {
  const ranges = snapshots.toSorted((one, other) => one.firstChunk - other.firstChunk)
  let [from, bytes] = [log.start, 0]
  for (const { firstChunk, at } of [...ranges, { firstChunk: end, at: end }]) {
    if (from < firstChunk) bytes += Math.max(1, log.partition.replica.log.bytesBetween(from, firstChunk))
    from = Math.max(from, at + 1)
  }
  return bytes
}
