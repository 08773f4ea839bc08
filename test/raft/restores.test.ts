import assert from 'node:assert'
import t from 'tap'
import type { Message, VoteReply } from '../../src/raft/message.ts'
import type { RaftOptions } from '../../src/raft/options.ts'
import { Raft } from '../../src/raft/raft.ts'
import { whole } from '../support/whole.ts'
import { emptyMember } from './empty-member.ts'
import { receivedChunks } from './received-chunks.ts'

/** The epoch of the clock. */
const skipped = 1000
const timeOf = (epoch: number): number => Date.UTC(2020, 0) + epoch * 1000
const memberships = [{ voters: [1, 2, 3], outgoing: [], revision: 0, position: -1 }]
/** Ten committed entries of epoch 1. */
const stored = {
  log: { start: 0, startEpoch: 0, end: 10, durable: 10, epochs: [{ epoch: 1, from: 0 }] },
  highWatermark: 10,
}

function member(options: Partial<RaftOptions<string>> = {}): Raft<string> {
  return new Raft<string>({ ...emptyMember, ...stored, id: 1, memberships, ...options })
}

const restores = (isRestarted: boolean, isConnected = true) => ({
  restores: { isRestarted, wallMs: () => timeOf(skipped), isConnected: () => isConnected },
})

function receive(raft: Raft<string>, from: number, message: Message<string>, nowMs = 200): Message<string>[] {
  raft.step({ type: 'receive', from, message, nowMs })
  const { messages, messagesAfterHardState } = raft.ready()
  return [...messages, ...messagesAfterHardState].filter(({ to }) => to === from).map((sent) => sent.message)
}

/** Returns the member's epoch after a pre-vote that `voters` grant. */
function preVote(raft: Raft<string>, voters: number[], nowMs = 200): number {
  raft.step({ type: 'campaign', nowMs })
  for (const from of voters)
    receive(raft, from, { type: 'voteReply', epoch: 2, preVote: true, granted: true }, nowMs)
  return raft.epoch
}

const heartbeat = (epoch: number) =>
  ({ type: 'heartbeatRequest', epoch, sentMs: 0, highWatermark: 20, session: 0 }) as const

void t.test('a restarted candidate waits for the voters that it reaches, but not for ever', async (t) => {
  t.equal(preVote(member(restores(true)), [2, 3]), skipped)
  t.equal(preVote(member(restores(true, false)), [2]), skipped)
  const raft = member(restores(true))
  t.equal(preVote(raft, [2]), 1)
  t.equal(preVote(raft, [2], 600), skipped)
})

void t.test('a restarted candidate also waits for a member that only the metadata names', async (t) => {
  const placed = () => member({ restores: { ...restores(true).restores, placedPeers: () => [2, 4] } })
  t.equal(preVote(placed(), [2, 3, 4]), skipped)
  t.equal(preVote(placed(), [4]), 1, 'its reply is no vote')
  const raft = placed()
  t.equal(preVote(raft, [2, 3]), 1)
  t.equal(preVote(raft, [2, 3], 600), skipped)
})

void t.test('a failover skips epochs only if an elector may have restarted', async (t) => {
  for (const [peer, epoch] of [
    [3, 2],
    [2, skipped],
  ] as const) {
    const raft = member(restores(false))
    raft.step({ type: 'connectionLost', peer })
    t.equal(preVote(raft, [2, 3]), epoch)
  }
})

void t.test('a candidate also waits if only its elector has restarted, in every such election', async (t) => {
  const raft = member(restores(false))
  for (const nowMs of [200, 5000]) {
    receive(raft, 3, heartbeat(1), nowMs - 150)
    raft.step({ type: 'connectionLost', peer: 2 })
    t.equal(preVote(raft, [2], nowMs), 1)
  }
  t.equal(preVote(raft, [2], 5400), skipped)
})

void t.test('an elector has restarted even if a leader was heard while it was away', async (t) => {
  let isConnected = false
  const raft = member({ restores: { ...restores(false).restores, isConnected: () => isConnected } })
  raft.step({ type: 'connectionLost', peer: 2 })
  receive(raft, 3, heartbeat(1), 50)
  isConnected = true
  t.equal(preVote(raft, [2]), 1, 'it waits for the other voter')
  t.equal(preVote(raft, [2], 600), skipped)
})

