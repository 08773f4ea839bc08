/**
 * Adds, replaces and removes the snapshots of a series, both for the indexed series and for those that the catalog
 * lists. Every function must run within `SnapshotRetention.inTurn`, because it reads the catalog and writes it back.
 */
import { encodeDescription } from '../../protocol/snapshot-format.ts'
import type { SeriesId } from '../../protocol/snapshot-series.ts'
import { type Inventory, readCatalog, readInventory, writeCatalog } from './catalog-record.ts'
import { keepOnly, type SnapshotCopying } from './keep-only.ts'
import {
  findSeries,
  indexedId,
  isIndexed,
  type Series,
  versionToIndex,
  withoutSeries,
  withSeries,
} from './series.ts'
import type { SettledLog } from './settled-log.ts'
import type { StoredSnapshot } from './stored-snapshots.ts'

/** Publishes a snapshot that is newer than all others of its series. @throws Refused, Faulted */
export async function addToSeries(log: SettledLog, id: SeriesId, snapshot: StoredSnapshot): Promise<void> {
  const { catalog } = await readCatalog(log)
  if (isIndexed(catalog, id))
    return await log.append(snapshot.uploadId, encodeDescription(snapshot), snapshot.offset)
  const snapshots = [...(findSeries(catalog.series, id)?.snapshots ?? []), snapshot]
  await writeCatalog(log, withSeries(catalog, id, { snapshots }))
}

/**
 * Removes or replaces the newest snapshot atomically. If no disputed snapshot remains, the series may save again.
 * @throws Refused, Faulted
 */
export async function replaceNewest(
  copying: SnapshotCopying,
  log: SettledLog,
  series: Series,
  replacement: StoredSnapshot | null,
): Promise<void> {
  const older = series.snapshots.slice(0, -1)
  const snapshots = replacement === null ? older : [...older, replacement]
  const disputedFrom = older.some(({ offset }) => offset >= series.disputedFrom) ? series.disputedFrom : -1
  const { catalog } = await readCatalog(log)
  if (!isIndexed(catalog, series))
    return await writeCatalog(log, withSeries(catalog, series, { snapshots, disputedFrom }))
  await keepOnly(copying, log, snapshots)
  if (disputedFrom !== series.disputedFrom)
    await writeCatalog(log, withSeries((await readCatalog(log)).catalog, series, { disputedFrom }))
}

/**
 * Removes series with their snapshots. The catalog changes last, so a series whose removal is interrupted still holds
 * the log.
 * @throws Refused, Faulted
 */
export async function removeSeries(
  copying: SnapshotCopying,
  log: SettledLog,
  ids: readonly SeriesId[],
): Promise<void> {
  if (findSeries(ids, indexedId((await readCatalog(log)).catalog))) await dropDescriptions(copying, log, 0)
  const { catalog } = await readCatalog(log)
  await writeCatalog(log, withoutSeries(catalog, ids))
}

/**
 * Removes the descriptions of the snapshots at `offset` or later. A log can only be trimmed at its start, so the
 * descriptions before them are removed too.
 * @throws Refused, Faulted
 */
export async function dropDescriptions(
  copying: SnapshotCopying,
  log: SettledLog,
  offset: number,
): Promise<void> {
  for (;;) {
    const place = await log.partition.offsetForTime(offset)
    if (place === null) return
    await keepOnly(copying, log, [], place.offset + 1)
  }
}

/**
 * Reads the inventory for a change. If the indexed version is gone, a different one is promoted first, so that clients
 * which know no names find a state. An interrupted promotion is completed here too.
 * @throws Refused, Faulted
 */
export async function settleInventory(copying: SnapshotCopying, log: SettledLog): Promise<Inventory> {
  const inventory = await readInventory(log)
  const indexedVersion = versionToIndex(inventory.catalog, inventory.series)
  const id = indexedId({ ...inventory.catalog, indexedVersion })
  const isListed = Boolean(findSeries(inventory.catalog.series, id)?.snapshots.length)
  if (indexedVersion === inventory.catalog.indexedVersion && !isListed) return inventory
  const described = inventory.indexed.at(-1)?.offset ?? -1
  if (described < 0) await dropDescriptions(copying, log, 0)
  const catalog = { ...(await readCatalog(log)).catalog, indexedVersion }
  await writeCatalog(log, catalog)
  for (const snapshot of findSeries(catalog.series, id)?.snapshots ?? [])
    if (snapshot.offset > described) await addToSeries(log, id, snapshot)
  if (isListed) await writeCatalog(log, withSeries(catalog, id, { snapshots: [] }))
  return await readInventory(log)
}
