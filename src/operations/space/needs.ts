/** Says how much a deletion has to free on a broker's full disk, and which deletions can. */
import type { BrokerStorage, DiskPlan, PartitionRetention, SegmentRetention } from '../../../client/client.ts'
import { sumOf } from '../../base/sum.ts'
import { keptShares, minimumOf, reserveFor, resumeBytes } from '../../broker/storage/space-plan.ts'

export interface DiskContents {
  readonly totalBytes: number
  readonly freeBytes: number
  readonly logBytes: number
  readonly otherBytes: number
  /** Absent if the broker has not reported. */
  readonly report?: Pick<BrokerStorage, 'plan' | 'keptBytes' | 'keptCopies'> | undefined
}

export interface ReplicaSize {
  readonly partition: number
  readonly bytes: number
}

export interface SpaceNeeds {
  /** The broker accepts no records until at least this much is freed. */
  readonly missingBytes: number
  /** Freeing this much also refills the reserve, brings back the write-ahead log, and leaves space for new records. */
  readonly wantedBytes: number
  /** How much of a segment the broker can copy, in order to free the rest. */
  readonly copyBytesMax: number
  /** Whether no byte is free. The file system may then withhold the space for a copy. */
  readonly isExhausted?: boolean
}

/** Whether the cause of a full disk must be a quota or a lack of inodes. */
export function hasAmpleSpace({ totalBytes, freeBytes, report }: DiskContents): boolean {
  if (report === undefined) return freeBytes > totalBytes / 8
  const { state, freeBytesMin } = report.plan
  return state !== 'available' && state !== 'low' && freeBytes > resumeBytes(freeBytesMin)
}

export function reportedNeedsOf(disk: DiskContents, plan: DiskPlan): SpaceNeeds {
  const { state, freeBytesMin, missingBytes } = plan
  const isLimited = hasAmpleSpace(disk) || freeBytesMin === 0
  return {
    missingBytes,
    wantedBytes: isLimited ? wantedUnderLimit(disk, freeBytesMin) : 4 * freeBytesMin - disk.freeBytes,
    copyBytesMax: plan.copyBytesMax,
    isExhausted: state === 'withheld' || disk.freeBytes === 0,
  }
}

/** The bytes to free if the broker has reached an unknown limit, which may be far smaller than the disk. */
function wantedUnderLimit({ logBytes }: DiskContents, minimum: number): number {
  return Math.min(logBytes / 4, 4 * minimum || Infinity)
}

/**
 * Estimates the needs of a broker that does not report its plan.
 * @param configuredMin the broker's `lograft.disk.free.bytes.min`
 */
export function spaceNeedsOf(disk: DiskContents, configuredMin: number): SpaceNeeds {
  const { totalBytes, freeBytes, logBytes } = disk
  const minimum = minimumOf(configuredMin, totalBytes)
  const reserveBytes = Math.min(minimum, reserveFor({ count: 0, bytes: logBytes }))
  const rewriteBytes = reserveBytes * (keptShares.progress - keptShares.rewrite)
  if (hasAmpleSpace(disk) || freeBytes >= resumeBytes(minimum)) {
    const wantedBytes = wantedUnderLimit(disk, minimum)
    return { missingBytes: reserveBytes / 8, wantedBytes, copyBytesMax: rewriteBytes }
  }
  return {
    missingBytes: resumeBytes(minimum) - freeBytes,
    wantedBytes: 4 * minimum - freeBytes,
    copyBytesMax: freeBytes + rewriteBytes,
    isExhausted: freeBytes === 0,
  }
}

/** How much a topic of this size should give up: at most half, unless the broker needs more. */
export function bytesToFree({ missingBytes, wantedBytes }: SpaceNeeds, topicBytes: number): number {
  return Math.min(topicBytes, Math.max(1.25 * missingBytes, Math.min(wantedBytes, topicBytes / 2)))
}