void t.test('an elector that returns from a network cut has not restarted', async (t) => {
  for (const [runAfter, epoch] of [
    ['first', 2],
    ['second', skipped],
  ] as const) {
    let run = 'first'
    const raft = member({ restores: { ...restores(false).restores, runOf: () => run } })
    raft.step({ type: 'connectionLost', peer: 2 })
    run = runAfter
    raft.step({ type: 'connectionLost', peer: 2 })
    t.equal(preVote(raft, [2, 3]), epoch)
  }
})

void t.test(
  'the first leader of a quorum counts its epoch from the floor, whatever connections were lost',
  async (t) => {
    for (const epochFloor of [0, 77]) {
      const raft = member({
        log: emptyMember.log,
        hardState: { epoch: 1, votedFor: 1 },
        restores: { ...restores(false).restores, epochFloor },
      })
      raft.step({ type: 'connectionLost', peer: 2 })
      t.equal(preVote(raft, [2]), Math.max(1, epochFloor) + 1)
    }
  },
)

void t.test('a stored watermark is no proof that the logs agree', async (t) => {
  const raft = member()
  t.match(receive(raft, 2, heartbeat(5)), whole([{ matched: 0 }]))
  t.equal(raft.status.isVerified, false)
  const append = {
    type: 'appendRequest',
    epoch: 5,
    from: 4,
    fromEpoch: 1,
    highWatermark: 5,
    attempt: 0,
  } as const
  t.strictSame(
    receive(raft, 2, { ...append, epochRanges: [{ epoch: 5, until: 5 }], entries: 'controlEntry' }),
    [],
  )
  t.strictSame(raft.status.divergence, { leaderId: 2, position: 4, isConflict: true })
  t.equal(raft.endPosition, 10)
  t.strictSame(receive(raft, 2, heartbeat(5)), [], 'it takes no further part')
})

void t.test('a second leader of an epoch is ignored while the first is heard', async (t) => {
  const raft = member()
  receive(raft, 2, heartbeat(1))
  t.strictSame(receive(raft, 3, heartbeat(1)), [])
  t.equal(raft.status.divergence, null)
  receive(raft, 3, heartbeat(1), 400)
  t.match(raft.status.divergence, { leaderId: 3 })
})

void t.test(
  'a follower that has claimed more than its leader holds counts again once it was emptied',
  async (t) => {
    const raft = member()
    preVote(raft, [2])
    raft.step({ type: 'hardStateDurable', epoch: 2, nowMs: 200 })
    receive(raft, 2, { type: 'voteReply', epoch: 2, preVote: false, granted: true })
    const claim = (matched: number) =>
      receive(raft, 3, { type: 'appendReply', epoch: 2, matched, durable: matched })
    t.match(claim(15), whole([{ type: 'aheadOfLeader', matched: 15 }]))
    raft.step({ type: 'proposed', count: 9 })
    raft.step({ type: 'logDurable', position: 20, truncations: 0 })
    claim(15)
    t.equal(raft.highWatermark, 10, 'although the log has grown beyond the claim')
    claim(0)
    claim(20)
    t.equal(raft.highWatermark, 20)
  },
)

void t.test(
  'a diverged non-electable voter votes only for a log that has reached the epoch of its divergence',
  async (t) => {
    const vote = (epoch: number, lastEpoch: number) => {
      const raft = member({ log: emptyMember.log, isNonElectable: true, divergedEpoch: 5 })
      return receive(raft, 2, {
        type: 'voteRequest',
        epoch,
        preVote: false,
        transfer: false,
        lastEpoch,
        endPosition: 9,
      })
    }
    t.match(vote(6, 4), whole([{ granted: false }]))
    t.match(vote(5, 5), whole([{ granted: false }]))
    t.match(vote(6, 5), whole([{ granted: true }]))
  },
)

void t.test(
  'a gap in the epochs is no divergence, and only puts the log that an image replaces in doubt',
  async (t) => {
    const [membership] = memberships
    assert(membership !== undefined)
    const place = { position: 20, offset: 20, start: 20, membership }
    const image = { size: 0, crc: 0, at: 0, chunk: Buffer.alloc(0) }
    for (const [epoch, doubtful] of [
      [5, -1],
      [200_000_000, 0],
    ] as const) {
      const raft = member(restores(true))
      const install = { type: 'installRequest', epoch, positionEpoch: epoch, ...place, ...image } as const
      t.equal(raft.possiblyCommittedTail(install), doubtful)
      raft.step({ type: 'receive', from: 2, message: install, nowMs: 200 })
      t.strictSame([raft.status.divergence, receivedChunks(raft.ready())], [null, [install]])
    }
  },
)

