/**
 * Transfers leadership: regularly to the preferred leader of each partition, which is its first replica; on request to
 * a named replica; and to any other replica when this broker stops. Each broker does so for the partitions that it
 * leads.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { FullDisks } from '../health/full-disks.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'

export interface LeadershipTransfersOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'get' | 'all'>
  readonly leaders: Pick<Leaders, 'leaderOf'>
  readonly peers: Pick<ClusterPeers, 'isStaying'>
  readonly fullDisks: Pick<FullDisks, 'has'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** Bounds concurrent transfers, because each one interrupts the clients of its partition for a moment. */
const inFlightMax = 16
/** How often the outcome of a transfer is polled. */
const pollMs = 10
/** After this time a stopping broker tries the next successor. The replica abandons the earlier transfer by itself. */
const attemptMs = 500
/**
 * A requested transfer is repeated only after the previous one has surely timed out, because nothing can be produced
 * during a transfer.
 */
const repeatMs = 3000

export class LeadershipTransfers {
  readonly #options: LeadershipTransfersOptions
  readonly #scope: TaskScope
  /** The scope of the periodic transfers to preferred leaders. It is cancelled when this broker begins to stop. */
  readonly #balancing: TaskScope

  constructor(options: LeadershipTransfersOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    this.#balancing = new TaskScope(options.clock)
    options.calls.serve(peerCalls.transferLeadership, ({ topicId, index, to }) =>
      this.transferLocalLeadership(topicId, index, to),
    )
  }

  /** Starts transferring partitions to their preferred leaders, unless the settings switch that off. */
  start(): void {
    const { settings } = this.#options
    if (!settings.get('auto.leader.rebalance.enable')) return
    const intervalMs = settings.get('leader.imbalance.check.interval.seconds') * 1000
    this.#balancing.setTimer(intervalMs, () => {
      this.#balance()
      this.start()
    })
  }

  /** Ends all waits. */
  close(): void {
    this.#balancing.cancel()
    this.#scope.cancel()
  }

  /** Whether a broker may be given leadership: it runs, is not about to stop, and has disk space. */
  mayLead(id: number): boolean {
    const { peers, fullDisks } = this.#options
    return peers.isStaying(id) && !fullDisks.has(id)
  }

  /** See Controller.transferLeadership. */
  async transferLeadership(topicId: string, index: number, to: number, timeoutMs: number): Promise<void> {
    const { clock, leaders, calls } = this.#options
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
        await calls.call(leader, peerCalls.transferLeadership, { topicId, index, to })
      }
      return false
    })
    if (this.#scope.isCancelled && leaders.leaderOf(topicId, index) !== to)
      throw new Refused('REQUEST_TIMED_OUT', 'this broker stops')
  }

  /**
   * Starts the transfer of a partition that this broker leads. The new leader publishes itself when it is ready.
   * @throws Refused NOT_LEADER_OR_FOLLOWER when this broker does not lead; ELIGIBLE_LEADERS_NOT_AVAILABLE
   *   when `to` is not in sync, or is out of disk space
   */
  transferLocalLeadership(topicId: string, index: number, to: number): void {
    const partition = this.#options.partitions.get(topicId, index)
    if (partition?.isReady !== true) {
      throw new Refused(
        'NOT_LEADER_OR_FOLLOWER',
        `this broker does not lead partition ${index} of ${topicId}`,
      )
    }
    const { replica, name } = partition
    if (to === this.#options.nodeId) return
    if (this.#options.fullDisks.has(to))
      throw new Refused('ELIGIBLE_LEADERS_NOT_AVAILABLE', `broker ${to} is out of disk space`)
    if (!replica.inSync.includes(to)) {
      throw new Refused(
        'ELIGIBLE_LEADERS_NOT_AVAILABLE',
        `replica ${to} of ${name} is not in sync with its leader`,
      )
    }
    replica.transferLeadership(to)
  }

  /**
   * Transfers the leadership of every partition, and of `clusterReplica`, that has an in-sync replica on a broker that
   * stays. Resolves when that is done, or after `timeoutMs`.
   */
  async transferAllLeadership(clusterReplica: Replica, timeoutMs: number): Promise<void> {
    this.#balancing.cancel()
    const { clock } = this.#options
    const endMs = clock.monotonic() + timeoutMs
    const attempted = new Map<Replica, { atMs: number; attempts: number }>()
    const all = () => [...[...this.#options.partitions.all()].map(({ replica }) => replica), clusterReplica]
    await this.#scope.retry(pollMs, () => {
      const nowMs = clock.monotonic()
      const led = all().filter((replica) => replica.isReady && this.#successors(replica).length > 0)
      if (led.length === 0 || nowMs >= endMs) return true
      let inFlight = 0
      for (const replica of led) {
        const { atMs, attempts } = attempted.get(replica) ?? { atMs: -Infinity, attempts: 0 }
        if (nowMs - atMs < attemptMs) inFlight++
        else if (inFlight < inFlightMax) {
          const successors = this.#successors(replica)
          inFlight++
          attempted.set(replica, { atMs: nowMs, attempts: attempts + 1 })
          replica.transferLeadership(successors[attempts % successors.length] ?? -1)
        }
      }
      return false
    })
    const kept = all().filter((replica) => replica.isReady && replica.voters.length > 1).length
    if (kept === 0) return
    this.#options.onEvent({
      level: 'info',
      event: 'leadership.kept',
      message:
        `this broker is stopping while it still leads ${kept} partitions, because no other running broker has an in-sync replica: ` +
        'clients cannot use them until a new leader is elected',
    })
  }

  /** A broker that is out of disk space is the last resort, because it can at least serve consumers. */
  #successors({ inSync }: Replica): number[] {
    const { nodeId, peers } = this.#options
    const staying = inSync.filter((id) => id !== nodeId && peers.isStaying(id))
    const withSpace = staying.filter((id) => this.mayLead(id))
    return withSpace.length > 0 ? withSpace : staying
  }

  #balance(): void {
    const { nodeId, partitions, onEvent } = this.#options
    let transfers = 0
    for (const { topic, index, replica } of partitions.all()) {
      const preferred = topic.placements[index]?.[0]
      if (preferred === undefined || preferred === nodeId || topic.reassignments.has(index)) continue
      if (!replica.isReady || !replica.inSync.includes(preferred) || !this.mayLead(preferred)) continue
      replica.transferLeadership(preferred)
      transfers++
    }
    if (transfers === 0) return
    onEvent({
      level: 'info',
      event: 'leadership.balanced',
      message: `this broker transfers the leadership of ${transfers} partitions to their preferred leaders`,
    })
  }
}
