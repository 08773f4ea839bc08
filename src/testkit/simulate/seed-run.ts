/** Runs a scenario once: the cluster, the faults, the application's processes, and the clock that drives them. */

import { AsyncResource } from 'node:async_hooks'
import { parseBootstrap } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import { lazyModule, loadLazyModules } from '../../io/lazy-module.ts'
import { NodeClock } from '../../io/node-clock.ts'
import { nextTurn, Semaphore } from '../../io/waiting.ts'
import { type Cluster, kitContextOf, launchCluster } from '../embedded/cluster.ts'
import { millisecondsOf } from '../embedded/duration.ts'
import type { KitContext } from '../embedded/kit-context.ts'
import { simulatedPlatform } from '../embedded/platform.ts'
import type { RecordsOptions } from '../embedded/records.ts'
import { SeededRandom } from '../world/seeded-random.ts'
import { SimNet } from '../world/sim-net.ts'
import { VirtualClock } from '../world/virtual-clock.ts'
import { describeRealWork, type Failure, hang, isHang, isStall, realWorkFailure, thrown } from './failure.ts'
import { type CrashTarget, FaultInjector, type InjectedFault } from './faults/injector.ts'
import { fixedSchedule, randomSchedule } from './faults/schedule.ts'
import { faultKinds } from './faults/scheduled-fault.ts'
import { Instances } from './instances.ts'
import { clusterOptionsOf, faultsEndMsOf, isExact, type SimulateOptions, timeLimitMsOf } from './options.ts'
import type { Coverage } from './outcome.ts'
import { PendingAwaits } from './pending-awaits.ts'
import { Differences, describeDifference } from './program/differences.ts'
import { Programs } from './program/programs.ts'
import { installRandomness } from './runtime/crypto/random.ts'
import { installHttp } from './runtime/http/http.ts'
import { VirtualNetwork } from './runtime/http/network.ts'
import { confineLeftovers } from './runtime/leftovers.ts'
import { checkNodeInternals } from './runtime/node-internals.ts'
import { nodeProcess } from './runtime/node-process.ts'
import { Overrides } from './runtime/overrides.ts'
import { isHandledByProcess, Processes } from './runtime/processes.ts'
import { guardRealConnections } from './runtime/real-connections.ts'
import { RealWorkWatch } from './runtime/real-work.ts'
import { installThreadPool } from './runtime/thread-pool.ts'
import { TickTurns } from './runtime/tick-turns.ts'
import { installTimeDefaults } from './runtime/time-defaults.ts'
import { catchUncaughtErrors } from './runtime/uncaught-errors.ts'
import { installGlobals } from './runtime/virtual-globals.ts'
import { VirtualTimers } from './runtime/virtual-timers.ts'
import type { ProgramOptions, Scenario, Simulation } from './simulation.ts'
import { describeStaleClients, describeWaits } from './wait-report.ts'

export type Ending<T> = { readonly value: T } | Failure

export interface RunOutcome<T> {
  readonly ending: Ending<T>
  readonly elapsedMs: number
  readonly injected: readonly InjectedFault[]
  readonly crashTargets: readonly CrashTarget[]
  readonly traceHash: string
  readonly coverage: Coverage
  readonly warnings: readonly string[]
  /** Set if `rerunAfter` has abandoned the run: the work to do before the seed runs again. */
  readonly prepare?: (() => unknown) | undefined
}

const loadDeclaredCluster = lazyModule(() => import('../embedded/declared-cluster.ts'))
const realClock = new NodeClock()
/** How far the clock advances before the end of the run is checked. */
const stepMs = 50
const rerunsMax = 32
const startMsMax = 60_000
/** The part of the time limit that a wait of the cluster has: it ends after the faults, and before the limit. */
const waitShare = 0.75
/** Runs of concurrent tests take turns, so that each unhandled rejection belongs to one of them. */
const turns = new Semaphore(1)
const generatedImport = describeDifference(
  'generated import',
  'import() works in generated code only if the call of Function or of a direct eval contains its text.',
)
let isInScenario = false

