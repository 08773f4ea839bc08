/** Runs a scenario with one seed. */
import { createHash } from 'node:crypto'
import type { Transport } from '../../client/base/transport.ts'
import { Client } from '../../client/client.ts'
import { messageOf } from '../base/errors.ts'
import { type Cluster, launchCluster } from '../embedded/cluster.ts'
import { millisecondsOf } from '../embedded/duration.ts'
import { simulatedPlatform } from '../embedded/platform.ts'
import { NodeClock } from '../io/node-clock.ts'
import { nextTurn, Semaphore } from '../io/waiting.ts'
import type { Clock } from '../io/world.ts'
import { SeededRandom } from '../sim/seeded-random.ts'
import { SimNet } from '../sim/sim-net.ts'
import { VirtualClock } from '../sim/virtual-clock.ts'
import { nodeProcess } from './node-process.ts'
import { clusterOptionsOf, type SimulateOptions, timeLimitMsOf } from './options.ts'
import { type SeedReport, type SeedResult, SimulationFailed } from './outcome.ts'
import { faultKinds, RandomFaults } from './random-faults.ts'
import { type RealWork, RealWorkWatch } from './real-work.ts'
import { simulatedTransport } from './simulated-transport.ts'
import type { Scenario } from './simulation.ts'
import { TickTurns } from './tick-turns.ts'
import { replaceGlobals } from './virtual-globals.ts'

type Ending<T> = { readonly value: T } | { readonly reason: string; readonly cause?: unknown }

interface Outcome<T> {
  readonly ending: Ending<T>
  readonly report: SeedReport
}

const realClock = new NodeClock()
/** How far the clock advances before the end of the run is checked. */
const stepMs = 50
const startMsMax = 60_000
/** The part of the time limit that a wait of the cluster has: it ends after the faults, and before the limit. */
const waitShare = 0.75
/** Seeds of concurrent tests take turns, so that each unhandled rejection belongs to one of them. */
const turns = new Semaphore(1)
let isInScenario = false

/** @throws SimulationFailed; what `startCluster` throws */
export async function runSeed<T>(
  seed: number,
  options: SimulateOptions,
  scenario: Scenario<T>,
): Promise<SeedResult<T>> {
  if (isInScenario) throw new Error('simulate cannot be called inside a scenario')
  const { ending, report } = await turns.run(() => new SeedRun(seed, options, scenario).execute())
  if ('value' in ending) return { ...report, value: ending.value }
  throw new SimulationFailed(ending.reason, report, ending)
}

class SeedRun<T> {
  readonly #options: SimulateOptions
  readonly #scenario: Scenario<T>
  readonly #random: SeededRandom
  readonly #clock = new VirtualClock(undefined, new TickTurns())
  readonly #net: SimNet
  readonly #trace = createHash('sha256')
  #clients = 0
  #startMs = 0
  #faults: RandomFaults | null = null
  #outcome: Outcome<T> | null = null

