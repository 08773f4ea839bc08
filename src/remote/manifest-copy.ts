/**
 * The copy of a partition's manifest in the store, from which the partition can be restored without its cluster. It is
 * JSON, under a key that is never reused:
 *
 *     <cluster id>/manifests/<topic id>/<partition>/<epoch>-<revision>-<start>-<sequence>-<CRC-32C>.json
 *
 * The numbers are padded, so the newest copy of a history has its highest key, whichever write arrives last.
 */
import { crc32c } from '../base/crc32c.ts'
import { UpgradeRequired } from '../base/errors.ts'
import { type ObjectStore, type StoredObject, StoreFaulted } from '../io/object-store.ts'
import type { Manifest, RemoteRange, RemoteSnapshot } from '../log/state/manifest.ts'
import { isKey } from './stores/keys.ts'

export interface PartitionName {
  readonly clusterId: string
  readonly topicId: string
  readonly index: number
}

export interface ManifestCopy extends PartitionName {
  readonly topicName: string
  /** The number of partitions of the topic. One that has uploaded nothing has no copy. */
  readonly partitions: number
  /** The topic's own configs, without those that it inherits. */
  readonly configs: Readonly<Record<string, string>>
  readonly manifest: Manifest
  /** Release 0.4 neither writes nor reads this. */
  readonly writer?: CopyWriter
}

export interface CopyWriter {
  /** The id of the history. */
  readonly history: number
  /** Random for each leadership. */
  readonly id: string
  /** When the copy was written. */
  readonly atMs: number
  /** Ascending. */
  readonly expiries: readonly Expiry[]
  /** Present while the objects that the manifest has dropped at the end of tiering wait for their deletion. */
  readonly dropped?: SavedWait
}

/** By `atMs`, objects had waited this long for their deletion. */
export interface SavedWait {
  readonly atMs: number
  readonly waitedMs: number
}

/** By `atMs`, the objects that begin below `offset` had expired. */
export interface Expiry {
  readonly offset: number
  readonly atMs: number
}

/** What orders the copies of a partition. */
export interface CopyVersion {
  /** The epoch of the leader that writes the copy, or the id of its history if that is higher. */
  readonly epoch: number
  readonly revision: number
  readonly start: number
  /** Orders copies that differ only in the topic's configs or number of partitions. */
  readonly sequence: number
}

export interface StoredCopy extends StoredObject, PartitionName, CopyVersion {
  readonly crc: number
}

const format = 1
/** A release that knows no series would restore the snapshots of all names as one, so it must refuse such a copy. */
const seriesFormat = 2
/** Far above the size of any manifest, whose entries and epochs are bounded. */
const copyBytesMax = 16 * 1024 * 1024
/** Far above any real value. Readers allocate memory by the first two, and a restore has to exceed the epochs. */
export const partitionsMax = 1_000_000
const footerBytesMax = 256 * 1024 * 1024
const epochMax = 2 ** 31 - 2 ** 16

/** The beginning of the keys of the copies of a cluster, a topic or a partition. It ends with '/'. */
export function copiesPrefix(clusterId: string, topicId?: string, index?: number): string {
  return `${[clusterId, 'manifests', topicId, index].filter((part) => part !== undefined).join('/')}/`
}

export function copyKey(partition: PartitionName, version: CopyVersion, content: Buffer): string {
  const { epoch, revision, start, sequence } = version
  const numbers = [padded(epoch, 10), padded(revision, 16), padded(start, 20), padded(sequence, 10)]
  const crc = crc32c(content).toString(16).padStart(8, '0')
  return `${copiesPrefix(partition.clusterId, partition.topicId, partition.index)}${numbers.join('-')}-${crc}.json`
}

/** Returns null for an object that is not a copy. */
export function parseCopy({ key, size }: StoredObject): StoredCopy | null {
  const parts = /^([^/]+)\/manifests\/([^/]+)\/(\d+)\/(\d+)-(\d+)-(\d+)-(\d+)-([0-9a-f]{8})\.json$/.exec(key)
  if (parts === null) return null
  const [, clusterId = '', topicId = '', index, epoch, revision, start, sequence, crc = ''] = parts
  return {
    key,
    size,
    clusterId,
    topicId,
    index: Number(index),
    epoch: Number(epoch),
    revision: Number(revision),
    start: Number(start),
    sequence: Number(sequence),
    crc: Number.parseInt(crc, 16),
  }
}

/** Equal copies have equal bytes, on whichever broker they are encoded. */
export function encodeCopy(copy: ManifestCopy): Buffer {
  const { clusterId, topicId, index, topicName, partitions, writer } = copy
  const configs = Object.fromEntries(Object.entries(copy.configs).toSorted(([a], [b]) => (a < b ? -1 : 1)))
  const manifest = {
    start: copy.manifest.start,
    entries: copy.manifest.entries.map((range) => {
      const { kind, depth, key, baseOffset, endOffset, bytes, objectBytes, lastAppendMs, maxTimestamp } =
        range
      return { kind, depth, key, baseOffset, endOffset, bytes, objectBytes, lastAppendMs, maxTimestamp }
    }),
    epochs: copy.manifest.epochs.map(({ epoch, offset }) => ({ epoch, offset })),
    snapshots: copy.manifest.snapshots,
  }
  const written = manifest.snapshots?.some(({ series }) => series) ? seriesFormat : format
  const fields = {
    format: written,
    clusterId,
    topicId,
    index,
    topicName,
    partitions,
    configs,
    manifest,
    writer,
  }
  return Buffer.from(`${JSON.stringify(fields)}\n`)
}

