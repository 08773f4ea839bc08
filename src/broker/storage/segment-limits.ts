/**
 * Limits segments by the disk that holds them. Space is freed by deleting or rewriting a whole segment, so a segment
 * that is too large for its disk would keep a full disk full.
 */
import { keptShares } from './write-purposes.ts'

/** The sizes in bytes at which a new segment begins, unless `segment.bytes` is set explicitly. */
export interface SegmentLimits {
  readonly compacted: number
  readonly uncompacted: number
}

export const noSegmentLimits: SegmentLimits = { compacted: Infinity, uncompacted: Infinity }

/** A smaller disk is divided into at least this many segments. A larger disk holds that many of the default size. */
const segmentsMin = 32
const largeDiskBytes = segmentsMin * 1_073_741_824
/** The share of the reserve that is left for a rewrite after the accepted records have been written. */
const rewriteShare = keptShares.accepted - keptShares.rewrite
/** A small reserve does not reduce segments below this size or this share of the disk, which bounds the number of files. */
const floorBytes = 16_777_216
const floorShare = 1 / 64

/** @param reserveBytesMax the size to which this broker's reserve may grow */
export function segmentLimitsOf(diskBytes: number, reserveBytesMax: number): SegmentLimits {
  const uncompacted = diskBytes < largeDiskBytes ? Math.ceil(diskBytes / segmentsMin) : Infinity
  const compacted = Math.max(reserveBytesMax * rewriteShare, Math.min(floorBytes, diskBytes * floorShare))
  return { compacted: Math.ceil(compacted), uncompacted }
}
