/**
 * The binary format of a manifest (the list of a partition's objects in the object store) and of changes to it. The
 * format is used both on disk and between brokers.
 *
 *     state    int64 revision, manifest
 *     manifest int64 start, int64 local start, int32 owned epoch, ranges, epochs, snapshots if there are any,
 *              and a list of strings with the series of each snapshot if any has one
 *     change   int64 revision, int8 type, then for `uploaded` a range and epochs, for `indexed` ranges, for
 *              `localStart` an int64, and for `replaced` a manifest
 *     range    int8 depth (0: records), string key, int64 base offset, end offset, bytes and size of the object,
 *              float64 time of the last append and largest timestamp
 *     epoch    int32 epoch, int64 offset
 *     snapshot string key, int64 offset and size, uint32 checksum, int64 time
 *
 * A list begins with its length, an int32.
 */
import type { Reader } from '../../base/bytes.ts'
import { Writer } from '../../base/writer.ts'
import type {
  EpochOffset,
  ManifestChange,
  ManifestControlEntry,
  ManifestState,
  RemoteRange,
  RemoteSnapshot,
} from './manifest.ts'

const changeTypes = { uploaded: 0, indexed: 1, localStart: 2, replaced: 3 } as const

export function encodeManifestState(state: ManifestState): Buffer {
  const writer = new Writer()
  writer.int64(state.revision)
  writeManifest(writer, state)
  return writer.toBuffer()
}

/** @throws Malformed */
export function decodeManifestState(reader: Reader): ManifestState {
  return { revision: reader.int64('revision'), ...readManifest(reader) }
}

export function encodeManifestControlEntry({ revision, change }: ManifestControlEntry): Buffer {
  const writer = new Writer()
  writer.int64(revision)
  writer.int8(changeTypes[change.type])
  switch (change.type) {
    case 'uploaded':
      writeRange(writer, change.range)
      writeList(writer, change.epochs, writeEpoch)
      break
    case 'indexed':
      writeList(writer, change.ranges, writeRange)
      break
    case 'localStart':
      writer.int64(change.offset)
      break
    case 'replaced':
      writeManifest(writer, change.manifest)
  }
  return writer.toBuffer()
}

/** @throws Malformed */
export function decodeManifestControlEntry(reader: Reader): ManifestControlEntry {
  return { kind: 'manifest', revision: reader.int64('revision'), change: readChange(reader) }
}

function readChange(reader: Reader): ManifestChange {
  switch (reader.int8('type of change')) {
    case changeTypes.uploaded:
      return { type: 'uploaded', range: readRange(reader), epochs: readList(reader, readEpoch) }
    case changeTypes.indexed:
      return { type: 'indexed', ranges: readList(reader, readRange) }
    case changeTypes.localStart:
      return { type: 'localStart', offset: reader.int64('local start') }
    case changeTypes.replaced:
      return { type: 'replaced', manifest: readManifest(reader) }
    default:
      return reader.fail('an unknown', 'type of change')
  }
}

function writeManifest(writer: Writer, manifest: Omit<ManifestState, 'revision'>): void {
  writer.int64(manifest.start)
  writer.int64(manifest.localStart)
  writer.int32(manifest.ownedEpoch)
  writeList(writer, manifest.entries, writeRange)
  writeList(writer, manifest.epochs, writeEpoch)
  if (manifest.snapshots?.length) writeList(writer, manifest.snapshots, writeSnapshot)
  if (manifest.snapshots?.some(({ series }) => series))
    writeList(writer, manifest.snapshots, (_, { series = '' }) => writer.string(series))
}

function readManifest(reader: Reader): Omit<ManifestState, 'revision'> {
  return {
    start: reader.int64('start'),
    localStart: reader.int64('local start'),
    ownedEpoch: reader.int32('owned epoch'),
    entries: readList(reader, readRange),
    epochs: readList(reader, readEpoch),
    ...(reader.remaining > 0 && { snapshots: readSnapshots(reader) }),
  }
}

function writeRange(writer: Writer, range: RemoteRange): void {
  writer.int8(range.kind === 'records' ? 0 : (range.depth ?? 1))
  writer.string(range.key)
  writer.int64(range.baseOffset)
  writer.int64(range.endOffset)
  writer.int64(range.bytes)
  writer.int64(range.objectBytes)
  writer.float64(range.lastAppendMs)
  writer.float64(range.maxTimestamp)
}

function readRange(reader: Reader): RemoteRange {
  const depth = reader.int8('depth')
  return {
    ...(depth === 0 ? { kind: 'records' } : { kind: 'index', depth }),
    key: reader.string('key'),
    baseOffset: reader.int64('base offset'),
    endOffset: reader.int64('end offset'),
    bytes: reader.int64('bytes'),
    objectBytes: reader.int64('size of the object'),
    lastAppendMs: reader.float64('time of the last append'),
    maxTimestamp: reader.float64('largest timestamp'),
  }
}

function writeEpoch(writer: Writer, { epoch, offset }: EpochOffset): void {
  writer.int32(epoch)
  writer.int64(offset)
}

function readEpoch(reader: Reader): EpochOffset {
  return { epoch: reader.int32('epoch'), offset: reader.int64('offset of an epoch') }
}

function writeSnapshot(writer: Writer, snapshot: RemoteSnapshot): void {
  writer.string(snapshot.key)
  writer.int64(snapshot.offset)
  writer.int64(snapshot.sizeBytes)
  writer.uint32(snapshot.checksum)
  writer.int64(snapshot.savedAtMs)
}

function readSnapshots(reader: Reader): RemoteSnapshot[] {
  const snapshots = readList(reader, readSnapshot)
  const labels = reader.remaining > 0 ? readList(reader, () => reader.string('series of a snapshot')) : []
  return snapshots.map((snapshot, i) => (labels[i] ? { ...snapshot, series: labels[i] } : snapshot))
}

function readSnapshot(reader: Reader): RemoteSnapshot {
  return {
    key: reader.string('key'),
    offset: reader.int64('offset of a snapshot'),
    sizeBytes: reader.int64('size of a snapshot'),
    checksum: reader.uint32('checksum'),
    savedAtMs: reader.int64('time of a snapshot'),
  }
}

function writeList<T>(writer: Writer, list: readonly T[], write: (writer: Writer, one: T) => void): void {
  writer.int32(list.length)
  for (const one of list) write(writer, one)
}

function readList<T>(reader: Reader, read: (reader: Reader) => T): T[] {
  return Array.from({ length: reader.count(1, false, 'list') }, () => read(reader))
}
