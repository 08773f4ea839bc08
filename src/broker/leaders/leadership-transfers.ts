/**
 * Hands leadership over: regularly to the preferred leader of each partition, which is its first replica; on
 * request to a named replica; and to any other replica when this broker stops. Every broker does so for the
 * partitions that it leads itself.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { Pauses } from '../../io/waiting.ts'
import type { Clock, Timer } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'

export interface LeadershipTransfersOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'get' | 'all'>
  readonly leaders: Pick<Leaders, 'leaderOf'>
  readonly peers: Pick<ClusterPeers, 'isStaying'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly onEvent: (event: BrokerEvent) => void
}

/**
 * Each transfer interrupts the clients of its partition for a moment; this many may do so at the same time.
 */
const inFlightMax = 16
/** How often the outcome of a transfer is looked at. */
const pollMs = 10
/** A replica gives a transfer up by itself. After this time a stopping broker tries the next replica. */
const attemptMs = 500
/**
 * A requested transfer is repeated only when the one before has surely been given up: nothing can be produced
 * meanwhile.
 */
const repeatMs = 3000

export class LeadershipTransfers {
  readonly #options: LeadershipTransfersOptions
  readonly #pauses: Pauses
  #timer: Timer | null = null
  /** This broker stops: it hands everything over, and takes nothing back. */
  #isStopping = false
  #isClosed = false

  constructor(options: LeadershipTransfersOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
    options.calls.serve(peerCalls.transferLeadership, ({ topicId, index, to }) =>
      this.transferLocalLeadership(topicId, index, to),
    )
  }

  /** Starts handing partitions to their preferred leaders, unless the settings switch that off. */
  start(): void {
    const { clock, settings } = this.#options
    if (this.#isStopping || !settings.get('auto.leader.rebalance.enable')) return
    const intervalMs = settings.get('leader.imbalance.check.interval.seconds') * 1000
    this.#timer = clock.setTimer(intervalMs, () => {
      this.#balance()
      this.start()
    })
  }

  /** Ends all waits. */
  close(): void {
    this.#stopBalancing()
    this.#isClosed = true
    this.#pauses.close()
  }

  /** See Controller.transferLeadership. */
  async transferLeadership(topicId: string, index: number, to: number, timeoutMs: number): Promise<void> {
    const { clock, leaders, calls } = this.#options
    const endMs = clock.monotonic() + timeoutMs
    if (leaders.leaderOf(topicId, index) === undefined) {
      throw new Refused('LEADER_NOT_AVAILABLE', 'the partition has no leader now')
    }
    let requestedMs = -Infinity
    for (;;) {
      const leader = leaders.leaderOf(topicId, index)
      if (leader === to) return
      if (this.#isClosed) throw new Refused('REQUEST_TIMED_OUT', 'this broker stops')
      const nowMs = clock.monotonic()
      if (nowMs >= endMs) throw new Refused('REQUEST_TIMED_OUT', `broker ${to} does not lead yet`)
      if (leader !== undefined && nowMs - requestedMs >= repeatMs) {
        requestedMs = nowMs
        await calls.call(leader, peerCalls.transferLeadership, { topicId, index, to })
      }
      await this.#pauses.wait(pollMs)
    }
  }

  /**
   * Starts handing over a partition that this broker leads. The new leader publishes itself when it is ready.
   * @throws Refused NOT_LEADER_OR_FOLLOWER when this broker does not lead; ELIGIBLE_LEADERS_NOT_AVAILABLE
   *   when `to` is not in sync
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
    if (!replica.inSync.includes(to)) {
      throw new Refused(
        'ELIGIBLE_LEADERS_NOT_AVAILABLE',
        `replica ${to} of ${name} is not in sync with its leader`,
      )
    }
    replica.transferLeadership(to)
  }

  /**
   * Hands over every partition that this broker leads, and `clusterReplica`, where another in-sync replica
   * stays. Resolves when that is done, or after `timeoutMs`.
   */
  async transferAllLeadership(clusterReplica: Replica, timeoutMs: number): Promise<void> {
    this.#stopBalancing()
    const { clock } = this.#options
    const endMs = clock.monotonic() + timeoutMs
    const attempted = new Map<Replica, { atMs: number; attempts: number }>()
    const all = () => [...[...this.#options.partitions.all()].map(({ replica }) => replica), clusterReplica]
    for (;;) {
      const nowMs = clock.monotonic()
      const led = all().filter((replica) => replica.isReady && this.#successors(replica).length > 0)
      if (led.length === 0 || nowMs >= endMs || this.#isClosed) break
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
      await this.#pauses.wait(pollMs)
    }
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

  #stopBalancing(): void {
    this.#isStopping = true
    this.#timer?.cancel()
  }

  #successors({ inSync }: Replica): number[] {
    const { nodeId, peers } = this.#options
    return inSync.filter((id) => id !== nodeId && peers.isStaying(id))
  }

  #balance(): void {
    const { nodeId, partitions, onEvent } = this.#options
    let transfers = 0
    for (const { topic, index, replica } of partitions.all()) {
      const preferred = topic.placements[index]?.[0]
      if (preferred === undefined || preferred === nodeId || topic.reassignments.has(index)) continue
      if (!replica.isReady || !this.#successors(replica).includes(preferred)) continue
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
