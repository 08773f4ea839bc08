/**
 * Decides which snapshots and records a partition with cleanup.policy=snapshot keeps. The broker acts on this, and the
 * HTTP API previews it. Every list of snapshots has the oldest first.
 */
import type { TopicSettings } from '../../config/topic-settings.ts'

export type SnapshotPolicy = Pick<TopicSettings, 'snapshotsKept' | 'snapshotUndoMs'>

export interface AgedSnapshot {
  readonly offset: number
  /** For how long the snapshot has existed at least; never negative. */
  readonly ageMs: number
}

/** A partition is thinned out when it has this many snapshots. They then still fit into the manifest of a tiered topic. */
const thinnedAt = 16

/**
 * The index of the base: the snapshot at which the log may start. It is the oldest of `snapshotsKept`, or the newest one
 * whose undo period is over if that is older. -1 if no undo period is over.
 */
function baseIndex(snapshots: readonly AgedSnapshot[], policy: SnapshotPolicy): number {
  const byCount = Math.max(0, snapshots.length - policy.snapshotsKept)
  const firstUndoable = snapshots.findIndex(({ ageMs }) => ageMs < policy.snapshotUndoMs)
  return firstUndoable < 0 ? byCount : Math.min(byCount, firstUndoable - 1)
}

export function keptSnapshots<S extends AgedSnapshot>(snapshots: readonly S[], policy: SnapshotPolicy): S[] {
  return snapshots.slice(Math.max(0, baseIndex(snapshots, policy)))
}

/**
 * The offset of the base, unless a pinned group has not got that far.
 * @param pins the committed offsets of the groups in lograft.snapshot.pin.groups; -1 for none
 */
export function snapshotLogStart(
  snapshots: readonly AgedSnapshot[],
  policy: SnapshotPolicy,
  pins: readonly number[],
): number {
  const oldest = snapshots[baseIndex(snapshots, policy)]
  return Math.max(0, Math.min(oldest?.offset ?? 0, ...pins))
}

/**
 * The snapshots that remain when the undo period has kept too many; null while it has not. The oldest remains, from which
 * every later state can be rebuilt, and so do the newest. A snapshot goes only if one remains that is less than half a
 * period newer, so no record outlasts the first snapshot that covers it by more than one and a half periods.
 */
export function thinnedSnapshots<S extends AgedSnapshot>(
  kept: readonly S[],
  policy: SnapshotPolicy,
): S[] | null {
  if (kept.length < thinnedAt) return null
  const newestFrom = kept.length - Math.max(2, policy.snapshotsKept)
  const remaining: S[] = []
  for (const [index, snapshot] of kept.entries()) {
    // This gap would remain without the snapshot.
    const gapMs = (remaining.at(-1)?.ageMs ?? Infinity) - (kept[index + 1]?.ageMs ?? 0)
    if (index >= newestFrom || gapMs >= policy.snapshotUndoMs / 2) remaining.push(snapshot)
  }
  // The remaining ones have to be copied, so this rule keeps the copies fewer than the saves.
  return 2 * remaining.length <= kept.length ? remaining : null
}

/** What retention needs to know of a series (protocol/snapshot-series.ts). */
export interface RetainedSeries<S extends AgedSnapshot = AgedSnapshot> {
  readonly keepsHistory: boolean
  readonly disputedFrom: number
  readonly snapshots: readonly S[]
}

function undisputed<S extends AgedSnapshot>({ snapshots, disputedFrom }: RetainedSeries<S>): S[] {
  return snapshots.filter(({ offset }) => disputedFrom < 0 || offset < disputedFrom)
}

/**
 * Applies `keptSnapshots` to the agreed and the disputed snapshots separately. A disputed one may be wrong, so it must
 * not replace the last one on which the instances agreed.
 */
export function keptOfSeries<S extends AgedSnapshot>(series: RetainedSeries<S>, policy: SnapshotPolicy): S[] {
  const agreed = undisputed(series)
  return [...keptSnapshots(agreed, policy), ...keptSnapshots(series.snapshots.slice(agreed.length), policy)]
}

/** The log starts where the slowest series needs it. @param pins as for `snapshotLogStart` */
export function logStartOfSeries(
  all: readonly RetainedSeries[],
  policy: SnapshotPolicy,
  pins: readonly number[],
): number {
  const needs = all.map((series) =>
    series.keepsHistory ? 0 : snapshotLogStart(undisputed(series), policy, pins),
  )
  return needs.length === 0 ? 0 : Math.min(...needs)
}
