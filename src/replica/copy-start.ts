import type { RaftDriver } from './raft-driver.ts'
import type { CopyStart } from './replica.ts'

export function copyStartOf(
  member: { readonly isOpen: boolean; confirmLeadership(): Promise<void> },
  driver: Pick<RaftDriver, 'host' | 'raft' | 'step'>,
): CopyStart {
  const { host, raft } = driver
  return {
    get needsTarget() {
      return member.isOpen && raft.needsCopyTarget
    },
    async confirmTarget() {
      // Read first: when the confirmation resolves, this member may be in another epoch.
      const target = { epoch: raft.epoch, position: raft.highWatermark }
      await member.confirmLeadership()
      return target
    },
    begin: (target) => driver.step({ type: 'copyTarget', target, nowMs: host.nowMs() }),
  }
}