/** @throws what `startCluster` throws */
export async function runSeed<T>(
  seed: number,
  options: SimulateOptions,
  scenario: Scenario<T>,
): Promise<RunOutcome<T>> {
  if (isInScenario) throw new Error('simulate cannot be called inside a scenario')
  return await turns.run(async () => {
    checkNodeInternals()
    if (options.http !== false || options.file !== undefined) await loadLazyModules()
    for (let reruns = 0; reruns <= rerunsMax; reruns++) {
      // Start in a fresh turn of the event loop, so that no unrelated callbacks are queued.
      await nextTurn(realClock)
      const outcome = await catchingRejections(async (rejected) =>
        new SeedRun<T>(await launch(seed, options), options).play(scenario, rejected),
      )
      if (outcome.prepare === undefined) return outcome
      await outcome.prepare()
    }
    throw new Error(`simulate: seed ${seed} has called rerunAfter more than ${rerunsMax} times`)
  })
}

/** The test runner's listeners are suspended, or they would report a rejection again for each run of a shrinking. */
async function catchingRejections<T>(
  run: (rejected: () => Failure | null) => Promise<RunOutcome<T>>,
): Promise<RunOutcome<T>> {
  const emitter: NodeJS.EventEmitter = nodeProcess
  const event = 'unhandledRejection'
  const suspended = emitter.rawListeners(event) as (() => void)[]
  let first: Failure | null = null
  const rejected = (): Failure | null => first
  const onRejection = (cause: unknown): void => {
    if (!isHandledByProcess(cause, 'unhandledRejection'))
      first ??= thrown(cause, `unhandled rejection: ${messageOf(cause)}`)
  }
  emitter.removeAllListeners(event).on(event, onRejection)
  try {
    const outcome = await run(rejected)
    // Bun reports unhandled rejections only when the event loop turns.
    await nextTurn(realClock)
    const { ending } = outcome
    const rejection = rejected()
    if (rejection === null || ('cause' in ending && ending.cause === rejection.cause)) return outcome
    const also = 'reason' in ending ? `\nThe scenario failed, too: ${ending.reason}` : ''
    return { ...outcome, ending: { ...rejection, reason: rejection.reason + also } }
  } finally {
    emitter.off(event, onRejection)
    for (const listener of suspended) emitter.on(event, listener)
  }
}

/** A cluster that serves. It needs no stop: it holds nothing real, and its clock never advances after the run. */
interface Launched {
  readonly random: SeededRandom
  readonly clock: VirtualClock
  readonly net: SimNet
  readonly context: KitContext
  readonly cluster: Cluster
}

async function launch(seed: number, options: SimulateOptions): Promise<Launched> {
  const random = new SeededRandom(seed)
  const clock = new VirtualClock(undefined, new TickTurns())
  // From one rack to one region.
  const delayMs = 0.1 * 100 ** random.fork('latency').float()
  const net = new SimNet({ clock, random, shape: { delayMs, jitterMs: delayMs } })
  const platform = simulatedPlatform({ clock, net, random })
  const clusterOptions = clusterOptionsOf(options)
  const context = kitContextOf(clusterOptions, platform)
  let isSettled = false
  const launching =
    options.file === undefined
      ? launchCluster(clusterOptions, platform, context)
      : (await loadDeclaredCluster()).launchDeclaredCluster(options.file, clusterOptions, platform, context)
  void Promise.allSettled([launching]).then(() => {
    isSettled = true
  })
  await advance(clock, startMsMax, () => isSettled)
  if (!isSettled) throw new Error(`simulate: the cluster of seed ${seed} did not start`)
  return { random, clock, net, context, cluster: await launching }
}

async function advance(clock: VirtualClock, msMax: number, isDone: () => boolean): Promise<void> {
  const endMs = clock.monotonic() + msMax
  while (!isDone() && clock.monotonic() < endMs)
    await clock.advance(Math.min(stepMs, endMs - clock.monotonic()))
}

class SeedRun<T> {
  readonly #launched: Launched
  readonly #options: SimulateOptions
  readonly #limitMs: number
  readonly #startMs: number
  readonly #processes: Processes
  readonly #network: VirtualNetwork
  readonly #instances: Instances
  readonly #injector: FaultInjector
  readonly #watch = new RealWorkWatch()
  readonly #overrides = new Overrides()
  readonly #awaits: PendingAwaits
  readonly #programs: Programs
  readonly #differences: Differences
  #prepare: (() => unknown) | undefined
  #outcome: RunOutcome<T> | null = null

