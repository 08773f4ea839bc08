/**
 * The manifest lists a partition's objects in the object store. Only committed control entries change the manifest, so
 * all replicas agree on it.
 *
 *     offsets    start                  log.start          end          log.end
 *     remote   [ records | index | index | records | records ]
 *     local                                 [ segment | segment | segment ]
 *
 * The entries are contiguous, and normally reach at least to the local log's start (`isAheadOfManifest` is the
 * exception). An index object lists many objects and replaces their entries, so the manifest stays small.
 *
 * Applying a control entry twice changes nothing. So a manifest may be stored, or sent to a new replica, without its
 * position in the log: the reader just applies all control entries that the log still has.
 */

export interface Manifest {
  /** The log start offset of both tiers. It lies in the first entry, if there is one. */
  readonly start: number
  /** Ascending, each beginning where the one before it ends. */
  readonly entries: readonly RemoteRange[]
  /** The leader epochs of the uploaded records, ascending. Only the newest `epochsMax` are kept. */
  readonly epochs: readonly EpochOffset[]
  /** The application's newest snapshots, up to `snapshotsMax` of each series, oldest first. Only from feature level 5 on. */
  readonly snapshots?: readonly RemoteSnapshot[]
}

/** A snapshot in the store. The other fields are those of its `SnapshotDescription`. */
export interface RemoteSnapshot {
  /** NAME/VERSION or `catalogLabel`, from feature level 8 on. Absent or empty for version 1 of the default name. */
  readonly series?: string
  /** The beginning of the keys of its parts. */
  readonly key: string
  readonly offset: number
  readonly sizeBytes: number
  readonly checksum: number
  readonly savedAtMs: number
}

/** A manifest as a log holds it. */
export interface ManifestState extends Manifest {
  /** The number of changes so far; 0 for a partition that was never tiered. */
  readonly revision: number
  /** Replicas delete their own copies of the records below this offset. */
  readonly localStart: number
  /** The id of the log's history in the store. It is at least the epoch in which that history began. */
  readonly ownedEpoch: number
}

/** An object in the store. It has the fields of a `SegmentSummary`, so that retention treats both alike. */
export interface RemoteRange {
  readonly kind: 'records' | 'index'
  readonly key: string
  readonly baseOffset: number
  readonly endOffset: number
  /** The size of the batches that the object holds or lists. */
  readonly bytes: number
  /** The size of the object itself. */
  readonly objectBytes: number
  readonly lastAppendMs: number
  readonly maxTimestamp: number
  /** Of an index object in a manifest: 1 if it lists records, 2 if it lists such index objects, and so on. */
  readonly depth?: number
}

/** The first offset of a leader epoch. */
export interface EpochOffset {
  readonly epoch: number
  readonly offset: number
}

export type ManifestChange =
  /** Adds an object that continues the manifest or, if that is empty, holds the log start offset. */
  | { readonly type: 'uploaded'; readonly range: RemoteRange; readonly epochs: readonly EpochOffset[] }
  /** Replaces entries by others for the same offsets: a run by an index object, or the reverse. */
  | { readonly type: 'indexed'; readonly ranges: readonly RemoteRange[] }
  /** Advances the local start, at most to the end of the manifest. */
  | { readonly type: 'localStart'; readonly offset: number }
  /** Begins a history, ends tiering, adds a snapshot, or installs a restored manifest. Neither start goes back. */
  | { readonly type: 'replaced'; readonly manifest: Omit<ManifestState, 'revision'> }

/** A change counts only if it was decided on the revision before its own. */
export interface ManifestControlEntry {
  readonly kind: 'manifest'
  readonly revision: number
  readonly change: ManifestChange
}

export const emptyManifest: ManifestState = {
  start: 0,
  entries: [],
  epochs: [],
  revision: 0,
  localStart: 0,
  ownedEpoch: 0,
}

export const epochsMax = 1000
export const snapshotsMax = 16
/** Marks the entry among the snapshots whose content lists the series. */
export const catalogLabel = '/'

/** The offset at which the next upload begins. */
export function uploadedEnd({ start, entries }: Manifest): number {
  return entries.at(-1)?.endOffset ?? start
}

/** The offset at which the first object begins. Those that begin below it have expired. */
export function headOf({ start, entries }: Manifest): number {
  return entries[0]?.baseOffset ?? start
}

/** A log with tiered storage. `manifest` lists the uploaded objects, and `start` is the first offset on local disk. */
interface TieredLog {
  readonly manifest: ManifestState
  readonly start: number
}

