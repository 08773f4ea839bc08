/** Samples this broker's vitals, lets degradation.ts and diagnosis.ts judge them, and has the controller record a demotion. */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { hostOf } from '../../base/hosts.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { World } from '../../io/world.ts'
import {
  type DegradationCause,
  degradationOf,
  demotedBrokers,
  isAutomatic,
} from '../../machines/cluster/degraded-brokers.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import { probeDisk } from '../health/disk-probe.ts'
import { afterRecovery, nextTrend, noTrend, verdictOf } from './degradation.ts'
import { nextDiagnosis, noDiagnosis, type Observation } from './diagnosis.ts'
import { PeerProbes, type VitalsReport } from './peer-probes.ts'
import { SampleWindow, sampleMs, type Vitals } from './vitals.ts'

/** What the process measures beneath the broker. */
export interface Meters {
  /** See `TimedDisk.takeSyncMs`. */
  takeSyncMs(): number | null
  /** The CPU time that the event loop has used so far. */
  cpuMs(): number
}

export interface DegradationMonitorOptions {
  readonly nodeId: number
  readonly world: Pick<World, 'clock' | 'disk'>
  readonly dataDir: string
  readonly meters: Meters
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly host: Pick<ReplicaHost, 'neighbors' | 'diskHealth'>
  readonly peers: Pick<ClusterPeers, 'isAlive' | 'absence' | 'responsivenessOf'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly commands: Pick<Commands, 'execute'>
  readonly onEvent: (event: BrokerEvent) => void
}

const setting = 'lograft.broker.degraded'
const peersMax = 3
/** A demoted broker that is unreachable for this long no longer keeps another from being demoted. */
const absenceMs = 60_000
/** Its multiples vary the intervals evenly, so that sampling cannot fall into step with a periodic throttle. */
const goldenRatio = (1 + Math.sqrt(5)) / 2

export class DegradationMonitor {
  readonly #options: DegradationMonitorOptions
  readonly #scope: TaskScope
  readonly #probes: PeerProbes
  readonly #timerDelays = new SampleWindow()
  readonly #cpuShares = new SampleWindow()
  readonly #syncs = new SampleWindow()
  readonly #roundTrips = new SampleWindow()
  readonly #worstRoundTrips = new SampleWindow()
  #trend = noTrend
  #diagnosis = noDiagnosis
  /** The cause that the last event has named. */
  #reported: DegradationCause | null = null
  #isRecording = false

  constructor(options: DegradationMonitorOptions) {
    const { world, calls } = options
    this.#options = options
    this.#scope = new TaskScope(world.clock)
    this.#probes = new PeerProbes(world.clock, calls)
    calls.serve(peerCalls.vitals, () => this.#report)
  }

  get vitals(): Vitals {
    return {
      cpu: this.#timerDelays.median,
      disk: this.#syncs.median,
      link: this.#probes.linkMs,
      roundTrip: this.#roundTrips.median,
    }
  }

  /** Returns this broker's report, or the recent one of a peer. */
  reportOf(id: number): VitalsReport | undefined {
    return id === this.#options.nodeId ? this.#report : this.#probes.reportOf(id)
  }

  causeOf(id: number): DegradationCause | null {
    return degradationOf(this.#options.image.brokers.get(id))
  }

  /** Whether a peer has lately reported a slow disk. Only a few peers are asked without `refresh`. */
  isSuspect(id: number): boolean {
    return this.#probes.reportOf(id)?.hasSlowDisk === true
  }

  async refresh(ids: Iterable<number>): Promise<void> {
    await Promise.all(Array.from(ids, (id) => this.#probes.ask(id)))
  }

  start(): void {
    this.#scheduleSample(0)
  }

  async stop(): Promise<void> {
    await this.#scope.close()
  }

  get #report(): VitalsReport {
    const { cause = null, evidence = null } = this.#diagnosis.slowness ?? {}
    return {
      vitals: this.vitals,
      hasSlowDisk: this.#options.host.diskHealth.isSlow,
      slowCause: cause,
      evidence,
    }
  }

  #scheduleSample(count: number): void {
    const { world, meters } = this.#options
    const intervalMs = Math.round(sampleMs * (0.5 + ((count * goldenRatio) % 1)))
    const [sinceMs, cpuMs] = [world.clock.monotonic(), meters.cpuMs()]
    this.#scope.setTimer(intervalMs, () => {
      const elapsedMs = Math.max(world.clock.monotonic() - sinceMs, intervalMs)
      this.#timerDelays.add(elapsedMs - intervalMs)
      this.#cpuShares.add((meters.cpuMs() - cpuMs) / elapsedMs)
      // A suspended process has observed nothing, so its pause counts neither for nor against it.
      const observedMs = Math.min(elapsedMs, 3 * sampleMs)
      const syncMs = this.#takeSyncMs()
      this.#sampleDisk(observedMs, syncMs)
      this.#judge(this.#observe(observedMs, syncMs ?? 0))
      this.#scheduleSample(count + 1)
    })
  }

