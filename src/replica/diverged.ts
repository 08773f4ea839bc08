import { Faulted } from '../base/errors.ts'
import { brokerOf } from '../base/member.ts'
import type { Divergence } from '../raft/ready.ts'
import type { MemberResources } from './member-context.ts'

export interface DivergedLog {
  /** The broker that leads, and its epoch. */
  readonly leaderId: number
  readonly epoch: number
  /** The records of this replica that the leader may lack. */
  readonly offset: number
  readonly endOffset: number
  /** The size of the whole log. */
  readonly sizeBytes: number
  /** See `Divergence` in raft/restores.ts. */
  readonly isConflict: boolean
}

/** The fault of a replica whose files are intact, but cannot be continued from its leader's log. */
export class Diverged extends Faulted {
  override name = 'Diverged'
  readonly log: DivergedLog

  constructor(log: DivergedLog) {
    const relation = log.isConflict ? 'disagrees with' : 'has missed the removal of tombstones from'
    super('bytes', `its log ${relation} that of its leader, broker ${log.leaderId}`)
    this.log = log
  }
}

export function divergedFault({ log, raft }: MemberResources, divergence: Divergence): Diverged {
  return new Diverged({
    leaderId: brokerOf(divergence.leaderId),
    epoch: raft.epoch,
    offset: Math.max(log.start, log.offsetAt(divergence.position)),
    endOffset: log.end,
    sizeBytes: log.sizeBytes,
    isConflict: divergence.isConflict,
  })
}
