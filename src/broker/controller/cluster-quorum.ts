/**
 * Reconciles and describes the voters and observers of the metadata log. On the active controller, one loop performs
 * the steps of quorum-step.ts, and nothing else changes the voters.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf, memberOn } from '../../base/member.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { isSuperseded, metadataMemberOf, retireBroker } from '../../machines/cluster/brokers.ts'
import { namedControllers } from '../../machines/cluster/controllers.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { type ClusterLog, isOnlyController } from './cluster-log.ts'
import { controllerTarget, nextQuorumStep, type QuorumFacts } from './quorum-step.ts'

/** One replica of a log as its leader knows it. Times are of the wall clock; -1 means never. */
export interface QuorumReplicaState {
  readonly id: number
  readonly logEndOffset: number
  readonly lastFetchMs: number
  readonly lastCaughtUpMs: number
}

export interface ClusterQuorumDescription {
  readonly leaderId: number
  readonly epoch: number
  readonly highWatermark: number
  readonly voters: readonly QuorumReplicaState[]
  readonly observers: readonly QuorumReplicaState[]
}

export interface ClusterQuorumOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly clusterLog: ClusterLog
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly image: Readonly<ClusterState>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'isAlone' | 'storeAddresses'>
  readonly dataDirectory: DataDirectory
  readonly onEvent: (event: BrokerEvent) => void
}

/** A running command that needs a broker out of the voters. It is not stored, so it ends with the command. */
interface Exclusion {
  readonly id: number
  readonly reason: 'leaving' | 'outdated'
}

/** How long a command waits for its change of voters. It can be short, because a new voter has the whole log already. */
const changeMs = 5000
const retryMs = 100
const commandPollMs = 10
/** An observer is in sync if it has responded, and has had the whole log, within this time. */
const inSyncMs = 3000
/** A new controller changes no voters for this long, because its predecessor may be about to forward its own decommission. */
const takeoverMs = 1000

export class ClusterQuorum {
  readonly #options: ClusterQuorumOptions
  readonly #scope: TaskScope
  readonly #exclusions = new Set<Exclusion>()
  /** The epoch and the observers that were last passed to the replica. */
  #observed = ''
  /** The last epoch in which this broker was the active controller, and since when. */
  #led = { epoch: -1, sinceMs: 0 }
  #isReconciling = false
  #isSettled = false
  #isGrowthRecorded = false

