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
import { simulatedTransport } from '../simulated-transport.ts'
import { observed, type RequestObserver } from './observed-connection.ts'

/** Unwinds the stack of a process that has called `process.exit`. */
export class ProcessExited extends Error {
  override name = 'ProcessExited'
}

export interface ProcessWorld {
  readonly clock: Clock
  readonly net: SimNet
  readonly random: SeededRandom
  /** The Kafka addresses of the brokers. */
  readonly brokers: readonly Address[]
  /** Whether the broker with this index accepts clients. */
  isHealthy(index: number): boolean
}

export interface ProcessOptions {
  readonly host: string
  /** Which of the machine's processes this is, from 1. */
  readonly life: number
  /** Has to end the process. */
  onExit(exit: ProcessExited): void
  /** If it ends the process, the Kafka request or its response is lost. */
  readonly onRequest?: RequestObserver
}

/** It outlives a run, so that code which resumes afterwards is still known as that of an ended process. */
export const processStorage = new AsyncLocalStorage<SimulatedProcess>()

export class Processes {
  readonly world: ProcessWorld
  /** The machines on which a process has run. */
  readonly hosts = new Set<string>()
  readonly scenario: SimulatedProcess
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
    this.transport = simulatedTransport({ connect }, this.clock, this.random('transport'))
    this.onEnd(() => {
      clock.end()
      world.net.kill(options.host)
    })
  }

  get host(): string {
    return this.#options.host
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
    return this.#adopt(await this.#net.connect(to), to.host)
  }

  /** Returns a function that stops listening. The port must be free. */
  listen(port: number, accept: (connection: Connection) => void): () => void {
    const listening = this.#net.listen({ host: this.host, port }, (inner) =>
      this.#dispatch(() => accept(this.#adopt(inner, inner.remote))),
    )
    return () => void listening.then((listener) => listener.close())
  }

  /** Returns a connection that calls back on behalf of this process, and whose writes are traced. */
  #adopt(inner: Connection, peer: string): Connection {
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
        if (this.isAlive) this.#processes.trace(this.#options.host, peer, buffers)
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
    if (this.isAlive) this.#options.onExit(exit)
    throw exit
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
    const connection = await this.connect({ ...target, timeoutMs })
    const { onRequest } = this.#options
    return onRequest === undefined ? connection : observed(connection, onRequest, () => this.isAlive)
  }

  #dispatch(callback: () => void): void {
    try {
      if (this.isAlive) this.run(callback)
    } catch (error) {
      if (!(error instanceof ProcessExited)) throw error
    }
  }
}
