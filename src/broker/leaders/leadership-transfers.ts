/**
 * The occasions on which this broker reviews who should lead its partitions: a request, its own stop, a preferred leader
 * that has joined, and the periodic check. replica/leader-choice.ts makes each decision.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { isLeaving, type LeadershipOffer } from '../../replica/leader-choice.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { DegradationMonitor } from '../degradation/degradation-monitor.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'

export interface LeadershipTransfersOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'get' | 'all'>
  readonly leaders: Pick<Leaders, 'leaderOf'>
  /** The replica of the metadata log, whose leader is the active controller. */
  readonly clusterReplica: Replica
  readonly host: Pick<ReplicaHost, 'conditionOf' | 'transfers'>
  readonly degradation: Pick<DegradationMonitor, 'refresh'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** The clients of a stopping broker. They are 'non-idempotent' if such a producer pipelines its batches. */
export type ActiveClients = 'none' | 'ordinary' | 'non-idempotent'

const reviewMs = 1000
/** How often the outcome of a transfer is polled. */
const pollMs = 10
/**
 * A requested transfer is repeated only after the previous one has surely timed out, because nothing can be produced
 * during a transfer.
 */
const repeatMs = 3000
/** The longest pause between the transfers of a stop, which is enough for the clients of one partition to move. */
const stopGapMsMax = 400
/** How long a stopping broker still tells clients the new leaders after its last transfer. */
const redirectMs = 500

export class LeadershipTransfers {
  readonly #options: LeadershipTransfersOptions
  readonly #scope: TaskScope
  /** The voters that each partition had when it last needed no transfer. A preferred leader outside them has joined. */
  readonly #voters = new WeakMap<Partition, readonly number[]>()

  constructor(options: LeadershipTransfersOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(peerCalls.transferLeadership, ({ topicId, index, to }) =>
      this.transferLocalLeadership(topicId, index, to),
    )
  }

  start(): void {
    const { nodeId, settings, host } = this.#options
    const prefersLeaders = settings.get('auto.leader.rebalance.enable')
    let wasDegraded = false
    const review = (): void => {
      const isDegraded = host.conditionOf(nodeId) === 'degraded'
      if (wasDegraded && !isDegraded) for (const { handOver } of this.#replicas()) handOver.unpin()
      wasDegraded = isDegraded
      // A quiescent leader does not notice by itself that a successor has become fit.
      if (isLeaving(host.conditionOf(nodeId))) this.#reviewAll()
      if (prefersLeaders) this.#offerToJoined()
    }
    review()
    this.#scope.every(reviewMs, review)
    if (prefersLeaders)
      this.#scope.every(
        settings.get('leader.imbalance.check.interval.seconds') * 1000,
        () => void this.#balance(),
      )
  }

  /** Ends all waits. */
  close(): void {
    this.#scope.cancel()
  }

  /** Whether broker `id` would keep a partition without an operator's request. */
  mayLead(id: number): boolean {
    return !isLeaving(this.#options.host.conditionOf(id))
  }

  /** See Controller.transferLeadership. */
  async transferLeadership(topicId: string, index: number, to: number, timeoutMs: number): Promise<void> {
    const { clock, leaders, calls, host } = this.#options
    const endMs = clock.monotonic() + timeoutMs
    if (leaders.leaderOf(topicId, index) === undefined) {
      throw new Refused('LEADER_NOT_AVAILABLE', 'the partition has no leader now')
    }
    let requestedMs = -Infinity
    await this.#scope.retry(pollMs, async () => {
      const leader = leaders.leaderOf(topicId, index)
      if (leader === to) return true
      const nowMs = clock.monotonic()
      if (nowMs >= endMs) throw new Refused('REQUEST_TIMED_OUT', `broker ${to} does not lead yet`)
      if (leader !== undefined && nowMs - requestedMs >= repeatMs) {
        requestedMs = nowMs
        if (host.conditionOf(to) === 'degraded')
          await calls.call(to, peerCalls.transferLeadership, { topicId, index, to })
        await calls.call(leader, peerCalls.transferLeadership, { topicId, index, to })
      }
      return false
    })
    if (this.#scope.isCancelled && leaders.leaderOf(topicId, index) !== to)
      throw new Refused('REQUEST_TIMED_OUT', 'this broker stops')
  }

  /**
   * Starts the transfer of a partition that this broker leads. The new leader publishes itself when it is ready.
   * If `to` is this broker, it prepares to keep the partition although it is degraded.
   * @throws Refused NOT_LEADER_OR_FOLLOWER when this broker does not lead; ELIGIBLE_LEADERS_NOT_AVAILABLE
   *   when `to` is not in sync, is stopping, or is out of disk space
   */
  transferLocalLeadership(topicId: string, index: number, to: number): void {
    const partition = this.#options.partitions.get(topicId, index)
    if (to === this.#options.nodeId && partition !== undefined) {
      partition.replica.handOver.pin()
      return
    }
    if (partition?.isReady !== true) {
      throw new Refused(
        'NOT_LEADER_OR_FOLLOWER',
        `this broker does not lead partition ${index} of ${topicId}`,
      )
    }
    const { replica, name } = partition
    if (replica.handOver.review({ to, reason: 'requested' }) !== null) return
    const condition = this.#options.host.conditionOf(to)
    let reason = `replica ${to} of ${name} is not in sync with its leader`
    if (condition === 'outOfSpace') reason = `broker ${to} is out of disk space`
    else if (condition === 'stopping' && replica.inSync.includes(to))
      reason = `broker ${to} is stopping or down`
    throw new Refused('ELIGIBLE_LEADERS_NOT_AVAILABLE', reason)
  }

