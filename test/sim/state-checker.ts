/**
 * Sees all quorums of all brokers at once, which no broker can: who leads, what each disk holds, what was
 * ever committed. After each turn of each member it checks the invariants of the quorum. The name is
 * TigerBeetle's.
 *
 * It keeps its state by member (base/member.ts), and speaks of brokers to the rest of the simulation.
 */
import { brokerOf, formatMember } from '../../src/base/member.ts'
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import type { Log } from '../../src/log/log.ts'
import { haveSameMembers, isJoint, isVoter, type Membership, members } from '../../src/raft/membership.ts'
import type { Raft } from '../../src/raft/raft.ts'
import type { LogEntries } from '../../src/replica/log-entries.ts'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'
import { AcknowledgedDisks } from './acknowledged-disks.ts'
import { DamagedEnds } from './damage/damaged-ends.ts'
import type { QuorumEventType } from './faults.ts'
import { type AnyMachine, attachHooks } from './hooks.ts'
import {
  deletedVoters,
  electableWithout,
  lostAtRestart,
  type MemberState,
  misorderedBounds,
  notDurable,
  overestimatedVoters,
  type QuorumState,
  regressions,
  staleMembership,
} from './invariants.ts'
import type { Recorder } from './recorder.ts'
import { ManifestChecker } from './tiering/manifest-checker.ts'

/** Something that faults wait for. */
export interface QuorumEvent {
  readonly type: QuorumEventType
  /** The broker to which it happened. */
  readonly node: number
  /** The name of the quorum. */
  readonly name: string
  readonly epoch: number
  /** The brokers of the voters that are in force there. */
  readonly voters: readonly number[]
}

export interface OpenReplica {
  readonly member: QuorumMember
  /** The state machine that runs on its log. */
  readonly machine: AnyMachine | undefined
}

type Violate = (what: string) => void

export class StateChecker {
  /** Called for events in quorums of several members. */
  onEvent: (event: QuorumEvent) => void = () => {}
  /** The brokers whose members are not checked. */
  readonly ignored = new Set<number>()
  /** The data directories whose members are not checked. */
  readonly ignoredDirectories: string[] = []
  /** Whether disks have gone back in time. From then on only what a single process promises is checked. */
  isRolledBack = false
  /** Whether the cluster has been recovered. */
  hasStartedOver = false
  /**
   * The batches that the simulation has damaged, as '<directory> <base offset>'. Above the recovery point, a start takes
   * one for a torn write. The log may then end there; see `damagedEnds`.
   */
  readonly damagedBatches = new Set<string>()
  /** The brokers that a life-cycle run has left no choice but an older copy. Accident runs check what follows. */
  readonly acceptedRollbacks = new Set<number>()
  readonly damagedEnds = new DamagedEnds()
  readonly manifests: ManifestChecker
  readonly disks: AcknowledgedDisks
  readonly #recorder: Recorder
  readonly #quorums = new Map<string, QuorumState>()
  readonly #machines = new WeakMap<object, OpenReplica['machine']>()
  #detach: () => void = () => {}

  constructor(recorder: Recorder, controllers: number) {
    this.#recorder = recorder
    this.manifests = new ManifestChecker(recorder)
    this.disks = new AcknowledgedDisks(recorder, controllers)
  }

  /** Checks each turn of each member in this process from now on. */
  attach(): void {
    this.#detach = attachHooks({
      turnEnded: (member, raft) => this.#check(member, raft),
      machineOpened: (replica, machine) => this.#machines.set(replica, machine),
      metadataChanged: (change) => this.disks.metadataChanged(change),
      proposed: (member, batch, proposed) => this.disks.proposed(member, batch, proposed),
      acknowledged: (member, endOffset) => {
        const isChecked = !this.#isIgnored(brokerOf(member.member), member.log.directory)
        if (isChecked && !this.#quorum(member.name).isUnsynced)
          this.disks.acknowledged(member, endOffset, this)
      },
      deleting: (name, member, dataDir) => {
        if (this.#isIgnored(brokerOf(member), dataDir)) return
        this.#quorum(name).deleted.add(member)
        this.#checkDeletions(this.#quorum(name))
      },
      topicDeleted: (id) => this.manifests.deletedTopics.add(id),
      violate: (what) => this.#recorder.violate(what),
    })
  }

