/** What prompt retention derives from a topic's limits (docs/internals/storage.md#retention). */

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
 * The most time that a segment may span. It leaves a part of the grace for the notice period, unless that would take
 * more than about fourteen segments for each `retention.ms`.
 */
export function rollWindowMsOf(retentionMs: number): number {
  if (retentionMs === Infinity) return Infinity
  const graceMs = graceMsOf(retentionMs)
  const longestMs = graceMs - Math.max(deletionMsMin, graceMs / 10)
  const withNoticeMs = graceMs - deletionMsMin - noticeMsOf(retentionMs)
  return Math.floor(Math.min(longestMs, Math.max(withNoticeMs, 0.075 * retentionMs)))
}

/** How long a record may outlive `retention.ms` if its offset was listed. */
export function listedGraceMsOf(retentionMs: number): number {
  return Math.max(
    graceMsOf(retentionMs),
    rollWindowMsOf(retentionMs) + noticeMsOf(retentionMs) + deletionMsMin,
  )
}

/** The segment size with which a partition exceeds `retention.bytes` by at most a tenth. */
export function segmentBytesOf(retentionBytes: number): number {
  return Math.max(segmentBytesMin, Math.floor(retentionBytes / 10))
}
