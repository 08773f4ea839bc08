/**
 * Limits the size of segments according to the size of the disk. Space is freed by deleting or rewriting a whole
 * segment, so a segment that is too large for its disk would keep a full disk full.
 */
import { keptShares } from './write-purposes.ts'

/** The sizes in bytes at which a new segment begins, unless `segment.bytes` is set explicitly. */
export interface SegmentLimits {
  readonly compacted: number
  readonly uncompacted: number
}

export const noSegmentLimits: SegmentLimits = { compacted: Infinity, uncompacted: Infinity }

/** On a small disk, the segment size is lowered so that the disk holds this many segments. */
const segmentsMin = 32
const largeDiskBytes = segmentsMin * 1_073_741_824
/** The fraction of the reserved disk space that compaction can count on for rewriting a segment on a full disk. */
const rewriteShare = keptShares.accepted - keptShares.rewrite
/**
 * A lower bound for the size limit of compacted segments: `floorBytes`, or `floorShare` of the disk if that is less.
 * Small segments are easier to rewrite on a full disk, but without this bound there could be too many files.
 */
const floorBytes = 16_777_216
const floorShare = 1 / 64

/** @param reserveBytesMax the most disk space that this broker may reserve for getting out of a full disk */
export function segmentLimitsOf(diskBytes: number, reserveBytesMax: number): SegmentLimits {
  const uncompacted = diskBytes < largeDiskBytes ? Math.ceil(diskBytes / segmentsMin) : Infinity
  const compacted = Math.max(reserveBytesMax * rewriteShare, Math.min(floorBytes, diskBytes * floorShare))
  return { compacted: Math.ceil(compacted), uncompacted }
}
