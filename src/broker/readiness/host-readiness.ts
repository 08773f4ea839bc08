/**
 * Extends a broker's readiness to the other brokers that are registered on its host, because a rolling restart that
 * continues with the next host needs all of them.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { othersOnHost } from '../../base/hosts.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { type ClusterState, moveOf } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Readiness } from './readiness.ts'
import type { ReadinessMonitor } from './readiness-monitor.ts'

export interface HostReadinessOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'setTimer'>
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly own: Pick<ReadinessMonitor, 'current'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'absence'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly onEvent: (event: BrokerEvent) => void
}

const pollMs = 500
/** A broker that has been down for this long is reported, since it is probably not just restarting. */
const reportMs = 20_000

export class HostReadiness {
  readonly #options: HostReadinessOptions
  readonly #scope: TaskScope
  /** The first other broker of the host that has not said that it is ready. */
  #unready: number | undefined
  #reported: readonly number[] = []

  constructor(options: HostReadinessOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(peerCalls.readiness, () => ({ isReady: options.own.current.isReady }))
  }

  get current(): Readiness {
    const own = this.#options.own.current
    if (!own.isReady) return own
    const [missing] = this.#missing()
    if (missing !== undefined)
      return { isReady: false, status: `broker ${missing} of this host holds replicas and is not running` }
    if (this.#unready === undefined) return own
    return { isReady: false, status: `broker ${this.#unready} of this host is not ready` }
  }

  /** Begins to watch the other brokers of the host. A supervisor itself asks those that run whether they are ready. */
  start({ isSupervised }: { readonly isSupervised: boolean }): void {
    if (this.#options.settings.get('lograft.host') === '' && this.#others().length === 0) return
    const toAsk = (): number[] => (isSupervised ? [] : this.#others())
    this.#unready = toAsk()[0]
    this.#scope.repeat(async () => {
      this.#reportMissing()
      const others = toAsk()
      const verdicts = await Promise.all(others.map((id) => this.#isReady(id)))
      this.#unready = others.find((_, at) => verdicts[at] === false)
      await this.#scope.sleep(pollMs)
    })
  }

  close(): void {
    this.#scope.cancel()
  }

  #others(): number[] {
    const { image, nodeId, settings } = this.#options
    return othersOnHost(image.brokers.values(), { id: nodeId, hostName: settings.get('lograft.host') })
  }

  #missing(): number[] {
    return this.#others().filter((id) => !this.#options.peers.isAlive(id) && this.#holdsReplicas(id))
  }

  /** The target of a reassignment does not count, because no quorum depends on it yet. */
  #holdsReplicas(id: number): boolean {
    return [...this.#options.image.topics.all()].some((topic) =>
      topic.placements.some((replicas, index) => (moveOf(topic, index)?.from ?? replicas).includes(id)),
    )
  }

  /** Only the running broker with the lowest id reports, so that a host logs each absence once. */
  #reportMissing(): void {
    const { nodeId, peers, onEvent } = this.#options
    if (this.#others().some((id) => id < nodeId && peers.isAlive(id))) return
    const overdue = this.#missing().filter((id) => peers.absence(id).durationMs >= reportMs)
    for (const peer of overdue.filter((id) => !this.#reported.includes(id))) {
      const message =
        `broker ${peer} of this host holds replicas and is not running, so the host is not ready: do not restart other hosts. ` +
        `Start that broker (with the former --brokers, if the number was lowered), or move its replicas with \`lograft cluster decommission ${peer}\``
      onEvent({ level: 'warn', event: 'host.broker.missing', message, peer })
    }
    this.#reported = overdue
  }

  async #isReady(id: number): Promise<boolean> {
    const { peers, calls } = this.#options
    if (!peers.isAlive(id)) return !this.#holdsReplicas(id)
    try {
      return (await calls.call(id, peerCalls.readiness, {})).isReady
    } catch (error) {
      if (error instanceof Refused) return false
      throw error
    }
  }
}
