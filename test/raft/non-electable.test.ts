/** A member that votes under the id of a lost one, because an operator has accepted the loss. */
import t from 'tap'
import { Raft } from '../../src/raft/raft.ts'
import { emptyMember } from './empty-member.ts'

t.test(
  'a non-electable voter does not campaign from a part of the log, although that names it as the only voter',
  async (t) => {
    const memberships = [{ voters: [1], outgoing: [], revision: 0, position: -1 }]
    const raft = new Raft<object>({ ...emptyMember, id: 1, memberships, isNonElectable: true })
    const copy = (from: number, until: number): void => {
      const request = { epoch: 2, from, fromEpoch: from === 0 ? 0 : 2, highWatermark: 9, attempt: 0 }
      const message = {
        type: 'appendRequest',
        ...request,
        epochRanges: [{ epoch: 2, until }],
        entries: {},
      } as const
      raft.step({ type: 'receive', from: 2, message, nowMs: 0 })
      raft.step({ type: 'logDurable', position: until, truncations: 0 })
      raft.step({ type: 'campaign', nowMs: 0 })
    }
    t.equal(raft.role, 'follower')
    copy(0, 8)
    t.equal(raft.role, 'follower')
    t.equal(raft.deadlineMs, Infinity)
    copy(8, 9)
    t.equal(raft.isNonElectable, false)
    t.equal(raft.role, 'leader')
  },
)
