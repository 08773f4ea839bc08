/**
 * Plays the operator of docs/recovery.md after the faults of a run. The operator acts only where the lost
 * replicas leave a partition without a majority, and any other partition has to settle by itself.
 *
 * The checks stay as strict as before, unless the lost replicas were a majority themselves. Then the history of that
 * partition starts over, and only what an intact replica had committed must remain.
 */
import { brokerOf, incarnationOf } from '../../../src/base/member.ts'
import { acceptLossName } from '../../../src/broker/storage/accepted-losses.ts'
import { isVoter } from '../../../src/raft/membership.ts'
import { majority } from '../../../src/raft/quorum.ts'
import type { Machine } from '../../support/machine.ts'
import { recover } from '../../tools/recovery/offline.ts'
import type { Cluster } from '../cluster.ts'
import { type Context, sleep } from '../context.ts'
import { PromisedRecords } from '../disaster/promised-records.ts'
import type { Injector } from '../injector.ts'
import { formatMembers } from '../invariants.ts'
import type { Phases } from '../phases.ts'
import { imageOn } from '../replica-views.ts'
import { notInForce, type PlacedPartition, partitionsIn } from '../settlement.ts'

export interface OnCallOptions {
  readonly context: Context
  readonly cluster: Cluster
  readonly injector: Injector
  readonly phases: Phases
  /** Keeps the checks strict even if a majority is lost, because the faults have left a copy of every damaged record. */
  readonly expectsAllRecords?: boolean
}

/** A partition that lacks a majority. */
interface Outage extends PlacedPartition {
  /** The placed members that have lost files. */
  readonly lost: readonly number[]
  readonly intact: readonly number[]
  /** The sets of voters of which a leader may need a majority. */
  readonly sets: readonly (readonly number[])[]
  /** Its only replica is lost, and the one target of its move has copied nothing, so "discard" lets it start over. */
  readonly mustStartOver: boolean
  /** Its majority needs a member in doubt, so that an election waits for all lost members. */
  readonly isInDoubt: boolean
  /** The lost members were a majority, and a member that cannot be elected has more than the other survivors. */
  readonly hasNewerLearner: boolean
}

/** In election timeouts: how long an outage must stay the same before the operator acts. */
const patienceTimeouts = 10
const pollMs = 200
const waitMsMax = 40_000

/**
 * Plays the operator in a run that otherwise needs none. A power loss can leave a replica in doubt, and its election then
 * waits for the replica that has lost files (docs/recovery.md, "A doubtful tail").
 */
export async function resolveDoubts(options: OnCallOptions): Promise<void> {
  const { cluster, injector, phases } = options
  const { victim } = injector.remover
  if (victim === null) return
  await phases.heal()
  const replicas = cluster.machines.flatMap(({ nodeId }) => cluster.stateChecker.replicasOn(nodeId))
  const inDoubt = replicas.filter(({ member }) => member.isOpen && member.isInDoubt)
  for (const { member } of inDoubt) injector.losses.addReplica(member.name, victim)
  if (inDoubt.length > 0) await new OnCall({ ...options, expectsAllRecords: true }).run()
}

export class OnCall {
  readonly promised = new PromisedRecords({ hasRetention: true })
  readonly #options: OnCallOptions

  constructor(options: OnCallOptions) {
    this.#options = options
  }

