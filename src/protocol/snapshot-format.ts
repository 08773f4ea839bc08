/**
 * How snapshots of applications are stored: as records of a topic that accompanies the application's topic
 * and has the same partitions (docs/internals/storage.md#snapshots).
 *
 *     key        value          timestamp
 *     upload id  chunk          -1
 *     upload id  chunk          -1
 *     upload id  description    the offset that the snapshot covers
 *
 * The offsets of descriptions only grow. So ListOffsets finds the newest snapshot by the largest timestamp,
 * and the first one that covers offset N by timestamp N.
 */

const prefix = '__snapshots.'

/** The topic that holds the snapshots of `topic`. */
export function snapshotsTopicOf(topic: string): string {
  return prefix + topic
}

export function isSnapshotsTopic(name: string): boolean {
  return name.startsWith(prefix)
}

/** The topic whose snapshots the topic `name` holds. */
export function topicOfSnapshots(name: string): string {
  return name.slice(prefix.length)
}

/**
 * The offsets that the recovery of a cluster skips in a topic with snapshots. A snapshot may lie above the surviving
 * end of its partition, and new records below it would be deleted.
 */
export const recoveryGapOffsets = 1_000_000_000

/** The limit for a chunk: with its batch it fits into every default limit for requests and messages. */
export const chunkBytesMax = 512 * 1024

export interface SnapshotDescription {
  /** The state contains the effect of all records below this offset. */
  readonly offset: number
  /** Of all chunks together. */
  readonly sizeBytes: number
  /** CRC-32C of all chunks together. */
  readonly checksum: number
  /** An offset in the partition of the snapshots topic: no chunk of this snapshot lies below. */
  readonly firstChunk: number
  /** In ms since 1970, by the clock of the application. With an undo period, the broker corrects a time in the past. */
  readonly savedAtMs: number
  /** The id of the topic from whose records the state was built. Absent: whichever topic has the name. */
  readonly topicId?: string
}

export function encodeDescription(description: SnapshotDescription): Buffer {
  const { offset, sizeBytes, checksum, firstChunk, savedAtMs, topicId } = description
  return Buffer.from(JSON.stringify({ offset, sizeBytes, checksum, firstChunk, savedAtMs, topicId }))
}

/** Returns null when `value` is not a description. */
export function decodeDescription(value: Buffer | null): SnapshotDescription | null {
  try {
    const given = JSON.parse(String(value)) as Partial<SnapshotDescription> | null
    const { offset = -1, sizeBytes = -1, checksum = -1, firstChunk = -1, savedAtMs = -1 } = given ?? {}
    const description = { offset, sizeBytes, checksum, firstChunk, savedAtMs }
    if (!Object.values(description).every((n) => Number.isSafeInteger(n) && n >= 0)) return null
    const topicId: unknown = given?.topicId
    if (topicId === undefined) return description
    return typeof topicId === 'string' ? { ...description, topicId } : null
  } catch {
    return null
  }
}