  /** A write that hangs never gets as far as its sync, so the age of the hang stands in for that. */
  #takeSyncMs(): number | null {
    const { world, meters, host } = this.#options
    const { hang } = host.diskHealth
    return meters.takeSyncMs() ?? (hang && world.clock.monotonic() - hang.sinceMs)
  }

  #sampleDisk(elapsedMs: number, syncMs: number | null): void {
    const { nodeId, world, dataDir, host } = this.#options
    this.#syncs.add(syncMs)
    const isDemoted = this.causeOf(nodeId) === 'disk'
    host.diskHealth.observe({ type: 'sampled', elapsedMs, wellMs: this.#trend.wellMs, isDemoted })
    if (host.diskHealth.isSlow && syncMs === null) this.#scope.spawn(() => probeDisk(world.disk, dataDir))
  }

  #observe(elapsedMs: number, lastSyncMs: number): Observation {
    const { nodeId, settings, image, peers } = this.#options
    const ids = this.#choosePeers()
    this.#probes.probe(ids)
    const roundTrips = ids.flatMap((id) => peers.responsivenessOf(id)?.roundTripMs ?? [])
    this.#roundTrips.add(roundTrips.length === 0 ? null : Math.min(...roundTrips))
    this.#worstRoundTrips.add(roundTrips.length === 0 ? null : Math.max(...roundTrips))
    const observed = (id: number, vitals: Vitals) => ({ vitals, isDemoted: isAutomatic(this.causeOf(id)) })
    return {
      elapsedMs,
      own: observed(nodeId, this.vitals),
      peers: ids.flatMap((id) => {
        const report = this.#probes.reportOf(id)
        return report === undefined ? [] : observed(id, report.vitals)
      }),
      isAnyDemoted: demotedBrokers(image).some(({ id }) => id === nodeId || this.#runsElsewhere(id)),
      cpuShare: this.#cpuShares.median,
      lastSyncMs,
      worstRoundTripMs: this.#worstRoundTrips.median,
      slowSyncMs: settings.get('lograft.slow.leader.ms'),
    }
  }

  /** Picks neighbors on different hosts. It begins after this broker's id, so that no broker is asked by all. */
  #choosePeers(): number[] {
    const { nodeId, host } = this.#options
    const ids = [...host.neighbors()].filter((id) => this.#runsElsewhere(id))
    ids.sort((a, b) => Number(a < nodeId) - Number(b < nodeId) || a - b)
    return [...new Map(ids.map((id) => [this.#hostOf(id), id])).values()].slice(0, peersMax)
  }

  #runsElsewhere(id: number): boolean {
    const { nodeId, peers } = this.#options
    return peers.isAlive(id) && this.#hostOf(id) !== this.#hostOf(nodeId)
  }

  #hostOf(id: number): string | number {
    return hostOf(this.#options.image.brokers.get(id) ?? { id })
  }

  #judge(observation: Observation): void {
    const cause = this.causeOf(this.#options.nodeId)
    this.#trend = nextTrend(this.#trend, observation)
    this.#diagnosis = nextDiagnosis(this.#diagnosis, observation)
    if (cause !== this.#reported) {
      if (isAutomatic(this.#reported)) this.#trend = afterRecovery(this.#trend)
      this.#reported = cause
      this.#options.onEvent(eventOf(cause, observation))
    }
    const wanted = this.#wantedCause(cause, observation)
    if (wanted !== cause && !this.#isRecording) void this.#record(wanted)
  }

  #wantedCause(cause: DegradationCause | null, observation: Observation): DegradationCause | null {
    const mode = this.#options.settings.get(setting)
    if (mode === 'always') return 'operator'
    if (mode === 'never' || cause === 'operator') return null
    const verdict = verdictOf(this.#trend, observation)
    return verdict === 'recovered' ? null : (verdict ?? cause)
  }

  async #record(cause: DegradationCause | null): Promise<void> {
    const { nodeId, image, peers, commands } = this.#options
    const absent = demotedBrokers(image).flatMap(({ id }) =>
      peers.absence(id).durationMs >= absenceMs ? id : [],
    )
    this.#isRecording = true
    try {
      await commands.execute({ type: 'degradeBroker', id: nodeId, degradedBy: cause ?? '', absent })
    } catch (error) {
      // The next sample asks again, if there is still a reason.
      if (!(error instanceof Refused)) throw error
    } finally {
      this.#isRecording = false
    }
  }
}

const findings = {
  cpu: 'its event loop runs late',
  disk: 'its disk syncs slowly',
  link: 'its network link stalls or loses packets',
  operator: `${setting} is 'always'`,
}

function eventOf(cause: DegradationCause | null, { own, peers }: Observation): BrokerEvent {
  if (cause === null) {
    const message = 'this broker is no longer degraded, and may lead its partitions again'
    return { level: 'info', event: 'broker.degraded.ended', message }
  }
  let message = `this broker leads only what no other broker can, because ${findings[cause]}`
  if (cause !== 'operator' && own.vitals[cause] > 0) {
    const peersMs = Math.max(0, ...peers.map(({ vitals }) => vitals[cause]))
    message += ` (${Math.round(own.vitals[cause])} ms here, at most ${Math.ceil(peersMs)} ms on its peers)`
  }
  return { level: 'warn', event: 'broker.degraded', message, cause }
}
