/** One row for each rule of `nextStep`. Broker 1 decides, and '3.2' is incarnation 2 on broker 3. */
import t from 'tap'
import { brokerOf, memberOf } from '../../../src/base/member.ts'
import {
  type Facts,
  nextStep,
  noStall,
  type OpenReplica,
  type Stall,
  type Step,
  type UnusableReplica,
} from '../../../src/broker/replicas/next-step.ts'
import { type LogCopy, orphanOn, withoutLog } from '../../../src/broker/replicas/stranded-quorum.ts'
import type { Placement } from '../../../src/machines/cluster/state.ts'

function member(name: string): number {
  const [broker = 0, incarnation = 0] = name.split('.').map(Number)
  return memberOf(broker, incarnation)
}

const members = (names: string): number[] => (names === '' ? [] : names.split(' ').map(member))

function placed(names: string, revision = 0): Placement {
  return { revision, members: members(names), reassignment: null }
}

function moving(from: string, to: string, names: string, revision: number): Placement {
  const reassignment = { id: 0, from: members(from), to: members(to), isRepair: false }
  return { ...placed(names, revision), reassignment }
}

function repairing(names: string, revision: number): Placement {
  const brokers = members(names).map(brokerOf)
  return { ...placed(names, revision), reassignment: { id: 0, from: brokers, to: brokers, isRepair: true } }
}

/** @param voters '1 2', or '1 2 to 2 3.1' for a joint membership */
function following(voters: string, revision = 0): OpenReplica {
  const [current = '', outgoing = ''] = voters.split(' to ').reverse()
  const membership = { voters: members(current), outgoing: members(outgoing), revision }
  return { state: 'following', member: 1, membership, isCommitted: true }
}

const leading = (voters: string, revision = 0): OpenReplica => ({
  ...following(voters, revision),
  state: 'leading',
})
const unusable = (state: UnusableReplica['state']): UnusableReplica => ({ state, member: 1 })
const offline = (broker: number) => (other: number) => other !== broker

const wait: Step = { type: 'wait' }
const replace = (names: string): Step => ({ type: 'replace', members: members(names) })
const change = (names: string, revision: number): Step => ({
  type: 'changeVoters',
  voters: members(names),
  revision,
})
const alone = (voters: string, intact: number[] = []): Step => ({
  type: 'dropLostVoter',
  member: 1,
  membership: following(voters).membership,
  intact,
})

const settled: Facts = {
  broker: 1,
  placement: placed('1 2 3'),
  stored: [1],
  replica: following('1 2 3'),
  reportedLost: [],
  isAlive: () => true,
  leader: 2,
  hasOrphan: false,
  isRetired: () => false,
  lostRevision: -1,
  stall: noStall,
}
const move = moving('1 2 3', '1 2 4', '1 2 4.1 3', 1)
const cancelled = moving('1 2 3', '1 2 3', '1 2 3 4.1', 2)

const poll: Step = { type: 'wait', isPolling: true }
const survey: Step = { type: 'survey' }
const stalled = (stall: Partial<Stall>): Stall => ({ ...noStall, ...stall })
const ahead = { replica: leading('1 2 4.1', 1) }
const suspect = { leader: undefined, hasOrphan: true }
const orphan: LogCopy = { ...withoutLog(orphanOn(1)), lastEpoch: 3, endPosition: 9, revision: 2 }
const found = (placement: Placement, copy = orphan) => ({
  ...suspect,
  stall: stalled({ successor: { copy, placement } }),
})

/** A rule, the facts that differ from `settled`, and the step. */
type Row = readonly [string, Partial<Facts>, Step]

