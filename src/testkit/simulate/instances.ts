/** The instances of the application. Like a supervisor, this starts a new process after a crash, an exit or a failed start. */
import { messageOf } from '../../base/errors.ts'
import { hintFor } from '../../config/name-hints.ts'
import { exponentialBackoff } from '../../io/task-scope.ts'
import type { Timer } from '../../io/world.ts'
import { is } from '../embedded/check-options.ts'
import type { RequestObserver } from './runtime/observed-connection.ts'
import type { Processes, SimulatedProcess } from './runtime/processes.ts'
import type { Instance } from './simulation.ts'

/** An instance has crashed during a call, which may or may not have taken effect. */
export class InstanceCrashed extends Error {
  override name = 'InstanceCrashed'
}

export interface Supervision {
  readonly processes: Processes
  /** Whether a fault may be the reason for a failed start. */
  hasFaultFired(): boolean
  fail(reason: string, cause: unknown): void
  /** Called before an instance sends a request to a broker. */
  onRequest(instance: string, apiKey: number): void
}

type State<App> =
  | { readonly phase: 'down'; readonly restart: Timer | null; readonly isFinished?: true }
  | { readonly phase: 'starting'; readonly process: SimulatedProcess }
  | { readonly phase: 'running'; readonly process: SimulatedProcess; readonly app: App }

const awaitedOfMain =
  'Its function has not resolved. If that imports the application, pass the entry file to start instead: an imported ' +
  'module keeps its state, and under a loader such as tsx the import never completes.'

/** The delays add up to two minutes, which outlasts any random fault. */
const failedStartsMax = 8
const restartDelayMs = exponentialBackoff(1000, 64_000)

export class SupervisedInstance<App = unknown> {
  readonly name: string
  readonly requestWatchers = new Set<RequestObserver>()
  /** The process of each start. Only the last can be alive. */
  readonly lives: SimulatedProcess[] = []
  /** Why the instance has last ended by itself. */
  lastProblem: string | null = null
  /** What the current start is waiting for, in full sentences. */
  awaited = awaitedOfMain
  /**
   * Whether the instance has finished its work and stays up only so that the test can call its exports. Random crashes
   * skip such an instance, because a restart would run its work again.
   */
  isDormant = (): boolean => false
  hasBeenCalled = false
  /** The process and the exports of a program that has finished, kept so that the test can still call the exports. */
  remains: { readonly process: SimulatedProcess; readonly app: App } | null = null
  readonly #main: () => App | Promise<App>
  readonly #supervision: Supervision
  #state: State<App> = { phase: 'down', restart: null }
  #failedStarts = 0
  #hasRun = false
  #onStateChange: (() => void)[] = []

  constructor(name: string, main: () => App | Promise<App>, supervision: Supervision) {
    this.name = name
    this.#main = main
    this.#supervision = supervision
  }

  get phase(): State<App>['phase'] {
    return this.#state.phase
  }

  get hasBeenReady(): boolean {
    return this.#hasRun
  }

  /** Whether it is down because it has done its work, or was asked to stop. */
  get isFinished(): boolean {
    return 'isFinished' in this.#state
  }

