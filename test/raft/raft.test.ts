/** Single steps of the core that golden conversations cannot show. */
import t from 'tap'
import type { EpochStart } from '../../src/raft/log-state.ts'
import type { Membership } from '../../src/raft/membership.ts'
import { Raft } from '../../src/raft/raft.ts'
import { whole } from '../support/whole.ts'
import { type Entry, Member } from './member.ts'
import { receivedChunks } from './received-chunks.ts'

const settings = {
  electionTimeoutMs: 1000,
  heartbeatMs: 100,
  appendBytesMax: 1000,
  inflightBytesMax: 1000,
  inflightAppendsMax: 4,
}

function membershipOf(voters: readonly number[]): Membership {
  return { voters, outgoing: [], revision: 0 }
}

function member(options: {
  voters: readonly number[]
  epoch?: number
  epochs?: EpochStart[]
  end?: number
  shouldPutOffElection?: () => boolean
}) {
  const { shouldPutOffElection = () => false } = options
  return new Raft<string>({
    shouldPutOffElection,
    id: 1,
    memberships: [{ ...membershipOf(options.voters), position: -1 }],
    membershipsIn: () => [],
    hardState: { epoch: options.epoch ?? 0, votedFor: -1 },
    log: {
      start: 0,
      startEpoch: 0,
      end: options.end ?? 0,
      durable: options.end ?? 0,
      epochs: options.epochs ?? [],
    },
    settings,
    random: () => 0,
    nowMs: 0,
  })
}

t.test('an election waits while the votes of others are delayed, but not for ever', async (t) => {
  for (const isDelayed of [false, true]) {
    const raft = member({ voters: [1, 2, 3], epoch: 1, shouldPutOffElection: () => isDelayed })
    let nowMs = 0
    for (; raft.role === 'follower'; nowMs += 10) raft.step({ type: 'tick', nowMs })
    t.equal(nowMs > settings.electionTimeoutMs + 10, isDelayed, `${nowMs} ms`)
    t.ok(nowMs < 10 * settings.electionTimeoutMs)
  }
})

t.test('R-07, R-13: a candidate that has lost has still voted in its epoch', async (t) => {
  const raft = member({ voters: [1, 2, 3] })
  const vote = { preVote: false, transfer: false, lastEpoch: 0, endPosition: 0 }
  raft.step({ type: 'campaign', nowMs: 0 })
  raft.step({
    type: 'receive',
    from: 2,
    nowMs: 0,
    message: { type: 'voteReply', epoch: 1, preVote: true, granted: true },
  })
  t.same(raft.ready().hardState, { epoch: 1, votedFor: 1 })
  for (const from of [2, 3]) {
    raft.step({
      type: 'receive',
      from,
      nowMs: 0,
      message: { type: 'voteReply', epoch: 1, preVote: false, granted: false },
    })
  }
  t.equal(raft.role, 'follower')
  raft.step({ type: 'receive', from: 2, nowMs: 0, message: { type: 'voteRequest', epoch: 1, ...vote } })
  const { messagesAfterHardState, hardState } = raft.ready()
  t.match(messagesAfterHardState.at(-1)?.message, { type: 'voteReply', granted: false })
  t.equal(hardState, null)
})

t.test('R-13: a reply from a newer epoch, or from a member that does not vote, is no vote', async (t) => {
  const raft = member({ voters: [1, 2, 3] })
  const reply = { type: 'voteReply', preVote: false, granted: true } as const
  raft.step({ type: 'campaign', nowMs: 0 })
  raft.step({ type: 'receive', from: 2, nowMs: 0, message: { ...reply, epoch: 1, preVote: true } })
  raft.step({ type: 'hardStateDurable', epoch: 1, nowMs: 0 })
  raft.step({ type: 'receive', from: 9, nowMs: 0, message: { ...reply, epoch: 1 } })
  t.equal(raft.role, 'candidate', 'member 9 is no voter')
  raft.step({ type: 'receive', from: 2, nowMs: 0, message: { ...reply, epoch: 4 } })
  t.equal(raft.role, 'follower')
  t.equal(raft.epoch, 4)
})

t.test('a member has no vote in an epoch that only its log knows', async (t) => {
  const raft = member({ voters: [1, 2, 3], epoch: 3, epochs: [{ epoch: 5, from: 0 }], end: 2 })
  t.equal(raft.epoch, 5)
  raft.step({
    type: 'receive',
    from: 2,
    nowMs: 5000,
    message: {
      type: 'voteRequest',
      epoch: 5,
      preVote: false,
      transfer: false,
      lastEpoch: 5,
      endPosition: 9,
    },
  })
  t.match(raft.ready().messagesAfterHardState.at(-1)?.message, { granted: false })
})

