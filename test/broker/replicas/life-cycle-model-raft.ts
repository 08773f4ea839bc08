/**
 * Raft with joint consensus, as far as the life cycle can tell (test/raft explores the real core). An election is one
 * step, a follower copies any prefix of a leader's log in one step, and a leader commits as soon as a quorum has its
 * log. Messages need no states of their own, because any step may be delayed for ever.
 */
import { brokerOf, formatMember } from '../../../src/base/member.ts'
import { haveSameMembers, isJoint, type Membership } from '../../../src/raft/membership.ts'
import { type Kind, type Transition, Violation } from './life-cycle-model-search.ts'
import {
  describe,
  intactReplicas,
  isIntact,
  type Log,
  leads,
  type Replica,
  type State,
  subsetsOf,
} from './life-cycle-model-state.ts'

export class AbstractRaft {
  /** What Raft takes for the identity of a member. */
  readonly #idOf: (member: number) => number

  constructor(idOf: (member: number) => number) {
    this.#idOf = idOf
  }

  /** The steps that Raft takes by itself. @throws Violation */
  transitions(state: State): Transition<State>[] {
    const replicas = intactReplicas(state)
    checkLogs(state, replicas)
    const leaders = replicas.filter(leads)
    const steps = leaders.flatMap((leader) => this.#leaderSteps(state, leader))
    const hasLeader = leaders.some((leader) => this.isConfirmed(state, leader))
    for (const candidate of replicas) steps.push(...this.#elections(state, candidate, replicas, hasLeader))
    return steps
  }

  /** The broker of the leader that a quorum would confirm. */
  leaderOf(state: State): number | undefined {
    const leader = intactReplicas(state).find((one) => leads(one) && this.isConfirmed(state, one))
    return leader && brokerOf(leader.member)
  }

  canElect(state: State): boolean {
    const replicas = intactReplicas(state)
    const wins = (one: Replica): boolean =>
      this.#elections(state, one, replicas, false).some(({ kind }) => kind === 'due')
    return this.leaderOf(state) !== undefined || replicas.some(wins)
  }

  /** Whether a quorum would confirm the leader. */
  isConfirmed(state: State, { log, epoch }: Replica): boolean {
    return log.hasQuorum((member) => (this.#find(state, member)?.epoch ?? Infinity) <= epoch)
  }

  /** New voters catch up first, and the change begins only when a majority of `voters` could commit it. */
  changeVoters(
    state: State,
    leader: Replica,
    voters: readonly number[],
    revision: number,
    kind: Kind,
  ): Transition<State>[] {
    const { log, epoch } = leader
    const before = log.membership.voters
    const added = voters.filter((voter) => !this.#includes(before, voter))
    if (added.some((voter) => this.#find(state, voter)?.log !== log))
      return added.flatMap((voter) => this.#send(state, leader, voter, kind))
    const inSync = voters.filter((voter) => (this.#find(state, voter)?.epoch ?? Infinity) <= epoch)
    if (2 * inSync.length <= voters.length) return []
    const outgoing = haveSameMembers(voters, before) ? [] : before
    return [this.#append(state, leader, { voters, outgoing, revision }, kind)]
  }

  /** See replica/force-voters.ts. */
  forceVoters(
    state: State,
    replica: Replica,
    intact: readonly number[],
    revision: number,
    kind: Kind,
  ): Transition<State> {
    const { member, epoch } = replica
    const membership = { voters: [member, ...intact], outgoing: [], revision }
    const label = (): string => `${formatMember(member)} forces ${describe(membership)}`
    return { ...this.#append(state, { ...replica, epoch: epoch + 1 }, membership, kind), label }
  }

  #leaderSteps(state: State, leader: Replica): Transition<State>[] {
    const { member, log, role } = leader
    const steps = log.members.flatMap((voter) => this.#send(state, leader, voter, 'due'))
    // The leader keeps replicating to removed voters until the membership change that removes them is committed.
    for (const voter of log.before?.members ?? [])
      if (!log.members.includes(voter)) steps.push(...this.#send(state, leader, voter, 'possible'))
    if (role !== 'leading') return steps
    if (isJoint(log.membership))
      steps.push(this.#append(state, leader, { ...log.membership, outgoing: [] }, 'due'))
    else if (!this.#includes(log.members, member)) {
      const to = withReplicas(state, [{ ...leader, role: 'following' }])
      steps.push({ kind: 'due', label: () => `${formatMember(member)} resigns`, to })
    }
    return steps
  }

  #send(state: State, leader: Replica, member: number, kind: Kind): Transition<State>[] {
    const follower = this.#find(state, member)
    if (follower === undefined || follower === leader) return []
    if (follower.epoch > leader.epoch) {
      const to = withReplicas(state, [{ ...leader, role: 'following', epoch: follower.epoch }])
      return [
        { kind, label: () => `${formatMember(follower.member)} fences ${formatMember(leader.member)}`, to },
      ]
    }
    if (follower.log.startsWith(leader.log)) return []
    // A part of the log that never names the follower lets it do nothing that an empty log does not.
    const first = leader.log.prefixes.findIndex(({ members }) => this.#includes(members, member))
    const missing = leader.log.prefixes.slice(first).filter((prefix) => !follower.log.startsWith(prefix))
    return missing.map((log) => {
      const isNonElectable = follower.role === 'standingIn' && log !== leader.log
      const role = isNonElectable ? 'standingIn' : 'following'
      const sent = withReplicas(state, [{ ...follower, role, epoch: leader.epoch, log }])
      const hasCaughtUp = follower.role === 'standingIn' && !isNonElectable
      const destroyed = hasCaughtUp ? state.destroyed.filter((one) => one !== member) : state.destroyed
      const label = (): string =>
        `${formatMember(leader.member)} sends ${log.length} entries to ${formatMember(follower.member)}`
      return { kind, label, ...this.#commit({ ...sent, destroyed }, leader) }
    })
  }

  #append(state: State, before: Replica, membership: Membership, kind: Kind): Transition<State> {
    const { member, epoch } = before
    const leader: Replica = {
      member,
      role: 'appending',
      epoch,
      log: before.log.append(epoch, member, membership),
    }
    const label = (): string => `${formatMember(member)} appends ${describe(membership)}`
    return { kind, label, ...this.#commit(withReplicas(state, [leader]), leader) }
  }

  #commit(state: State, leader: Replica): Pick<Transition<State>, 'to' | 'violation'> {
    const { log, epoch, role } = leader
    const hasLog = (member: number): boolean => {
      const replica = this.#find(state, member)
      return replica?.log === log && replica.epoch === epoch
    }
    if (role !== 'appending' || !log.hasQuorum(hasLog)) return { to: state }
    const to = withReplicas(state, [{ ...leader, role: 'leading' }])
    if (log.startsWith(state.committed) || state.isLossAccepted)
      return { to: { ...to, committed: log, isLossAccepted: false } }
    return state.committed.startsWith(log) ? { to } : { to, violation: 'the committed log forks' }
  }

  /** One for each smallest quorum. An election is a fault unless the partition needs it. */
  #elections(state: State, candidate: Replica, replicas: Replica[], hasLeader: boolean): Transition<State>[] {
    const { member, log, role } = candidate
    const { budget } = state
    if (role === 'standingIn' || (hasLeader && budget.elections === 0)) return []
    // A restart forgets the high watermark, after which any membership in the log lets its voters campaign.
    const mayCampaign = ({ members }: Log): boolean => this.#includes(members, member)
    const isDue = !hasLeader && mustCampaign(state, candidate, mayCampaign)
    if (!isDue && (budget.elections === 0 || !log.prefixes.some(mayCampaign))) return []
    const before = isDue ? state : { ...state, budget: { ...budget, elections: budget.elections - 1 } }

    const willing = replicas.filter((one) => one !== candidate && !one.log.isNewerThan(log))
    const wins = (voters: readonly Replica[]): boolean => {
      const members = [member, ...voters.map((one) => one.member)]
      return log.hasQuorum((voter) => this.#includes(members, voter))
    }
    const quorums = subsetsOf(willing).filter(
      (set) => wins(set) && !set.some((_, at) => wins(set.toSpliced(at, 1))),
    )
    return quorums.map((voters) => {
      const epoch = 1 + Math.max(candidate.epoch, ...voters.map((one) => one.epoch))
      const leader: Replica = { member, role: 'appending', epoch, log: log.append(epoch, member) }
      const followers = voters.map(
        (one): Replica => ({ ...one, epoch, role: leads(one) ? 'following' : one.role }),
      )
      const label = (): string => `${formatMember(member)} is elected in epoch ${epoch}`
      const elected = this.#commit(withReplicas(before, [leader, ...followers]), leader)
      return { kind: isDue ? 'due' : 'fault', label, ...elected }
    })
  }

  /** The replica that receives the messages for `member`. */
  #find({ brokers }: State, member: number): Replica | undefined {
    const id = this.#idOf(member)
    for (const { replica } of brokers) {
      if (replica === null || !isIntact(replica)) continue
      if (this.#idOf(replica.member) === id) return replica
    }
    return undefined
  }

  #includes(members: readonly number[], member: number): boolean {
    return members.some((one) => this.#idOf(one) === this.#idOf(member))
  }
}

/**
 * Whether a replica starts elections. A voter does. A removed voter also does, for as long as the membership change
 * that removed it may be uncommitted.
 */
export function mustCampaign(
  { committed }: State,
  { member, log }: Replica,
  isVoterOf = ({ members }: Log): boolean => members.includes(member),
): boolean {
  return isVoterOf(log) || (!committed.startsWith(log) && isVoterOf(log.before ?? log))
}

function withReplicas(state: State, changed: readonly Replica[]): State {
  const brokers = state.brokers.map((broker) => {
    const replica = changed.find(({ member }) => brokerOf(member) === broker.id)
    return replica === undefined ? broker : broker.with({ replica })
  })
  return { ...state, brokers }
}

/** @throws Violation @source Raft, figure 3 */
function checkLogs({ committed, isLossAccepted }: State, replicas: readonly Replica[]): void {
  for (const replica of replicas) {
    const { log, epoch } = replica
    if (leads(replica) && !isLossAccepted && epoch >= committed.epoch && !log.startsWith(committed))
      throw new Violation('a leader lacks a committed entry')
    if (replicas.some((other) => other.log.epoch === log.epoch && other.log.author !== log.author))
      throw new Violation('an epoch has two leaders')
  }
}
