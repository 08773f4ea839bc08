/** A member that replaces a lost one, and has copied only the beginning of the log. */
import t from 'tap'
import { Raft } from '../../src/raft/raft.ts'
import { emptyMember } from './empty-member.ts'

function roleAfterTimeout(voters: number[], disks: string[]): string {
  const raft = new Raft<never>({
    id: 3,
    replacementDisk: 'new',
    memberships: [{ voters, outgoing: [], disks, position: -1 }],
    ...emptyMember,
  })
  raft.step({ type: 'tick', nowMs: 1000 })
  return raft.role
}

t.test('it campaigns only when a membership names its own disk', async (t) => {
  t.equal(roleAfterTimeout([1, 2, 3], []), 'follower')
  t.equal(roleAfterTimeout([1, 2, 3], ['a', 'b', 'old']), 'follower')
  t.equal(roleAfterTimeout([3], ['old']), 'follower')
  t.equal(roleAfterTimeout([1, 2, 3], ['a', 'b', 'new']), 'candidate')
})
