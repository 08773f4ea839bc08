/** Removes the replaced snapshots that a trim cannot reach, because a snapshot of a slower series lies before them. */
import { type Inventory, readCatalog, writeCatalog } from './catalog-record.ts'
import { keepOnly, type SnapshotCopying } from './keep-only.ts'
import type { SettledLog } from './settled-log.ts'
import type { StoredSnapshot } from './stored-snapshots.ts'

export interface GarbageTerms {
  readonly inventory: Inventory
  /** The indexed snapshots that are to stay. */
  readonly keptIndexed: readonly StoredSnapshot[]
  /** The records from this offset on stay in place. */
  readonly limit: number
  readonly nowMs: number
}

/** Less garbage than this stays, because moving a snapshot makes the clients that are restoring it start over. */
const garbageBytesMin = 1024 * 1024
/** Any garbage is removed after this long, because a replaced snapshot may contain a key that was deleted since. */
const garbageMsMax = 86_400_000
/**
 * Replaced descriptions slow down every listing of the snapshots. So beyond this many, each counts as
 * `descriptionBytes` of garbage.
 */
const descriptionsTolerated = 8
const descriptionBytes = 8 * 1024 * 1024

/** Moves the snapshots once that frees more than it copies, or the garbage is old. @throws Refused, Faulted */
export async function maybeCompact(
  copying: SnapshotCopying,
  log: SettledLog,
  terms: GarbageTerms,
): Promise<void> {
  const { inventory, keptIndexed, limit, nowMs } = terms
  const { catalog, indexed } = inventory
  const { replica } = log.partition
  const replaced = indexed.length - keptIndexed.length
  if (replaced === 0 && catalog.garbageEnd <= log.start) return
  // Indexed snapshots move together or not at all. A lookup by time returns the first description with at least the
  // wanted offset, so a newer one that stayed in place would hide the copies of older ones.
  const movesIndexed = indexed.every(({ at }) => at < limit)
  const horizon = movesIndexed ? limit : Math.min(limit, ...keptIndexed.map(({ firstChunk }) => firstChunk))
  if (horizon <= log.start) return
  const copiedBytes = [...keptIndexed, ...catalog.series.flatMap(({ snapshots }) => snapshots)]
    .filter(({ firstChunk }) => firstChunk < horizon)
    .reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  const searchCost = movesIndexed ? Math.max(0, replaced - descriptionsTolerated) * descriptionBytes : 0
  const gain = replica.log.bytesBetween(log.start, horizon) - copiedBytes + searchCost
  const isOld = Number.isFinite(nowMs) && Math.abs(nowMs - catalog.compactedAtMs) >= garbageMsMax
  if (!isOld && gain < garbageBytesMin + (replica.space.isShort ? 0 : copiedBytes)) return
  await keepOnly(copying, log, movesIndexed ? keptIndexed : [], horizon)
  if (isOld)
    await writeCatalog(log, { ...(await readCatalog(log)).catalog, compactedAtMs: Math.floor(nowMs) })
}
