/**
 * Decides how the voters of the metadata log follow the target, which is the list of the brokers that should be
 * controllers. A retired broker in the target is a vacancy. Pure; cluster-quorum.ts performs the steps.
 * @see docs/internals/replicas.md#who-decides-what
 */
import { type HostedBroker, sharingHost } from '../../base/hosts.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import { majority } from '../../raft/quorum.ts'

export interface ControllerCandidate extends HostedBroker {
  readonly rack: string | null
  readonly isDraining?: boolean | undefined
}

/** All ids are those of brokers. */
export interface QuorumFacts {
  /** The setting `lograft.controllers`; empty until the target is first stored. */
  readonly stored: readonly number[]
  /** Whether a target may reduce the number of voters. Before feature level 5, a short list removed no vote. */
  readonly mayShrink: boolean
  readonly founders: readonly number[]
  readonly voters: readonly number[]
  readonly brokers: ReadonlyMap<number, ControllerCandidate>
  readonly retired: ReadonlySet<number>
  readonly connected: readonly number[]
  /** The connected brokers that keep up with the log. */
  readonly inSync: readonly number[]
  /** They count as retired for as long as their decommission runs. */
  readonly leaving: readonly number[]
  /** Their copy of the log is being replaced. They must not vote with it, but keep their place in the target. */
  readonly outdated: readonly number[]
  /** The voters whose new copy of the log is in sync, and can take the seat of their outdated one. */
  readonly rebuilt: readonly number[]
}

export type QuorumStep =
  | { readonly type: 'storeTarget'; readonly target: readonly number[] }
  | { readonly type: 'changeVoters'; readonly voters: readonly number[] }
  /** These voters are due, but no majority of them is connected, or it would be a minority of the controllers. */
  | { readonly type: 'blocked'; readonly voters: readonly number[] }
  /** A broker of the target is not in sync, or no broker can fill a vacancy. */
  | { readonly type: 'wait' }
  | { readonly type: 'done' }

export function nextQuorumStep(facts: QuorumFacts): QuorumStep {
  const target = controllerTarget(facts)
  const voting = dueVoters(facts, target)
  const needed = majorityToKeep(facts, target, voting)
  const voters = [...voting, ...emptySeats(facts, voting, needed)]
  const isChange = !haveSameMembers(voters, facts.voters) || facts.rebuilt.length > 0
  const connected = voting.filter((id) => facts.connected.includes(id))
  const hasMajority = connected.length >= majority(voters.length) && majority(voters.length) >= needed
  if ((isChange || voting.length < voters.length) && !hasMajority) return { type: 'blocked', voters }
  if (needsStoring(facts, target)) return { type: 'storeTarget', target }
  if (isChange) return { type: 'changeVoters', voters }
  return { type: haveSameMembers(voting, target) ? 'done' : 'wait' }
}

/**
 * Returns the stored target, in which unlisted voters take the places of retired brokers. Without a stored one, the
 * target is the present voters, filled up with founders to the original size, so removing the setting removes no vote.
 */
export function controllerTarget({ stored, mayShrink, founders, voters, retired }: QuorumFacts): number[] {
  if (stored.length > 0) {
    const successors = voters.filter((id) => !stored.includes(id) && !retired.has(id))
    const target = stored.map((id) => (retired.has(id) ? (successors.shift() ?? id) : id))
    return mayShrink ? target : [...target, ...successors].slice(0, Math.max(target.length, voters.length))
  }
  const missing = preferring(without(founders, voters), (id) => !retired.has(id))
  return [...voters, ...missing].slice(0, Math.max(voters.length, founders.length))
}

/** Chooses a further controller: on its own host and, if possible, not draining and in its own rack. */
export function chooseSuccessor(
  brokers: ReadonlyMap<number, ControllerCandidate>,
  controllers: readonly number[],
  candidates: readonly number[],
): number | undefined {
  const hasOwnHost = (id: number): boolean => !sharingHost(brokers, [id, ...controllers]).includes(id)
  const hasOwnRack = (id: number): boolean =>
    controllers.every((other) => brokers.get(other)?.rack !== brokers.get(id)?.rack)
  const eligible = without(candidates, controllers)
    .filter(hasOwnHost)
    .sort((a, b) => a - b)
  return preferring(preferring(eligible, hasOwnRack), (id) => brokers.get(id)?.isDraining !== true)[0]
}

/** The voters that come closest to the target with the brokers that can vote now. */
function dueVoters(facts: QuorumFacts, target: readonly number[]): number[] {
  const { voters, brokers, connected, inSync, outdated } = facts
  const canVote = (id: number): boolean =>
    stays(facts, id) && !outdated.includes(id) && (voters.includes(id) || inSync.includes(id))
  const wanted = target.filter((id) => stays(facts, id))
  const others = preferring(without(voters, target).filter(canVote), (id) => connected.includes(id))
  while (wanted.length < target.length) {
    const successor = others.shift() ?? chooseSuccessor(brokers, wanted, inSync.filter(canVote))
    if (successor === undefined) break
    wanted.push(successor)
  }
  // A voter outside the target stays until its place is taken.
  return [...wanted.filter(canVote), ...others].slice(0, target.length)
}

/** The majority that a change must keep. It falls only when the target has fewer brokers that stay or succeed one. */
function majorityToKeep(facts: QuorumFacts, target: readonly number[], voting: readonly number[]): number {
  const controllers = new Set([...voting, ...target.filter((id) => stays(facts, id))])
  return majority(Math.min(facts.voters.length, target.length, controllers.size))
}

/**
 * Returns the empty seats: voters whose disk is being replaced, and whose removal would lower the majority below `needed`.
 * They stay in the membership without voting. One of three or five voters can be removed, but one of four cannot.
 */
function emptySeats(facts: QuorumFacts, voting: readonly number[], needed: number): number[] {
  return facts.voters
    .filter((id) => stays(facts, id) && facts.outdated.includes(id))
    .filter((_, kept) => majority(voting.length + kept) < needed)
}

function stays({ retired, leaving }: QuorumFacts, id: number): boolean {
  return !retired.has(id) && !leaving.includes(id)
}

function needsStoring({ stored, founders, leaving }: QuorumFacts, target: readonly number[]): boolean {
  if (stored.length > 0) return !haveSameMembers(stored, target)
  // Store it before a decommission changes the voters, so that they return to it if the decommission fails.
  return !haveSameMembers(founders, target) || leaving.some((id) => target.includes(id))
}

function without(ids: readonly number[], unwanted: readonly number[]): number[] {
  return ids.filter((id) => !unwanted.includes(id))
}

function preferring(ids: readonly number[], isPreferred: (id: number) => boolean): number[] {
  return [...ids.filter(isPreferred), ...ids.filter((id) => !isPreferred(id))]
}
