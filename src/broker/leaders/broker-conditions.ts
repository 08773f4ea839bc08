/** The condition of each broker as this one sees it, which replica/leader-choice.ts reads. */
import type { Clock } from '../../io/world.ts'
import { moveOf } from '../../machines/cluster/state.ts'
import type { BrokerCondition } from '../../replica/leader-choice.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { DegradationMonitor } from '../degradation/degradation-monitor.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'

export interface BrokerConditionsOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'monotonic'>
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly leaders: Pick<Leaders, 'of'>
  readonly peers: Pick<ClusterPeers, 'isStaying' | 'runOf'>
  readonly degradation: Pick<DegradationMonitor, 'causeOf' | 'isSuspect'>
}

const warmUpMs = 30_000
/** How long a survey of all partitions is reused. */
const surveyMs = 500

export class BrokerConditions {
  readonly #options: BrokerConditionsOptions
  /** The latest process of each peer, and when this broker first met it. */
  readonly #runs = new Map<number, { readonly runId: string | undefined; readonly sinceMs: number }>()
  readonly #catchingUp = new Set<number>()
  #surveyedMs = -Infinity
  #isStopping = false

  constructor(options: BrokerConditionsOptions) {
    this.#options = options
  }

  /** Leaves out 'outOfSpace', which `ReplicaHost.conditionOf` adds. */
  of(id: number): BrokerCondition {
    const { nodeId, clock, peers, degradation } = this.#options
    if (id === nodeId ? this.#isStopping : !peers.isStaying(id)) return 'stopping'
    if (degradation.causeOf(id) !== null) return 'degraded'
    // The remaining conditions matter only in a successor.
    if (id === nodeId) return 'healthy'
    if (degradation.isSuspect(id)) return 'suspect'
    const nowMs = clock.monotonic()
    if (nowMs - this.#surveyedMs >= surveyMs) this.#survey(nowMs)
    if (this.#catchingUp.has(id)) return 'catchingUp'
    return nowMs - (this.#runs.get(id)?.sinceMs ?? nowMs) < warmUpMs ? 'justStarted' : 'healthy'
  }

  beginStop(): void {
    this.#isStopping = true
  }

  peerConnected(id: number): void {
    const { clock, peers } = this.#options
    const runId = peers.runOf(id)
    if (this.#runs.get(id)?.runId !== runId) this.#runs.set(id, { runId, sinceMs: clock.monotonic() })
  }

  /** Finds the brokers with a replica that is out of sync. Reassignments do not count: they can take days. */
  #survey(nowMs: number): void {
    const { partitions, leaders } = this.#options
    this.#surveyedMs = nowMs
    this.#catchingUp.clear()
    for (const { topic, index } of partitions.all()) {
      const leader = leaders.of(topic.id, index)
      if (leader === undefined || leader.leaderId < 0 || moveOf(topic, index) !== undefined) continue
      for (const id of topic.placements[index] ?? []) if (!leader.isr.includes(id)) this.#catchingUp.add(id)
    }
  }
}
