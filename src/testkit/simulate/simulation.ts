import type { Cluster } from '../embedded/cluster.ts'
import type { Duration } from '../embedded/duration.ts'

/** What a scenario gets. Its functions may be destructured. */
export interface Simulation {
  readonly seed: number
  /** As that of `startCluster`. Every client that the scenario creates reaches it, at any bootstrap address. */
  readonly cluster: Cluster
  /** Waits in virtual time, at least a millisecond. */
  sleep(this: void, duration: Duration): Promise<void>
  /**
   * Runs a program in a simulated process, which faults may crash. Each life has its own environment, and loads the
   * entry file and all its modules again. Resolves when the program is ready.
   * @param entry an ES module, or a CommonJS or TypeScript file: a `file:` URL, or a path from the working directory
   */
  start<Exports = unknown>(
    this: void,
    name: string,
    entry: string | URL,
    options?: ProgramOptions,
  ): Promise<ProgramInstance<Exports>>
  /**
   * Runs an instance of the application in a simulated process, which faults may crash. `main` is called again for each
   * restart, so it has to create all state that a crash loses. It resolves when the instance is ready, and so does this.
   */
  start<App>(this: void, name: string, main: () => App | Promise<App>): Promise<Instance<App>>
  /** Ends the faults, and resolves when the brokers and instances that they have ended serve again. */
  stopFaults(this: void): Promise<void>
}

/** One instance of the application, across its crashes. */
export interface Instance<App = unknown> {
  readonly name: string
  /** How often `main` has been called. */
  readonly starts: number
  /** Whether `main` has resolved, and the instance has not crashed since. */
  readonly isRunning: boolean
  /**
   * Runs `work` inside the instance, as a request to it would, with the result of `main`. Waits until the instance runs.
   * @throws InstanceCrashed if it crashes first; what `work` throws
   */
  call<Result>(work: (app: App) => Result | Promise<Result>): Promise<Result>
  /** Resets its connections and drops its timers. It stays down until `restart`. */
  crash(): void
  /** Crashes the instance unless it is down, and resolves when it runs again. */
  restart(): Promise<void>
}

export interface ProgramOptions {
  /** Added to the variables of the test. `undefined` removes one. */
  readonly env?: Readonly<Record<string, string | number | boolean | undefined>> | undefined
  /**
   * The program's working directory; by default the test's. The entry file is always relative to the test's directory.
   */
  readonly cwd?: string | URL | undefined
  /** `process.argv` from the third element on. */
  readonly args?: readonly string[] | undefined
  /**
   * When the program counts as ready: a port on which it listens, a check that the scenario repeats until it
   * returns true, or 'exit' for a job. By default a program is ready when it listens, has been consuming for a
   * second, or has nothing left to await.
   */
  readonly ready?: number | 'exit' | (() => boolean | Promise<boolean>) | undefined
  /** What the program gets instead of a package or a file, by the package's name or the file's path. All lives share it. */
  readonly modules?: Readonly<Record<string, unknown>> | undefined
}

/** How a program has ended. One of the two is null. */
export interface ExitStatus {
  readonly code: number | null
  readonly signal: string | null
}

/** An instance that was started from its entry file. `call` gets the exports of that file. */
export interface ProgramInstance<Exports = unknown> extends Instance<Exports> {
  /**
   * Sends a signal, SIGTERM by default, and resolves when the program has exited. After 30 seconds it is killed, with
   * the signal SIGKILL as the result. It stays down until `restart`.
   */
  stop(signal?: string): Promise<ExitStatus>
}

export type Scenario<T = unknown> = (simulation: Simulation) => T | Promise<T>
