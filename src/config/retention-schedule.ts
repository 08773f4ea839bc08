/** What prompt retention derives from a topic's limits (docs/internals/retention.md). */

const graceMsMin = 5000
/** The least part of the grace that is left for deciding, committing and carrying out a deletion. */
const deletionMsMin = 2000
const noticeMsMax = 60_000
/** Smaller segments would cost more in files and syncs than they save in space. */
const segmentBytesMin = 16_384

/** How long a record may outlive `retention.ms`. */
export function graceMsOf(retentionMs: number): number {
  return Math.max(graceMsMin, retentionMs / 10)
}

/** How long an offset that ListOffsets has given out is spared, although its records have expired since. */
export function noticeMsOf(retentionMs: number): number {
  return Math.min(noticeMsMax, Math.floor(0.75 * (graceMsOf(retentionMs) - deletionMsMin)))
}

/**
 * How long an expired segment that spans `spanMs` may wait for a notice period to end. One that spans more than the
 * grace is late in any case, because of `segment.ms` or an earlier retention, so it may wait for the whole period.
 */
export function graceLeftMsOf(retentionMs: number, spanMs: number): number {
  const graceMs = graceMsOf(retentionMs)
  const leftMs = spanMs > graceMs ? Infinity : Math.max(0, graceMs - deletionMsMin - spanMs)
  return Math.min(noticeMsOf(retentionMs), leftMs)
}

/** The most time that a segment may span. */
export function rollWindowMsOf(retentionMs: number): number {
  if (retentionMs === Infinity) return Infinity
  const graceMs = graceMsOf(retentionMs)
  return Math.floor(graceMs - Math.max(deletionMsMin + noticeMsOf(retentionMs), graceMs / 10))
}

/** The segment size with which a partition exceeds `retention.bytes` by at most a tenth. */
export function segmentBytesOf(retentionBytes: number): number {
  return Math.max(segmentBytesMin, Math.floor(retentionBytes / 10))
}