  constructor(seed: number, options: SimulateOptions, scenario: Scenario<T>) {
    this.#options = options
    this.#scenario = scenario
    this.#random = new SeededRandom(seed)
    // From one rack to one region.
    const delayMs = 0.1 * 100 ** this.#random.fork('latency').float()
    this.#net = new SimNet({
      clock: this.#clock,
      random: this.#random,
      shape: { delayMs, jitterMs: delayMs },
    })
  }

  /** The cluster needs no stop: it holds nothing real, and its clock never advances again. */
  async execute(): Promise<Outcome<T>> {
    // In a turn of its own, nothing else of the process is queued.
    await nextTurn(realClock)
    const rejections: unknown[] = []
    const onRejection = (cause: unknown): void => void rejections.push(cause)
    nodeProcess.on('unhandledRejection', onRejection)
    try {
      const { ending, report } = await this.#play(await this.#launch())
      // Node reports unhandled rejections at the end of the turn.
      await nextTurn(realClock)
      if (rejections.length === 0) return { ending, report }
      const [cause] = rejections
      const also = 'reason' in ending ? `\nThe scenario failed, too: ${ending.reason}` : ''
      return { ending: { reason: `unhandled rejection: ${messageOf(cause)}${also}`, cause }, report }
    } finally {
      nodeProcess.off('unhandledRejection', onRejection)
    }
  }

  async #launch(): Promise<Cluster> {
    const platform = simulatedPlatform({ clock: this.#clock, net: this.#net, random: this.#random })
    let isSettled = false
    const launching = launchCluster(clusterOptionsOf(this.#options), platform)
    void Promise.allSettled([launching]).then(() => {
      isSettled = true
    })
    await this.#advance(startMsMax, () => isSettled)
    if (!isSettled) throw new Error(`simulate: the cluster of seed ${this.#random.seed} did not start`)
    return await launching
  }

  async #play(cluster: Cluster): Promise<Outcome<T>> {
    const limitMs = timeLimitMsOf(this.#options)
    const clock = wallClockOf(cluster, this.#clock)
    const restoreGlobals = replaceGlobals(clock, this.#random.fork('globals'), () =>
      this.#newTransport(clock),
    )
    const watch = new RealWorkWatch()
    const fail = (cause: unknown): void => void this.#end({ reason: messageOf(cause), cause })
    isInScenario = true
    this.#startMs = clock.monotonic()
    try {
      this.#startScenario(cluster, limitMs).then((value) => this.#end({ value }), fail)
      this.#faults?.ended.catch(fail)
      await this.#advance(limitMs, () => this.#outcome !== null || watch.certain !== undefined)
    } catch (cause) {
      // A callback of a timer has thrown.
      fail(cause)
    } finally {
      isInScenario = false
      watch.stop()
      restoreGlobals()
    }
    const { ending, report } = this.#end({ reason: hangReason })
    if (watch.certain !== undefined) return { ending: { reason: realWorkReason(watch.certain) }, report }
    if ('value' in ending) return { ending, report }
    const notes = watch.found.map(
      ({ description }) => `\nThis cannot complete in a simulation: ${description}`,
    )
    return { ending: { ...ending, reason: ending.reason + notes.join('') }, report }
  }

  async #startScenario(cluster: Cluster, limitMs: number): Promise<T> {
    const clock = this.#clock
    const transport = simulatedTransport(this.#net.at('faults'), clock, this.#random.fork('admin'))
    const faults = new RandomFaults({
      cluster,
      admin: new Client({ bootstrap: cluster.bootstrap, transport }).admin(),
      clock,
      random: this.#random.fork('faults'),
      kinds: this.#options.faults ?? faultKinds,
    })
    this.#faults = faults
    // A scenario that still has not ended after a long time without faults hangs.
    clock.setTimer(limitMs / 2, () => void Promise.allSettled([faults.stop()]))
    const stop = (): Promise<void> => faults.stop().then(() => cluster.stop())
    // The default timeout suits a cluster without faults.
    const patient = { timeoutMs: Math.ceil(limitMs * waitShare) }
    return await this.#scenario({
      seed: this.#random.seed,
      cluster: {
        ...cluster,
        records: ((topic, options) =>
          cluster.records(topic, { ...patient, ...options })) as Cluster['records'],
        settled: (options) => cluster.settled({ ...patient, ...options }),
        stop,
        [Symbol.asyncDispose]: stop,
      },
      sleep: async (duration) => {
        const ms = Math.max(1, millisecondsOf(duration, 'sleep: the duration'))
        await new Promise<void>((resolve) => clock.setTimer(ms, resolve))
      },
      stopFaults: () => faults.stop(),
    })
  }

  /** Each client has a machine of its own, and what it sends goes into the trace. */
  #newTransport(clock: Clock): Transport {
    const host = `client-${++this.#clients}`
    const transport = simulatedTransport(this.#net.at(host), clock, this.#random.fork(host))
    const connect: Transport['net']['connect'] = async (options) => {
      const stream = await transport.net.connect(options)
      const write = stream.write.bind(stream)
      stream.write = (buffers) => {
        this.#trace.update(`${clock.monotonic()} ${host} ${options.host}`)
        for (const buffer of buffers) this.#trace.update(buffer)
        return write(buffers)
      }
      return stream
    }
    return { ...transport, net: { connect } }
  }

  async #advance(msMax: number, isDone: () => boolean): Promise<void> {
    const endMs = this.#clock.monotonic() + msMax
    while (!isDone() && this.#clock.monotonic() < endMs)
      await this.#clock.advance(Math.min(stepMs, endMs - this.#clock.monotonic()))
  }

  /** The first ending counts. */
  #end(ending: Ending<T>): Outcome<T> {
    this.#outcome ??= {
      ending,
      report: {
        seed: this.#random.seed,
        elapsedMs: this.#clock.monotonic() - this.#startMs,
        faults: this.#faults?.fired ?? [],
        traceHash: this.#trace.copy().digest('hex').slice(0, 16),
      },
    }
    return this.#outcome
  }
}

/** The application's wall clock follows `cluster.clock.advance`, and shows whole milliseconds as Node's does. */
function wallClockOf(cluster: Cluster, clock: Clock): Clock {
  return {
    now: () => Math.floor(cluster.clock.now()),
    monotonic: () => clock.monotonic(),
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    soon: (callback) => clock.soon(callback),
  }
}

const hangReason =
  'the scenario hangs. Look for a consumer loop that nothing ends, or a promise from outside the simulation, ' +
  'such as that of a database: no real timer or I/O completes during a run. If it needs more time, raise timeLimit.'

function realWorkReason({ description }: RealWork): string {
  return (
    `the scenario started ${description}, which a seed cannot replay. Use sleep() of the simulation for timers, ` +
    "lograft's Client for Kafka, Math.random or randomUUID for randomness, and fakes in memory for other I/O."
  )
}
