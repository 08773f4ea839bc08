import type { Log } from '../log/log.ts'

export interface OnlyVoter {
  readonly nodeId: number
  readonly diskId: string
  /** Above every epoch in which another member may have written. */
  readonly epoch: number
}

/**
 * Makes this broker the only voter of a log that has no replica on top, without asking the other voters. Everything
 * in the log is committed by it. The caller ensures that the others never form a quorum again.
 * @throws Faulted
 */
export async function forceOnlyVoter(log: Log, { nodeId, diskId, epoch }: OnlyVoter): Promise<void> {
  const newEpoch = Math.max(epoch, log.lastEpoch + 1)
  log.appendMark({ kind: 'epochStart', leaderId: nodeId }, newEpoch)
  log.appendMark({ kind: 'voters', voters: [nodeId], outgoing: [], disks: [diskId] }, newEpoch)
  await flush(log)
}

/** Makes everything durable that was appended. @throws Faulted, also when the disk is full */
export async function flush(log: Log): Promise<void> {
  log.write()
  await log.sync()
  if (log.shortage !== null) throw log.shortage
}
