/**
 * The JSON files of a backup directory. Each is `{ "version": N, "sha256": CHECKSUM OF THE CONTENT, "content": ... }`.
 */
import { createHash } from 'node:crypto'
import { type Static, type TSchema, Type } from 'typebox'
import { Value } from 'typebox/value'
import { decodeText } from '../../../io/text-encoding.ts'
import type { RemoteRange } from '../../../log/state/manifest.ts'
import { BackupDamaged, BackupFailed } from './errors.ts'

/**
 * Version 2 adds `remote` to a manifest, and version 3 `unmarked` transactions. A file has the lowest version that it
 * needs, so that earlier releases read as many as they can.
 */
const newestVersion = 3

const count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
const objectFields = { sha256: Type.String({ pattern: '^[0-9a-f]{64}$' }), bytes: count }
const storedObject = Type.Object(objectFields)

/** Whole batches in the order of their offsets. Offsets without records are left out. */
const chunk = Type.Object({ ...objectFields, baseOffset: count, endOffset: count })

/** What the object store held of a partition. The chunks continue where the last entry ends. */
const remoteReference = Type.Object({
  /** The `lograft.remote.url` to which the keys are relative. */
  url: Type.String(),
  /** The broker's S3 server, or '' for Amazon's; absent if the broker has not reported it. */
  endpoint: Type.Optional(Type.String()),
  /** How long the broker keeps an object that has expired. */
  deleteDelayMs: Type.Optional(count),
  start: count,
  entries: Type.Array(
    Type.Object({
      /** 0 for an object of records, else the depth of the index object. */
      depth: count,
      key: Type.String(),
      baseOffset: count,
      endOffset: count,
      bytes: count,
      objectBytes: count,
      lastAppendMs: Type.Number(),
      maxTimestamp: Type.Number(),
    }),
    { minItems: 1 },
  ),
  epochs: Type.Array(Type.Object({ epoch: count, offset: count })),
})

/** The transactional batches of a producer in [baseOffset, endOffset), whose outcome no marker in the copy gives. */
const unmarkedTransaction = Type.Object({
  producerId: Type.Number(),
  baseOffset: count,
  endOffset: count,
  isCommit: Type.Boolean(),
  /** Whether no marker with this producer id has followed yet. */
  isOpen: Type.Boolean(),
})

const partitionCopy = Type.Object({
  topicId: Type.String(),
  index: count,
  /** The chunks hold the records of [startOffset, endOffset). The first one may begin earlier. */
  startOffset: count,
  endOffset: count,
  chunks: Type.Array(chunk),
  /** Identifies the last batch, by which the next backup recognizes the log. */
  lastBatch: Type.Union([Type.Null(), Type.Object({ baseOffset: count, leaderEpoch: count, crc: count })]),
  /** The leader's epoch at the cut. Groups may have stored it although no record of the copy has it. */
  leaderEpoch: Type.Optional(count),
  /** The leader's state of compaction when the copy began. */
  compaction: Type.Object({
    leaderEpoch: count,
    cleanOffset: count,
    isTiered: Type.Optional(Type.Boolean()),
  }),
  /** The records below `startOffset`, which are not copied. */
  remote: Type.Optional(remoteReference),
  /** Absent in the copies of releases that did not look for them. */
  unmarked: Type.Optional(Type.Array(unmarkedTransaction)),
})

export const catalogSchema = Type.Object({
  clusterId: Type.String(),
  keep: Type.Integer({ minimum: 1 }),
  /** The numbers of the complete backups, ascending. */
  backups: Type.Array(count),
})

export const manifestSchema = Type.Object({
  number: count,
  clusterId: Type.String(),
  /** The time of the cut, by the clock of the machine that ran the command. */
  createdMs: count,
  omittedCredentials: count,
  cluster: storedObject,
  /** By partition of `__consumer_offsets`. */
  groups: Type.Array(storedObject),
  partitions: Type.Array(partitionCopy),
})

export const checkpointSchema = Type.Object({ isFull: Type.Boolean(), partitions: Type.Array(partitionCopy) })