t.test('a single voter needs no tick, and writes nothing before its first proposal', async (t) => {
  const raft = member({ voters: [1] })
  t.equal(raft.deadlineMs, Infinity)
  t.equal(raft.role, 'leader')
  t.equal(raft.epoch, 1)
  t.equal(raft.isReady, true)
  t.match(raft.ready(), { status: { role: 'leader', isReady: true }, operations: { length: 0 } })
  t.equal(raft.ready(), raft.ready(), 'without outputs the same object is returned')
  t.equal(raft.ready().operations.length, 0)
  t.equal(raft.leader?.needsEpochStart, true)
  raft.step({ type: 'proposed', count: 1 })
  raft.step({ type: 'proposed', count: 3 })
  t.equal(raft.leader?.needsEpochStart, false)
  t.equal(raft.highWatermark, 0)
  raft.step({ type: 'logDurable', position: 4, truncations: 0 })
  t.equal(raft.highWatermark, 4)
})

t.test('a single voter sends nothing of its epoch before the control entry is durable', async (t) => {
  const raft = member({ voters: [1] })
  raft.step({ type: 'proposed', count: 1 })
  raft.step({ type: 'proposed', count: 3 })
  raft.step({ type: 'observers', observers: [2], nowMs: 0 })
  const { operations, reads, messages } = raft.ready()
  t.same({ operations, reads }, { operations: [], reads: [] })
  t.match(
    messages,
    whole([{ to: 2, message: { type: 'appendRequest', entries: null } }]),
    'the observer is probed',
  )
  const from = { type: 'receive', from: 2, nowMs: 0 } as const
  const empty = { type: 'conflict', epoch: 1, from: 4, position: 0, positionEpoch: 0, attempt: 1 } as const
  raft.step({ ...from, message: empty })
  raft.step({ ...from, message: { type: 'appendReply', epoch: 1, matched: 0, durable: 0 } })
  t.same(raft.ready().reads, [])
  raft.step({ type: 'logDurable', position: 4, truncations: 0 })
  t.match(raft.ready().reads, whole([{ to: 2, from: 0 }]))
})

t.test('a member that does not vote never campaigns', async (t) => {
  const raft = member({ voters: [2, 3] })
  raft.step({ type: 'tick', nowMs: 1e9 })
  raft.step({ type: 'campaign', nowMs: 1e9 })
  t.equal(raft.role, 'follower')
  t.equal(raft.deadlineMs, Infinity)
})

t.test('R-19: an append does not touch committed entries', async (t) => {
  const raft = member({ voters: [1, 2] })
  const append = {
    type: 'appendRequest',
    epoch: 1,
    from: 0,
    fromEpoch: 0,
    entries: 'E r',
    highWatermark: 2,
    attempt: 0,
  } as const
  const from = { type: 'receive', from: 2, nowMs: 0 } as const
  raft.step({ ...from, message: { ...append, epochRanges: [{ epoch: 1, until: 2 }] } })
  raft.step({ type: 'logDurable', position: 2, truncations: 0 })
  t.equal(raft.highWatermark, 2)
  // No such leader can be elected: it lacks the committed entries.
  raft.step({ ...from, message: { ...append, epoch: 2, epochRanges: [{ epoch: 2, until: 1 }] } })
  t.equal(raft.endPosition, 2, 'the log is not truncated')
  t.equal(raft.highWatermark, 2)
})

t.test('R-22: after trimming, the epoch before the log is still known', async (t) => {
  const raft = member({ voters: [1], epochs: [{ epoch: 3, from: 0 }], end: 5, epoch: 3 })
  raft.step({ type: 'proposed', count: 1 })
  raft.step({ type: 'logDurable', position: 6, truncations: 0 })
  raft.step({ type: 'trimmed', position: 6 })
  raft.step({ type: 'proposed', count: 2 })
  raft.step({ type: 'logDurable', position: 8, truncations: 0 })
  t.equal(raft.highWatermark, 8)
  t.equal(raft.epoch, 4)
})

t.test('a read that ends after the log was trimmed is ignored', async (t) => {
  const raft = member({ voters: [1, 2], epochs: [{ epoch: 1, from: 0 }], end: 9, epoch: 1 })
  const from = { type: 'receive', from: 2, nowMs: 2000 } as const
  raft.step({ type: 'campaign', nowMs: 2000 })
  raft.step({ ...from, message: { type: 'voteReply', epoch: 2, preVote: true, granted: true } })
  raft.step({ type: 'hardStateDurable', epoch: 2, nowMs: 2000 })
  raft.step({ ...from, message: { type: 'voteReply', epoch: 2, preVote: false, granted: true } })
  // The follower holds five entries of nine.
  raft.step({
    ...from,
    message: { type: 'conflict', epoch: 2, from: 9, position: 5, positionEpoch: 1, attempt: 1 },
  })
  raft.step({ ...from, message: { type: 'appendReply', epoch: 2, matched: 5, durable: 5 } })
  t.match(raft.ready().reads, whole([{ to: 2, from: 5 }]))
  // It catches up another way, all is committed, and the log is trimmed before the read ends.
  raft.step({ type: 'logDurable', position: 10, truncations: 0 })
  raft.step({ ...from, message: { type: 'appendReply', epoch: 2, matched: 10, durable: 10 } })
  t.equal(raft.highWatermark, 10)
  raft.step({ type: 'trimmed', position: 8 })
  raft.step({ type: 'read', to: 2, from: 5, until: 10, bytes: 100, entries: 'entries', epoch: 2 })
  t.notOk(raft.ready().messages.some(({ message }) => message.type === 'appendRequest' && message.from === 5))
})

