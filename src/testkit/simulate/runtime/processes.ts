/**
 * The processes of the application under test: the scenario, and each life of each instance. They share one JavaScript
 * heap, so an AsyncLocalStorage tells on whose behalf code runs.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { createHash } from 'node:crypto'
import type { Transport } from '../../../../client/client.ts'
import type { Address, ConnectOptions } from '../../../../client/internal.ts'
import type { Clock, Connection, Net } from '../../../io/world.ts'
import { ProcessClock } from '../../world/process-clock.ts'
import { pick, type SeededRandom } from '../../world/seeded-random.ts'
import type { SimNet } from '../../world/sim-net.ts'
import { CoverageCounter } from '../coverage.ts'
import { simulatedTransport } from '../simulated-transport.ts'
import { ActiveHandles, heldClock, heldConnection } from './active-handles.ts'
import { captureStack, framesOf, isApplicationFrame } from './call-stack.ts'
import { observed, type RequestObserver } from './observed-connection.ts'
import { TimerLoops } from './timer-loops.ts'

/** Unwinds the stack of a process that has called `process.exit`. */
export class ProcessExited extends Error {
  override name = 'ProcessExited'
  /** Whether this exception has unwound the whole stack without being caught. */
  isUncaught = false
}

export type ErrorOrigin = 'uncaughtException' | 'unhandledRejection'

export interface ProcessWorld {
  readonly clock: Clock
  readonly net: SimNet
  readonly random: SeededRandom
  /** The Kafka addresses of the brokers. */
  readonly brokers: readonly Address[]
  /** Whether the broker with this index accepts clients. */
  isHealthy(index: number): boolean
  /** Abandons the run, awaits `prepare` outside the simulation, and runs the seed again (rerun.ts). */
  rerunAfter(prepare: () => unknown): void
}

export interface ProcessOptions {
  readonly host: string
  /** Which of the machine's processes this is, from 1. */
  readonly life: number
  /**
   * Has to end the process.
   * @param isFinal whether it has finished its work or was asked to stop, and so needs no restart
   */
  onExit(exit: ProcessExited, isFinal: boolean): void
  /** If it ends the process, the Kafka request or its response is lost. */
  readonly onRequest?: RequestObserver
}

const staleFramesMax = 30

/** It outlives a run, so that code which resumes afterwards is still known as that of an ended process. */
export const processStorage = new AsyncLocalStorage<SimulatedProcess>()

/** Offers an error that nothing has caught to the process in which it occurred. If this returns false, the seed fails. */
export function isHandledByProcess(error: unknown, origin: ErrorOrigin): boolean {
  // Node wraps the reason of a signal in an AbortError.
  const exit = [error, (Object(error) as Error).cause].find((one) => one instanceof ProcessExited)
  if (exit !== undefined) exit.isUncaught = true
  return exit !== undefined || processStorage.getStore()?.onUncaught(error, origin) === true
}

export class Processes {
  readonly world: ProcessWorld
  /** The machines on which a process has run. */
  readonly hosts = new Set<string>()
  readonly scenario: SimulatedProcess
  readonly coverage = new CoverageCounter()
  readonly #trace = createHash('sha256')
  readonly #alive = new Set<SimulatedProcess>()

  constructor(world: ProcessWorld, onScenarioExit: ProcessOptions['onExit']) {
    this.world = world
    this.scenario = this.spawn({ host: 'scenario', life: 1, onExit: onScenarioExit })
  }

  /** Code that belongs to no instance of this run counts as the scenario's. */
  get current(): SimulatedProcess {
    const running = processStorage.getStore()
    return running?.belongsTo(this) === true ? running : this.scenario
  }

  /** A hash of all bytes that the processes have sent, and when. */
  get traceHash(): string {
    return this.#trace.copy().digest('hex').slice(0, 16)
  }