  async run(): Promise<void> {
    const { cluster, phases } = this.#options
    cluster.healNet()
    await phases.allServe()
    if (!(await this.#endOutages())) return
    // A recovery leaves a partition's only replica to the operator.
    if (cluster.stateChecker.hasStartedOver) await this.#endOutages()
    await phases.settle()
  }

  /** Resolves with whether there was an outage. */
  async #endOutages(): Promise<boolean> {
    const outages = await this.#awaitOutages()
    if (outages.length === 0) return false
    for (const { quorum, lost } of outages)
      this.#options.cluster.stateChecker.damagedEnds.giveUp(quorum, lost)
    if (this.#options.expectsAllRecords !== true) for (const outage of outages) this.#allowLoss(outage)
    if (outages.some((outage) => standInsFor(outage) === null)) await recoverCluster(this.#options)
    else await this.#acceptLosses(outages)
    await this.#options.phases.allServe()
    return true
  }

  /** Resolves when every partition has either settled or been without a majority for a while. */
  async #awaitOutages(): Promise<Outage[]> {
    const { context, cluster, phases } = this.#options
    const { clock, plan } = context
    let [outages, sinceMs] = [[] as Outage[], clock.monotonic()]
    const attempt = async (): Promise<string | null> => {
      await sleep(context, pollMs)
      const image = await imageOn(cluster.stateChecker, plan.voters[0] ?? 1)
      if (typeof image === 'string') return image
      const unsettled = partitionsIn(image).filter((one) => notInForce(cluster.stateChecker, one) !== null)
      const found = unsettled.flatMap((partition) => this.#outageOf(partition) ?? [])
      if (JSON.stringify(found) !== JSON.stringify(outages)) [outages, sinceMs] = [found, clock.monotonic()]
      const other = unsettled.find(({ quorum }) => found.every((outage) => outage.quorum !== quorum))
      if (other !== undefined) return notInForce(cluster.stateChecker, other)
      const isLasting = clock.monotonic() - sinceMs >= patienceTimeouts * plan.electionTimeoutMs
      return found.length === 0 || isLasting ? null : 'the outages change'
    }
    await phases.eventually('without an operator', attempt, waitMsMax)
    return outages
  }

  #outageOf(partition: PlacedPartition): Outage | null {
    const { cluster, injector } = this.#options
    const { quorum, members, founders, kept } = partition
    const intact = members.filter((member) => cluster.stateChecker.running(quorum, member) !== undefined)
    const lost = members.filter((member) => !intact.includes(member))
    // A member that was added below feature level 4 is never opened; a leader replaces it.
    const isExplained = (member: number): boolean =>
      injector.losses.mayHaveHit(quorum, member) || (incarnationOf(member) === 0 && !kept.includes(member))
    if (lost.length === 0 || !lost.every(isExplained)) return null
    const memberships = cluster.stateChecker.possibleMemberships(quorum, intact)
    const sets = memberships.flatMap(({ voters, outgoing }) =>
      outgoing.length > 0 ? [voters, outgoing] : [voters],
    )
    if (sets.length === 0) sets.push(founders)
    // A survivor drops only a voter that its own log names, and a lost target of a move may be in another log alone.
    const knowsOfLoss = (member: number): boolean => {
      const membership = cluster.stateChecker.running(quorum, member)?.membership
      return membership !== undefined && lost.some((one) => isVoter(membership, one))
    }
    const continuesAlone = (member: number): boolean =>
      sets.every((set) => set.length <= 2 && set.includes(member)) && knowsOfLoss(member)
    // A survivor decides by its own log, which may still be in the joint membership that a longer log has left.
    for (const member of intact.filter(continuesAlone)) {
      const outgoing = cluster.stateChecker.running(quorum, member)?.membership.outgoing ?? []
      if (outgoing.length > 0) sets.push(outgoing)
    }
    const certain = intact.filter(
      (member) => cluster.stateChecker.running(quorum, member)?.isInDoubt === false,
    )
    if (intact.some(continuesAlone) || sets.every((set) => hasMajority(set, certain))) return null
    const isEmpty = (member: number): boolean =>
      cluster.stateChecker.running(quorum, member)?.log.endPosition === 0
    const mustStartOver =
      members.length === 2 && partition.revision > 0 && intact.length === 1 && intact.every(isEmpty)
    const endOf = (member: number): number => cluster.stateChecker.running(quorum, member)?.log.end ?? 0
    const votersEnd = Math.max(...intact.filter((one) => sets.some((set) => set.includes(one))).map(endOf))
    const hasNewerLearner = hasLostMajority(sets, intact) && intact.some((one) => endOf(one) > votersEnd)
    const isInDoubt = certain.length < intact.length
    return { ...partition, lost, intact, sets, mustStartOver, isInDoubt, hasNewerLearner }
  }

  #allowLoss({ key, quorum, lost, intact, sets }: Outage): void {
    const { context, cluster } = this.#options
    const { recorder } = context
    const { stateChecker } = cluster
    recorder.trace(`${key} has lost ${formatMembers(lost)} of ${sets.map(formatMembers).join(' and ')}`)
    const mayLoseRecords = hasLostMajority(sets, intact)
    recorder.count(`operator: records may be lost: ${mayLoseRecords}`)
    if (!mayLoseRecords) return
    const committed = Math.max(0, ...intact.map((member) => stateChecker.highWatermarkOf(quorum, member)))
    this.promised.addCommitted(recorder.operations, key, committed)
    recorder.startOver(key)
    stateChecker.forgetCommits(quorum, intact)
  }

  async #acceptLosses(outages: readonly Outage[]): Promise<void> {
    const { context, cluster, injector } = this.#options
    for (const machine of cluster.machines) {
      const accepted = outages.flatMap((outage) => {
        const member = standInsFor(outage)?.find((one) => brokerOf(one) === machine.nodeId)
        return member === undefined ? [] : [{ ...outage, member }]
      })
      if (accepted.length === 0) continue
      await injector.bringDown(machine, 'stop')
      for (const { quorum, member, mustStartOver } of accepted) {
        context.recorder.count(mustStartOver ? 'operator: log discarded' : 'operator: loss accepted')
        cluster.stateChecker.forgetMember(quorum, member)
        createFile(machine, acceptLossName(quorum), mustStartOver ? 'discard' : '')
      }
      await injector.bringUp(machine)
    }
  }
}

