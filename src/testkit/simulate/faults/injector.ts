/** Carries out a schedule through the cluster's own API, and records what it has injected. */
import { Refused } from '../../../base/errors.ts'
import { TaskScope } from '../../../io/task-scope.ts'
import type { Clock } from '../../../io/world.ts'
import { isSnapshotsTopic } from '../../../protocol/snapshot-format.ts'
import type { Cluster } from '../../embedded/cluster.ts'
import type { ClusterView } from '../../embedded/cluster-view.ts'
import type { Fault } from '../../embedded/faults/fault.ts'
import { groupIds } from '../../embedded/pending-work.ts'
import type { Instances } from '../instances.ts'
import type { VirtualNetwork } from '../runtime/http/network.ts'
import type { RequestObserver } from '../runtime/observed-connection.ts'
import { injectHttpFault } from './http-faults.ts'
import type { PlannedFault, Targets } from './schedule.ts'
import { type CrashOptions, type CrashPoint, crashPoints, type ScheduledFault } from './scheduled-fault.ts'

export interface InjectorOptions {
  readonly cluster: Cluster
  readonly view: ClusterView
  readonly instances: Instances
  readonly network: VirtualNetwork
  readonly clock: Clock
  /** Called when a fault is invalid, or a broker does not start again. */
  readonly onError: (error: unknown) => void
}

export interface InjectedFault {
  readonly fault: ScheduledFault
  /** How often it has taken effect. */
  readonly fired: number
}

/** A request next to which a crash could have been injected. */
export interface CrashTarget {
  readonly instance: string
  readonly point: CrashPoint
  /** When it was sent, in the time of the schedule. */
  readonly atMs: number
}

/**
 * Faults begin and end between two milliseconds. They then never tie with each other or with the scenario's timers, so
 * the order does not depend on when a timer was set. Powers of two keep the arithmetic exact.
 */
const offsetMs = 1 / 64
const crashWindowMs = 5000
const crashTargetsMax = 10_000
const pointsByApiKey = new Map<number, CrashPoint>(
  (Object.keys(crashPoints) as CrashPoint[]).map((point) => [crashPoints[point], point]),
)

export class FaultInjector {
  readonly crashTargets: CrashTarget[] = []
  readonly #options: InjectorOptions
  readonly #scope: TaskScope
  readonly #injected: { readonly fault: ScheduledFault; readonly effect: Pick<Fault, 'fired'> }[] = []
  /** By node id: the faults that keep the broker down. */
  readonly #outages = new Map<number, number>()
  #startMs = 0

  constructor(options: InjectorOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  get injected(): InjectedFault[] {
    return this.#injected.map(({ fault, effect }) => ({ fault, fired: effect.fired }))
  }

  /** The times of the schedule count from now. */
  start(schedule: Iterable<PlannedFault>): void {
    const { clock } = this.#options
    this.#startMs = clock.monotonic()
    this.#spawn(async () => {
      for (const planned of schedule) {
        await this.#scope.sleep(this.#startMs + planned.atMs + offsetMs - clock.monotonic())
        if (this.#scope.isCancelled) return
        const fault = planned.aim(this.#targets())
        if (fault !== null) this.#injected.push({ fault, effect: this.#inject(fault) })
      }
    })
  }

  noteRequest(instance: string, apiKey: number): void {
    const point = pointsByApiKey.get(apiKey)
    if (point === undefined || this.#scope.isCancelled || this.crashTargets.length === crashTargetsMax) return
    this.crashTargets.push({ instance, point, atMs: this.#options.clock.monotonic() - this.#startMs })
  }

  /** Undoes all faults, and resolves when the brokers and instances that they have ended serve again. */
  async stop(): Promise<void> {
    await this.#scope.close()
    await Promise.all(this.#options.instances.all.map((instance) => instance.recover()))
  }

  #targets(): Targets {
    const { view, instances, network } = this.#options
    return {
      get groups() {
        return noneIfRefused(() => groupIds(view, 'active').sort())
      },
      get snapshotsTopics() {
        return noneIfRefused(() => view.topics.map(({ name }) => name).sort()).filter(isSnapshotsTopic)
      },
      instances: instances.all.flatMap(({ name, remains }) => (remains === null ? name : [])),
      httpHosts: network.hosts,
      allowsBrokerFaults: view.nodes.every(
        ({ nodeId, instance }) => instance?.isAlive === true || this.#outages.has(nodeId),
      ),
    }
  }

  #inject(fault: ScheduledFault): Pick<Fault, 'fired'> {
    if (fault.kind === 'crash') return this.#crash(fault, fault.forMs)
    const { kind, atMs: _, forMs, ...options } = fault
    const over = this.#scope.sleep((forMs ?? Infinity) + offsetMs / 2)
    if (kind === 'kill' || kind === 'restart') {
      this.#spawn(() => this.#outage(kind, fault.broker, over))
      return { fired: 1 }
    }
    const { cluster, network, clock } = this.#options
    const isHttp = kind === 'dropHttpResponses' || kind === 'delayHttpResponses'
    const effect = isHttp ? injectHttpFault(fault, network, clock) : cluster.faults[kind](options as never)
    this.#spawn(() => over.then(() => effect.undo()))
    return effect
  }

  /** A broker starts again when the last of its overlapping outages is over. */
  async #outage(kind: 'kill' | 'restart', nodeId: number, over: Promise<void>): Promise<void> {
    const broker = this.#options.cluster.brokers[nodeId - 1]
    this.#outages.set(nodeId, (this.#outages.get(nodeId) ?? 0) + 1)
    await Promise.all([kind === 'kill' ? broker?.kill() : broker?.stop(), over])
    const others = (this.#outages.get(nodeId) ?? 1) - 1
    if (others > 0) return void this.#outages.set(nodeId, others)
    this.#outages.delete(nodeId)
    await broker?.restart({ timeoutMs: Infinity }).catch((error: Error) => {
      const isEndedAgain = error.cause instanceof Refused && error.cause.code === 'BROKER_NOT_AVAILABLE'
      if (!isEndedAgain) throw error
    })
  }

  /** The timer of a crash without an end is brought forward by `stop`. */
  #crash(options: CrashOptions, downMs = Number.MAX_SAFE_INTEGER): Pick<Fault, 'fired'> {
    const effect = { fired: 0 }
    const instance = this.#options.instances.find(options.instance)
    if (instance === undefined) return effect
    const crash = (): void => {
      if (instance.phase === 'down' || (instance.phase === 'running' && instance.isDormant())) return
      effect.fired = 1
      instance.crash(downMs + offsetMs / 4)
    }
    if (options.before === undefined && options.after === undefined) crash()
    else {
      const watcher: RequestObserver = (moment, apiKey) => {
        const point = options[moment]
        if (point !== undefined && apiKey === crashPoints[point] && effect.fired === 0) crash()
      }
      instance.requestWatchers.add(watcher)
      this.#spawn(() => this.#scope.sleep(crashWindowMs).then(() => instance.requestWatchers.delete(watcher)))
    }
    return effect
  }

  #spawn(task: () => Promise<unknown>): void {
    this.#scope.spawn(() => task().catch(this.#options.onError))
  }
}

/** The cluster cannot list its groups or topics while the brokers that know them are down. */
function noneIfRefused(list: () => string[]): string[] {
  try {
    return list()
  } catch (error) {
    if (error instanceof Refused) return []
    throw error
  }
}
