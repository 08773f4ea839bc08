import { brokerOf } from '../base/member.ts'
import type { Log, NewStart } from '../log/log.ts'

export interface ForcedVoters {
  readonly member: number
  /** The other voters that stay. They must have been unable to form a quorum without `member`. */
  readonly intact?: readonly number[]
  /** Not above the revision of the member's placement. */
  readonly revision: number
  /** Above every epoch in which another member may have written. */
  readonly epoch: number
}

/**
 * Makes `member` and `intact` the voters of a closed replica's log, without a quorum. Everything in the log will be
 * committed. The caller ensures that the dropped voters never form a quorum again.
 * @throws Faulted
 */
export async function forceVoters(
  log: Log,
  { member, intact = [], revision, epoch }: ForcedVoters,
): Promise<void> {
  const voters = { kind: 'voters', voters: [member, ...intact], outgoing: [], revision } as const
  await completeInstallation(log, voters)
  const newEpoch = Math.max(epoch, log.lastEpoch + 1)
  log.appendMark({ kind: 'epochStart', leaderId: brokerOf(member) }, newEpoch)
  log.appendMark(voters, newEpoch)
  await flush(log)
}

/**
 * Whether a crash came between storing a leader's image and replacing the log. The image is committed, and the log
 * adds nothing to it.
 */
export function isSupersededBy(
  image: { readonly offset: number; readonly epoch: number },
  log: Log,
): boolean {
  return log.end < image.offset || log.lastEpoch < image.epoch
}

/** No leader will send the image again. @throws Faulted */
async function completeInstallation(log: Log, voters: NewStart['voters']): Promise<void> {
  const image = log.images.newest()
  if (image === null || !isSupersededBy(image, log)) return
  const { offset, epoch } = image
  const position = log.endPosition + offset
  await log.reset({ offset, start: offset, position, epoch, voters, producers: Buffer.alloc(0) })
}

/** Makes everything durable that was appended. @throws Faulted, also when the disk is full */
export async function flush(log: Log): Promise<void> {
  log.write()
  await log.sync()
  if (log.shortage !== null) throw log.shortage
}
