/**
 * Carries out the decisions of policy.ts while this broker is the active controller. All that must outlast a failover
 * is in the metadata log: which brokers are draining, and which reassignments are the balancer's. The plan is only a
 * cache. It runs no timer while it is off and has no drain, growth or move to finish.
 * @see docs/internals/replicas.md#the-balancer
 */

import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Steps } from '../../base/steps.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { MoveReplicas } from '../../machines/cluster/commands.ts'
import { balancerMoves, type ClusterState, historyOf, type Topic } from '../../machines/cluster/state.ts'
import { headroomOf } from '../../planner/disk-budget.ts'
import { addedBy } from '../../planner/plan.ts'
import { balancerCalls } from '../../protocol/peer/balancer-calls.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { ClusterLog } from '../controller/cluster-log.ts'
import type { ClusterQuorum } from '../controller/cluster-quorum.ts'
import { chooseSuccessor } from '../controller/quorum-step.ts'
import type { FullDisks } from '../health/full-disks.ts'
import type { LeadershipTransfers } from '../leaders/leadership-transfers.ts'
import { keyOf } from '../partitions/partition-table.ts'
import { canGrow, hasUnchosenFactor, isShort, needsGrowth, type ShortTopic, shortTopics } from './growth.ts'
import {
  type BalancerDecision,
  type BrokerView,
  decide,
  type PartitionView,
  type ReasonedMove,
} from './policy.ts'
import { isConnected, PresenceTracker, type PresenceTrackerOptions } from './presence.ts'
import { type BalancerStatus, reasonTexts, summarize } from './status.ts'
import { trafficBetween, type Usage, UsageReports, type UsageReportsOptions } from './usage.ts'

export interface BalancerOptions extends UsageReportsOptions, Omit<PresenceTrackerOptions, 'clock'> {
  readonly image: Readonly<ClusterState>
  readonly clusterLog: ClusterLog
  readonly quorum: Pick<ClusterQuorum, 'target' | 'storeTarget'>
  readonly leaders: Pick<Leaders, 'of'>
  readonly leadership: Pick<LeadershipTransfers, 'transferLeadership' | 'mayLead'>
  readonly fullDisks: Pick<FullDisks, 'has'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** The latest decision, and how far it has been carried out. */
interface Review {
  readonly decision: BalancerDecision
  /** What it was based on; see `#conditions`. */
  readonly conditions: string
  readonly usage: Usage
  readonly expiresMs: number
  /** The index of the next move to start. */
  next: number
}

/** The pause between two rounds while planned moves wait for their turn, and at most while none does. */
const busyMs = 50
const idleMsMax = 1000
/** A decision lasts this many idle rounds, and so long that planning takes at most this share of the time. */
const reviewRounds = 5
const planningShare = 0.05
const transferMs = 2000

const unknownStatus = {
  state: 'unknown',
  explanation: 'no controller has responded',
  waiting: 0,
  brokers: [],
}

export class Balancer {
  readonly #options: BalancerOptions
  readonly #scope: TaskScope
  readonly #presence: PresenceTracker
  readonly #reports: UsageReports
  #isStarted = false
  #isRunning = false
  #review: Review | null = null
  /** The start of the period over which traffic is measured; null while something moves or waits. */
  #quietSince: Usage | null = null
  #operatorActedMs = -Infinity
  /** The state and the explanation that were logged last. */
  #logged = ''