  constructor(options: ClusterQuorumOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.clusterLog.replica.onChange(() => this.wake())
    options.calls.serve(peerCalls.promote, (_request, from) => this.#checkVote(from))
  }

  /** The brokers that should be controllers, and a retired one for each vacancy. */
  get target(): number[] {
    return controllerTarget(this.#facts())
  }

  /** Whether a release below feature level 5 has stored a list that omits voters, and it has yet to be completed. */
  get hasShortList(): boolean {
    const { length } = namedControllers(this.#options.image)
    return length > 0 && length < this.target.length
  }

  /** Whether this broker has had its vote since it started, or has learned that it gets none. */
  get isSettled(): boolean {
    return this.#isSettled
  }

  /** To be called when brokers or settings may have changed. */
  wake(): void {
    const { clock, clusterLog } = this.#options
    const { isReady, epoch } = clusterLog.replica
    if (!isReady) return
    if (this.#led.epoch !== epoch) this.#led = { epoch, sinceMs: clock.monotonic() }
    this.#reconcileObservers()
    if (!this.#isReconciling && !this.#options.peers.isAlone) this.#scope.spawn(() => this.#reconcile())
  }

  /** Asks the active controller until `isSettled`. Call it after registration, and when this broker enters the target. */
  awaitVote(): void {
    this.#scope.spawn(async () => {
      await this.#scope.retry(retryMs, () => this.#askForVote())
      this.#isSettled = true
    })
  }

  /** Replaces the target, unless another command has just done so. @throws Refused */
  async storeTarget(target: readonly number[]): Promise<void> {
    const { clusterLog, image } = this.#options
    await clusterLog.executor.execute({ type: 'setControllers', from: namedControllers(image), to: target })
  }

  /**
   * Takes a broker's vote, and then retires it. Only the retirement changes the target, so after a failure the voters
   * return to what they were.
   * @throws Refused as Controller.unregisterBroker; NOT_CONTROLLER, also when this broker has given up its own vote
   */
  async decommission(id: number): Promise<void> {
    const { clusterLog, image } = this.#options
    this.#checkActive()
    const command = { type: 'retireBroker', id } as const
    // Validate the command first. A founder that has never registered becomes valid when the target is stored.
    if (image.brokers.has(id) || !this.target.includes(id)) retireBroker(image, command)
    await this.#withoutVote({ id, reason: 'leaving' }, () => clusterLog.executor.execute(command))
  }

  /** Runs `replace`, which gives a broker a new copy of the log, once the others can do without its vote. @throws Refused */
  demote<T>(id: number, replace: () => Promise<T>): Promise<T> {
    return this.#withoutVote({ id, reason: 'outdated' }, replace)
  }

  close(): void {
    this.#scope.cancel()
  }

  async #reconcile(): Promise<void> {
    const { clock, clusterLog } = this.#options
    const { replica, executor } = clusterLog
    this.#isReconciling = true
    while (replica.isReady && !this.#scope.isCancelled) {
      const step = executor.isReady && replica.areVotersFinal ? nextQuorumStep(this.#facts()) : null
      if (step?.type === 'done') break
      const mayChangeVoters = this.#exclusions.size > 0 || clock.monotonic() - this.#led.sinceMs >= takeoverMs
      try {
        if (step?.type === 'storeTarget') await this.storeTarget(step.target)
        if (mayChangeVoters && step?.type === 'changeVoters') await this.#changeVoters(step.voters)
      } catch (error) {
        if (!(error instanceof Refused)) throw error
      }
      await this.#scope.sleep(retryMs)
    }
    this.#isReconciling = false
  }

  #facts(): QuorumFacts {
    const { nodeId, clock, clusterLog, image, peers, dataDirectory } = this.#options
    const { replica } = clusterLog
    const founders = dataDirectory.identity.voters.map(({ id }) => id)
    const excluded = (why: Exclusion['reason']): number[] =>
      [...this.#exclusions].filter(({ reason }) => reason === why).map(({ id }) => id)
    const isRecent = (ms: number): boolean => clock.monotonic() - ms < inSyncMs
    const superseded = this.#superseded()
    const inSync = replica
      .replicationStatus()
      .filter(({ id, isVoter }) => !(isVoter && superseded.includes(id)))
      .filter(({ id, contactMs }) => peers.isAlive(id) && isRecent(contactMs))
      .filter(
        ({ durableOffset, caughtUpMs }) => durableOffset >= replica.highWatermark || isRecent(caughtUpMs),
      )
      .map(({ id }) => id)
    const outdated = [...excluded('outdated'), ...superseded.filter((id) => !inSync.includes(id))]
    return {
      stored: namedControllers(image),
      mayShrink: isEnabled(image, 'fewerControllers'),
      // An observer that has joined a cluster of one controller may know no voter yet, and is no founder.
      founders: founders.length > 0 || replica.voters.length === 0 ? founders : [nodeId],
      voters: replica.voters,
      brokers: image.brokers,
      retired: image.retired,
      connected: [...new Set([...replica.voters, ...image.brokers.keys()])].filter((id) => peers.isAlive(id)),
      inSync,
      leaving: excluded('leaving'),
      outdated,
      rebuilt: superseded.filter((id) => !outdated.includes(id)),
    }
  }

  /** The brokers whose seat among the voters belongs to a copy of the log that has been replaced. */
  #superseded(): number[] {
    const { clusterLog, image } = this.#options
    return clusterLog.replica.membership.voters
      .filter((member) => isSuperseded(member, image.brokers.values()))
      .map(brokerOf)
  }

  /** Lets all brokers that do not vote receive the log. */
  #reconcileObservers(): void {
    const { clusterLog, image } = this.#options
    const { replica } = clusterLog
    const observers = [...image.brokers.values()]
      .map(metadataMemberOf)
      .filter((member) => !replica.membership.voters.includes(member))
    const observed = `${replica.epoch} ${observers.join()}`
    if (observed === this.#observed) return
    this.#observed = observed
    replica.observe(observers)
  }

  /** A current voter keeps its incarnation, and a new or rebuilt one gets the registered one. */
  #membersOn(brokers: readonly number[]): number[] {
    const { clusterLog, image } = this.#options
    const { rebuilt } = this.#facts()
    const kept = clusterLog.replica.membership.voters.filter((member) => !rebuilt.includes(brokerOf(member)))
    return brokers.map((id) => memberOn(kept, id) ?? metadataMemberOf(image.brokers.get(id) ?? { id }))
  }

  async #changeVoters(brokers: readonly number[]): Promise<void> {
    const { replica } = this.#options.clusterLog
    const members = this.#membersOn(brokers)
    const watch = new TaskScope(this.#scope)
    // A change that is not in the log yet is withdrawn as soon as it is no longer the next step.
    watch.every(retryMs, () => {
      const step = nextQuorumStep(this.#facts())
      if (step.type !== 'changeVoters' || this.#membersOn(step.voters).join() !== members.join())
        replica.cancelVoterChange()
    })
    await replica.changeVoters(members, 0).finally(() => watch.cancel())
    await this.recordGrowth()
  }

  /** Runs `act` when the quorum does without a broker's vote, and keeps it that way meanwhile. @throws Refused */
  async #withoutVote<T>(exclusion: Exclusion, act: () => Promise<T>): Promise<T> {
    const { clock } = this.#options
    const endMs = clock.monotonic() + changeMs
    this.#exclusions.add(exclusion)
    try {
      this.#decideAgain()
      while (!this.#doesWithout(exclusion.id)) {
        if (clock.monotonic() >= endMs)
          throw keepsVote(
            exclusion.id,
            'the other controllers are not in sync: see `lograft cluster status`, and try again',
          )
        await this.#scope.sleep(commandPollMs)
      }
      return await act()
    } finally {
      this.#exclusions.delete(exclusion)
      this.#decideAgain()
    }
  }

  #decideAgain(): void {
    const { replica } = this.#options.clusterLog
    if (replica.isReady) replica.cancelVoterChange()
    this.wake()
  }

  /**
   * Whether the quorum no longer needs a broker's vote: the broker has left the voters, or is one of the `emptySeats`.
   * @throws Refused if the other voters have no majority without that broker
   */
  #doesWithout(id: number): boolean {
    const { clusterLog, peers } = this.#options
    const { voters, areVotersFinal } = clusterLog.replica
    this.#checkActive()
    if (!areVotersFinal) return false
    const facts = this.#facts()
    const step = nextQuorumStep(facts)
    if (!voters.includes(id)) return step.type !== 'storeTarget'
    if (step.type !== 'blocked') return step.type === 'wait'
    if (step.voters.length === 0)
      throw new Refused(
        'INVALID_REQUEST',
        `broker ${id} is the last one of its cluster that can be a controller`,
      )
    const down = [...new Set([...step.voters, ...this.target.filter((one) => !facts.retired.has(one))])]
      .filter((voter) => voter !== id)
      .filter((voter) => !peers.isAlive(voter) || facts.outdated.includes(voter))
      .join(', ')
    throw keepsVote(
      id,
      `the others would have no majority: first start or decommission those that are down (${down})`,
    )
  }