  /**
   * Resolves when this broker, which is stopping, leads nothing that another can take, or after `timeoutMs`.
   *
   * While clients are active, the transfers are spread over at most half of that time, so that the clients do not all
   * connect and log in to the successors at once. The gaps shrink with the number of partitions.
   *
   * A non-idempotent producer is refused while its partitions move (produced-batch.ts), which ends the pacing.
   */
  async transferAllLeadership(timeoutMs: number, activeClients: () => ActiveClients): Promise<void> {
    const { clock, settings, host } = this.#options
    const startMs = clock.monotonic()
    const waitUntil = (endMs: number, isDone: () => boolean) =>
      this.#scope.retry(pollMs, () => clock.monotonic() >= endMs || isDone())
    const isPending = ({ isReady, handOver }: Replica): boolean => isReady && handOver.review() !== null
    let pending: Replica | undefined
    // A search of thousands of replicas at each poll would take the time that their transfers need.
    const isHandedOver = (): boolean => {
      if (pending === undefined || !isPending(pending)) pending = this.#replicas().findLast(isPending)
      return pending === undefined
    }
    const spreadMs = Math.min(settings.knobs.stopSpreadMs, timeoutMs / 2)
    const led = this.#led()
    const hasClients = spreadMs > 0 && led.length > 0 && activeClients() !== 'none'
    const isPaced = hasClients && activeClients() === 'ordinary'
    if (isPaced) host.transfers.space(Math.min(stopGapMsMax, spreadMs / led.length))
    this.#reviewAll()
    if (isPaced) {
      await waitUntil(startMs + spreadMs, () => activeClients() !== 'ordinary' || isHandedOver())
      host.transfers.space(0)
    }
    await waitUntil(startMs + timeoutMs, isHandedOver)
    // There is nobody to send the clients to when the whole cluster stops.
    const hasSuccessor = (): boolean =>
      led.some(({ isReady, voters }) => !isReady && voters.some((id) => host.conditionOf(id) !== 'stopping'))
    if (hasClients) {
      const endMs = Math.min(clock.monotonic() + redirectMs, startMs + timeoutMs)
      await waitUntil(endMs, () => activeClients() === 'none' || !hasSuccessor())
    }
    const kept = this.#led().length
    if (kept === 0) return
    const reason = isHandedOver()
      ? 'no other running broker has an in-sync replica'
      : 'their transfers did not fit into controlled.shutdown.timeout.ms'
    this.#options.onEvent({
      level: 'info',
      event: 'leadership.kept',
      message:
        `this broker is stopping while it still leads ${kept} partitions, because ${reason}: ` +
        'clients cannot use them until a new leader is elected',
    })
  }

  #replicas(): Replica[] {
    const { partitions, clusterReplica } = this.#options
    return [...[...partitions.all()].map(({ replica }) => replica), clusterReplica]
  }

  /** The replicas that this broker leads, and that have other voters. */
  #led(): Replica[] {
    return this.#replicas().filter(({ isReady, voters }) => isReady && voters.length > 1)
  }

  #reviewAll(): void {
    for (const { handOver } of this.#replicas()) handOver.review()
  }

  /**
   * After a restore or a recovery one broker leads everything, and would do so until the periodic check. A preferred
   * leader that has only restarted is left to that check, as in Kafka.
   */
  #offerToJoined(): void {
    for (const partition of this.#options.partitions.all()) {
      const { leaderId, voters } = partition.replica
      const preferred = preferredLeaderOf(partition)
      if (leaderId !== preferred && this.#voters.get(partition)?.includes(preferred) === false)
        offerToPreferred(partition, 'joined')
      else this.#voters.set(partition, voters)
    }
  }

  async #balance(): Promise<void> {
    const { partitions, degradation, onEvent } = this.#options
    await degradation.refresh(new Set([...partitions.all()].filter(isDisplaced).map(preferredLeaderOf)))
    if (this.#scope.isCancelled) return
    let transfers = 0
    for (const partition of partitions.all()) if (offerToPreferred(partition, 'preferred')) transfers++
    if (transfers === 0) return
    onEvent({
      level: 'info',
      event: 'leadership.balanced',
      message: `this broker transfers the leadership of ${transfers} partitions to their preferred leaders`,
    })
  }
}

function preferredLeaderOf({ topic, index, replica }: Partition): number {
  return topic.placements[index]?.[0] ?? replica.leaderId
}

/** Whether this broker leads the partition in place of its preferred leader, and no reassignment is under way. */
function isDisplaced(partition: Partition): boolean {
  const { topic, index, replica } = partition
  return (
    replica.isReady && replica.leaderId !== preferredLeaderOf(partition) && !topic.reassignments.has(index)
  )
}

/** Returns whether the offer was accepted. */
function offerToPreferred(partition: Partition, reason: LeadershipOffer['reason']): boolean {
  const offer = { to: preferredLeaderOf(partition), reason }
  return isDisplaced(partition) && partition.replica.handOver.review(offer)?.reason === reason
}