  spawn(options: ProcessOptions): SimulatedProcess {
    const spawned = new SimulatedProcess(this, options)
    this.hosts.add(options.host)
    this.#alive.add(spawned)
    spawned.onEnd(() => this.#alive.delete(spawned))
    return spawned
  }

  trace(from: string, to: string, buffers: readonly Buffer[]): void {
    this.#trace.update(`${this.world.clock.monotonic()} ${from} ${to}`)
    for (const buffer of buffers) this.#trace.update(buffer)
  }

  endAll(): void {
    for (const alive of this.#alive) alive.end()
  }
}

export class SimulatedProcess {
  /** Its callbacks run on behalf of this process, and never after its end. */
  readonly clock: Clock
  readonly transport: Transport
  readonly handles = new ActiveHandles()
  readonly timerLoops = new TimerLoops()
  /** Returns whether the process has dealt with the error. */
  onUncaught: (error: unknown, origin: ErrorOrigin) => boolean = () => false
  /** Where this process has first used a client that an ended one had created; '' if the place is unknown. */
  staleClientAt: string | null = null
  /** Whether the process has listened on a port or consumed records. */
  hasServed = false
  /** When the process last opened or wrote to a connection. */
  lastSentMs = -Infinity
  readonly #processes: Processes
  readonly #options: ProcessOptions
  readonly #net: Net
  readonly #randoms = new Map<string, SeededRandom>()
  #cleanups: (() => void)[] | null = []

  constructor(processes: Processes, options: ProcessOptions) {
    const { world } = processes
    const clock = new ProcessClock(world.clock)
    this.#processes = processes
    this.#options = options
    this.#net = world.net.at(options.host)
    this.clock = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, () => this.#dispatch(callback)),
      soon: (callback) => clock.soon(() => this.#dispatch(callback)),
    }
    const connect = (to: ConnectOptions): Promise<Connection> => this.#connectToBroker(to)
    this.transport = simulatedTransport({ connect }, this.#clientClock(), this.random('transport'))
    this.onEnd(() => {
      clock.end()
      world.net.kill(options.host)
    })
  }

  get host(): string {
    return this.#options.host
  }

  get world(): ProcessWorld {
    return this.#processes.world
  }

  get isAlive(): boolean {
    return this.#cleanups !== null
  }

  /** The scenario of this process's run. */
  get scenario(): SimulatedProcess {
    return this.#processes.scenario
  }

  belongsTo(processes: Processes): boolean {
    return this.#processes === processes
  }

  /** Returns the stream with this name. A draw from one stream changes no other. */
  random(stream: string): SeededRandom {
    const { host, life } = this.#options
    const random = this.#randoms.get(stream) ?? this.#processes.world.random.fork(`${host} ${life} ${stream}`)
    this.#randoms.set(stream, random)
    return random
  }

  /** Runs `work`, and all that it starts, on behalf of this process. */
  run<T>(work: () => T): T {
    return processStorage.run(this, work)
  }

  async connect(to: Address & { readonly timeoutMs: number }): Promise<Connection> {
    this.lastSentMs = this.clock.monotonic()
    return this.#adopt(await this.#net.connect(to), to.host)
  }

  /**
   * Returns a function that stops listening. The port must be free.
   * @param isTraced whether the server's bytes are part of the trace
   */
  listen(port: number, accept: (connection: Connection) => void, isTraced: boolean): () => void {
    const listening = this.#net.listen({ host: this.host, port }, (inner) =>
      this.#dispatch(() => accept(this.#adopt(inner, inner.remote, isTraced))),
    )
    return () => void listening.then((listener) => listener.close())
  }

  /** Returns a connection that calls back on behalf of this process, and whose writes are traced. */
  #adopt(inner: Connection, peer: string, isTraced = true): Connection {
    const outer: Connection = {
      remote: inner.remote,
      onData: () => {},
      onClose: () => {},
      onDrain: () => {},
      readInto: () => null,
      get pendingBytes() {
        return inner.pendingBytes
      },
      write: (buffers) => {
        this.lastSentMs = this.clock.monotonic()
        if (this.isAlive && isTraced) this.#processes.trace(this.#options.host, peer, buffers)
        return inner.write(buffers)
      },
      pause: () => inner.pause(),
      resume: () => inner.resume(),
      end: () => void (this.isAlive && inner.end()),
      destroy: () => void (this.isAlive && inner.destroy()),
    }
    inner.onData = (chunk) => this.#dispatch(() => outer.onData(chunk))
    inner.onClose = (fault) => this.#dispatch(() => outer.onClose(fault))
    inner.onDrain = () => this.#dispatch(() => outer.onDrain())
    return outer
  }

  /** @param call the call by which the process ends itself, such as `process.exit(1)` */
  exit(call: string): never {
    const exit = new ProcessExited(`${call} was called`)
    this.terminate(exit, false)
    throw exit
  }

  /** As `exit`, but the caller continues. See `ProcessOptions.onExit`. */
  terminate(exit: ProcessExited, isFinal: boolean): void {
    if (this.isAlive) this.#options.onExit(exit, isFinal)
  }

  /** Calls back at once if the process has ended. */
  onEnd(cleanup: () => void): void {
    if (this.#cleanups === null) cleanup()
    else this.#cleanups.push(cleanup)
  }

  /** As SIGKILL: the connections are reset, and no timer or socket calls back any more. */
  end(): void {
    const cleanups = this.#cleanups ?? []
    this.#cleanups = null
    for (const cleanup of cleanups) cleanup()
  }

  /** An unknown address acts as a load balancer with health checks, so that a hard-coded one works. */
  async #connectToBroker({ host, port, timeoutMs }: ConnectOptions): Promise<Connection> {
    const { brokers, isHealthy } = this.#processes.world
    const healthy = brokers.filter((_, index) => isHealthy(index))
    const isKnown = brokers.some((broker) => broker.host === host)
    const target = isKnown
      ? { host, port }
      : pick(healthy.length > 0 ? healthy : brokers, this.random('bootstrap'))
    const handle = this.handles.open()
    const inner = await this.connect({ ...target, timeoutMs }).catch((error: unknown) => {
      handle.close()
      throw error
    })
    const { onRequest = () => {} } = this.#options
    const connection = observed(inner, onRequest, this.#processes.coverage, () => this.isAlive)
    return heldConnection(connection, handle)
  }

  /** The clock of the process's Kafka clients. */
  #clientClock(): Transport['clock'] {
    const clock = heldClock(this.clock, this.handles)
    const checked =
      <Args extends unknown[], Result>(method: (...args: Args) => Result) =>
      (...args: Args): Result => {
        const user = this.isAlive ? undefined : processStorage.getStore()
        if (user?.isAlive === true)
          user.staleClientAt ??=
            framesOf(captureStack(staleFramesMax).stack ?? '').find(isApplicationFrame) ?? ''
        return method(...args)
      }
    return {
      now: checked(() => clock.now()),
      monotonic: checked(() => clock.monotonic()),
      setTimer: checked((delayMs, callback) => clock.setTimer(delayMs, callback)),
      soon: checked((callback) => clock.soon(callback)),
    }
  }

  #dispatch(callback: () => void): void {
    try {
      if (this.isAlive) this.run(callback)
    } catch (error) {
      if (!this.run(() => isHandledByProcess(error, 'uncaughtException'))) throw error
    }
  }
}
