/** member 1 starts empty on a broker whose earlier replica was a voter. */
import t from 'tap'
import type { Message } from '../../src/raft/message.ts'
import { Raft } from '../../src/raft/raft.ts'
import { emptyMember } from './empty-member.ts'

class Copy {
  readonly raft: Raft<string>

  constructor(options: { hasLostLog?: boolean; asksForCopyTarget?: boolean } = {}) {
    this.raft = new Raft<string>({
      id: 1,
      memberships: [{ voters: [], outgoing: [], disks: [], position: -1 }],
      ...emptyMember,
      ...options,
    })
  }

  receive(from: number, message: Message<string>, nowMs = 0) {
    this.raft.step({ type: 'receive', from, message, nowMs })
    return this.raft.ready()
  }

  hears(leader: number, epoch: number, highWatermark: number): void {
    this.receive(leader, { type: 'advance', epoch, highWatermark })
    this.raft.step({ type: 'ballotDurable', epoch, nowMs: 0 })
  }

  /** Asks long after a leader was heard. */
  votesFor(candidate: number, epoch: number, log: { lastEpoch: number; endPosition: number }): boolean {
    const request = { type: 'voteRequest', epoch, preVote: false, transfer: false, ...log } as const
    const { messagesAfterBallot } = this.receive(candidate, request, 1000)
    return messagesAfterBallot.some(({ message }) => message.type === 'voteReply' && message.granted)
  }
}

t.test('it does not vote before it has heard a leader', async (t) => {
  const copy = new Copy()
  t.notOk(copy.votesFor(3, 2, { lastEpoch: 1, endPosition: 10 }))
  t.notOk(copy.votesFor(3, 3, { lastEpoch: 1, endPosition: 10 }), 'a candidate is no leader')
})

t.test(
  'one that asks for its target responds to no leader before, and fences a deposed one after',
  async (t) => {
    const copy = new Copy({ asksForCopyTarget: true })
    const deposed = { type: 'heartbeatRequest', epoch: 1, sentMs: 0, highWatermark: 10, session: 0 } as const
    const ignored = copy.receive(3, deposed)
    t.strictSame([ignored.ballot, ignored.messagesAfterBallot], [null, []])
    const target = { epoch: 5, position: 20 }
    copy.raft.step({ type: 'copyTarget', target, nowMs: 0 })
    const fenced = copy.receive(3, deposed)
    t.strictSame(fenced.ballot, { epoch: 5, votedFor: -1, copyTarget: target })
    t.strictSame(fenced.messagesAfterBallot, [{ to: 3, message: { type: 'fenced', epoch: 5 } }])
  },
)

t.test('a late message of the same leader does not lower the target that it has asked for', async (t) => {
  const copy = new Copy({ asksForCopyTarget: true })
  copy.raft.step({ type: 'copyTarget', target: { epoch: 5, position: 20 }, nowMs: 0 })
  copy.hears(2, 5, 10)
  t.notOk(copy.votesFor(3, 6, { lastEpoch: 5, endPosition: 19 }))
  t.ok(copy.votesFor(3, 7, { lastEpoch: 5, endPosition: 20 }))
})

t.test('it votes only for a log that has reached its target', async (t) => {
  const copy = new Copy()
  copy.hears(2, 5, 20)
  t.notOk(copy.votesFor(3, 6, { lastEpoch: 4, endPosition: 30 }))
  t.notOk(copy.votesFor(3, 7, { lastEpoch: 5, endPosition: 19 }))
  t.ok(copy.votesFor(3, 8, { lastEpoch: 5, endPosition: 20 }))
})

t.test(
  'it votes again for a leader that has crashed before the start of its epoch was durable',
  async (t) => {
    const copy = new Copy()
    const log = { lastEpoch: 5, endPosition: 22 }
    copy.hears(2, 5, 20)
    t.ok(copy.votesFor(2, 6, log))
    copy.hears(2, 6, 20)
    t.ok(copy.votesFor(2, 7, log))
  },
)

t.test('a voter whose loss was accepted votes whatever it has copied', async (t) => {
  const copy = new Copy({ hasLostLog: true, asksForCopyTarget: true })
  const log = { lastEpoch: 5, endPosition: 22 }
  t.ok(copy.votesFor(2, 6, log))
  copy.hears(2, 6, 20)
  t.ok(copy.votesFor(2, 7, log))
})

t.test('it takes no entries before its target is durable', async (t) => {
  const copy = new Copy()
  const append = {
    type: 'appendRequest',
    epoch: 5,
    from: 0,
    fromEpoch: 0,
    epochRanges: [{ epoch: 1, until: 3 }],
    entries: 'sent to the replica that was here a moment ago',
    highWatermark: 20,
    attempt: 1,
  } as const
  t.strictSame(copy.receive(2, append).operations, [])
  copy.raft.step({ type: 'ballotDurable', epoch: 5, nowMs: 0 })
  t.match(copy.receive(2, append).operations, [{ type: 'append' }])
})

t.test('it takes no image before its target is durable', async (t) => {
  const copy = new Copy()
  const install = {
    type: 'installRequest',
    epoch: 5,
    position: 10,
    positionEpoch: 1,
    offset: 8,
    start: 8,
    membership: { voters: [1], outgoing: [], disks: [], position: 2 },
    size: 0,
    crc: 0,
    at: 0,
    piece: Buffer.alloc(0),
  } as const
  t.strictSame(copy.receive(2, install).receivedPieces, [])
  copy.raft.step({ type: 'ballotDurable', epoch: 5, nowMs: 0 })
  t.strictSame(copy.receive(2, install).receivedPieces, [], 'an image brings no target')
  copy.hears(2, 5, 20)
  t.strictSame(copy.receive(2, install).receivedPieces, [install])
})