  /** @param downMs the time until the restart; Infinity for none */
  crash(downMs: number): void {
    const state = this.#state
    const { clock } = this.#supervision.processes.world
    const restart = downMs === Infinity ? null : clock.setTimer(downMs, () => this.#start())
    this.#enter({ phase: 'down', restart })
    if (state.phase === 'down') state.restart?.cancel()
    else state.process.end()
  }

  async restart(): Promise<void> {
    this.#start()
    while (this.phase !== 'running' && !this.isFinished) await this.#stateChange()
  }

  /** Brings a pending restart forward, and waits for it. A `main` that has never resolved may never do so. */
  async recover(): Promise<void> {
    const isLeftDown = (): boolean => this.#state.phase === 'down' && this.#state.restart === null
    if (this.phase === 'down' && !isLeftDown()) this.#start()
    while (this.#hasRun && this.phase !== 'running' && !isLeftDown()) await this.#stateChange()
  }

  async call<Result>(work: (app: App) => Result | Promise<Result>): Promise<Result> {
    is.callback(work, 'call: the argument')
    this.hasBeenCalled = true
    const succeed = this.#supervision.processes.coverage.countRequest(`call of ${this.name}`)
    const result = await this.#call(work)
    succeed()
    return result
  }

  async #call<Result>(work: (app: App) => Result | Promise<Result>): Promise<Result> {
    while (this.#state.phase !== 'running') {
      const { remains } = this
      if (remains !== null) return await remains.process.run(() => work(remains.app))
      await this.#stateChange()
    }
    const { process, app } = this.#state
    return await new Promise((resolve, reject) => {
      process.onEnd(() => {
        // The end of the seed also ends the process, and nothing may continue then.
        if (this.phase !== 'running')
          reject(new InstanceCrashed(`instance '${this.name}' crashed during the call`))
      })
      process.run(async () => await work(app)).then(resolve, reject)
    })
  }

  #start(): void {
    const { processes } = this.#supervision
    if (!processes.scenario.isAlive) return
    this.remains = null
    this.crash(Infinity)
    const process: SimulatedProcess = processes.spawn({
      host: `instance-${this.name}`,
      life: this.lives.length + 1,
      onExit: (exit, isFinal) => (isFinal ? this.#finish(process) : this.#onFailure(exit)),
      onRequest: (moment, apiKey) => {
        if (moment === 'before') this.#supervision.onRequest(this.name, apiKey)
        for (const watcher of this.requestWatchers) watcher(moment, apiKey)
      },
    })
    this.lives.push(process)
    this.#enter({ phase: 'starting', process })
    process
      .run(async () => await this.#main())
      .then(
        (app) => {
          if (!process.isAlive) return
          this.#failedStarts = 0
          this.#hasRun = true
          this.#enter({ phase: 'running', process, app })
        },
        (error: unknown) => process.isAlive && this.#onFailure(error),
      )
  }

  #finish(process: SimulatedProcess): void {
    this.#enter({ phase: 'down', restart: null, isFinished: true })
    process.end()
  }

  #onFailure(cause: unknown): void {
    const isStarting = this.phase === 'starting'
    if (isStarting) this.#failedStarts++
    this.lastProblem = `instance '${this.name}' ${isStarting ? 'did not start' : 'has exited'}: ${messageOf(cause)}`
    this.crash(restartDelayMs(Math.max(1, this.#failedStarts)))
    if (isStarting && (this.#failedStarts === failedStartsMax || !this.#supervision.hasFaultFired()))
      this.#supervision.fail(this.lastProblem, cause)
  }

  #enter(state: State<App>): void {
    this.#state = state
    for (const resolve of this.#onStateChange.splice(0)) resolve()
  }

  #stateChange(): Promise<void> {
    return new Promise((resolve) => this.#onStateChange.push(resolve))
  }
}

export class Instances {
  readonly #supervision: Supervision
  readonly #byName = new Map<string, SupervisedInstance>()

  constructor(supervision: Supervision) {
    this.#supervision = supervision
  }

  get all(): SupervisedInstance[] {
    return [...this.#byName.values()]
  }

  find(name: string): SupervisedInstance | undefined {
    return this.#byName.get(name)
  }

  describeMissing(name: string): string {
    return `the scenario has started no instance '${name}'; ${hintFor(name, [...this.#byName.keys()])}`
  }

  describeUnready(): string[] {
    return this.all.flatMap(({ name, phase, awaited }) =>
      phase === 'starting' ? `Instance '${name}' has not become ready. ${awaited}` : [],
    )
  }

  /** Adds an instance that is down. */
  add<App>(name: string, main: () => App | Promise<App>): SupervisedInstance<App> {
    is.text(name, 'start: the name')
    if (this.#byName.has(name)) throw new TypeError(`start: there is already an instance '${name}'`)
    const instance = new SupervisedInstance(name, main, this.#supervision)
    this.#byName.set(name, instance)
    return instance
  }

  /** See `Simulation.start`. */
  async start<App>(name: string, main: () => App | Promise<App>): Promise<Instance<App>> {
    const instance = this.add(name, main)
    await instance.restart()
    return viewOf(instance)
  }
}

/** What the scenario gets of an instance. */
export function viewOf<App>(instance: SupervisedInstance<App>): Instance<App> {
  return {
    name: instance.name,
    get starts() {
      return instance.lives.length
    },
    get isRunning() {
      return instance.phase === 'running'
    },
    call: (work) => instance.call(work),
    crash: () => instance.crash(Infinity),
    restart: () => instance.restart(),
  }
}