void t.test('a leader that is still running has no doubt about its own tail', async (t) => {
  const raft = member()
  preVote(raft, [2])
  raft.step({ type: 'hardStateDurable', epoch: 2, nowMs: 200 })
  receive(raft, 2, { type: 'voteReply', epoch: 2, preVote: false, granted: true })
  raft.step({ type: 'proposed', count: 3 })
  const epoch = 200_000_000
  const append = {
    type: 'appendRequest',
    epoch,
    from: 11,
    fromEpoch: 2,
    highWatermark: 9,
    attempt: 1,
  } as const
  t.equal(
    raft.possiblyCommittedTail({ ...append, epochRanges: [{ epoch, until: 12 }], entries: 'controlEntry' }),
    -1,
  )
})

void t.test('a tail that the next epoch replaces is in doubt if that epoch is near the clock', async (t) => {
  const [fromEpoch, epoch] = [200_000_000, 200_000_001]
  const log = { ...stored.log, epochs: [{ epoch: fromEpoch, from: 0 }] }
  const append = { type: 'appendRequest', epoch, from: 8, fromEpoch, highWatermark: 9, attempt: 0 } as const
  for (const isNear of [true, false]) {
    const guard = { ...restores(true).restores, wallMs: () => timeOf(epoch + (isNear ? 0 : 100)) }
    const raft = member({ log, highWatermark: 5, restores: guard })
    const position = raft.possiblyCommittedTail({
      ...append,
      epochRanges: [{ epoch, until: 9 }],
      entries: 'controlEntry',
    })
    t.equal(position, isNear ? 8 : -1)
  }
})

void t.test('a pre-vote that needs a voter in doubt waits for every reachable voter', async (t) => {
  const reply = { type: 'voteReply', epoch: 2, preVote: true, granted: true } as const
  const epochAfter = (raft: Raft<string>, replies: Record<number, Partial<VoteReply>>): number => {
    for (const nowMs of [200, 60_000]) {
      if (raft.epoch > 1) break
      raft.step({ type: 'campaign', nowMs })
      for (const [from, fields] of Object.entries(replies))
        receive(raft, Number(from), { ...reply, ...fields }, nowMs)
    }
    return raft.epoch
  }
  const doubtful = { isInDoubt: true }
  const refusal = { granted: false, epoch: 1 }
  t.equal(epochAfter(member(restores(true)), { 2: doubtful, 3: refusal }), 1, 'one with a newer log')
  t.equal(epochAfter(member(restores(false)), { 2: doubtful }), 1, 'one that is silent')
  t.equal(epochAfter(member({ ...restores(true), ...doubtful }), { 2: {} }), 1, 'its own doubt')
  t.equal(epochAfter(member(restores(true)), { 2: doubtful, 3: doubtful }), skipped, 'all have granted it')
  t.equal(epochAfter(member(restores(true, false)), { 2: doubtful }), skipped, 'none is reachable')
  const dialed = { restores: { ...restores(true, false).restores, hasDialed: () => true } }
  t.equal(epochAfter(member(dialed), { 2: doubtful }), 1, 'one that has only connected to this broker')
  t.equal(epochAfter(member(restores(true)), { 2: doubtful, 3: { ...refusal, hasNoLog: true } }), skipped)

  const five = [{ ...memberships[0]!, voters: [1, 2, 3, 4, 5] }]
  const raft = member({ ...restores(false), memberships: five })
  t.equal(epochAfter(raft, { 2: doubtful, 3: {}, 4: {} }), 2, 'a majority without doubt is enough')
})

void t.test('a voter says that it is in doubt until it has caught up', async (t) => {
  const raft = member({ isInDoubt: true })
  const request = { type: 'voteRequest', epoch: 2, preVote: true, transfer: false } as const
  t.match(
    receive(raft, 2, { ...request, lastEpoch: 1, endPosition: 10 }),
    whole([{ granted: true, isInDoubt: true }]),
  )
  receive(raft, 2, heartbeat(1))
  t.ok(raft.isInDoubt, 'hearing a leader is not enough')
  const append = { type: 'appendRequest', epoch: 1, from: 10, fromEpoch: 1, attempt: 1, entries: '' } as const
  receive(raft, 2, { ...append, highWatermark: 20, epochRanges: [{ epoch: 1, until: 20 }] })
  raft.step({ type: 'logDurable', position: 20, truncations: 0 })
  t.notOk(raft.isInDoubt)
})