  #checkActive(): void {
    if (this.#scope.isCancelled || !this.#options.clusterLog.executor.isReady)
      throw new Refused('NOT_CONTROLLER', 'this broker is not the active controller')
  }

  /** Resolves with whether this broker has no vote to wait for. */
  async #askForVote(): Promise<boolean> {
    const { nodeId, clusterLog, calls } = this.#options
    const { leaderId } = clusterLog.replica
    if (this.#hasVote(nodeId)) return true
    if (leaderId < 0) return false
    try {
      await calls.call(leaderId, peerCalls.promote, {})
      return true
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return false
    }
  }

  #hasVote(id: number): boolean {
    const { voters, areVotersFinal } = this.#options.clusterLog.replica
    return voters.includes(id) && areVotersFinal && !this.#superseded().includes(id)
  }

  /** @throws Refused while a broker of the target waits for its vote */
  async #checkVote(id: number): Promise<void> {
    const { replica } = this.#options.clusterLog
    await replica.confirmLeadership()
    this.#checkActive()
    if (this.target.includes(id) && !this.#hasVote(id))
      throw new Refused('REASSIGNMENT_IN_PROGRESS', `broker ${id} becomes a controller when it is in sync`)
  }

  /**
   * Records in the data directory that this broker, which began as the only controller, no longer is. Its
   * copy of the metadata log must then not be salvaged as the only one, and it may be started with `--join` or all
   * `--voters`. Runs after a change of voters, and at each start in case a crash came in between.
   */
  async recordGrowth(): Promise<void> {
    const { nodeId, dataDirectory, clusterLog, peers, onEvent } = this.#options
    const { voters, areVotersFinal } = clusterLog.replica
    const hasGrown = areVotersFinal && voters.some((id) => id !== nodeId)
    if (this.#isGrowthRecorded || !hasGrown || !isOnlyController(dataDirectory)) return
    this.#isGrowthRecorded = true
    try {
      await peers.storeAddresses()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      onEvent({
        level: 'error',
        event: 'identity.unwritten',
        message: `the added controllers could not be saved; check the disk, and restart this broker with its present flags: ${error.message}`,
      })
    }
  }

  /** @throws Refused NOT_LEADER_OR_FOLLOWER unless this broker leads the cluster */
  describe(): ClusterQuorumDescription {
    const { clusterLog, nodeId, clock } = this.#options
    const { replica } = clusterLog
    if (!replica.isReady)
      throw new Refused('NOT_LEADER_OR_FOLLOWER', 'this broker is not the active controller')
    const description = describeMembers(replica, nodeId, clock)
    // A broker has two voting members while its new copy takes the seat of the old one. The longer log is listed.
    const voters = new Map<number, QuorumReplicaState>()
    for (const voter of description.voters)
      if (voter.logEndOffset > (voters.get(voter.id)?.logEndOffset ?? -Infinity)) voters.set(voter.id, voter)
    for (const id of this.#superseded()) voters.delete(id)
    return { ...description, voters: [...voters.values()] }
  }
}

function keepsVote(id: number, reason: string): Refused {
  return new Refused('INVALID_REQUEST', `broker ${id} stays a controller, because ${reason}`)
}

/** Describes the quorum that `replica` leads on broker `nodeId`. */
export function describeMembers(replica: Replica, nodeId: number, clock: Clock): ClusterQuorumDescription {
  const wallMs = (monotonicMs: number) =>
    monotonicMs < 0 ? -1 : Math.round(clock.now() - (clock.monotonic() - monotonicMs))
  const members = replica.replicationStatus().map(({ isVoter, id, endOffset, contactMs, caughtUpMs }) => ({
    isVoter,
    id,
    logEndOffset: endOffset,
    lastFetchMs: id === nodeId ? clock.now() : wallMs(contactMs),
    lastCaughtUpMs: id === nodeId ? clock.now() : wallMs(caughtUpMs),
  }))
  return {
    leaderId: nodeId,
    epoch: replica.epoch,
    highWatermark: replica.highWatermark,
    voters: members.filter(({ isVoter }) => isVoter),
    observers: members.filter(({ isVoter }) => !isVoter),
  }
}