/**
 * Whether there is a gap between the last record in the object store and the first record on local disk.
 * A gap appears only while a majority of the voters lacks disk space. A replica then deletes local records without
 * waiting for that deletion to be committed (replica/replica-space.ts).
 */
export function isAheadOfManifest({ manifest, start }: TieredLog): boolean {
  return manifest.revision > 0 && start > uploadedEnd(manifest)
}

/** The log start offset of both tiers. */
export function logStartOf(log: TieredLog): number {
  return log.manifest.revision === 0 || isAheadOfManifest(log) ? log.start : log.manifest.start
}

/** The offset from which replicas keep their own copies of the records. */
export function localStartOf({ start, localStart }: ManifestState): number {
  return Math.max(start, localStart)
}

/** The state of a log that continues `manifest` in another cluster or topic, with nothing of it stored locally. */
export function restoredManifest(manifest: Manifest): ManifestState {
  const { start, entries, epochs } = manifest
  return { start, entries, epochs, revision: 1, localStart: uploadedEnd(manifest), ownedEpoch: 0 }
}

/**
 * Returns a Raft entry that protects all objects uploaded so far from garbage collection. The entry raises
 * `ownedEpoch`, so the log no longer counts those objects as its own.
 */
export function disowningControlEntry(
  { revision, ...manifest }: ManifestState,
  epoch: number,
): ManifestControlEntry {
  const ownedEpoch = Math.max(epoch, manifest.ownedEpoch + 1)
  const change = { type: 'replaced', manifest: { ...manifest, ownedEpoch } } as const
  return { kind: 'manifest', revision: revision + 1, change }
}

export function applyControlEntry(
  manifest: ManifestState,
  controlEntry: ManifestControlEntry | { readonly kind: 'logStart'; readonly offset: number },
): ManifestState {
  if (controlEntry.kind === 'logStart')
    return controlEntry.offset > manifest.start ? from(manifest, controlEntry.offset) : manifest
  if (controlEntry.revision !== manifest.revision + 1) return manifest
  return { ...applyChange(manifest, controlEntry.change), revision: controlEntry.revision }
}

/** Returns `manifest` itself if the change does not fit it. */
function applyChange(manifest: ManifestState, change: ManifestChange): ManifestState {
  switch (change.type) {
    case 'uploaded':
      return withUpload(manifest, change.range, change.epochs)
    case 'indexed':
      return withRanges(manifest, change.ranges)
    case 'localStart': {
      const isValid = change.offset > manifest.localStart && change.offset <= uploadedEnd(manifest)
      return isValid ? { ...manifest, localStart: change.offset } : manifest
    }
    case 'replaced': {
      const localStart = Math.max(manifest.localStart, change.manifest.localStart)
      const replaced = { ...change.manifest, revision: manifest.revision, localStart }
      const start = Math.max(manifest.start, replaced.start)
      return from(replaced, uploadedEnd(replaced) < localStart ? Math.max(start, localStart) : start)
    }
  }
}

function withUpload(
  manifest: ManifestState,
  range: RemoteRange,
  added: readonly EpochOffset[],
): ManifestState {
  const { start, entries } = manifest
  const continues =
    entries.length > 0
      ? range.baseOffset === uploadedEnd(manifest)
      : range.baseOffset <= start && start < range.endOffset
  if (!continues) return manifest
  const lastEpoch = manifest.epochs.at(-1)?.epoch ?? -1
  const epochs = [...manifest.epochs, ...added.filter(({ epoch }) => epoch > lastEpoch)].slice(-epochsMax)
  return { ...manifest, entries: [...entries, range], epochs }
}

function withRanges(manifest: ManifestState, ranges: readonly RemoteRange[]): ManifestState {
  const { entries } = manifest
  const first = entries.findIndex(({ baseOffset }) => baseOffset === ranges[0]?.baseOffset)
  const last = entries.findIndex(({ endOffset }) => endOffset === ranges.at(-1)?.endOffset)
  if (first < 0 || last < first) return manifest
  return from({ ...manifest, entries: entries.toSpliced(first, last + 1 - first, ...ranges) }, manifest.start)
}

/** Drops what lies wholly below `start`. */
function from(manifest: ManifestState, start: number): ManifestState {
  const entries = manifest.entries.filter(({ endOffset }) => endOffset > start)
  const isCurrent = (_: EpochOffset, at: number) => (manifest.epochs[at + 1]?.offset ?? Infinity) > start
  return { ...manifest, start, entries, epochs: entries.length > 0 ? manifest.epochs.filter(isCurrent) : [] }
}
