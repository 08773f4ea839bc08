import { brokerOf } from '../base/member.ts'
import type { ControlEntry, Log, NewStart } from '../log/log.ts'
import { disowningControlEntry, uploadedEnd } from '../log/state/manifest.ts'

export interface ForcedVoters {
  readonly member: number
  /** The other voters that stay. They must have been unable to form a quorum without `member`. */
  readonly intact?: readonly number[]
  /** The revision of the new membership. It must not exceed that of the member's placement. */
  readonly revision: number
  /** The lowest epoch to begin. It must exceed every epoch in which another member may have written. */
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
  await continueAtLogStart(log, voters)
  await continueAfterManifest(log, voters)
  const newEpoch = Math.max(epoch, log.lastEpoch + 1)
  log.appendControlEntry({ kind: 'epochStart', leaderId: brokerOf(member) }, newEpoch)
  log.appendControlEntry(voters, newEpoch)
  await flush(log)
}

/**
 * Whether `image` is newer than the log, as after a crash between storing a leader's image and replacing the log. The
 * image is committed, and the log adds nothing to it.
 */
export function isSupersededBy(
  image: { readonly offset: number; readonly epoch: number },
  log: Log,
): boolean {
  return log.end < image.offset || log.lastEpoch < image.epoch
}

/** Completes an interrupted installation of an image, because no leader will send it again. @throws Faulted */
async function completeInstallation(log: Log, voters: NewStart['voters']): Promise<void> {
  const image = log.images.newest()
  if (image === null || !isSupersededBy(image, log)) return
  const { offset, epoch } = image
  const position = log.endPosition + offset
  await log.reset({ offset, start: offset, position, epoch, voters, producers: Buffer.alloc(0) })
}

/**
 * Moves an installed log to its start offset, if the batch that holds that offset has not arrived. `fillToLogStart` would
 * be too late: an only voter serves before it has committed anything, with a high watermark below its start.
 * @throws Faulted
 */
async function continueAtLogStart(log: Log, voters: NewStart['voters']): Promise<void> {
  const { start, end, endPosition, lastEpoch: epoch, manifest } = log
  if (start <= end) return
  const position = endPosition + start
  await log.reset({
    offset: start,
    start,
    position,
    epoch,
    voters,
    manifest,
    producers: log.producersBelow(end),
  })
}

/**
 * Moves the log to the end of a manifest that is ahead of it, as after an installation that was not followed by the
 * leader's records. They are all in the store, and their offsets must not be used again. @throws Faulted
 */
async function continueAfterManifest(log: Log, voters: NewStart['voters']): Promise<void> {
  const offset = uploadedEnd(log.manifest)
  if (log.manifest.revision === 0 || offset <= log.end) return
  const manifest = { ...log.manifest, localStart: offset }
  const epoch = Math.max(log.lastEpoch, manifest.epochs.at(-1)?.epoch ?? 0)
  const position = log.endPosition + offset
  await log.reset({ offset, start: offset, position, epoch, voters, manifest, producers: Buffer.alloc(0) })
}

/**
 * Keeps a forced log from deleting the objects of earlier epochs. The replicas that it continues without may have
 * uploaded records that it lacks, or may still be running. Call it after `forceVoters`, and `flush` afterwards.
 */
export function disownObjects(log: Log): void {
  const last = log
    .controlEntriesBetween(log.base.position, log.endPosition)
    .findLast(({ controlEntry }) => controlEntry.kind === 'manifest')
  // The last change may never have been committed, and a later leader may then have removed its object as garbage.
  log.commitControlEntries(
    last !== undefined && addsObject(last.controlEntry) ? last.position : log.endPosition,
  )
  const certain = log.manifest
  log.commitControlEntries(log.endPosition)
  const { revision } = log.manifest
  if (revision > 0)
    log.appendControlEntry(disowningControlEntry({ ...certain, revision }, log.lastEpoch), log.lastEpoch)
}

function addsObject(controlEntry: ControlEntry): boolean {
  if (controlEntry.kind !== 'manifest') return false
  return (
    controlEntry.change.type === 'uploaded' ||
    (controlEntry.change.type === 'indexed' && controlEntry.change.ranges.length === 1)
  )
}

/** Makes everything durable that was appended. @throws Faulted, also when the disk is full */
export async function flush(log: Log): Promise<void> {
  log.stage()
  await log.sync()
  if (log.writeStall !== null) throw log.writeStall
}
