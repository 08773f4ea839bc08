/**
 * Records when a partition's objects have expired, for `lograft.remote.delete.delay.ms`. The record travels from leader
 * to leader in the copy of the manifest. Losing any part of it only keeps objects for longer.
 */
import type { Expiry } from '../manifest-copy.ts'

/** The delay is divided into this many steps, so an object stays up to one step longer than it has to. */
const steps = 32

/** Adds that the manifest names no object that begins below `offset`, and drops what the delay does not need. */
export function withExpiry(
  expiries: readonly Expiry[],
  offset: number,
  nowMs: number,
  delayMs: number,
): readonly Expiry[] {
  const earlier = expiries.filter((one) => one.offset < offset)
  // The offset goes back when the first object of an empty manifest begins below the log start.
  const reached = expiries[earlier.length]
  if (reached !== undefined) return [...earlier, { offset, atMs: reached.atMs }]
  const stepOf = (ms: number): number => Math.floor(ms / Math.max(1, delayMs / steps))
  const all = [...earlier.filter(({ atMs }) => stepOf(atMs) !== stepOf(nowMs)), { offset, atMs: nowMs }]
  const due = keptFrom(all, nowMs, delayMs)
  return all.filter((one) => one.offset >= due).slice(-2 * steps)
}

/** The offset below which objects have been expired for `delayMs`. */
export function keptFrom(expiries: readonly Expiry[], nowMs: number, delayMs: number): number {
  return expiries.findLast(({ atMs }) => Math.max(0, nowMs - atMs) >= delayMs)?.offset ?? 0
}