  detach(): void {
    this.#detach()
  }

  /** The process of a broker has ended. What its disk holds stays known. */
  processEnded(node: number): void {
    for (const state of this.#membersOn(node)) {
      state.role = 'follower'
      state.hasEnded = true
    }
  }

  /** The disk of a broker whose process has ended was replaced. */
  diskLost(node: number): void {
    for (const state of this.#membersOn(node)) state.isLost = true
  }

  /** After a recovery of the cluster, nothing that its quorums have promised holds any more. */
  startOver(): void {
    for (const { name, members } of [...this.#quorums.values()]) {
      this.#quorums.delete(name)
      // Only what was committed has been trimmed.
      const starts = [...members.values()].map(({ logStart }) => logStart)
      this.#quorum(name).highWatermark = Math.max(0, ...starts)
    }
    this.hasStartedOver = true
  }

  /** An operator lets a quorum continue without its lost majority, so only what the intact members have still counts. */
  forgetCommits(name: string, intact: readonly number[]): void {
    const before = this.#quorum(name)
    this.#quorums.delete(name)
    const quorum = this.#quorum(name)
    for (const [id, state] of before.members) {
      if (!intact.includes(id)) continue
      quorum.members.set(id, state)
      quorum.latest.set(brokerOf(id), state)
      quorum.highWatermark = Math.max(quorum.highWatermark, state.member.log.start, state.highWatermark)
    }
  }

  /** An operator has accepted its loss, so it starts over under the same id. */
  forgetMember(name: string, member: number): void {
    this.#quorum(name).members.delete(member)
  }

  /** Returns a member if it is open. */
  running(name: string, member: number): QuorumMember | undefined {
    const state = this.#quorums.get(name)?.members.get(member)
    return state?.hasEnded === false && state.member.isOpen ? state.member : undefined
  }

  /** Returns the brokers on which a member of a quorum is open. */
  holdersOf(name: string): number[] {
    const ids = [...(this.#quorums.get(name)?.members.keys() ?? [])]
    return ids.filter((id) => this.running(name, id) !== undefined).map(brokerOf)
  }

  /** Returns the memberships under which these members may need votes: that of the longest log, and any committed later. */
  possibleMemberships(name: string, ids: readonly number[]): Membership[] {
    const committed = this.#quorums.get(name)?.membership ?? null
    const [best] = ids
      .flatMap((id) => this.#quorums.get(name)?.members.get(id) ?? [])
      .sort(
        ({ member: { log: a } }, { member: { log: b } }) =>
          b.lastEpoch - a.lastEpoch || b.endPosition - a.endPosition,
      )
    const own = best === undefined ? [] : [best.membership]
    return committed === null || committed.position <= (best?.configured ?? -2) ? own : [...own, committed]
  }

  /** Returns the brokers of the committed voters: two sets in a joint membership. */
  committedVotersOf(name: string): number[][] {
    const { voters = [], outgoing = [] } = this.#quorums.get(name)?.membership ?? {}
    return [voters, outgoing].filter((set) => set.length > 0).map((set) => set.map(brokerOf))
  }

  /** Returns the member that is the only committed voter; undefined if there are more. */
  onlyVoterOf(name: string): number | undefined {
    const { voters = [], outgoing = [] } = this.#quorums.get(name)?.membership ?? {}
    return voters.length + outgoing.length === 1 ? voters[0] : undefined
  }

  /** Returns the last replica of each quorum on a broker, also after it was closed. */
  replicasOn(node: number): Pick<MemberState, 'member' | 'highWatermark'>[] {
    return [...this.#quorums.values()].flatMap(({ latest }) => latest.get(node) ?? [])
  }

  /** Returns the high watermark of a member as far as its own disk has synced, also after its process has ended. */
  highWatermarkOf(name: string, member: number): number {
    const state = this.#quorums.get(name)?.members.get(member)
    return state === undefined ? 0 : Math.min(state.highWatermark, state.durableOffset)
  }

  /** The topic of this quorum acknowledges what is not synced. */
  setUnsynced(name: string): void {
    this.#quorum(name).isUnsynced = true
  }

  /** Returns the quorums of several members that a broker leads. */
  ledBy(node: number): string[] {
    return [...this.#quorums.values()]
      .filter(({ latest }) => {
        const state = latest.get(node)
        const voters = state?.member.voters ?? []
        // The replica of a deleted topic is closed without a further turn, in the role that it had.
        if (state?.member.isOpen !== true) return false
        return state.role === 'leader' && (voters.length > 1 || !voters.includes(node))
      })
      .map(({ name }) => name)
  }

  /** Returns the leader of the newest epoch, or null. */
  leaderOf(name: string): Omit<QuorumEvent, 'type'> | null {
    const quorum = this.#quorums.get(name)
    if (quorum === undefined) return null
    const epoch = Math.max(...quorum.leaders.keys())
    const member = quorum.members.get(quorum.leaders.get(epoch) ?? -1)?.member
    return member === undefined ? null : { node: brokerOf(member.member), name, epoch, voters: member.voters }
  }

  /** Returns the last leader before an epoch; -1 for none. */
  leaderBefore(name: string, epoch: number): number {
    const earlier = [...(this.#quorums.get(name)?.leaders ?? [])].filter(([other]) => other < epoch)
    return brokerOf(earlier.reduce((last, other) => (other[0] > last[0] ? other : last), [-1, -1])[1])
  }

  /** Returns where the last replica on a node has its log, also after that was closed. */
  logOf(
    name: string,
    node: number,
  ): Pick<Log, 'directory' | 'start' | 'end' | 'manifest' | 'damage'> | undefined {
    return this.#quorums.get(name)?.latest.get(node)?.member.log
  }

  /** Returns the replica on a node, or why it is not in service. */
  openReplica(name: string, node: number): OpenReplica | string {
    const state = this.#quorums.get(name)?.latest.get(node)
    if (state === undefined || state.hasEnded || !state.member.isOpen) return 'is not open'
    const { member, raft } = state
    if (name !== clusterLogName && !isVoter(raft.membership, raft.id)) return 'does not vote'
    return { member, machine: this.#machines.get(member) }
  }

  /**
   * Returns the quorums that can do without the copy of a node: it is one of at least three voters, on which all
   * of them agree.
   */
  redundantOn(node: number): string[] {
    return [...this.#quorums.keys()].filter((name) => {
      const voters = this.intactVotersOf(name) ?? []
      return voters.length >= 3 && voters.includes(node) && !this.hasHoleBeside(name, node)
    })
  }

  /**
   * Whether another voter has damaged batches, such as a write that a power loss has garbled. With the copy of `node`
   * goes the proof that they were never committed, and the partition then waits for an operator.
   */
  hasHoleBeside(name: string, node: number): boolean {
    const others = (this.intactVotersOf(name) ?? []).filter((voter) => voter !== node)
    return others.some((voter) => (this.logOf(name, voter)?.damage.length ?? 0) > 0)
  }

  /** Returns the brokers of the voters of a quorum, if all of them have their disks and agree on who votes. */
  intactVotersOf(name: string): readonly number[] | null {
    const quorum = this.#quorums.get(name)
    const voters = quorum?.latest.get(this.leaderOf(name)?.node ?? -1)?.raft.membership.voters
    const agrees = (voter: number): boolean => {
      const state = quorum?.latest.get(brokerOf(voter))
      if (state?.raft.id !== voter || state.isLost || isJoint(state.raft.membership)) return false
      return haveSameMembers(state.raft.membership.voters, voters ?? [])
    }
    return voters?.every(agrees) === true ? voters.map(brokerOf) : null
  }

  /** Returns why the replicas do not all hold the same, committed and durable; null when they do. */
  notConverged(isAlive: (node: number) => boolean): string | null {
    for (const { name, members, latest } of this.#quorums.values()) {
      const live = [...latest].filter(([node]) => isAlive(node)).map(([, state]) => state)
      const leader = live.find(({ role, member }) => role === 'leader' && member.isOpen)
      if (leader === undefined) {
        if (canElect(live)) return `${name} has not elected a leader yet`
        // The partition is deleted or offline, and the final reading will tell if it should not be.
        continue
      }
      const end = leader.raft.endPosition
      for (const voter of leader.raft.membership.voters) {
        const state = members.get(voter)
        if (state === undefined) return `${name} is not on n${formatMember(voter)}`
        const { member, raft } = state
        if (member.fault !== null)
          return `${name} is offline on n${formatMember(voter)}: ${member.fault.message}`
        if (raft.highWatermark === end && raft.endPosition === end && raft.durablePosition === end) continue
        return `${name} on n${formatMember(voter)}: ${raft.highWatermark} committed and ${raft.durablePosition} durable of ${end}`
      }
    }
    return null
  }

  /** The write-ahead log may have restored the first batches of a doubtful tail, so the damage may lie before the end. */
  #isDamagedAtEnd({ log, isInDoubt }: QuorumMember): boolean {
    if (this.damagedBatches.has(`${log.directory} ${log.end}`)) return true
    return isInDoubt && [...this.damagedBatches].some((one) => one.startsWith(`${log.directory} `))
  }

  #hasJoined(node: number): boolean {
    return this.#quorums.get(clusterLogName)?.latest.get(node)?.member.hasLeader === true
  }

  #isIgnored(node: number, path: string): boolean {
    return this.ignored.has(node) || this.ignoredDirectories.some((directory) => path.startsWith(directory))
  }

  #membersOn(node: number): MemberState[] {
    const all = [...this.#quorums.values()].flatMap(({ members }) => [...members.values()])
    return all.filter(({ raft }) => brokerOf(raft.id) === node)
  }

  #quorum(name: string): QuorumState {
    let quorum = this.#quorums.get(name)
    if (quorum === undefined) {
      const committed = { epochs: [], committedFrom: -1, highWatermark: 0, commits: [], membership: null }
      quorum = {
        name,
        members: new Map(),
        latest: new Map(),
        leaders: new Map(),
        deleted: new Set(),
        truncatedIn: new Map(),
        isUnsynced: false,
        ...committed,
      }
      this.#quorums.set(name, quorum)
    }
    return quorum
  }

  #check(member: QuorumMember, raft: Raft<LogEntries>): void {
    const { name, log } = member
    const node = brokerOf(raft.id)
    if (member.fault !== null) {
      // The fault may have interrupted a truncation or an installation, which is then done in part.
      const last = this.#quorums.get(name)?.members.get(raft.id)
      if (last?.member === member && (raft.truncations !== last.truncations || raft.isInstalling))
        last.durable = Math.min(last.durable, log.durablePosition)
      return
    }
    // While an image is installed the core still describes the old log.
    if (raft.isInstalling || raft.endPosition !== log.endPosition) return
    if (this.#isIgnored(node, log.directory)) return
    const quorum = this.#quorum(name)
    const violate: Violate = (what) => this.#recorder.violate(`${name} on n${formatMember(raft.id)}: ${what}`)
    const before = quorum.members.get(raft.id)
    // Until its admission the broker takes itself for an earlier member, which is harmless while no leader accepts it.
    const isUnadmitted = before?.isLost === true && name === clusterLogName
    if (isUnadmitted && member.leaderId < 0) return
    const now = stateOf(member, raft)
    const hasRestarted = before !== undefined && before.member !== member
    quorum.members.set(raft.id, now)
    quorum.latest.set(node, now)
    if (member.isReadOnly) this.#noteReadOnly(`${name} ${now.epoch}`)
    if (now.logStart > (before?.logStart ?? Infinity)) this.#noteEarlyStart(member, raft)
    if (before?.member === member && !quorum.isUnsynced)
      for (const violation of regressions(now, before)) violate(violation)
    if (this.isRolledBack) {
      if (now.role !== 'leader') return
      // Epochs are used again, so the highest one need not be the newest.
      quorum.leaders.clear()
      quorum.leaders.set(now.epoch, raft.id)
      this.#noteMembership(quorum, raft)
      return
    }
    for (const violation of hasRestarted ? lostAtRestart(quorum, before, now) : []) {
      if (this.#isDamagedAtEnd(member)) {
        this.#recorder.count('damage: truncated as a torn tail')
        this.damagedEnds.add(name)
        quorum.truncatedIn.set(raft.id, now.epoch)
      } else if (before?.isLost === true && this.acceptedRollbacks.has(node))
        this.#recorder.endAtLimit('an older copy of a disk is needed for a majority')
      else violate(violation)
    }
    quorum.highWatermark = Math.max(quorum.highWatermark, now.highWatermark)
    for (const violation of misorderedBounds(quorum, now)) violate(violation)
    if (!quorum.isUnsynced && raft.durablePosition > log.durablePosition)
      violate(`${raft.durablePosition} count as durable, and ${log.durablePosition} are`)
    if (now.role === 'leader' && before?.role !== 'leader') this.#checkElection(quorum, node, now, violate)
    this.#reportEvents(quorum, node, before, now)
    if (now.role === 'leader' || before?.role === 'leader') this.#noteMembership(quorum, raft)
    if (quorum.isUnsynced) return
    for (const violation of this.manifests.check(quorum, log)) violate(violation)
    if (now.truncations !== before?.truncations)
      for (const violation of staleMembership(now)) violate(violation)
    if (now.role === 'leader') for (const violation of overestimatedVoters(quorum, now)) violate(violation)
    if (now.committed > (before?.committed ?? now.committed)) {
      this.#checkCommit(quorum, now, before, violate)
    }
  }

  /** Without a majority that has space, a deletion takes effect before its commit (docs/operations.md). */
  #noteEarlyStart({ name, log, space }: QuorumMember, raft: Raft<LogEntries>): void {
    const isUncommitted = log
      .controlEntriesBetween(raft.highWatermark, log.endPosition)
      .some(({ controlEntry }) => controlEntry.kind === 'logStart' && controlEntry.offset === log.start)
    if (!space.isShort || !isUncommitted) return
    for (const [key, quorum] of this.#recorder.quorumNames)
      if (quorum === name) this.#recorder.earlyStarts.add(`${key} ${log.start}`)
  }

  #noteReadOnly(epoch: string): void {
    if (!this.#recorder.readOnlyEpochs.has(epoch)) this.#recorder.count('read-only leader')
    this.#recorder.readOnlyEpochs.add(epoch)
  }

  #noteMembership(quorum: QuorumState, { membership, isMembershipCommitted }: Raft<LogEntries>): void {
    if (!isMembershipCommitted || membership.position <= (quorum.membership?.position ?? -2)) return
    quorum.membership = membership
    this.#checkDeletions(quorum)
  }

  #checkDeletions(quorum: QuorumState): void {
    if (this.isRolledBack) return
    for (const violation of deletedVoters(quorum)) this.#recorder.violate(`${quorum.name}: ${violation}`)
  }

  /** There is one leader in an epoch, and it has all that was committed in earlier epochs. */
  #checkElection(quorum: QuorumState, node: number, now: MemberState, violate: Violate): void {
    const { epoch, raft, member } = now
    const leader = quorum.leaders.get(epoch)
    if (leader !== undefined && leader !== raft.id)
      violate(`leads epoch ${epoch}, and so does n${formatMember(leader)}`)
    quorum.leaders.set(epoch, raft.id)
    if (raft.membership.voters.length > 1) {
      // Records that only the leader before had may be lost.
      this.#recorder.disrupt()
      this.#recorder.count('elected by several voters')
      this.#report('leaderElected', node, quorum, now)
    }
    if (quorum.isUnsynced) return
    // A leader of a later epoch may have committed more already; then this one is a stale leader.
    const commit = quorum.commits.findLast((other) => other.epoch < epoch)
    // A new leader appends one entry to begin its epoch. Do not count that entry. If `needsEpochStart` is set, the
    // leader is the only voter and has not appended the entry yet.
    const held = member.log.endPosition - (raft.leader?.needsEpochStart ? 0 : 1)
    if (commit === undefined || held >= commit.position) return
    if (this.damagedEnds.explainsLoss(quorum, raft.id, held + 1))
      this.#recorder.endAtLimit('damage: records lost at the end of a log')
    else violate(`leads epoch ${epoch} with ${held}, where ${commit.position} were committed`)
  }

  #reportEvents(quorum: QuorumState, node: number, before: MemberState | undefined, now: MemberState): void {
    const { role, epoch, raft, configured } = now
    if (before?.member !== now.member) return
    // A candidate in the epoch of before only asks for pre-votes.
    if (role === 'candidate' && epoch > before.epoch) {
      this.#report('electionStarted', node, quorum, now)
      const joined = this.holdersOf(clusterLogName).filter((id) => this.#hasJoined(id))
      this.damagedEnds.electionStarted(quorum.name, raft.id, joined)
    }
    // A faulty leader may leave the joint membership in the very turn in which it enters it.
    const newest = [raft.membership, raft.membershipAt(configured)]
    if (role === 'leader' && newest.some((one) => one.position > before.configured && isJoint(one)))
      this.#report('reconfigurationStarted', node, quorum, now)
  }

  #report(type: QuorumEventType, node: number, { name }: QuorumState, { epoch, raft }: MemberState): void {
    const { membership } = raft
    if (members(membership).length > 1)
      this.onEvent({ type, node, name, epoch, voters: membership.voters.map(brokerOf) })
  }

  /**
   * What is committed stays committed in the same epoch, is durable on a majority, and cannot be undone by an
   * election.
   */
  #checkCommit(
    quorum: QuorumState,
    now: MemberState,
    before: MemberState | undefined,
    violate: Violate,
  ): void {
    const { membership, member, committed, role, epoch } = now
    const { log } = member
    const from = before?.committed ?? 0
    for (let position = Math.max(from, log.base.position); position < committed; position++) {
      if (quorum.committedFrom < 0) quorum.committedFrom = position
      const index = position - quorum.committedFrom
      const entryEpoch = log.epochBefore(position + 1)
      const known = index < 0 ? undefined : quorum.epochs[index]
      if (known === undefined && index >= 0) quorum.epochs[index] = entryEpoch
      else if (known !== undefined && known !== entryEpoch)
        violate(`${position} was committed in epoch ${known}, and is again in ${entryEpoch}`)
    }
    if (role !== 'leader') return
    // A change of voters may begin in the turn of the commit that it waited for; then those before it have decided.
    const deciding = before === undefined ? [membership] : [membership, before.membership]
    for (const invariant of [notDurable, electableWithout]) {
      const found = deciding.map((voters) => invariant(quorum, voters, committed, log.epochBefore(committed)))
      if (!found.includes(null)) violate(`${committed} is committed, ${found[0]}`)
    }
    const last = quorum.commits.at(-1)
    if (last?.epoch === epoch) last.position = Math.max(last.position, committed)
    else if (last === undefined || last.epoch < epoch) quorum.commits.push({ epoch, position: committed })
  }
}

function stateOf(member: QuorumMember, raft: Raft<LogEntries>): MemberState {
  const { log, highWatermark } = member
  return {
    member,
    raft,
    highWatermark,
    committed: raft.highWatermark,
    logStart: log.start,
    epoch: raft.epoch,
    durable: log.durablePosition,
    durableOffset: log.offsetAt(Math.max(log.durablePosition, log.base.position)),
    role: member.role,
    membership: raft.membership,
    configured: raft.membership.position,
    truncations: raft.truncations,
    hasEnded: false,
    isLost: false,
  }
}

/** Whether a majority of the voters runs. */
function canElect(states: readonly MemberState[]): boolean {
  const running = states.filter(({ hasEnded, member }) => !hasEnded && member.isOpen)
  return running.some(({ raft: { membership } }) => {
    const voters = running.filter(({ member }) => membership.voters.includes(member.member))
    return voters.length > membership.voters.length / 2
  })
}
