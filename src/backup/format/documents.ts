/** The JSON files of a backup directory. Each is `{ "version": 1, "sha256": CHECKSUM OF THE CONTENT, "content": ... }`. */
import { type Static, type TSchema, Type } from '@sinclair/typebox'
import { Value } from '@sinclair/typebox/value'
import { decodeText } from '../../io/text-encoding.ts'
import { BackupDamaged, BackupFailed } from '../errors.ts'
import { sha256Of } from './checksum.ts'

const formatVersion = 1

const count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
const objectFields = { sha256: Type.String({ pattern: '^[0-9a-f]{64}$' }), bytes: count }
const storedObject = Type.Object(objectFields)

/** Whole batches in the order of their offsets. Offsets without records are left out. */
const chunk = Type.Object({ ...objectFields, baseOffset: count, endOffset: count })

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
  compaction: Type.Object({ leaderEpoch: count, cleanOffset: count }),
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

export type StoredObject = Static<typeof storedObject>
export type PartitionCopy = Static<typeof partitionCopy>
export type Catalog = Static<typeof catalogSchema>
export type BackupCheckpoint = Static<typeof checkpointSchema>
export type Manifest = Static<typeof manifestSchema>

export function objectsOf({ cluster, groups, partitions }: Manifest): StoredObject[] {
  return [cluster, ...groups, ...partitions.flatMap(({ chunks }) => chunks)]
}

export function bytesOf(objects: readonly StoredObject[]): number {
  return objects.reduce((sum, { bytes }) => sum + bytes, 0)
}

const checksumOf = (content: unknown): string => sha256Of([Buffer.from(JSON.stringify(content))])

export function encodeDocument(content: object): Buffer {
  return Buffer.from(`${JSON.stringify({ version: formatVersion, sha256: checksumOf(content), content })}\n`)
}

const envelope = Type.Object({ version: Type.Integer(), sha256: Type.String(), content: Type.Object({}) })

/** @throws BackupDamaged; BackupFailed for a newer format */
export function decodeDocument<S extends TSchema>(schema: S, bytes: Buffer, path: string): Static<S> {
  let document: unknown
  try {
    document = JSON.parse(decodeText(bytes))
  } catch {
    throw new BackupDamaged(`${path} is damaged: it is not valid JSON`)
  }
  if (Value.Check(Type.Object({ version: Type.Integer({ minimum: formatVersion + 1 }) }), document)) {
    throw new BackupFailed(
      `${path} has format version ${document.version}, and this release reads version ${formatVersion}: upgrade lograft`,
    )
  }
  if (!Value.Check(envelope, document) || document.version !== formatVersion)
    throw new BackupDamaged(`${path} is damaged: it is not a file of a lograft backup`)
  const { sha256, content } = document
  if (checksumOf(content) !== sha256)
    throw new BackupDamaged(`${path} is damaged: its checksum does not match`)
  if (!Value.Check(schema, content)) throw new BackupDamaged(`${path} is damaged: it lacks required fields`)
  return content
}
