/**
 * The names of the files in a partition's directory. A segment's files are named after its base offset in 20
 * digits, as in Kafka.
 */

export const segmentSuffixes = { batches: '.log', index: '.index' } as const
export type SegmentFileKind = keyof typeof segmentSuffixes
export const snapshotSuffix = '.producers'
export const imageSuffix = '.image'
/** A file that is complete only once it is renamed. Recovery deletes it. */
export const temporarySuffix = '.tmp'
/** What is added to the names of a segment that compaction is writing. */
export const cleanedSuffix = `.cleaned${temporarySuffix}`
/** `<base offset>-<end offset>.swap`: a cleaned segment that is being put in place of those in that range. */
export const swapSuffix = '.swap'
/** A segment that recovery has renamed because only an operator may delete it. */
export const setAsideSuffix = '.cut'
export const journalName = 'journal'
export const barrierName = 'barrier'
export const cleanName = 'clean'
export const segmentListName = 'segments'
export const cleanerOffsetName = 'compacted-offset'
export const damagedSegmentsName = 'damaged-segments'
export const removalOffsetName = 'removal-offset'
export const markerBytesName = 'marker-bytes'
/**
 * The same file as written by releases without coordinated compaction. They leave committed batches transactional, so
 * other replicas cannot rely on their offset.
 */
export const uncoordinatedOffsetName = 'cleaner-offset-checkpoint'
/** An empty file: a sync has failed, and the page cache may show what never reached the disk. */
export const syncFailedName = 'sync-failed'
/** Exists while a salvage changes the log, so that an interrupted one is repeated. */
export const salvagingName = 'salvaging'

export function offsetName(offset: number, suffix: string): string {
  return `${String(offset).padStart(20, '0')}${suffix}`
}

export function segmentPath(
  directory: string,
  baseOffset: number,
  kind: SegmentFileKind = 'batches',
): string {
  return `${directory}/${offsetName(baseOffset, segmentSuffixes[kind])}`
}

export function snapshotPath(directory: string, offset: number): string {
  return `${directory}/${offsetName(offset, snapshotSuffix)}`
}

/** The offset in a name made by `offsetName` with this suffix; null for any other name. */
export function offsetInName(name: string, suffix: string): number | null {
  if (name.length !== 20 + suffix.length || !name.endsWith(suffix)) return null
  const digits = name.slice(0, 20)
  if (!/^\d+$/.test(digits)) return null
  const offset = Number(digits)
  return Number.isSafeInteger(offset) ? offset : null
}

/** The offsets in all names with this suffix, ascending if `names` is sorted. */
export function offsetsIn(names: readonly string[], suffix: string): number[] {
  const offsets: number[] = []
  for (const name of names) {
    const offset = offsetInName(name, suffix)
    if (offset !== null) offsets.push(offset)
  }
  return offsets
}

export function swapName(baseOffset: number, endOffset: number): string {
  return `${offsetName(baseOffset, '')}-${endOffset}${swapSuffix}`
}

/** The offsets in a name made by `swapName`; null for any other name. */
export function offsetsInSwapName(name: string): { baseOffset: number; endOffset: number } | null {
  const match = /^(\d{20})-(\d+)\.swap$/.exec(name)
  return match === null ? null : { baseOffset: Number(match[1]), endOffset: Number(match[2]) }
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

/** The name of a log among those of its broker. */
export function logNameOf(directory: string): string {
  return directory.slice(directory.lastIndexOf('/') + 1)
}

export interface WalFileName {
  /** A sequence number that orders the files. */
  readonly generation: number
  readonly id: Buffer
}

/** The name of a file of the write-ahead log, which all logs of a broker share. */
export function walFileName({ generation, id }: WalFileName): string {
  return offsetName(generation, `-${id.toString('hex')}.wal`)
}

/** Parses the name of a write-ahead log file; null for any other name. */
export function parseWalFileName(name: string): WalFileName | null {
  const [, generation, id] = /^(\d{20})-([0-9a-f]{16})\.wal$/.exec(name) ?? []
  return id === undefined ? null : { generation: Number(generation), id: Buffer.from(id, 'hex') }
}
