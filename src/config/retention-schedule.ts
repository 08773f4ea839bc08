/** What prompt retention derives from a topic's limits (docs/internals/retention.md). */

const graceMsMin = 5000
/** The least part of the grace that is left for deciding, committing and carrying out a deletion. */
const deletionMsMin = 2000
/** Smaller segments would cost more in files and syncs than they save in space. */
const segmentBytesMin = 16_384

/** How long a record may outlive `retention.ms`. */
export function graceMsOf(retentionMs: number): number {
  return Math.max(graceMsMin, retentionMs / 10)
}

/** The most time that a segment may span. */
export function rollWindowMsOf(retentionMs: number): number {
  if (retentionMs === Infinity) return Infinity
  const graceMs = graceMsOf(retentionMs)
  return Math.floor(graceMs - Math.max(deletionMsMin, graceMs / 10))
}

/** The segment size with which a partition exceeds `retention.bytes` by at most a tenth. */
export function segmentBytesOf(retentionBytes: number): number {
  return Math.max(segmentBytesMin, Math.floor(retentionBytes / 10))
}
