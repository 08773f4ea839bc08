/**
 * A model of one partition, for an exhaustive search. Every decision is the product's: `nextStep`, the controller and
 * the recovery plan. The model supplies what surrounds them: lagging images, delayed requests and reports, a failure
 * detector that errs, lost files, restores (life-cycle-model-restores.ts), and Raft with joint consensus
 * (life-cycle-model-raft.ts).
 *
 * Every path without faults must end, and only where the partition has settled. In the states that `needsOperator`
 * describes, and in no others, the model plays the operator.
 *
 * A broker performs the steps for its files as soon as it has applied an image. A delay in between looks to the
 * others like an image that lags.
 */
import { brokerOf, formatMember, incarnationOf } from '../../../src/base/member.ts'
import { type Facts, type LocalReplica, nextStep, type Step } from '../../../src/broker/replicas/next-step.ts'
import { targetOf } from '../../../src/machines/cluster/reassignments.ts'
import { haveSameMembers, isInForce, isJoint, isVoter } from '../../../src/raft/membership.ts'
import { Image, type Request } from './life-cycle-model-controller.ts'
import { isSettled, needsOperator, type Remedy, remedies } from './life-cycle-model-operator.ts'
import { AbstractRaft } from './life-cycle-model-raft.ts'
import {
  continueFrom,
  restoreFacts,
  restores,
  skippedEpochs,
  survey,
  withBroker,
} from './life-cycle-model-restores.ts'
import { type Kind, type System, type Transition, Violation } from './life-cycle-model-search.ts'
import {
  Broker,
  type Budget,
  isIntact,
  Log,
  names,
  type Replica,
  remember,
  type State,
  sorted,
  subsetsOf,
} from './life-cycle-model-state.ts'

export interface Scenario extends Budget {
  /** The first one leads at the start. */
  readonly founders: readonly number[]
  /** Where an operator may move the partition. A reassignment may also be cancelled. */
  readonly targets: readonly (readonly number[])[]
  /** The cluster starts at feature level 3 with an earlier release, and is raised at any moment. */
  readonly isUpgrade?: boolean
  /** Without incarnations, Raft tells members apart by their brokers. Without revisions, a log stores none. */
  readonly without?: 'incarnations' | 'revisions'
}

/** The steps of one broker, by what it may believe about the others. */
interface Decision {
  readonly kind: Kind
  readonly step: Step
}

/** What a broker believes about the others. */
type Beliefs = Pick<Facts, 'reportedLost' | 'isAlive' | 'leader'> & { readonly isSurveyed: boolean }

const everyoneAlive = (): boolean => true
/** A healed cluster needs only a few revisions, and a recovery skips a thousand. */
const revisionsMax = (losses: number): number => 50 + 1001 * losses

export class LifeCycleModel implements System<State> {
  readonly initial: State
  /** What the search has come across, so that a test can show that its scenario reaches it. */
  readonly seen = new Set<Step['type'] | Remedy['name']>()
  readonly #scenario: Scenario
  readonly #raft: AbstractRaft
  readonly #empty: Log
  readonly #moves: readonly Request[]
  /** Equal steps are the same object, so that an image can remember its decision about one. */
  readonly #steps = new Map<string, Step>()
  readonly #joins = new Map<string, Request>()
  readonly #numbers = new Map<string | Request, number>()
  /** By broker, and by the reports that it may know. */
  readonly #knownDecisions = new Map<Broker, Map<string, Decision[]>>()

  constructor(scenario: Scenario) {
    const { founders, targets, isUpgrade = false, without, moves, losses, elections, restores } = scenario
    const ids = sorted([...founders, ...targets.flat()])
    const image = Image.first(ids, founders, isUpgrade ? 3 : 4)
    this.#scenario = scenario
    this.#raft = new AbstractRaft(without === 'incarnations' ? brokerOf : (member) => member)
    this.#empty = Log.empty(founders)
    this.#moves = [...targets, null].map((replicas) => ({ type: 'reassign', replicas }))
    const log = this.#empty.append(1, founders[0] as number)
    const brokers = ids.map((id): Broker => {
      if (!founders.includes(id)) return Broker.empty(id, image)
      const role = id === log.author ? 'leading' : 'following'
      return Broker.empty(id, image).with({ replica: { member: id, role, epoch: 1, log }, stored: [id] })
    })
    const budget = { moves, losses, elections, restores }
    this.initial = {
      controller: image,
      brokers,
      requests: [],
      reported: [],
      isSurveyed: false,
      budget,
      isRestored: false,
      committed: log,
      isLossAccepted: false,
      destroyed: [],
    }
  }

