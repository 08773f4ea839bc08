/** Estimates from outside a broker how much a deletion has to free on its full disk, and which deletions can. */
import type { PartitionRetention, SegmentRetention } from '../../../../client/client.ts'
import { sumOf } from '../../../base/sum.ts'
import { keptShares, minimumOf, reserveFor, resumeBytes } from '../../../broker/storage/space-plan.ts'

export interface DiskContents {
  readonly totalBytes: number
  readonly freeBytes: number
  readonly logBytes: number
  readonly otherBytes: number
}

export interface SpaceNeeds {
  /** The broker accepts no records until at least this much is freed. */
  readonly missingBytes: number
  /** Freeing this much also refills the reserve, brings back the write-ahead log, and leaves space for new records. */
  readonly wantedBytes: number
  /** How much of a segment the broker can copy, in order to free the rest. */
  readonly copyBytesMax: number
}

/** Whether the cause of a full disk must be a quota or a lack of inodes. */
export function hasAmpleSpace({ totalBytes, freeBytes }: DiskContents): boolean {
  return freeBytes > totalBytes / 8
}

/** @param configuredMin the broker's `lograft.disk.free.bytes.min` */
export function spaceNeedsOf(disk: DiskContents, configuredMin: number): SpaceNeeds {
  const { totalBytes, freeBytes, logBytes } = disk
  const minimum = minimumOf(configuredMin, totalBytes)
  const reserveBytes = Math.min(minimum, reserveFor({ count: 0, bytes: logBytes }))
  const rewriteBytes = reserveBytes * (keptShares.progress - keptShares.rewrite)
  // The limit is then unknown, so the size of the logs is the only measure.
  if (hasAmpleSpace(disk) || freeBytes >= resumeBytes(minimum))
    return { missingBytes: reserveBytes / 8, wantedBytes: logBytes / 4, copyBytesMax: rewriteBytes }
  return {
    missingBytes: resumeBytes(minimum) - freeBytes,
    wantedBytes: 4 * minimum - freeBytes,
    copyBytesMax: freeBytes + rewriteBytes,
  }
}

/** How much a topic of this size should give up: at most half, unless the broker needs more. */
export function bytesToFree({ missingBytes, wantedBytes }: SpaceNeeds, topicBytes: number): number {
  return Math.min(topicBytes, Math.max(1.25 * missingBytes, Math.min(wantedBytes, topicBytes / 2)))
}

/** The largest size to which the partitions can be limited so that they lose `bytes` together. */
export function sizeLimitFor(partitionBytes: readonly number[], bytes: number): number {
  let [sum, limit] = [0, 0]
  for (const [at, size] of partitionBytes.toSorted((a, b) => b - a).entries()) {
    sum += size
    limit = Math.max(limit, (sum - bytes) / (at + 1))
  }
  return Math.floor(limit)
}

/**
 * A broker copies a segment only for a gain (log/compaction/deleted-records.ts). These bounds are twice its own, because
 * the sizes of the records are not known here.
 */
const gainShareMin = 2 / 9
const gainBytesMin = 32_768

/** The lowest offset to which the partition can be trimmed so that about `share` of its bytes leave the disk. */
export function trimOffsetFor(partition: PartitionRetention, share: number, copyBytesMax: number): number {
  const segments = localSegments(partition)
  let leftBytes = share * sizeOfSegments(segments)
  for (const segment of segments) {
    if (leftBytes <= segment.bytes) {
      const gainBytes = Math.max(leftBytes, gainBytesMin, gainShareMin * segment.bytes)
      return copyableOffset(partition, offsetAt(partition, segment, gainBytes), copyBytesMax)
    }
    leftBytes -= segment.bytes
  }
  return partition.highWatermark
}

/** Returns `offset`, or the lowest higher one if the rest of its segment is too large to be copied after a trim. */
export function copyableOffset(partition: PartitionRetention, offset: number, copyBytesMax: number): number {
  const segments = localSegments(partition)
  const at = segments.findIndex(({ baseOffset, endOffset }) => baseOffset < offset && offset < endOffset)
  const segment = segments[at]
  if (segment === undefined) return offset
  const excessBytes = segment.bytes - copyBytesMax - sizeOfSegments(segments.slice(0, at))
  return Math.max(offset, offsetAt(partition, segment, excessBytes))
}

/**
 * The offset below which a segment has at least `bytes`, if its records are of equal size. Those below the log start do
 * not count, because an earlier copy may have dropped them.
 */
function offsetAt({ logStart }: PartitionRetention, segment: SegmentRetention, bytes: number): number {
  const from = Math.max(logStart, segment.baseOffset)
  return from + Math.ceil((segment.endOffset - from) * Math.min(1, bytes / segment.bytes))
}

export function localSegments({ segments }: PartitionRetention): SegmentRetention[] {
  return segments.filter(({ tier, bytes }) => tier !== 'remote' && bytes > 0)
}

export function sizeOfSegments(segments: readonly SegmentRetention[]): number {
  return sumOf(segments, ({ bytes }) => bytes)
}
