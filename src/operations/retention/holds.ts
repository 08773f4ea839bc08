/** Why records stay beyond their limit, as the command line and the console explain it. */

const explanations: Readonly<Record<string, string>> = {
  'high watermark': 'their segment has records that are not committed yet',
  'open transaction': 'a transaction is open in their segment or before it',
  'unfinished jobs': 'the topic is a queue, and their segment has a job that is not finished',
  'pending dead letters': 'their segment has a dead letter that is neither replayed nor dismissed',
  clocks:
    "a clock has jumped, or the replicas' clocks disagree; see clock.jumped and clock.skew in the brokers' logs",
  'newer records': 'they share a segment with newer records, because of segment.ms or an earlier retention',
  'check interval': 'they wait for log.retention.check.interval.ms',
  'listed offset': 'a client has just looked up their offset, and has up to a minute to fetch them',
  'no snapshot': 'no snapshot covers them',
  'snapshot name': 'a name or version of snapshots still needs them',
  'undo period': 'their snapshot is younger than lograft.snapshot.undo.ms, and can still be discarded',
  'pinned group': 'a group in lograft.snapshot.pin.groups has not read them',
  upload: 'the object store does not have the snapshot yet',
}

/** Says why records stay, as a clause. */
export function explainHold(heldBy: string): string {
  return Object.hasOwn(explanations, heldBy)
    ? `kept because ${explanations[heldBy]}`
    : `held back by ${heldBy}`
}

/** The name of a hold, for which scripts look, and its explanation. */
export function describeHold(heldBy: string): string {
  return Object.hasOwn(explanations, heldBy) ? `${heldBy} (${explanations[heldBy]})` : heldBy
}

/** One version of one name of snapshots, and the records of a partition that it needs. */
export interface LogHolder {
  readonly name: string
  readonly version: number
  readonly holdsFrom: number
  readonly reason: string
  readonly disputedFrom: number | null
  readonly usedAtMs: number | null
  /** For how much longer other versions must be in use until it is retired; null for the one that was used last. */
  readonly retiredInMs: number | null
  /** Present if it keeps the log from shrinking until someone acts. */
  readonly stall?: { readonly cause: string; readonly stalledMs: number; readonly message: string }
}

/** @param isPiped whether to use the wording on which scripts rely */
export function describeHolder(
  { holdsFrom, reason, disputedFrom, retiredInMs }: LogHolder,
  isPiped = false,
): string {
  const hours = Math.ceil((retiredInMs ?? 0) / 3_600_000)
  return [
    `from offset ${holdsFrom}`,
    reason === 'history' && 'keeps its history',
    reason === 'no snapshot' && 'has no snapshot',
    disputedFrom !== null && `instances disagree about its snapshots from offset ${disputedFrom} on`,
    retiredInMs !== null &&
      (isPiped
        ? `retired after ${hours} h more without use`
        : `loses its snapshots and this hold once only other versions have run for another ${hours} h`),
  ]
    .filter(Boolean)
    .join(', ')
}