  keyOf(state: State): string {
    const { controller, brokers, requests, reported, budget, committed, destroyed } = state
    const numbers = [
      controller.id,
      committed.id,
      budget.moves,
      budget.losses,
      budget.elections,
      +state.isLossAccepted + 2 * +state.isSurveyed + 4 * +state.isRestored,
    ]
    for (const broker of brokers) numbers.push(broker.number)
    numbers.push(
      destroyed.length === 0 && reported.length === 0 ? 0 : this.#numberOf(`${reported}/${destroyed}`),
    )
    for (const request of requests) numbers.push(this.#numberOf(request))
    // A character for each number makes the shortest key.
    return numbers.every((number) => number < 0xd800) ? String.fromCodePoint(...numbers) : numbers.join()
  }

  transitions(state: State): Transition<State>[] {
    if (state.controller.placement.revision > revisionsMax(this.#scenario.losses))
      throw new Violation('the partition is placed again and again')
    const all = [...this.#controllerSteps(state), ...this.#raft.transitions(state), ...this.#restores(state)]
    const stillReported = state.brokers.flatMap(({ replica }) =>
      replica !== null && !isIntact(replica) && state.reported.includes(replica.member)
        ? [replica.member]
        : [],
    )
    const leader = this.#leaderOf(state)
    if (leader !== undefined && state.isSurveyed)
      all.push({ kind: 'due', label: () => 'the stalls end', to: { ...state, isSurveyed: false } })
    const reports = `${state.reported}/${stillReported}/${leader}/${state.isSurveyed}/${state.isRestored && state.destroyed}`
    for (const broker of state.brokers) {
      const known = remember(this.#knownDecisions, broker, () => new Map<string, Decision[]>())
      all.push(...this.#imageSteps(state, broker), ...this.#faults(state, broker))
      if (broker.image.hasIncarnations)
        for (const decision of remember(known, reports, () => this.#decisions(state, broker, stillReported)))
          all.push(...this.#perform(state, broker, decision))
      all.push(...this.#previousReleaseSteps(state, broker))
    }
    if (!state.controller.hasIncarnations) {
      const raised = decide(state, { type: 'finalizeLevel' })
      all.push({ kind: 'due', label: () => 'the level is raised', to: raised })
    }
    return all.some(({ kind }) => kind === 'due') ? all : [...all, ...this.#atRest(state)]
  }

  /** Without restores, every broker takes some leader for granted, which lets it delete the most. */
  #leaderOf(state: State): number | undefined {
    return this.#scenario.restores === 0 ? 0 : this.#raft.leaderOf(state)
  }

  #restores(state: State): Transition<State>[] {
    return (state.budget.restores > 0 ? restores(state, this.initial) : []).map(({ label, to }) => {
      let started: Pick<Transition<State>, 'to' | 'violation'> = { to }
      for (const broker of to.brokers)
        if (started.violation === undefined) started = this.#settleFiles(started.to, broker, true)
      return { kind: 'fault', label: () => label, ...started }
    })
  }

  #atRest(state: State): Transition<State>[] {
    const [hasSettled, isBlocked] = [isSettled(state), needsOperator(state)]
    if (hasSettled && isBlocked)
      throw new Violation('the partition has settled where an operator is expected')
    if (!hasSettled && !isBlocked) throw new Violation('the healed cluster does not settle')
    return (hasSettled ? [] : remedies(state)).map(({ name, to }) => {
      this.seen.add(name)
      return { kind: 'due', label: () => `the operator uses ${name}`, to }
    })
  }

  #controllerSteps(state: State): Transition<State>[] {
    const { budget, controller, requests } = state
    const steps: Transition<State>[] = []
    for (const move of budget.moves > 0 ? this.#moves : []) {
      if (controller.after(move) === controller) continue
      const to = decide({ ...state, budget: { ...budget, moves: budget.moves - 1 } }, move)
      const label = (): string => {
        const { revision } = to.controller.placement
        return `the operator asks for ${names(targetOf(to.controller.placement))} at revision ${revision}`
      }
      steps.push({ kind: 'fault', label, to })
    }
    for (const request of requests) {
      const rest = { ...state, requests: requests.filter((other) => other !== request) }
      const to = decide(rest, request)
      const label = (): string =>
        `the controller decides '${request.type}', and places ${names(to.controller.placement.members)}`
      steps.push(
        { kind: 'due', label, to },
        { kind: 'fault', label: () => `'${request.type}' is dropped`, to: rest },
      )
    }
    return steps
  }

  /** A broker may apply several changes at once, as after a restart. */
  #imageSteps(state: State, broker: Broker): Transition<State>[] {
    return broker.backlog.map((image, at) => {
      const label = (): string =>
        `broker ${broker.id} learns of ${names(image.placement.members)} at revision ${image.placement.revision}`
      const changed = broker.with({ image, backlog: broker.backlog.slice(at + 1) })
      return { kind: 'due', label, ...this.#settleFiles(state, changed) }
    })
  }

  #faults(state: State, broker: Broker): Transition<State>[] {
    const { budget, destroyed, controller } = state
    const { replica, image } = broker
    if (replica === null || !isIntact(replica)) return []
    const { member } = replica
    const faults: Transition<State>[] = []
    const fail = (before: State, role: 'damaged' | 'lost', what: string): void => {
      const changed = broker.with({ replica: { member, role, epoch: 0, log: this.#empty } })
      const label = (): string => `${formatMember(member)} ${what}`
      faults.push({ kind: 'fault', label, ...this.#settleFiles(before, changed) })
    }
    if (budget.losses > 0) {
      const spent = {
        budget: { ...budget, losses: budget.losses - 1 },
        destroyed: sorted([...destroyed, member]),
      }
      fail({ ...state, ...spent }, 'damaged', 'loses its files')
    }
    // See earlier-copies.ts. The previous release gives a replica that it adds incarnation 0.
    const isEarlierCopy = incarnationOf(member) === 0 && !image.history.kept.includes(member)
    if (
      isEarlierCopy &&
      replica.log.length === 0 &&
      replica.role === 'following' &&
      !controller.hasIncarnations
    )
      fail(state, 'lost', 'is upgraded before it has copied the log')
    return faults
  }

  /** Performs the steps for the broker's files, with the assertions of partition-runner.ts. */
  #settleFiles(state: State, first: Broker, isStarting = false): Pick<Transition<State>, 'to' | 'violation'> {
    const leader = isStarting ? undefined : this.#leaderOf(state)
    const hasRemains = this.#scenario.restores > 0
    let broker = first
    let violation: string | undefined
    for (let steps = 0; ; steps++) {
      if (steps === 10) throw new Violation('the steps for the files do not end')
      const { replica, stored, image, remains } = broker
      const step = nextStep(
        this.#facts(broker, { reportedLost: [], isAlive: everyoneAlive, leader, isSurveyed: false }),
      )
      if (step.type === 'open' || step.type === 'retire') {
        const { member } = step
        const kept = remains.closed.find((one) => one.member === member)
        // Only the previous release opens an empty replica of incarnation 0 after the start.
        const isEarlierCopy = kept === undefined && incarnationOf(member) === 0 && image.hasIncarnations
        const role = step.type === 'retire' ? 'retired' : isEarlierCopy ? 'lost' : 'following'
        if (role === 'retired' && !state.isRestored)
          violation ??= 'a member is retired, although nothing was restored'
        if (step.type === 'open' && kept === undefined && incarnationOf(member) <= remains.released)
          violation ??= 'a deleted member starts empty'
        broker = broker.with({
          replica: {
            member,
            role,
            epoch: kept === undefined ? 0 : skippedEpochs,
            log: kept?.log ?? this.#empty,
          },
          stored: sorted([...stored, member]),
          remains: { ...remains, closed: remains.closed.filter((one) => one !== kept) },
        })
      } else if (step.type === 'setAside')
        broker = broker.with({ replica: { ...(replica as Replica), role: 'lost' } })
      else if (step.type === 'close') {
        violation ??= checkClose(state, broker)
        const isKept = hasRemains && replica !== null && isIntact(replica)
        const closed = isKept
          ? [...remains.closed, { member: replica.member, log: replica.log }]
          : remains.closed
        broker = broker.with({ replica: null, remains: { ...remains, closed } })
      } else if (step.type === 'delete') {
        violation ??= checkDelete(state, broker, step.member, this.#raft.leaderOf(state))
        const closed = remains.closed.filter(({ member }) => member !== step.member)
        const released = hasRemains ? Math.max(remains.released, incarnationOf(step.member)) : -1
        broker = broker.with({
          stored: stored.filter((member) => member !== step.member),
          remains: { ...remains, closed, released },
        })
      } else break
      this.seen.add(step.type)
    }
    return { to: withBroker(state, skipIrrelevant(broker)), violation }
  }

  /**
   * In a healed cluster, a broker knows the reports that are still being repeated, and that all brokers are alive.
   * Before that it may know any reports, and take any other brokers for offline.
   */
  #decisions(state: State, broker: Broker, stillReported: readonly number[]): Decision[] {
    const steps = new Map<string, Decision>()
    const [leader, isSurveyed] = [this.#leaderOf(state), state.isSurveyed]
    // A retired member is reported only to the leader.
    const isTold = (member: number): boolean =>
      !state.isRestored || state.destroyed.includes(member) || leader === broker.id
    const consider = (kind: Kind, reports: readonly number[], isAlive: Facts['isAlive']): void => {
      const reportedLost = reports.filter(isTold)
      const step = nextStep(this.#facts(broker, { reportedLost, isAlive, leader, isSurveyed }))
      const key = JSON.stringify(step)
      if (step.type !== 'wait' && !steps.has(key))
        steps.set(key, { kind, step: remember(this.#steps, key, () => step) })
    }
    const others = state.brokers.map(({ id }) => id).filter((id) => id !== broker.id)
    consider('due', stillReported, everyoneAlive)
    for (const reported of subsetsOf(state.reported)) {
      for (const offline of subsetsOf(others)) consider('possible', reported, (id) => !offline.includes(id))
    }
    return [...steps.values()]
  }

  #facts(broker: Broker, { isSurveyed, ...beliefs }: Beliefs): Facts {
    const { placement } = broker.image
    const replica = broker.replica && this.#localReplica(broker.replica, broker.image)
    return {
      broker: broker.id,
      placement,
      stored: broker.stored,
      replica,
      ...beliefs,
      ...restoreFacts(broker, isSurveyed),
    }
  }

  #localReplica({ member, role, log }: Replica, { placement }: Image): LocalReplica {
    if (role === 'damaged' || role === 'lost' || role === 'retired') return { state: role, member }
    const isReady = role === 'leading' || (role === 'appending' && log.before?.epoch === log.epoch)
    const state = role === 'standingIn' ? role : isReady ? 'leading' : 'following'
    let { membership } = log
    // Without revisions, a leader can only compare its voters with the placement.
    if (this.#scenario.without === 'revisions') {
      const isAsPlaced = haveSameMembers(membership.voters, targetOf(placement))
      membership = { ...membership, revision: isAsPlaced ? placement.revision : -1 }
    }
    return { state, member, membership, isCommitted: role === 'leading' }
  }

  #perform(state: State, broker: Broker, { kind, step }: Decision): Transition<State>[] {
    const replica = broker.replica as Replica
    const action = (what: () => string, to: State): Transition<State>[] => [
      { kind, label: () => `broker ${broker.id} ${what()}`, to },
    ]
    if (step.type !== 'wait') this.seen.add(step.type)
    switch (step.type) {
      case 'wait':
        return []
      case 'reportLost': {
        if (state.reported.includes(step.member)) return []
        const reported = sorted([...state.reported, step.member])
        return action(() => `reports ${formatMember(step.member)} as lost`, { ...state, reported })
      }
      case 'dropLostVoter':
        return [this.#raft.forceVoters(state, replica, step.intact, step.membership.revision, kind)]
      case 'confirmRevision': {
        if (broker.backlog.length > 0) return []
        if (!state.isRestored) throw new Violation('a revision is lost, although nothing was restored')
        const changed = broker.with({ remains: { ...broker.remains, lostRevision: step.revision } })
        return action(() => `finds revision ${step.revision} lost`, withBroker(state, changed))
      }
      case 'survey': {
        const to = survey(state, broker)
        return this.keyOf(to) === this.keyOf(state) ? [] : action(() => 'surveys the copies', to)
      }
      case 'joinPlacement': {
        const move = (before: State, replicas: readonly number[]): State =>
          decide(
            before,
            remember(this.#joins, `${replicas}`, () => ({ type: 'reassign', replicas })),
          )
        const asked = withBroker(state, broker.with({ remains: { ...broker.remains, successor: null } }))
        // It has caught up with the controller just before.
        if (broker.backlog.length > 0) return []
        return action(
          () => 'joins the placement',
          move(move(asked, [...step.target, broker.id]), step.target),
        )
      }
      case 'continueFrom': {
        const start = continueFrom(state, broker, step, this.#raft.canElect(state))
        const before = withBroker(state, start.broker)
        const forced = this.#raft.forceVoters(
          before,
          start.broker.replica as Replica,
          [],
          step.revision,
          kind,
        )
        return [{ ...forced, violation: start.violation ?? forced.violation }]
      }
      case 'changeVoters': {
        const isStored = this.#scenario.without !== 'revisions'
        const revision = isStored ? step.revision : 0
        if (revision < replica.log.membership.revision) throw new Violation('revisions fall along the log')
        if (isInForce(replica.log.membership, step.voters, revision))
          throw new Violation('a leader asks for the voters that it has')
        return this.#raft.changeVoters(state, replica, step.voters, revision, kind)
      }
      case 'replace':
      case 'finish': {
        if (step.type === 'replace' && !this.#raft.isConfirmed(state, replica)) return []
        if (state.requests.includes(step) || state.controller.after(step) === state.controller) return []
        const requests = [...state.requests, step].sort((a, b) => this.#numberOf(a) - this.#numberOf(b))
        const subject = (): string =>
          step.type === 'replace' ? names(step.members) : `revision ${step.revision}`
        return action(() => `sends '${step.type}' for ${subject()}`, { ...state, requests })
      }
      default:
        // An operator has changed the files or the image, or the partition has a leader again.
        return [
          { kind, label: () => `broker ${broker.id} settles its files`, ...this.#settleFiles(state, broker) },
        ]
    }
  }

  /** Its leaders give the quorum the target of their own image, at revision 0. */
  #previousReleaseSteps(state: State, { replica, image }: Broker): Transition<State>[] {
    if (state.controller.hasIncarnations || replica?.role !== 'leading') return []
    const { membership, prefixes } = replica.log
    // Two of them with different images would undo each other's changes for ever.
    if (prefixes.filter((log) => isJoint(log.membership)).length >= this.#scenario.moves) return []
    const target = targetOf(image.placement)
    if (isJoint(membership) || haveSameMembers(membership.voters, target)) return []
    return this.#raft.changeVoters(state, replica, target, 0, 'fault')
  }

  #numberOf(part: string | Request): number {
    return remember(this.#numbers, part, () => this.#numbers.size + 1)
  }
}

/** Requests that the decision has made obsolete are dropped: the controller would ignore them from now on. */
function decide(state: State, request: Request): State {
  const controller = state.controller.after(request)
  return {
    ...state,
    controller,
    brokers: state.brokers.map((broker) =>
      skipIrrelevant(broker.with({ backlog: [...broker.backlog, controller] })),
    ),
    requests: state.requests.filter((other) => controller.after(other) !== controller),
  }
}

/** A broker without files cannot tell apart the images that place nothing on it. */
function skipIrrelevant(broker: Broker): Broker {
  const [image, ...backlog] = broker.backlog
  if (image === undefined || broker.stored.length + broker.remains.orphans.length > 0) return broker
  const isPlaced = image.placement.members.some((member) => brokerOf(member) === broker.id)
  return isPlaced ? broker : skipIrrelevant(broker.with({ image, backlog }))
}

function checkClose({ committed, isRestored }: State, { replica, image }: Broker): string | undefined {
  const { member, log } = replica as Replica
  const { revision } = image.placement
  const areVotersFinal = committed.startsWith(log) && !isJoint(log.membership)
  const isNeeded = areVotersFinal && log.membership.revision >= revision && isVoter(log.membership, member)
  // Restored metadata may issue a revision again, with different members.
  return revision > 0 && isNeeded && !isRestored ? 'a voter of the final membership is closed' : undefined
}

function checkDelete(
  { committed, destroyed, isRestored }: State,
  broker: Broker,
  member: number,
  leader: number | undefined,
): string | undefined {
  const { members, revision } = broker.image.placement
  if (broker.replica?.member === member || members.includes(member) || incarnationOf(member) > revision)
    return 'the runner asserts that a deleted member is closed, was placed, and has been released'
  // A restored log may still name a released voter. Its files may be the last copy until a quorum does without it.
  if (isRestored)
    return leader === undefined ? 'a copy is deleted while the partition has no leader' : undefined
  const isVoting = committed.members.includes(member) && !destroyed.includes(member)
  return isVoting ? 'a voter of the committed membership is deleted' : undefined
}
