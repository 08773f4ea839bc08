/**
 * Decides whether this broker is ready, which tells a rolling restart that it may continue with the next one. A broker
 * is unready only for problems that it is about to resolve by itself: a replica without a leader, or one that has
 * failed for good, would block a rollout forever. docs/internals/replicas.md#readiness has the reasons.
 */
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { ClusterLog } from '../controller/cluster-log.ts'
import type { ClusterQuorum } from '../controller/cluster-quorum.ts'
import type { FencedBrokers } from '../health/fenced-brokers.ts'
import type { FullDisks } from '../health/full-disks.ts'
import { sweepMs as publicationMs } from '../leaders/leadership-broadcast.ts'
import { keyOf } from '../partitions/partition-table.ts'
import type { Reconciler } from '../replicas/reconciler.ts'
import type { Readiness } from './readiness.ts'
import { type ReplicaFacts, type ReplicaState, replicaState } from './replica-state.ts'

export interface ReadinessMonitorOptions extends ReplicaFacts {
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly clusterLog: Pick<ClusterLog, 'replica'>
  readonly reconciler: Pick<Reconciler, 'hosted' | 'isRepairing'>
  readonly quorum: Pick<ClusterQuorum, 'isSettled'>
  readonly fenced: Pick<FencedBrokers, 'has'>
  readonly fullDisks: Pick<FullDisks, 'has'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** A replica that is not in sync. */
interface Lapse {
  readonly name: string
  readonly state: ReplicaState
  /** When it entered this state. */
  readonly sinceMs: number
  /** True if it was in sync and has missed little, as during an election. It then does not block readiness. */
  readonly isTolerated: boolean
}

const readyIntervalMs = 1000
const unreadyIntervalMs = 250
/** For this long after a start, what a leader has published may describe the previous process. */
const staleMs = publicationMs * 1.5
/** In election timeouts: how long an election, a new topic or a burst of writes may keep a replica out of sync. */
const graceTimeouts = 4
/** The wait for an unknown leader, in election timeouts (45 s by default): DNS may lag a moved pod by 30 s. */
const leaderSearchTimeouts = 30
const namesMax = 3

export class ReadinessMonitor {
  readonly #options: ReadinessMonitorOptions
  readonly #scope: TaskScope
  #startedMs = 0
  #isStarted = false
  /** The replicas that are not in sync, by partition; null before the first sweep. */
  #lapses: ReadonlyMap<string, Lapse> | null = null
  /** The latest result; null until the first probe, so that a broker that nobody probes does not sweep. */
  #current: Readiness | null = null

  constructor(options: ReadinessMonitorOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  /** To be called when all partitions that are placed here are open. */
  start(): void {
    this.#startedMs = this.#options.clock.monotonic()
    this.#isStarted = true
  }

  get current(): Readiness {
    if (!this.#isStarted) return { isReady: false, status: 'starting' }
    if (this.#scope.isCancelled) return { isReady: false, status: 'stopping' }
    return this.#current ?? this.#update()
  }

  close(): void {
    this.#scope.cancel()
  }

  #update(): Readiness {
    const { clock } = this.#options
    const nowMs = clock.monotonic()
    this.#lapses = this.#sweep(nowMs)
    const blocking = [...this.#lapses.values()].filter((lapse) => this.#isBlocking(lapse, nowMs))
    const next = this.#readinessWith(blocking)
    if (this.#current !== null && next.isReady !== this.#current.isReady) this.#report(next, blocking)
    this.#current = next
    this.#scope.setTimer(next.isReady ? readyIntervalMs : unreadyIntervalMs, () => void this.#update())
    return next
  }

  #sweep(nowMs: number): Map<string, Lapse> {
    const { image, clusterLog, quorum, reconciler } = this.#options
    const lapses = new Map<string, Lapse>()
    const add = (key: string, name: string, state: ReplicaState): void =>
      void lapses.set(key, { name, state, ...this.#history(key, state, nowMs) })
    // A registered broker has caught up on the metadata log, but after a disk replacement it has yet to vote again.
    if (!quorum.isSettled && !clusterLog.replica.isReady) add('', 'the metadata log', 'behind')
    const mayBeStale = nowMs - this.#startedMs < staleMs
    for (const { topicId, index } of reconciler.hosted()) {
      const topic = image.topics.byId(topicId)
      if (topic === undefined) continue
      const state = replicaState(this.#options, topic, index)
      if (state === null || state === 'leading' || (state === 'inSync' && !mayBeStale)) continue
      add(keyOf(topicId, index), `${topic.name}-${index}`, state === 'inSync' ? 'behind' : state)
    }
    return lapses
  }

  #history(key: string, state: ReplicaState, nowMs: number): Pick<Lapse, 'sinceMs' | 'isTolerated'> {
    if (this.#lapses === null) return { sinceMs: this.#startedMs, isTolerated: false }
    const before = this.#lapses.get(key)
    const sinceMs = before?.state === state ? before.sinceMs : nowMs
    const hasMissedMuch =
      state === 'lost' || (state === 'behind' && this.#inTimeouts(nowMs - sinceMs) >= graceTimeouts)
    return { sinceMs, isTolerated: before?.isTolerated !== false && !hasMissedMuch }
  }

  #isBlocking({ state, sinceMs, isTolerated }: Lapse, nowMs: number): boolean {
    if (isTolerated || state === 'offline') return false
    if (state === 'leaderless') return this.#inTimeouts(nowMs - sinceMs) < graceTimeouts
    if (state === 'leaderUnknown') return this.#inTimeouts(nowMs - sinceMs) < leaderSearchTimeouts
    return true
  }

  #inTimeouts(durationMs: number): number {
    return durationMs / this.#options.settings.get('lograft.election.timeout.ms')
  }

  /** Builds the probe's result. Its status names no topic, because probes need no credentials. */
  #readinessWith(blocking: readonly Lapse[]): Readiness {
    if (this.#options.clusterLog.replica.fault !== null)
      return { isReady: false, status: "this broker's replica of the metadata log has failed" }
    if (this.#options.fenced.has(this.#options.nodeId))
      return { isReady: false, status: 'the disk does not respond' }
    // A full disk alone leaves the broker in service, because clients must reach it to read and to delete.
    const isFull = this.#options.fullDisks.has(this.#options.nodeId)
    if (blocking.length === 0)
      return { isReady: true, status: isFull ? 'ready, but out of disk space' : 'ready' }
    const replicas = blocking.length === 1 ? '1 replica is' : `${blocking.length} replicas are`
    return { isReady: false, status: `${replicas} ${isFull ? 'waiting for disk space' : 'catching up'}` }
  }

  #report({ isReady, status }: Readiness, blocking: readonly Lapse[]): void {
    const { onEvent } = this.#options
    if (isReady) {
      onEvent({ level: 'info', event: 'broker.ready', message: 'this broker has caught up and is ready' })
      return
    }
    const names = blocking.slice(0, namesMax).map(({ name }) => name)
    const examples =
      names.length === 0 ? '' : ` (${names.join(', ')}${blocking.length > namesMax ? ', ...' : ''})`
    onEvent({
      level: 'warn',
      event: 'broker.unready',
      message: `this broker is not ready: ${status}${examples}. Do not restart other brokers; if it lasts, check this one's disk and network`,
    })
  }
}