  constructor(options: BalancerOptions) {
    const { world, settings, peers, calls } = options
    this.#options = options
    this.#scope = new TaskScope(world.clock)
    this.#presence = new PresenceTracker({ clock: world.clock, settings, peers })
    this.#reports = new UsageReports(options)
    calls.serve(balancerCalls.status, () => {
      if (!this.#isController) throw new Refused('NOT_CONTROLLER', 'this broker is not the active controller')
      return this.#status()
    })
    calls.serve(balancerCalls.growth, () => ({ isBlocked: this.#decision?.isGrowthBlocked === true }))
  }

  start(): void {
    this.#isStarted = true
    this.wake()
  }

  /** To be called when settings, brokers or the feature level have changed. */
  wake(): void {
    if (!this.#isStarted || this.#isRunning) return
    this.#scope.spawn(async () => {
      this.#isRunning = true
      while (!this.#scope.isCancelled && this.#hasWork) {
        await this.#scope.sleep(this.#waiting > 0 ? Math.min(busyMs, this.#idleMs) : this.#idleMs)
        await this.#round().catch(ignoreRefusal)
      }
      this.#isRunning = false
      this.#forget()
    })
  }

  partitionsCreated(topic: Topic): void {
    if (needsGrowth(topic)) this.wake()
  }

  peerConnected(id: number): void {
    this.#presence.peerConnected(id)
    this.wake()
  }

  /** Every broker notes this, so that a new controller yields as its predecessor did. */
  operatorReassigned(): void {
    if (this.#isOn) this.#operatorActedMs = this.#options.world.clock.monotonic()
  }

  /** Asks the active controller what its balancer is doing. The short topics come from this broker's image. */
  async describe(): Promise<BalancerStatus & { readonly shortTopics: readonly ShortTopic[] }> {
    const { calls, clusterLog, image } = this.#options
    const { leaderId } = clusterLog.replica
    const response =
      leaderId < 0 ? undefined : await calls.call(leaderId, balancerCalls.status, {}).catch(ignoreRefusal)
    const status = response ?? unknownStatus
    if (!this.#canGrow) return { ...status, shortTopics: shortTopics(image, 'waiting') }
    // The balancer may be blocked in something else, such as a drain.
    const growth =
      status.state === 'blocked'
        ? await calls.call(leaderId, balancerCalls.growth, {}).catch(ignoreRefusal)
        : undefined
    return { ...status, shortTopics: shortTopics(image, growth?.isBlocked === true ? 'blocked' : 'growing') }
  }

  /** The brokers that should be controllers, as far as this broker knows. */
  get controllerTarget(): readonly number[] {
    return this.#options.quorum.target
  }

  close(): void {
    this.#scope.cancel()
  }

  get #isOn(): boolean {
    return this.#options.settings.get('lograft.balancer.enable')
  }

  get #canGrow(): boolean {
    const { image, peers } = this.#options
    return canGrow(image, (id) => peers.isAlive(id))
  }

  get #hasWork(): boolean {
    const { image } = this.#options
    const isDraining = [...image.brokers.values()].some((broker) => broker.isDraining === true)
    if (this.#isOn || isDraining || balancerMoves(image).length > 0) return true
    return this.#canGrow && [...image.topics.all()].some(needsGrowth)
  }

  get #isController(): boolean {
    return this.#options.clusterLog.executor.isReady && !this.#scope.isCancelled
  }

  get #absenceMs(): number {
    return this.#options.settings.get('lograft.balancer.absence.ms')
  }

  get #idleMs(): number {
    return Math.min(idleMsMax, this.#absenceMs / 10)
  }

  get #waiting(): number {
    return this.#review === null ? 0 : this.#review.decision.moves.length - this.#review.next
  }

  get #isOperatorActive(): boolean {
    return this.#options.world.clock.monotonic() - this.#operatorActedMs < this.#absenceMs
  }

