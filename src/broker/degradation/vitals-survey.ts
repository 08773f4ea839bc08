/** Describes the vitals of the brokers to operators: for DescribeVitals, the HTTP API and the metrics. */
import { degradationOf } from '../../machines/cluster/degraded-brokers.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { BrokerVitals } from '../../protocol/apis/describe-vitals.ts'
import { acceptsRequests } from '../../replica/leader-choice.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { FencedBrokers } from '../health/fenced-brokers.ts'
import type { DegradationMonitor } from './degradation-monitor.ts'
import { unmeasured } from './vitals.ts'

export interface VitalsSurveyOptions {
  readonly nodeId: number
  readonly image: Readonly<ClusterState>
  readonly host: Pick<ReplicaHost, 'conditionOf'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'responsivenessOf'>
  readonly fenced: Pick<FencedBrokers, 'has'>
  readonly degradation: Pick<DegradationMonitor, 'refresh' | 'reportOf'>
}

const frozenEvidence = 'its host accepts connections, but the process does not respond'
const resources = { cpu: 'CPU', disk: 'disk', link: 'network link' }

export class VitalsSurvey {
  readonly #options: VitalsSurveyOptions

  constructor(options: VitalsSurveyOptions) {
    this.#options = options
  }

  /** Asks all brokers. One that responds too late is described by its last report, if that is recent. */
  async gather(): Promise<BrokerVitals[]> {
    const { image, peers, degradation } = this.#options
    const ids = [...image.brokers.keys()].sort((a, b) => a - b)
    await degradation.refresh(ids.filter((id) => peers.isAlive(id)))
    return ids.map((id) => this.of(id))
  }

  /** Returns a broker's latencies and state from its last report and the metadata, without a call to it. */
  of(nodeId: number): BrokerVitals {
    const { image, host, fenced, degradation } = this.#options
    const report = degradation.reportOf(nodeId)
    const isFrozen = this.#isFrozen(nodeId)
    const isFenced = fenced.has(nodeId)
    // A fenced broker cannot apply the record of its own demotion, so the images disagree about that.
    const degradedBy = isFenced ? 'disk' : degradationOf(image.brokers.get(nodeId))
    const findings: string[] = []
    if (isFrozen) findings.push(`is frozen: ${frozenEvidence}`)
    else if (report?.evidence) findings.push(`is slow: ${report.evidence}`)
    if (isFenced) findings.push('refuses clients, because its disk does not respond')
    else if (degradedBy === 'operator') findings.push('is degraded by lograft.broker.degraded=always')
    else if (degradedBy !== null)
      findings.push(`is degraded until its ${resources[degradedBy]} has been well for a while`)
    return {
      nodeId,
      slowCause: isFrozen ? 'frozen' : isFenced ? 'disk' : (report?.slowCause ?? null),
      degradedBy,
      explanation: findings.length === 0 ? null : `broker ${nodeId} ${findings.join('; it ')}`,
      acceptsLeadership: !isFenced && acceptsRequests(host.conditionOf(nodeId)),
      loopDelayMs: report?.vitals.cpu ?? unmeasured,
      syncMs: report?.vitals.disk ?? unmeasured,
      roundTripMs: report?.vitals.roundTrip ?? unmeasured,
      spikeMs: report?.vitals.link ?? unmeasured,
    }
  }

  /** A frozen broker cannot name itself. This one does so only if it is well itself, and reaches a different peer. */
  #isFrozen(id: number): boolean {
    const { nodeId, image, peers, degradation } = this.#options
    return (
      peers.responsivenessOf(id)?.isSilent === true &&
      degradation.reportOf(nodeId)?.slowCause === null &&
      [...image.brokers.keys()].some((other) => other !== nodeId && peers.isAlive(other))
    )
  }
}