export type BackupObject = Static<typeof storedObject>
export type RemoteReference = Static<typeof remoteReference>
export type PartitionCopy = Static<typeof partitionCopy>
export type UnmarkedTransaction = Static<typeof unmarkedTransaction>
export type Catalog = Static<typeof catalogSchema>
export type BackupCheckpoint = Static<typeof checkpointSchema>
export type BackupManifest = Static<typeof manifestSchema>

export function objectsOf({ cluster, groups, partitions }: BackupManifest): BackupObject[] {
  return [cluster, ...groups, ...partitions.flatMap(({ chunks }) => chunks)]
}

export function rangesOf({ entries }: RemoteReference): RemoteRange[] {
  return entries.map(({ depth, ...range }) =>
    depth === 0 ? { kind: 'records', ...range } : { kind: 'index', depth, ...range },
  )
}

export function bytesOf(objects: readonly { readonly bytes: number }[]): number {
  return objects.reduce((sum, { bytes }) => sum + bytes, 0)
}

const checksumOf = (content: unknown): string => sha256Of([Buffer.from(JSON.stringify(content))])

export function encodeDocument(content: object, version = 1): Buffer {
  return Buffer.from(`${JSON.stringify({ version, sha256: checksumOf(content), content })}\n`)
}

export function encodeManifest(manifest: BackupManifest): Buffer {
  const { partitions } = manifest
  if (partitions.some(({ unmarked = [] }) => unmarked.length > 0)) return encodeDocument(manifest, 3)
  return encodeDocument(manifest, partitions.some(({ remote }) => remote !== undefined) ? 2 : 1)
}

const envelope = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  sha256: Type.String(),
  content: Type.Object({}),
})

/** @throws BackupDamaged; BackupFailed for a newer format */
export function decodeDocument<S extends TSchema>(schema: S, bytes: Buffer, path: string): Static<S> {
  let document: unknown
  try {
    document = JSON.parse(decodeText(bytes))
  } catch {
    throw new BackupDamaged(`${path} is damaged: it is not valid JSON`)
  }
  if (Value.Check(Type.Object({ version: Type.Integer({ minimum: newestVersion + 1 }) }), document)) {
    throw new BackupFailed(
      `${path} has format version ${document.version}, and this release reads up to version ${newestVersion}: upgrade lograft`,
    )
  }
  if (!Value.Check(envelope, document))
    throw new BackupDamaged(`${path} is damaged: it is not a file of a lograft backup`)
  const { sha256, content } = document
  if (checksumOf(content) !== sha256)
    throw new BackupDamaged(`${path} is damaged: its checksum does not match`)
  if (!Value.Check(schema, content)) throw new BackupDamaged(`${path} is damaged: it lacks required fields`)
  return content
}

export interface BackupSummary {
  readonly backup: number
  readonly clusterId: string
  readonly createdMs: number
  /** The number of partitions, without those of the group and transaction coordinators. */
  readonly partitions: number
  /** The size of the backup, including the objects that it shares with other backups. */
  readonly sizeBytes: number
  readonly omittedCredentials: number
  /** The records that the backup refers to instead of holding them; absent if there are none. */
  readonly remote?: {
    readonly urls: readonly string[]
    readonly partitions: number
    readonly bytes: number
    /** How long after `createdMs` retention leaves them there, at least. */
    readonly validForMs: number
  }
}

export function summaryOf(manifest: BackupManifest): BackupSummary {
  const { number: backup, clusterId, createdMs, partitions, omittedCredentials } = manifest
  const sizeBytes = bytesOf(objectsOf(manifest))
  const summary = {
    backup,
    clusterId,
    createdMs,
    partitions: partitions.length,
    sizeBytes,
    omittedCredentials,
  }
  const references = partitions.flatMap(({ remote }) => remote ?? [])
  if (references.length === 0) return summary
  const urls = [...new Set(references.map(({ url }) => url))]
  const bytes = bytesOf(references.flatMap(({ entries }) => entries))
  const validForMs = references.reduce(
    (least, { deleteDelayMs = 0 }) => Math.min(least, deleteDelayMs),
    Infinity,
  )
  return { ...summary, remote: { urls, partitions: references.length, bytes, validForMs } }
}

/**
 * Returns the SHA-256 in hex, as `sha256sum` prints it. A CRC would not detect that batches with valid CRCs were
 * exchanged.
 */
export function sha256Of(parts: readonly Buffer[]): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest('hex')
}