  #forget(): void {
    this.#review = null
    this.#quietSince = null
  }

  /** @throws Refused when this broker ceases to be the controller */
  async #round(): Promise<void> {
    const { world } = this.#options
    if (!this.#isController) return this.#forget()
    await this.#abandonHopelessMoves()
    const review = this.#review
    if (review?.conditions !== this.#conditions() || world.clock.monotonic() >= review.expiresMs)
      this.#review = await this.#plan()
    await this.#startMoves()
    await this.#replaceController()
    this.#log()
  }

  #brokers(usage = this.#review?.usage): BrokerView[] {
    return Array.from(this.#options.image.brokers.values(), ({ id, rack, hostName, isDraining }) => ({
      id,
      rack,
      hostName: hostName ?? '',
      presence: this.#presence.of(id),
      isDraining: isDraining ?? false,
      isOutOfSpace: this.#options.fullDisks.has(id),
      disk: usage?.disks.get(id) ?? null,
    })).sort((a, b) => a.id - b.id)
  }

  /** A change of this text voids the decision at once. Changes of topics and disks wait for the next review. */
  #conditions(): string {
    const brokers = this.#brokers().map((broker) => ({ ...broker, disk: null }))
    return JSON.stringify([this.#isOn, this.#isOperatorActive, brokers])
  }

  async #plan(): Promise<Review> {
    const { image, settings, peers, world } = this.#options
    const conditions = this.#conditions()
    const connected = [...image.brokers.keys()].filter((id) => peers.isAlive(id))
    const usage = await this.#reports.gather(connected)
    const earlier = this.#trafficBaseline(usage)
    const startMs = world.clock.monotonic()
    const decision = await this.#run(
      decide({
        isEnabled: this.#isOn,
        diskPercent: settings.get('lograft.balancer.disk.percent'),
        isOperatorActive: this.#isOperatorActive,
        hasTraffic: earlier !== null,
        partitions: await this.#run(this.#partitions(usage, earlier)),
        brokers: this.#brokers(usage),
      }),
    )
    const isQuiet =
      decision.moves.length === 0 && decision.pause === null && balancerMoves(image).length === 0
    if (!isQuiet || usage.disks.size < connected.length) this.#quietSince = null
    else if (this.#quietSince === null || earlier !== null) this.#quietSince = usage
    const lastsMs = Math.max(reviewRounds * this.#idleMs, (world.clock.monotonic() - startMs) / planningShare)
    return { decision, conditions, usage, expiresMs: world.clock.monotonic() + lastsMs, next: 0 }
  }

  /** The report from which traffic is measured, if leaders are due to be spread. */
  #trafficBaseline({ atMs }: Usage): Usage | null {
    const { settings } = this.#options
    const periodMs = Math.min(settings.get('leader.imbalance.check.interval.seconds') * 1000, this.#absenceMs)
    const isDue = this.#quietSince !== null && atMs - this.#quietSince.atMs >= periodMs
    return isDue && settings.get('auto.leader.rebalance.enable') ? this.#quietSince : null
  }

  *#partitions(usage: Usage, earlier: Usage | null): Steps<PartitionView[]> {
    const views: PartitionView[] = []
    const mayGrow = this.#canGrow
    for (const topic of this.#options.image.topics.all()) {
      const grows = mayGrow && hasUnchosenFactor(topic)
      for (const partition of topic.placements.keys()) {
        const key = keyOf(topic.id, partition)
        const move = topic.reassignments.get(partition)
        const by = move?.isRepair === true ? 'repair' : move?.reason === undefined ? 'operator' : 'balancer'
        views.push({
          topic: topic.id,
          partition,
          replicas: move?.to ?? topic.placements[partition] ?? [],
          reassignment: move === undefined ? null : { by, from: move.from },
          health: this.#healthOf(topic, partition),
          shouldGrow: grows && isShort(topic, partition),
          bytes: usage.bytes.get(key) ?? 0,
          traffic: earlier === null ? 0 : trafficBetween(earlier, usage, key),
        })
        yield
      }
    }
    return views
  }

  #healthOf(topic: Topic, index: number): PartitionView['health'] {
    const { leaders, peers, fullDisks } = this.#options
    const leader = leaders.of(topic.id, index)
    if (leader === undefined || !peers.isAlive(leader.leaderId)) return 'leaderless'
    // A replica that waits for disk space counts, because a move is what relieves it.
    const isInSync = (id: number): boolean =>
      (leader.isr.includes(id) || fullDisks.has(id)) && peers.isAlive(id)
    return topic.placements[index]?.every(isInSync) === true ? 'inSync' : 'degraded'
  }

  /** Runs a computation within the budget of each turn of the event loop. @throws Refused NOT_CONTROLLER */
  async #run<Result>(steps: Steps<Result>): Promise<Result> {
    const { loopBudget } = this.#options
    for (;;) {
      const step = steps.next()
      if (step.done === true) return step.value
      if (!loopBudget.isSpent) continue
      await loopBudget.nextTurn()
      if (!this.#isController) throw new Refused('NOT_CONTROLLER', 'the controller has changed')
    }
  }

  /** The moves that copy data. One that waits for a leader or for its target does not keep others from starting. */
  #copying(): Set<string> {
    const { image, peers } = this.#options
    const copying = balancerMoves(image).filter((move) => {
      const added = addedBy(move)
      const canCopy = this.#healthOf(move.topic, move.index) !== 'leaderless'
      return canCopy && added.length > 0 && added.every((id) => peers.isAlive(id))
    })
    return new Set(copying.map(({ topic, index }) => keyOf(topic.id, index)))
  }

  async #startMoves(): Promise<void> {
    const { image, settings, loopBudget } = this.#options
    const review = this.#review
    const limit = settings.get('lograft.balancer.moves.max')
    for (let started = 0; review !== null && started < limit; review.next++) {
      const move = review.decision.moves[review.next]
      if (move === undefined || !this.#isController || review.conditions !== this.#conditions()) return
      const copying = this.#copying()
      if (copying.size >= limit && !copying.has(keyOf(move.topic, move.partition))) return
      const topic = image.topics.byId(move.topic)
      if (topic !== undefined && (await this.#start(topic, move))) started++
      else await loopBudget.yieldIfSpent()
    }
  }

  /** Resolves with false when the partition has changed since the move was planned. */
  async #start(topic: Topic, { partition: index, from, to, reason }: ReasonedMove): Promise<boolean> {
    const health = this.#healthOf(topic, index)
    const isForced = reason === 'absence' || reason === 'drain' || reason === 'growth'
    if (isForced ? health === 'leaderless' : health !== 'inSync') return false
    const why = reasonTexts[reason]
    if (
      !(await this.#move(
        topic,
        { index, from, to, reason },
        `from brokers ${from.join(', ')} to ${to.join(', ')} ${why}`,
      ))
    )
      return false
    if (reason === 'leaders' && this.#options.leadership.mayLead(to[0] ?? -1))
      await this.#options.leadership
        .transferLeadership(topic.id, index, to[0] ?? -1, transferMs)
        .catch(ignoreRefusal)
    return true
  }

  /** Moves partitions back whose target has failed or has run out of disk space. The next plan chooses another one. */
  async #abandonHopelessMoves(): Promise<void> {
    const isHopeless = (id: number): boolean => {
      const disk = this.#review?.usage.disks.get(id)
      if (this.#options.fullDisks.has(id)) return true
      return this.#presence.isOverdue(id) || (disk !== undefined && disk.freeBytes < headroomOf(disk) / 2)
    }
    for (const move of balancerMoves(this.#options.image)) {
      const { topic, index, from, to, reason } = move
      const target = addedBy(move).find(isHopeless)
      if (target === undefined || this.#healthOf(topic, index) === 'leaderless') continue
      const what = `back to brokers ${from.join(', ')}, because broker ${target} is down or its disk is full`
      await this.#move(topic, { index, from: to, to: from, reason }, what)
    }
  }

  async #move(
    topic: Topic,
    move: Omit<MoveReplicas, 'type' | 'topicId' | 'revision'>,
    description: string,
  ): Promise<boolean> {
    const { clusterLog, onEvent } = this.#options
    const { revision } = historyOf(topic, move.index)
    // The command is not forwarded, so that a deposed controller starts nothing.
    const command = { type: 'moveReplicas', topicId: topic.id, revision, ...move } as const
    const { isApplied } = await clusterLog.executor.execute<'moveReplicas'>(command)
    if (!isApplied) return false
    const partition = `${topic.name}-${move.index}`
    const message = `the balancer moves ${partition} ${description}`
    onEvent({ level: 'info', event: 'balancer.move', message, partition, reason: move.reason })
    return true
  }

  /** Replaces an absent broker in the controllers' target. The voters follow by themselves. */
  async #replaceController(): Promise<void> {
    const { image, quorum, onEvent } = this.#options
    const review = this.#review
    const isCurrent = review?.conditions === this.#conditions() && this.#isController
    if (!isCurrent || !this.#isOn || review.decision.isMassOutage) return
    const { target } = quorum
    const brokers = this.#brokers()
    const candidates = brokers
      .filter(({ presence, isDraining }) => presence === 'up' && !isDraining)
      .map(({ id }) => id)
    for (const absent of brokers.filter(({ id, presence }) => presence === 'absent' && target.includes(id))) {
      const others = target.filter((id) => id !== absent.id)
      const successor = chooseSuccessor(image.brokers, others, candidates)
      if (successor === undefined) continue
      await quorum.storeTarget([...others, successor])
      const message = `the balancer has made broker ${successor} a controller in place of broker ${absent.id}`
      return onEvent({ level: 'info', event: 'balancer.controller.replaced', message })
    }
  }

  /** null while none is current. */
  get #decision(): BalancerDecision | null {
    return this.#review?.conditions === this.#conditions() ? this.#review.decision : null
  }

  #status(): BalancerStatus {
    const { image } = this.#options
    const brokers = this.#brokers().map(({ id, presence, disk }) => ({
      id,
      presence,
      diskPercent:
        disk === null || !isConnected(presence) ? -1 : usedPercent(disk.freeBytes, disk.totalBytes),
    }))
    const waiting = this.#waiting
    const decision = this.#decision
    const progress = { isOn: this.#isOn, hasWork: this.#hasWork, decision, running: balancerMoves(image) }
    return { ...summarize(progress), waiting, brokers }
  }

  /** Logs when the balancer begins to wait or is blocked, and when that is over. */
  #log(): void {
    const { state, explanation } = this.#status()
    if (state === 'planning' || state === 'moving' || state === 'off' || this.#logged === explanation) return
    this.#logged = explanation
    const message = `the balancer is ${state === 'balanced' ? 'idle' : state}: ${explanation}`
    const { onEvent } = this.#options
    if (state === 'blocked') onEvent({ level: 'warn', event: 'balancer.blocked', message })
    else onEvent({ level: 'info', event: 'balancer.state', message, state })
  }
}

const usedPercent = (free: number, total: number): number => Math.round(100 * (1 - free / Math.max(1, total)))

function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof Refused)) throw error
  return undefined
}
