/** A member that replaces a lost one, and has copied only the beginning of the log. */
import t from 'tap'
import { Raft } from '../../src/raft/raft.ts'

function roleAfterTimeout(voters: number[], disks: string[]): string {
  const raft = new Raft<never>({
    id: 3,
    replacementDisk: 'new',
    memberships: [{ voters, outgoing: [], disks, position: -1 }],
    membershipsIn: () => [],
    ballot: { epoch: 0, votedFor: -1 },
    log: { start: 0, startEpoch: 0, end: 0, durable: 0, epochs: [] },
    settings: {
      electionTimeoutMs: 100,
      heartbeatMs: 10,
      appendBytesMax: 1,
      inflightBytesMax: 1,
      inflightAppendsMax: 1,
    },
    random: () => 0,
    nowMs: 0,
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