t.test('R-27: a log that is being replaced does not change until it begins anew', async (t) => {
  const raft = member({ voters: [1, 2], epochs: [{ epoch: 1, from: 0 }], end: 3, epoch: 1 })
  const from = { type: 'receive', from: 2, nowMs: 0 } as const
  const membership = { ...membershipOf([1, 2]), position: -1 }
  const place = { epoch: 2, position: 10, positionEpoch: 2, offset: 8, start: 8, membership }
  const install = {
    type: 'installRequest',
    ...place,
    size: 0,
    crc: 0,
    at: 0,
    chunk: Buffer.alloc(0),
  } as const
  raft.step({ ...from, message: install })
  t.equal(receivedChunks(raft.ready()).length, 1)
  raft.step({ type: 'installing', nowMs: 0 })
  const epochRanges = [{ epoch: 2, until: 5 }]
  const append = {
    type: 'appendRequest',
    epoch: 2,
    fromEpoch: 1,
    epochRanges,
    entries: 'entries',
    highWatermark: 0,
  } as const
  raft.step({ ...from, message: { ...append, from: 2, attempt: 0 } })
  raft.step({ ...from, message: install })
  raft.step({ type: 'campaign', nowMs: 0 })
  raft.step({ ...from, message: { type: 'timeoutNow', epoch: 2 } })
  const ready = raft.ready()
  t.same([ready.operations, receivedChunks(ready), raft.role, raft.endPosition], [[], [], 'follower', 3])
  // A sync that began before the reset ends after it.
  const { truncations } = raft
  raft.step({ type: 'reset', position: 10, positionEpoch: 2, membership })
  raft.step({ type: 'logDurable', position: 12, truncations })
  t.same([raft.endPosition, raft.durablePosition, raft.highWatermark], [10, 10, 10])
  t.match(raft.ready().messagesAfterHardState.at(-1)?.message, {
    type: 'appendReply',
    matched: 10,
    durable: 10,
  })
  raft.step({
    ...from,
    message: { ...append, from: 10, fromEpoch: 2, epochRanges: [{ epoch: 2, until: 12 }], attempt: 0 },
  })
  t.equal(raft.endPosition, 12)
  // The image arrives again.
  raft.step({ ...from, message: install })
  t.same([receivedChunks(raft.ready()), raft.endPosition], [[], 12])
})

t.test('R-26: logs that differ in a million entries are reconciled in a few round trips', async (t) => {
  // Each has led every other epoch without reaching the other: twenty epochs of 50,000 entries.
  const logOf = (first: number): Entry[] => {
    const entries: Entry[] = [{ at: 0, width: 1, epoch: 1, label: 'E' }]
    for (let round = 0; round < 20; round++) {
      const epoch = first + 2 * round
      const at = 1 + round * 50_000
      entries.push({ at, width: 1, epoch, label: 'E' }, { at: at + 1, width: 49_999, epoch, label: 'x' })
    }
    return entries
  }
  const make = (id: number, first: number): Member => {
    const entries = logOf(first)
    const disk = { entries, hardState: { epoch: entries.at(-1)?.epoch ?? 0, votedFor: id } }
    const options = {
      id,
      voters: [1, 2],
      settings: { ...settings, inflightBytesMax: 1e9, inflightAppendsMax: 64 },
      random: () => 0.5,
      appendEntriesMax: 100,
    }
    return new Member(options, disk, 0)
  }
  const [one, two] = [make(1, 2), make(2, 3)]
  two.raft.step({ type: 'campaign', nowMs: 10_000 })
  let toFollower = 0
  for (let round = 0; round < 200 && two.raft.highWatermark < two.end; round++) {
    for (const [member, other] of [
      [two, one],
      [one, two],
    ] as const) {
      const leaving = [...member.turn(), ...member.endHardState(10_000)]
      if (member.wantsSync) member.endSync()
      leaving.push(...member.turn())
      for (const { message } of leaving) {
        if (message.type === 'appendRequest') toFollower++
        other.receive(member.id, message, 10_000)
      }
    }
  }
  t.equal(one.end, two.end)
  t.equal(two.raft.highWatermark, 1_000_002)
  t.comment(`${toFollower} appends and probes`)
  t.ok(toFollower <= 50, `${toFollower} appends and probes`)
})
