/**
 * Stores a partition's catalog as a record among the chunks. The last such record counts. It has no timestamp, so a
 * client that knows no names takes it for a chunk of some other upload.
 */
import { Malformed, Reader } from '../../base/bytes.ts'
import { Refused } from '../../base/errors.ts'
import { Writer } from '../../base/writer.ts'
import { array, int64, layout, string } from '../../protocol/notation.ts'
import { seriesFields } from '../../protocol/snapshot-series.ts'
import type { Partition } from '../partitions/partition.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { allSeries, emptyCatalog, type Series, type SeriesCatalog } from './series.ts'
import type { SettledLog } from './settled-log.ts'
import { committedRecords, type StoredSnapshot, storedSnapshots } from './stored-snapshots.ts'

export const catalogKey = 'lograft.catalog'

const catalogLayout = layout(
  {
    indexedVersion: int64,
    series: array(seriesFields),
    garbageEnd: int64,
    compactedAtMs: int64,
    retired: array(string).tag(0),
    notes: array({ name: string, version: int64, laterVersion: int64, sinceMs: int64 }).tag(1),
  },
  { name: 'catalog of snapshots', versions: [0, 0], flexible: 0 },
)

interface CatalogRecord {
  readonly catalog: SeriesCatalog
  /** The offset of the record; Infinity if the log has no catalog. */
  readonly at: number
}

/** All that a partition of snapshots holds. */
export interface Inventory extends CatalogRecord {
  readonly indexed: readonly StoredSnapshot[]
  /** The catalog's series, with the indexed snapshots. */
  readonly series: readonly Series[]
}

const noRecord: CatalogRecord = { catalog: emptyCatalog, at: Infinity }

/** Caches each partition's last catalog. Only the leader appends catalogs, so one search per leader epoch suffices. */
const lastRecords = new WeakMap<
  Partition,
  { readonly epoch: number; readonly record: Promise<CatalogRecord> }
>()

/**
 * Rejects the catalog's key as an upload id. Chunks have that id as their key, and would be read as a catalog.
 * @throws Refused
 */
export function checkUploadId(uploadId: string): void {
  if (uploadId === catalogKey) throw new Refused('INVALID_RECORD', `only brokers write the key ${catalogKey}`)
}

export function encodeCatalog(catalog: SeriesCatalog): Buffer {
  const writer = new Writer()
  catalogLayout.encode(writer, catalog, 0)
  return writer.toBuffer()
}

/** Returns null when `value` is not a catalog. */
export function decodeCatalog(value: Buffer): SeriesCatalog | null {
  try {
    return catalogLayout.decode(new Reader(value), 0)
  } catch (error) {
    if (error instanceof Malformed) return null
    throw error
  }
}

/** Returns the committed catalog, without what an operator's DeleteRecords has removed. @throws Refused, Faulted */
export async function readCatalog(log: SettledLog): Promise<CatalogRecord> {
  const { catalog, at } = await lastRecord(log)
  if (at === Infinity) return noRecord
  const { highWatermark, replica } = log.partition
  log.checkLeads()
  if (at >= highWatermark) await log.whenCommitted({ endOffset: at + 1, epoch: replica.epoch })
  const { start } = log
  const isWhole = ({ firstChunk }: StoredSnapshot) => firstChunk >= start
  const series = catalog.series.map((one) => ({ ...one, snapshots: one.snapshots.filter(isWhole) }))
  return at < start ? noRecord : { catalog: { ...catalog, series }, at }
}

/** @throws Refused, Faulted */
export async function readInventory(log: SettledLog): Promise<Inventory> {
  const { catalog, at } = await readCatalog(log)
  const indexed = await storedSnapshots(log)
  return { catalog, at, indexed, series: allSeries(catalog, indexed) }
}

/**
 * Reads the inventory without waiting for changes in progress. It fails with a retriable error if the log was trimmed
 * meanwhile, because the search may then have missed a snapshot that was being moved.
 */
export async function peekInventory(log: SettledLog): Promise<Inventory> {
  const { start } = log.partition
  const checkUntrimmed = (): void => {
    if (log.start !== start) throw new Refused('OFFSET_NOT_AVAILABLE', 'the snapshots are being trimmed')
  }
  return await readInventory(log).finally(checkUntrimmed)
}

export function canWriteCatalog(space: Pick<DiskSpace, 'allowance'>): boolean {
  return space.allowance('snapshot') > 0
}

/** Appends a catalog, and notes the snapshots that it drops as garbage. @throws Refused, Faulted */
export async function writeCatalog(log: SettledLog, changed: SeriesCatalog): Promise<void> {
  const endsIn = ({ series }: SeriesCatalog) =>
    series.flatMap(({ snapshots }) => snapshots.map(({ at }) => at))
  const before = (await readCatalog(log)).catalog
  const remaining = new Set(endsIn(changed))
  const garbageEnd = Math.max(before.garbageEnd, ...endsIn(before).filter((end) => !remaining.has(end)))
  const catalog = { ...changed, garbageEnd }
  const proposed = log.propose(catalogKey, encodeCatalog(catalog), -1)
  // The cache is updated before the commit, because the record may still be committed after the wait has timed out.
  const record = Promise.resolve({ catalog, at: proposed.endOffset - 1 })
  lastRecords.set(log.partition, { epoch: proposed.epoch, record })
  await log.whenCommitted(proposed)
}

function lastRecord(log: SettledLog): Promise<CatalogRecord> {
  log.checkLeads()
  const { partition } = log
  const { epoch } = partition.replica
  const known = lastRecords.get(partition)
  if (known?.epoch === epoch) return known.record
  const record = searchCatalog(log)
  lastRecords.set(partition, { epoch, record })
  record.catch(() => lastRecords.get(partition)?.record === record && lastRecords.delete(partition))
  return record
}

/** Finds the last committed catalog. It is usually near the end, so the search reads ever larger ranges backwards. */
export async function searchCatalog(log: Pick<SettledLog, 'partition' | 'start'>): Promise<CatalogRecord> {
  let found = noRecord
  for (let end = log.partition.highWatermark, count = 1; found === noRecord && end > log.start; count *= 2) {
    const from = Math.max(log.start, end - count)
    for await (const { key, value, offset } of committedRecords(log.partition, from, end)) {
      const catalog = value !== null && String(key) === catalogKey ? decodeCatalog(value) : null
      if (catalog !== null) found = { catalog, at: offset }
    }
    end = from
  }
  return found
}