/** The largest size to which the replicas, largest first, can be limited so that they lose `bytes` together. */
export function sizeLimitFor(replicas: readonly ReplicaSize[], bytes: number): number {
  let [sum, limit] = [0, 0]
  for (const [at, replica] of replicas.entries()) {
    sum += replica.bytes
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

export interface TrimAdvice {
  /** The share of each partition's records to delete, from 1 to 100. */
  readonly percent: number
  /** Empty for all partitions. */
  readonly partitions: readonly number[]
}

/** A command names at most this many partitions, so that it stays readable. */
const namedPartitionsMax = 32

/**
 * Chooses a trim that frees enough. It covers all partitions, unless that would delete more than twice what is needed
 * and a few of them can free as much.
 * @param replicas largest first
 * @param largest must have records. The other partitions are assumed to have segments like its first.
 */
export function trimFor(
  replicas: readonly ReplicaSize[],
  largest: PartitionRetention,
  needs: SpaceNeeds,
): TrimAdvice {
  const { logStart, highWatermark } = largest
  const segments = localSegments(largest)
  const recordsFor = (share: number) => trimOffsetFor(largest, share, needs.copyBytesMax) - logStart
  const topicBytes = sumOf(replicas, ({ bytes }) => bytes)
  const neededBytes = bytesToFree(needs, topicBytes)
  const trimBytesMin = Math.floor((sizeOfSegments(segments) * recordsFor(0)) / (highWatermark - logStart))
  let sumBytes = 0
  // Each choice relies on the `count` largest replicas, so its share has to free space even in the last of them.
  const choices = replicas.map(({ bytes }, at) => {
    sumBytes += bytes
    const share = Math.max(neededBytes / sumBytes, trimBytesMin / Math.max(bytes, segments[0]?.bytes ?? 0))
    return { count: at + 1, share, lostBytes: share * sumBytes }
  })
  const evenShare = choices.reduce((least, { share }) => Math.min(least, share), 1)
  const lostBytesMax = 2 * Math.max(neededBytes, trimBytesMin)
  const few = choices
    .slice(0, namedPartitionsMax)
    .findLast(({ share, lostBytes }) => share < 1 && lostBytes <= lostBytesMax)
  const { count, share } =
    few !== undefined && evenShare * topicBytes > lostBytesMax ? few : { count: 0, share: evenShare }
  return {
    percent: Math.min(100, Math.ceil((100 * recordsFor(share)) / (highWatermark - logStart))),
    partitions: replicas
      .slice(0, count)
      .map(({ partition }) => partition)
      .sort((a, b) => a - b),
  }
}

/**
 * Whether an earlier trim ends so far inside the first segment that a full broker copies the rest. No response says
 * whether it has done so yet.
 */
export function hasCopyableTrim(partition: PartitionRetention, copyBytesMax: number): boolean {
  const { logStart } = partition
  const [first] = localSegments(partition)
  if (first === undefined || copyableOffset(partition, logStart, copyBytesMax) > logStart) return false
  return logStart >= offsetAt(first, first.baseOffset, (gainShareMin / 2) * first.bytes)
}

/** The lowest offset to which the partition can be trimmed so that about `share` of its bytes leave the disk. */
function trimOffsetFor(partition: PartitionRetention, share: number, copyBytesMax: number): number {
  const segments = localSegments(partition)
  let leftBytes = share * sizeOfSegments(segments)
  for (const segment of segments) {
    if (leftBytes <= segment.bytes) {
      const gainBytes = Math.max(leftBytes, gainBytesMin, gainShareMin * segment.bytes)
      // The records below the log start are no gain, because an earlier copy may have dropped them.
      const from = Math.max(partition.logStart, segment.baseOffset)
      return copyableOffset(partition, offsetAt(segment, from, gainBytes), copyBytesMax)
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
  // A segment that is too large to copy still has the records that earlier trims have deleted.
  return Math.max(offset, offsetAt(segment, segment.baseOffset, excessBytes))
}

/** The offset below which a segment has at least `bytes`, if its records begin at `from` and are of equal size. */
function offsetAt(segment: SegmentRetention, from: number, bytes: number): number {
  return from + Math.ceil((segment.endOffset - from) * Math.min(1, bytes / segment.bytes))
}

export function localSegments({ segments }: PartitionRetention): SegmentRetention[] {
  return segments.filter(({ tier, bytes }) => tier !== 'remote' && bytes > 0)
}

export function sizeOfSegments(segments: readonly SegmentRetention[]): number {
  return sumOf(segments, ({ bytes }) => bytes)
}