export async function recoverCluster({ context, cluster, injector }: OnCallOptions): Promise<void> {
  const { clock, recorder } = context
  await Promise.all(cluster.machines.map((machine) => injector.bringDown(machine, 'stop')))
  const plan = await recover(clock, cluster.machines)
  recorder.trace(`recovered: ${JSON.stringify(plan.partitions)}`)
  recorder.count('operator: cluster recovered')
  cluster.stateChecker.startOver()
  for (const machine of cluster.machines) {
    machine.losePower()
    void injector.bringUp(machine)
  }
}

const hasMajority = (set: readonly number[], present: readonly number[]): boolean =>
  set.filter((member) => present.includes(member)).length >= majority(set.length)

/** Whether the members that are not intact were a majority, and so may have been the only ones with a committed record. */
const hasLostMajority = (sets: Outage['sets'], intact: readonly number[]): boolean =>
  sets.some((set) => set.filter((one) => !intact.includes(one)).length >= majority(set.length))

/** The fewest lost members whose loss has to be accepted; null if that would not make the best survivor the leader. */
function standInsFor(outage: Outage): number[] | null {
  const { members, lost, intact, sets, mustStartOver, isInDoubt, hasNewerLearner } = outage
  if (members.length === 1 || mustStartOver) return [...lost]
  // Only an intact voter can be elected. There is one if nothing but a doubt delays the election.
  const hasCandidate =
    intact.some((member) => sets.every((set) => set.includes(member))) ||
    sets.every((set) => hasMajority(set, intact))
  if (hasNewerLearner || !hasCandidate) return null
  const standIns = isInDoubt ? lost.filter((member) => sets.some((set) => set.includes(member))) : []
  for (const set of sets) {
    for (const member of lost.filter((one) => set.includes(one) && !standIns.includes(one)))
      if (!hasMajority(set, [...intact, ...standIns])) standIns.push(member)
  }
  return sets.every((set) => hasMajority(set, [...intact, ...standIns])) ? standIns : null
}

export function createFile(machine: Machine, name: string, content: string): void {
  const file = machine.mount.open(`${machine.dataDir}/${name}`, 'create')
  if (content !== '') file.write([Buffer.from(content)], 0)
  file.close()
  machine.syncDisk()
}