/**
 * Downloads a copy. A running cluster removes it when it has written a newer one; the failure is then 'missing'.
 * @throws StoreFaulted, UpgradeRequired
 */
export async function readCopy(store: Pick<ObjectStore, 'get'>, stored: StoredCopy): Promise<ManifestCopy> {
  const content = Buffer.alloc(Math.min(stored.size, copyBytesMax))
  if (content.length > 0) await store.get(stored.key, content, 0)
  if (content.length === 0 || crc32c(content) !== stored.crc)
    throw new StoreFaulted('damaged', `the object ${stored.key} is damaged: it fails its checksum`)
  try {
    const { format: written, ...copy } = JSON.parse(content.toString()) as ManifestCopy & { format: number }
    if (written > seriesFormat) throw new UpgradeRequired(`the object ${stored.key}`)
    if (isWellFormed(copy)) return copy
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error
  }
  throw new StoreFaulted('damaged', `the object ${stored.key} is damaged: it is not a valid manifest`)
}

/** A copy may have been edited, and a restore replicates its manifest. @throws TypeError when a part is missing */
function isWellFormed({ topicName, partitions, configs, manifest, writer }: ManifestCopy): boolean {
  const { start, entries, epochs, snapshots = [] } = manifest
  const [first] = entries
  const continues = (range: RemoteRange, at: number): boolean =>
    at === 0 || range.baseOffset === entries[at - 1]?.endOffset
  return (
    [topicName, ...Object.values(configs)].every((text) => typeof text === 'string') &&
    isCount(partitions, partitionsMax) &&
    isCount(start) &&
    (first === undefined || (first.baseOffset <= start && start < first.endOffset)) &&
    entries.every((range, at) => isRange(range) && continues(range, at)) &&
    epochs.every(({ epoch, offset }) => isCount(epoch, epochMax) && isCount(offset)) &&
    snapshots.every(isSnapshot) &&
    (writer === undefined || isWriter(writer))
  )
}

function isWriter({ history, id, atMs, expiries, dropped }: CopyWriter): boolean {
  return (
    isCount(history, epochMax) &&
    typeof id === 'string' &&
    Number.isFinite(atMs) &&
    (dropped === undefined || (Number.isFinite(dropped.atMs) && isCount(dropped.waitedMs))) &&
    expiries.every((expiry) => isCount(expiry.offset) && Number.isFinite(expiry.atMs))
  )
}

function isSnapshot({ key, offset, sizeBytes, checksum, savedAtMs, series = '' }: RemoteSnapshot): boolean {
  return (
    typeof series === 'string' &&
    series.length < 128 &&
    isKey(key) &&
    [offset, sizeBytes, savedAtMs].every((value) => isCount(value)) &&
    isCount(checksum, 0xffffffff)
  )
}

function isRange(range: RemoteRange): boolean {
  const { kind, depth = 1, key, baseOffset, endOffset, bytes, objectBytes } = range
  return (
    (kind === 'records' || (kind === 'index' && depth > 0 && isCount(depth, 127))) &&
    isKey(key) &&
    [baseOffset, endOffset, bytes].every((value) => isCount(value)) &&
    baseOffset < endOffset &&
    isCount(objectBytes, footerBytesMax + (kind === 'records' ? bytes : 0)) &&
    [range.lastAppendMs, range.maxTimestamp].every(Number.isFinite)
  )
}

function isCount(value: number, max = Number.MAX_SAFE_INTEGER): boolean {
  return Number.isInteger(value) && value >= 0 && value <= max
}

/** The copies under a prefix from `copiesPrefix`. Those of one partition come together, oldest first. */
export async function* listCopies(
  store: Pick<ObjectStore, 'list'>,
  prefix: string,
  afterKey?: string,
): AsyncGenerator<StoredCopy> {
  for (let after = afterKey; ;) {
    const { objects, isTruncated } = await store.list(prefix, after)
    for (const object of objects) {
      const copy = parseCopy(object)
      if (copy !== null) yield copy
    }
    if (!isTruncated) return
    after = objects.at(-1)?.key
  }
}

/** The newest copy of each partition under a prefix from `copiesPrefix`. */
export async function newestCopies(store: Pick<ObjectStore, 'list'>, prefix: string): Promise<StoredCopy[]> {
  const newest = new Map<string, StoredCopy>()
  for await (const copy of listCopies(store, prefix)) newest.set(`${copy.topicId}/${copy.index}`, copy)
  return [...newest.values()]
}

/** The ids of the clusters that use a store. It takes one request for each, however many objects they have. */
export async function clusterIdsIn(store: Pick<ObjectStore, 'list'>): Promise<string[]> {
  const ids: string[] = []
  for (let after: string | undefined; ;) {
    const key = (await store.list('', after)).objects[0]?.key
    if (key === undefined) return ids
    const slash = key.indexOf('/')
    if (slash > 0) ids.push(key.slice(0, slash))
    // '~' sorts after every character of a key, so this skips the rest of the cluster's objects.
    after = slash > 0 && `${key.slice(0, slash)}/~` > key ? `${key.slice(0, slash)}/~` : key
  }
}

function padded(value: number, digits: number): string {
  return String(value).padStart(digits, '0')
}
