/**
 * A model of one partition, for an exhaustive search. Every decision is the product's: `nextStep`, the controller and
 * the recovery plan. The model supplies what surrounds them: lagging images, delayed requests and reports, a failure
 * detector that errs, lost files, and Raft with joint consensus (life-cycle-model-raft.ts).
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
  /** The cluster starts at feature level 3, where any leader may still run the previous release. */
  readonly isUpgrade?: boolean
  /** Without incarnations, Raft tells members apart by their brokers. Without revisions, a log stores none. */
  readonly without?: 'incarnations' | 'revisions'
}

/** The steps of one broker, by what it may believe about the others. */
interface Decision {
  readonly kind: Kind
  readonly step: Step
}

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
  readonly #numbers = new Map<string | Request, number>()
  /** By broker, and by the reports that it may know. */
  readonly #knownDecisions = new Map<Broker, Map<string, Decision[]>>()

  constructor(scenario: Scenario) {
    const { founders, targets, isUpgrade = false, without, moves, losses, elections } = scenario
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
    const budget = { moves, losses, elections }
    this.initial = {
      controller: image,
      brokers,
      requests: [],
      reported: [],
      budget,
      committed: log,
      isLossAccepted: false,
      destroyed: [],
    }
  }

  keyOf({
    controller,
    brokers,
    requests,
    reported,
    budget,
    committed,
    isLossAccepted,
    destroyed,
  }: State): string {
    const numbers = [
      controller.id,
      committed.id,
      budget.moves,
      budget.losses,
      budget.elections,
      +isLossAccepted,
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
    const all = [...this.#controllerSteps(state), ...this.#raft.transitions(state)]
    const stillReported = state.brokers.flatMap(({ replica }) =>
      replica !== null && !isIntact(replica) && state.reported.includes(replica.member)
        ? [replica.member]
        : [],
    )
    const reports = `${state.reported}/${stillReported}`
    for (const broker of state.brokers) {
      const known = remember(this.#knownDecisions, broker, () => new Map<string, Decision[]>())
      all.push(...this.#imageSteps(state, broker), ...this.#faults(state, broker))
      for (const decision of remember(known, reports, () => this.#decisions(state, broker, stillReported)))
        all.push(...this.#perform(state, broker, decision))
      all.push(...this.#previousReleaseSteps(state, broker))
    }
    return all.some(({ kind }) => kind === 'due') ? all : [...all, ...this.#atRest(state)]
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
  #settleFiles(state: State, first: Broker): Pick<Transition<State>, 'to' | 'violation'> {
    let broker = first
    let violation: string | undefined
    for (let steps = 0; ; steps++) {
      if (steps === 10) throw new Violation('the steps for the files do not end')
      const { replica, stored, image } = broker
      const step = nextStep(this.#facts(broker, [], everyoneAlive))
      this.seen.add(step.type)
      if (step.type === 'open') {
        const { member } = step
        // Only the previous release opens a replica of incarnation 0 after the start.
        const role = incarnationOf(member) === 0 && image.hasIncarnations ? 'lost' : 'following'
        broker = broker.with({
          replica: { member, role, epoch: 0, log: this.#empty },
          stored: sorted([...stored, member]),
        })
      } else if (step.type === 'setAside')
        broker = broker.with({ replica: { ...(replica as Replica), role: 'lost' } })
      else if (step.type === 'close') {
        violation ??= checkClose(state, broker)
        broker = broker.with({ replica: null })
      } else if (step.type === 'delete') {
        violation ??= checkDelete(state, broker, step.member)
        broker = broker.with({ stored: stored.filter((member) => member !== step.member) })
      } else break
    }
    const brokers = state.brokers.map((one) => (one.id === broker.id ? skipIrrelevant(broker) : one))
    return { to: { ...state, brokers }, violation }
  }

  /**
   * In a healed cluster, a broker knows the reports that are still being repeated, and that all brokers are alive.
   * Before that it may know any reports, and take any other brokers for offline.
   */
  #decisions(state: State, broker: Broker, stillReported: readonly number[]): Decision[] {
    const steps = new Map<string, Decision>()
    const consider = (kind: Kind, facts: Facts): void => {
      const step = nextStep(facts)
      const key = JSON.stringify(step)
      if (step.type !== 'wait' && !steps.has(key))
        steps.set(key, { kind, step: remember(this.#steps, key, () => step) })
    }
    consider('due', this.#facts(broker, stillReported, everyoneAlive))
    for (const reported of subsetsOf(state.reported)) {
      for (const offline of subsetsOf(state.brokers.map(({ id }) => id).filter((id) => id !== broker.id)))
        consider(
          'possible',
          this.#facts(broker, reported, (id) => !offline.includes(id)),
        )
    }
    return [...steps.values()]
  }

  #facts(broker: Broker, reportedLost: readonly number[], isAlive: Facts['isAlive']): Facts {
    const { placement, hasIncarnations } = broker.image
    const replica = broker.replica && this.#localReplica(broker.replica, broker.image)
    return {
      broker: broker.id,
      placement,
      stored: broker.stored,
      replica,
      reportedLost,
      isAlive,
      hasIncarnations,
    }
  }

  #localReplica({ member, role, log }: Replica, { placement }: Image): LocalReplica {
    if (role === 'damaged' || role === 'lost') return { state: role, member }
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
      case 'finalizeLevel':
        return state.controller.hasIncarnations ? [] : action(() => 'finalizes level 4', decide(state, step))
      case 'reportLost': {
        if (state.reported.includes(step.member)) return []
        const reported = sorted([...state.reported, step.member])
        return action(() => `reports ${formatMember(step.member)} as lost`, { ...state, reported })
      }
      case 'dropLostVoter':
        return [this.#raft.dropLostVoter(state, replica, step.intact, kind)]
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
        // An operator has changed the files or the image.
        return [{ kind, label: () => `broker ${broker.id} restarts`, ...this.#settleFiles(state, broker) }]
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
  if (image === undefined || broker.stored.length > 0) return broker
  const isPlaced = image.placement.members.some((member) => brokerOf(member) === broker.id)
  return isPlaced ? broker : skipIrrelevant(broker.with({ image, backlog }))
}

function checkClose({ committed }: State, { replica, image }: Broker): string | undefined {
  const { member, log } = replica as Replica
  const { revision } = image.placement
  const areVotersFinal = committed.startsWith(log) && !isJoint(log.membership)
  const isNeeded = areVotersFinal && log.membership.revision >= revision && isVoter(log.membership, member)
  return revision > 0 && isNeeded
    ? 'the runner asserts that a released member is no voter of its placement'
    : undefined
}

function checkDelete({ committed, destroyed }: State, broker: Broker, member: number): string | undefined {
  const { members, revision } = broker.image.placement
  if (broker.replica?.member === member || members.includes(member) || incarnationOf(member) > revision)
    return 'the runner asserts that a deleted member is closed, was placed, and has been released'
  const isVoting = committed.members.includes(member) && !destroyed.includes(member)
  return isVoting ? 'a voter of the committed membership is deleted' : undefined
}