const tables: Record<string, readonly Row[]> = {
  files: [
    ['a settled follower waits', {}, wait],
    ['a placed member is opened', { stored: [], replica: null }, { type: 'open', member: 1 }],
    ['a broker without a member waits', { placement: placed('2 3'), stored: [], replica: null }, wait],
    [
      'a released member is closed',
      { placement: placed('2 3', 1), replica: following('1 2 3 to 2 3') },
      { type: 'close', isInDoubt: false },
    ],
    [
      'in doubt if its log has missed the move',
      { placement: placed('2 3', 1) },
      { type: 'close', isInDoubt: true },
    ],
    ['and then deleted', { placement: placed('2 3', 1), replica: null }, { type: 'delete', member: 1 }],
    [
      'a deleted topic releases its members',
      { placement: null, replica: null },
      { type: 'delete', member: 1 },
    ],
    [
      'a member that moves away stays until it is released',
      { placement: moving('1', '2', '2.1 1', 1), replica: following('2.1', 1) },
      wait,
    ],
    [
      'an earlier incarnation is deleted first',
      { placement: moving('2', '1', '1.2 2', 2), replica: null },
      { type: 'delete', member: 1 },
    ],
    [
      'unless it is being replaced',
      { placement: repairing('1.1 2 3', 1), replica: null },
      { type: 'open', member: member('1.1') },
    ],
  ],
  'lost replicas': [
    ['a damaged replica is set aside', { replica: unusable('damaged') }, { type: 'setAside', member: 1 }],
    ['the only copy stays in place', { placement: placed('1'), replica: unusable('damaged') }, wait],
    [
      'so does the only source of a move',
      { placement: moving('1', '2', '2.1 1', 1), replica: unusable('damaged') },
      { type: 'reportLost', member: 1 },
    ],
    ['a lost replica is reported', { replica: unusable('lost') }, { type: 'reportLost', member: 1 }],
    ['a failed disk is no loss', { replica: unusable('failed') }, wait],
    ['a follower leaves a report to its leader', { reportedLost: [3] }, wait],
    ['the leader has the member replaced', { replica: leading('1 2 3'), reportedLost: [3] }, replace('3')],
    [
      'the released voter leaves at the same revision',
      { placement: repairing('1 2 3.1', 1), replica: leading('1 2 3') },
      change('1 2', 0),
    ],
    [
      'its successor joins at the new one',
      { placement: repairing('1 2 3.1', 1), replica: leading('1 2'), reportedLost: [3] },
      change('1 2 3.1', 1),
    ],
  ],
  'quorums of two': [
    [
      'the intact one continues alone',
      { placement: placed('1 2'), replica: following('1 2'), reportedLost: [2] },
      alone('1 2'),
    ],
    [
      'but not because the other has been released: this log may be an older copy',
      { placement: repairing('1 2.1', 1), replica: following('1 2') },
      wait,
    ],
    [
      'also when both sets need it',
      { replica: following('1 2 to 1 3'), reportedLost: [2, 3] },
      alone('1 2 to 1 3'),
    ],
    [
      'a third voter that is intact stays',
      { replica: following('1 2 to 1 3'), reportedLost: [3] },
      alone('1 2 to 1 3', [2]),
    ],
    [
      'not when one set can do without it',
      { replica: following('1 2 to 1 2 3'), reportedLost: [2, 3] },
      wait,
    ],
    ['not when one set lacks it', { replica: following('1 2 to 2 3'), reportedLost: [2, 3] }, wait],
    ['not as a stand-in', { replica: { ...following('1 2'), state: 'standingIn' }, reportedLost: [2] }, wait],
    ['not on the word of an older image', { placement: placed('1 2'), replica: following('1 3.1', 1) }, poll],
  ],
  moves: [
    ['a settled leader waits', { replica: leading('1 2 3') }, wait],
    [
      'the leader applies a higher revision',
      { placement: move, replica: leading('1 2 3') },
      change('1 2 4.1', 1),
    ],
    ['but no lower one', { placement: move, replica: leading('1 2 3', 2) }, poll],
    ['a joint membership ends first', { placement: move, replica: leading('1 2 3 to 1 2 4.1', 1) }, wait],
    [
      'the new voters are committed first',
      { placement: move, replica: { ...leading('1 2 4.1', 1), isCommitted: false } },
      wait,
    ],
    [
      'a committed revision is finished',
      { placement: move, replica: leading('1 2 4.1', 1) },
      { type: 'finish', revision: 1 },
    ],
    [
      'a cancellation is committed although no voter changes',
      { placement: cancelled, replica: leading('1 2 3') },
      change('1 2 3', 2),
    ],
    [
      'a member that has left the voters is replaced',
      { placement: cancelled, replica: leading('1 2 4.1', 1) },
      replace('3'),
    ],
    [
      'also offline, if the quorum would shrink',
      { placement: cancelled, replica: leading('1 2 4.1', 1), isAlive: offline(3) },
      replace('3'),
    ],
    ['otherwise when its broker returns', { replica: leading('1 2'), isAlive: offline(3) }, wait],
    [
      'and a move continues without it',
      { placement: moving('1 2 3', '1 3 4', '1 3 4.1 2', 1), replica: leading('1 2'), isAlive: offline(3) },
      change('1 4.1', 1),
    ],
  ],
  restores: [
    ['a log that is ahead of the image waits for it', ahead, poll],
    [
      'and then asks the controller',
      { ...ahead, stall: stalled({ pauses: 1 }) },
      { type: 'confirmRevision', revision: 1 },
    ],
    ['a lost revision returns to the placement', { ...ahead, lostRevision: 1 }, replace('3')],
    [
      'a deleted member is not opened again',
      { replica: null, isRetired: () => true },
      { type: 'retire', member: 1 },
    ],
    [
      'it is reported to the leader alone',
      { replica: unusable('retired') },
      { type: 'reportLost', member: 1, onlyTo: 2 },
    ],
    ['and to nobody without one', { replica: unusable('retired'), leader: undefined }, poll],
    [
      'released files stay without a leader',
      { placement: placed('2 3', 1), replica: null, leader: undefined },
      poll,
    ],
    ['an ordinary election is not polled', { leader: undefined }, wait],
    ['nor is an orphan of a partition with a leader', { hasOrphan: true }, wait],
    ['a sign of a restore leads to a survey', { ...suspect, stall: stalled({ pauses: 6 }) }, survey],
    [
      'so does the survey of another broker',
      { leader: undefined, stall: stalled({ pauses: 6, isSurveyed: true }) },
      survey,
    ],
    [
      'a lost replica is reported between surveys',
      { ...suspect, replica: unusable('lost') },
      { type: 'reportLost', member: 1 },
    ],
    [
      'a member that has left the voters is a sign of a restore',
      { leader: undefined, placement: moving('1', '2', '2.1 1', 1), replica: following('2.1', 1) },
      poll,
    ],
    ['a long stall is reported', { ...suspect, stall: stalled({ pauses: 30 }) }, { type: 'reportStall' }],
    ['but only once', { ...suspect, stall: stalled({ pauses: 30, isReported: true }) }, survey],
    [
      'the newest copy continues',
      found(placed('1 2 3')),
      { type: 'continueFrom', member: 1, copy: orphan, revision: 2 },
    ],
    ['not for an earlier placement', found(placed('1 2')), poll],
    ['not once there is a leader', { ...found(placed('1 2 3')), leader: 2 }, wait],
    ['not when its files are gone', found(placed('1 2 3'), { ...orphan, member: member('1.1') }), poll],
    ['not on a failed disk', { ...found(placed('1 2 3')), replica: unusable('failed') }, poll],
    [
      'a broker without a member joins first',
      { ...found(placed('2 3')), placement: placed('2 3'), stored: [], replica: null },
      { type: 'joinPlacement', target: [2, 3] },
    ],
  ],
}

for (const [title, rows] of Object.entries(tables)) {
  t.test(title, async (t) => {
    for (const [rule, facts, step] of rows) t.strictSame(nextStep({ ...settled, ...facts }), step, rule)
  })
}
