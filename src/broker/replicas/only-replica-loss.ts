/** Which losses of a log's only replica an operator can accept, and how they are reported. */
import { Faulted } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { Loss } from '../../log/recovery/salvage.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'

/** Checks that a loss may be accepted. @throws Faulted 'bytes' when it would make the log lose future records too */
export function checkAcceptable(
  { lost, endOffset, isEndKnown, keepsSynced }: Loss,
  { name, settings }: { readonly name: string; readonly settings: TopicSettings },
  endOffsetMin: number,
): void {
  // A power loss can garble the last writes, and that must not cost the cluster. Each epoch of the controller skips a
  // random number of producer ids, which covers an allocation among them.
  const hasLostChanges = endOffset === 0 || (!keepsSynced && lost.some(({ to }) => to > endOffset))
  if (name === clusterLogName && hasLostChanges) {
    throw new Faulted(
      'bytes',
      `the loss of its records from offset ${endOffset} on cannot be accepted, because producer ids would be ` +
        'issued twice and new records dropped as duplicates',
    )
  }
  if (settings.keepsSnapshots && !isEndKnown && endOffsetMin === 0) {
    throw new Faulted(
      'bytes',
      'the end of the log is unknown, and new records below the offset of a snapshot would be deleted. Name the ' +
        "next offset with --next-offset of `lograft log repair`, or in the accept-loss file: at least 1, and at least the newest snapshot's (lograft snapshot list)",
    )
  }
}

const outcomes = {
  committed: 'committed, as it was before the loss',
  aborted: 'aborted, as it was before the loss',
  unknown: 'aborted, because its outcome is unknown',
}

export function describeLoss({ lost, endOffset, isEndKnown, markers }: Loss): string {
  const ranges = lost.map(({ from, to }) => `${from} to ${to - 1}`).join(', ')
  const parts = [`the next offset is ${endOffset}`]
  if (ranges !== '') parts.push(`offsets ${ranges} are lost`)
  else if (isEndKnown) parts.push('no offset below it is missing')
  if (!isEndKnown)
    parts.push(`no file says where the log ended, so any records from offset ${endOffset} on are lost`)
  for (const { producerId, firstOffset, outcome } of markers)
    parts.push(`the transaction at offset ${firstOffset} of producer ${producerId} is ${outcomes[outcome]}`)
  return parts.join('; ')
}