  constructor(launched: Launched, options: SimulateOptions) {
    const { random, clock, net, context, cluster } = launched
    const onError = (cause: unknown): void => void this.#end(thrown(cause))
    const brokers = parseBootstrap(cluster.bootstrap)
    const isHealthy = (index: number): boolean => {
      const node = context.view.nodes[index]
      return node?.broker != null && node.clientBlocks.size === 0
    }
    this.#launched = launched
    this.#options = options
    this.#limitMs = timeLimitMsOf(options)
    this.#startMs = clock.monotonic()
    this.#awaits = new PendingAwaits(clock)
    this.#differences = new Differences(options.strict === true, (reason) =>
      this.#end({ reason, signature: null }),
    )
    const rerunAfter = (prepare: () => unknown): void => {
      this.#prepare = prepare
      this.#end({ reason: 'the run was abandoned', signature: null })
    }
    // The application's wall clock follows `cluster.clock.advance`.
    this.#processes = new Processes(
      { clock: context.clock, net, random, brokers, isHealthy, rerunAfter },
      onError,
    )
    this.#network = new VirtualNetwork(
      this.#processes,
      cluster.brokers.flatMap(({ http }) => http ?? []),
    )
    this.#instances = new Instances({
      processes: this.#processes,
      hasFaultFired: () => this.#injector.injected.some(({ fired }) => fired > 0),
      fail: (reason, cause) => void this.#end(thrown(cause, reason)),
      onRequest: (instance, apiKey) => this.#injector.noteRequest(instance, apiKey),
    })
    this.#programs = new Programs({
      instances: this.#instances,
      network: this.#network,
      awaits: this.#awaits,
      watch: this.#watch,
      overrides: this.#overrides,
      differences: this.#differences,
      timeLimitMs: this.#limitMs,
    })
    this.#injector = new FaultInjector({
      cluster,
      view: context.view,
      instances: this.#instances,
      network: this.#network,
      clock,
      onError,
    })
  }

  /** @param rejected returns the first unhandled rejection, which ends the run */
  async play(scenario: Scenario<T>, rejected: () => Failure | null): Promise<RunOutcome<T>> {
    const overrides = this.#overrides
    isInScenario = true
    try {
      this.#virtualize(overrides)
      this.#awaits.install(overrides)
      this.#startFaults()
      const simulation = this.#simulation()
      this.#processes.scenario
        .run(async () => await scenario(simulation))
        .then(
          (value) => this.#end(this.#neverReady() ?? { value }),
          (cause: unknown) => this.#end(thrown(cause)),
        )
      const isOver = (): boolean =>
        this.#outcome !== null || rejected() !== null || this.#watch.certain !== undefined
      await advance(this.#launched.clock, this.#limitMs, isOver)
    } catch (cause) {
      // A callback of a timer has thrown.
      this.#end(thrown(cause))
    }
    const outcome = this.#end(rejected() ?? hang(this.#watch.found, this.#instances.describeUnready()))
    isInScenario = false
    overrides.restore()
    const ending = this.#explained(outcome.ending)
    confineLeftovers('reason' in ending && outcome.prepare === undefined)
    return { ...outcome, ending }
  }

  #virtualize(overrides: Overrides): void {
    const processes = this.#processes
    installGlobals(overrides, processes)
    installTimeDefaults(overrides)
    installRandomness(overrides, processes, this.#watch)
    installThreadPool(overrides, this.#watch)
    catchUncaughtErrors(overrides, (cause) => this.#end(thrown(cause)))
    new VirtualTimers(processes, this.#watch).install(overrides)
    this.#watch.install(overrides)
    guardRealConnections(overrides, this.#watch)
    installHttp(overrides, this.#network, this.#watch)
    overrides.publish()
  }

  #startFaults(): void {
    const { clock, random, cluster } = this.#launched
    const { faults = faultKinds } = this.#options
    this.#injector.start(
      isExact(faults)
        ? fixedSchedule(faults)
        : randomSchedule(random.fork('faults'), faults, cluster.brokers.length),
    )
    // A scenario that still has not ended after a long time without faults hangs.
    clock.setTimer(faultsEndMsOf(this.#options), () => void this.#injector.stop())
  }

  #simulation(): Simulation {
    const { random, cluster } = this.#launched
    const stopFaults = (): Promise<void> => this.#injector.stop()
    const stop = (): Promise<void> => stopFaults().then(() => cluster.stop())
    // The default timeout suits a cluster without faults.
    const patient = { timeoutMs: Math.ceil(this.#limitMs * waitShare) }
    // These waits poll. They run outside the caller's process, where each of their promises would be tracked.
    const outside = new AsyncResource('ClusterWait')
    return {
      seed: random.seed,
      cluster: {
        ...cluster,
        records: ((topic: string, options?: RecordsOptions) =>
          outside.runInAsyncScope(() =>
            cluster.records(topic, { ...patient, ...options }),
          )) as Cluster['records'],
        settled: (options) => outside.runInAsyncScope(() => cluster.settled({ ...patient, ...options })),
        stop,
        [Symbol.asyncDispose]: stop,
      },
      sleep: async (duration) => {
        const ms = Math.max(1, millisecondsOf(duration, 'sleep: the duration'))
        await new Promise<void>((resolve) => this.#processes.current.clock.setTimer(ms, resolve))
      },
      start: ((name: string, main: string | URL | (() => unknown), options?: ProgramOptions) =>
        typeof main === 'function'
          ? this.#instances.start(name, main)
          : this.#programs.start(name, main, options)) as Simulation['start'],
      stopFaults,
    }
  }

  /** The first ending counts. The application ends with it, although the clock completes its step. */
  #end(ending: Ending<T>): RunOutcome<T> {
    this.#outcome ??= {
      ending: 'reason' in ending && isStall(ending) ? this.#withWaits(ending) : ending,
      elapsedMs: this.#launched.clock.monotonic() - this.#startMs,
      injected: this.#injector.injected,
      crashTargets: this.#injector.crashTargets,
      traceHash: this.#processes.traceHash,
      coverage: this.#processes.coverage.coverage,
      warnings: [...this.#differences.warnings],
      prepare: this.#prepare,
    }
    this.#processes.endAll()
    return this.#outcome
  }

  /** A scenario that does not wait for `start` would otherwise pass without its application. */
  #neverReady(): Failure | null {
    const instance = this.#programs.neverReady
    if (instance === undefined) return null
    const reason = `the scenario has ended, but instance '${instance.name}' never became ready. ${instance.awaited}`
    return this.#withWaits({ reason, signature: 'never ready' })
  }

  #withWaits(failure: Failure): Failure {
    const waits = describeWaits(this.#awaits, this.#processes, this.#instances.all)
    return { ...failure, reason: [failure.reason, ...waits].join('\n') }
  }

  /** Adds what the scenario itself cannot have noticed. */
  #explained(ending: Ending<T>): Ending<T> {
    const { certain, found } = this.#watch
    if (certain !== undefined) return realWorkFailure(certain)
    if ('value' in ending) return this.#missingInstance() ?? ending
    const notes = [
      ...(isHang(ending) ? [] : describeRealWork(isStall(ending) ? found : found.slice(0, 1))),
      ...this.#differences.warnings,
      ...(String((Object(ending.cause) as { code?: unknown }).code).startsWith('ERR_VM_DYNAMIC_IMPORT')
        ? [generatedImport]
        : []),
      ...describeStaleClients(this.#processes, this.#instances.all),
      ...this.#instances.all.flatMap(({ lastProblem }) =>
        lastProblem === null || ending.reason.startsWith(lastProblem) ? [] : `Earlier, ${lastProblem}`,
      ),
    ]
    return { ...ending, reason: [ending.reason, ...notes].join('\n') }
  }

  /** With a misspelled name, a regression test would pass without its fault. */
  #missingInstance(): Failure | null {
    const { faults } = this.#options
    for (const fault of isExact(faults) ? faults : []) {
      if (fault.kind === 'crash' && this.#instances.find(fault.instance) === undefined)
        return { reason: this.#instances.describeMissing(fault.instance), signature: null }
    }
    return null
  }
}
