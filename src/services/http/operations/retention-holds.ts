/** Why records stay beyond their limit, as the command line and the console explain it. */

const explanations: Readonly<Record<string, string>> = {
  'high watermark': 'their segment has records that are not committed yet',
  'open transaction': 'a transaction is open in their segment or before it',
  'unfinished jobs': 'the topic is a queue, and their segment has a job that is not finished',
  clocks:
    "a clock has jumped, or the replicas' clocks disagree; see clock.jumped and clock.skew in the brokers' logs",
  'newer records': 'they share a segment with newer records, because of segment.ms or an earlier retention',
  'check interval': 'they wait for log.retention.check.interval.ms',
  'no snapshot': 'no snapshot covers them',
  'undo period': 'their snapshot is younger than lograft.snapshot.undo.ms, and can still be discarded',
  'pinned group': 'a group in lograft.snapshot.pin.groups has not read them',
  upload: 'the object store does not have the snapshot yet',
}

export function describeHold(heldBy: string): string {
  return Object.hasOwn(explanations, heldBy) ? `${heldBy} (${explanations[heldBy]})` : heldBy
}
