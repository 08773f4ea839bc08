/** One life of a program: it loads the entry file, notices when the program is ready, and ends it as Node would. */
import { messageOf } from '../../../base/errors.ts'
import type { SupervisedInstance } from '../instances.ts'
import type { PendingAwaits } from '../pending-awaits.ts'
import { framesOf, isApplicationFrame } from '../runtime/call-stack.ts'
import type { VirtualNetwork } from '../runtime/http/network.ts'
import type { RequestObserver } from '../runtime/observed-connection.ts'
import {
  type ErrorOrigin,
  ProcessExited,
  processStorage,
  type SimulatedProcess,
} from '../runtime/processes.ts'
import type { RealWorkWatch } from '../runtime/real-work.ts'
import type { ExitStatus, ProgramOptions } from '../simulation.ts'
import { BuiltIns, type SharedBuiltIns } from './built-ins.ts'
import { type Differences, describeDifference } from './differences.ts'
import type { Globals } from './globals.ts'
import { Modules } from './modules.ts'
import type { NodeOptions } from './node-options.ts'
import type { Patience } from './patience.ts'
import { createProcessObject, isIgnoredByDefault } from './process-object.ts'
import { isInstalled } from './resolve.ts'

export interface Program {
  readonly file: string
  readonly env: Readonly<Record<string, string>>
  readonly args: readonly string[]
  readonly cwd: string
  readonly nodeOptions: NodeOptions
  /** The directories of NODE_PATH. */
  readonly globalPaths: readonly string[]
  readonly ready: ProgramOptions['ready']
  /** The test's mocks for modules, keyed by package name or file path. */
  readonly replacements: ReadonlyMap<string, unknown>
}

/** What the programs of a run share. */
export interface ProgramRuntime {
  readonly network: VirtualNetwork
  readonly awaits: PendingAwaits
  readonly watch: RealWorkWatch
  readonly globals: Globals
  readonly builtIns: SharedBuiltIns
  readonly differences: Differences
  readonly patience: Patience
}

type Phase = 'starting' | 'ready' | 'stopping'

/** Kubernetes' default for the time between SIGTERM and SIGKILL. */
const gracePeriodMs = 30_000
/** A program that consumes gets this long to listen, too. */
const consumingMsMin = 1000
const idlePollMs = 10
/** How often a ready program is polled to see whether it has run out of work. */
const endPollMs = 500
/** A program that has used the network this recently is likely to be waiting for a response. */
const quietMs = 100
/** The keys of Fetch and ShareFetch. */
const fetchKeys = [1, 78]

export class ProgramLife {
  readonly #program: Program
  readonly #instance: SupervisedInstance
  readonly #runtime: ProgramRuntime
  readonly #life: SimulatedProcess
  readonly #process: NodeJS.Process
  readonly #builtIns: BuiltIns
  readonly #modules: Modules
  #phase: Phase = 'starting'
  /** Whatever ends the life without setting this is a crash. */
  #status: ExitStatus = { code: null, signal: 'SIGKILL' }
  #isEvaluated = false
  #isExiting = false
  #isAwaitingIdle = false
  /**
   * Whether the program looks like a long-running service rather than a one-off job: it has sent itself a signal, it
   * has been idle with a `setInterval` timer running, or it has called `process.exit` after a loop of timers.
   */
  #actsAsService = false
  #consumesSinceMs = Infinity
  /** The last error that a listener of the program has received. */
  #handledError: string | null = null
  #failStart: (error: unknown) => void = () => {}

  /** Must be called on behalf of the instance's new process. */
  constructor(program: Program, instance: SupervisedInstance, runtime: ProgramRuntime) {
    this.#program = program
    this.#instance = instance
    this.#runtime = runtime
    this.#life = runtime.network.processes.current
    this.#life.onUncaught = (error, origin) => this.#onUncaught(error, origin)
    this.#process = createProcessObject(program, {
      exit: (code) => this.#exit(code),
      signal: (signal) => {
        this.#actsAsService = true
        this.#signal(signal)
      },
      onExitCode: () => this.#exitWhenIdle(),
      builtIn: (name) => this.#builtIns.get(name),
    })
    const { globals, builtIns: shared, watch, differences } = runtime
    const [life, process] = [this.#life, this.#process]
    this.#builtIns = new BuiltIns({ shared, life, process, differences, loader: () => this.#modules })
    this.#modules = new Modules({
      entry: program.file,
      nodeOptions: program.nodeOptions,
      scope: { process, global: globals.create(life, process) },
      replacements: program.replacements,
      globalPaths: program.globalPaths,
      builtIns: this.#builtIns,
      differences,
      outside: (work) => watch.ignoring(() => processStorage.exit(work)),
    })
    instance.isDormant = () => !life.hasServed && this.#wouldHaveExited
  }

  /** Resolves with the exports of the entry file when the program is ready. */
  start(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#failStart = reject
      this.#watchFetches()
      const { builtIns, differences } = this.#runtime
      const [patch] = builtIns.patches
      if (patch !== undefined)
        differences.report(
          'shared built-in',
          `${patch} has been replaced, and all instances and lives share it.`,
        )
      const rethrow = (error: unknown): void => {
        if (error instanceof ProcessExited) error.isUncaught = true
        this.#life.clock.soon(() => {
          throw error
        })
      }
      this.#modules.run().then(() => {
        this.#isEvaluated = true
      }, rethrow)
      this.#untilReady().then(() => resolve(this.#modules.exports), reject)
    })
  }

  async stop(signal: string): Promise<ExitStatus> {
    const life = this.#life
    this.#phase = 'stopping'
    life.clock.setTimer(gracePeriodMs, () => this.#signal('SIGKILL'))
    life.clock.soon(() => {
      this.#signal(signal)
      this.#exitWhenIdle()
    })
    await new Promise<void>((resolve) => life.onEnd(() => life.scenario.clock.soon(resolve)))
    return this.#status
  }

  #watchFetches(): void {
    const { requestWatchers } = this.#instance
    const watcher: RequestObserver = (_, apiKey) => {
      if (!fetchKeys.includes(apiKey)) return
      this.#consumesSinceMs = this.#life.clock.monotonic()
      this.#life.hasServed = true
      requestWatchers.delete(watcher)
    }
    requestWatchers.add(watcher)
    this.#life.onEnd(() => requestWatchers.delete(watcher))
  }

  /** The pauses grow with the time that has passed, so that a program which never becomes ready costs little. */
  async #untilReady(): Promise<void> {
    const { clock } = this.#life
    const startMs = clock.monotonic()
    this.#instance.awaited = 'Its function `ready` has not returned.'
    for (;;) {
      const pauseMs = Math.min(1000, 1 + Math.floor((clock.monotonic() - startMs) / 10))
      await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve))
      const awaited = await this.#awaited(clock.monotonic() - startMs)
      if (awaited === null) break
      this.#instance.awaited = awaited
    }
    if (this.#phase === 'starting') this.#phase = 'ready'
    // A loop before this point may be a job that waits for its database.
    this.#life.timerLoops.watch()
    const watchForEnd = (): void => {
      if (this.#hasEnded()) this.#exitWhenIdle()
      clock.setTimer(endPollMs, watchForEnd)
    }
    watchForEnd()
  }

  /**
   * Whether a real Node process would have exited by now, because no timer, socket or server is left. The result is
   * always false if the test may still call into the program, for example through a callback given to a mock.
   */
  get #wouldHaveExited(): boolean {
    const { replacements, ready } = this.#program
    const mayWaitForFake = replacements.size > 0 && !isInstalled(this.#program.file)
    const isHeld = typeof ready === 'function' || mayWaitForFake || this.#instance.hasBeenCalled
    return !isHeld && this.#isEvaluated && this.#life.handles.isIdle
  }

  /**
   * Whether the program has no work left and should exit. A program with exports usually keeps running, so that the
   * test can call those exports.
   */
  #hasEnded(): boolean {
    const { ready, file, replacements } = this.#program
    if (ready === 'exit') return this.#isEvaluated && this.#life.handles.isIdle
    if (!this.#wouldHaveExited) return false
    const { differences } = this.#runtime
    const { exports } = this.#modules
    if (isInstalled(file)) {
      if (offersFunctions(exports)) return false
      if (replacements.size === 0) return true
    } else if (typeof exports === 'function' || Object.keys(Object(exports)).length > 0) return false
    // Unless the run is strict, keep the program up: it may have registered a callback with a mocked module.
    const detail = `Instance '${this.#instance.name}' has nothing left to do, and stays up. For a job, pass ready: 'exit'.`
    if (!differences.isStrict && this.#phase !== 'stopping')
      differences.warn(describeDifference('idle program', detail))
    return differences.isStrict
  }

  /** Says why the program is not ready, or returns null if it is. */
  async #awaited(waitedMs: number): Promise<string | null> {
    const { ready } = this.#program
    const life = this.#life
    if (typeof ready === 'function') {
      try {
        return (await life.scenario.run(async () => await ready()))
          ? null
          : 'Its function `ready` returns false.'
      } catch (error) {
        return `Its function \`ready\` fails: ${messageOf(error)}`
      }
    }
    const ports = this.#runtime.network.portsOf(life)
    if (typeof ready === 'number') {
      const others = ports.length === 0 ? '' : `, only on ${ports.join(', ')}`
      return ports.includes(ready) ? null : `It does not listen on port ${ready}${others}.`
    }
    const serves = ports.length > 0 || life.clock.monotonic() >= this.#consumesSinceMs + consumingMsMin
    if (serves && ready !== 'exit') return null
    const waits = this.#runtime.awaits.of(life)
    if (this.#isEvaluated && waits.length === 0) {
      if (this.#hasEnded()) this.#exitWhenIdle()
      const isBusy = ready === 'exit' || this.#isAwaitingIdle || this.#worksInPackages(waitedMs)
      return isBusy ? 'It has not exited. If that is its normal work, pass the option ready to start.' : null
    }
    const place = waits.at(-1)?.frame ?? 'in a module that it imports'
    return `It neither listens nor consumes, and waits ${place}. If that is its normal work, pass the option ready to start.`
  }

  /** Whether installed packages are still doing finite work, such as a migration, that the program does not await. */
  #worksInPackages(waitedMs: number): boolean {
    const { awaits, differences, patience } = this.#runtime
    const { name } = this.#instance
    const life = this.#life
    if (life.handles.isIdle) return false
    const isTool = isInstalled(this.#program.file)
    if (!isTool && life.clock.monotonic() >= life.lastSentMs + quietMs && !awaits.isInPackage(life)) {
      this.#actsAsService ||= life.handles.hasInterval
      return false
    }
    if (waitedMs < patience.limitMsFor(name, isTool)) return true
    patience.giveUp(name, waitedMs)
    differences.warn(
      `Instance '${name}' counts as ready, although its packages are still working. ` +
        "Pass ready: 'exit' for a job, or ready: () => true for a program that only polls.",
    )
    return false
  }

  /** @source createOnGlobalUncaughtException in lib/internal/process/execution.js of Node */
  #onUncaught(error: unknown, origin: ErrorOrigin): boolean {
    // A process that has ended runs no code, so it has no errors either.
    if (!this.#life.isAlive) return true
    const emitter: NodeJS.EventEmitter = this.#process
    const event = [origin, 'uncaughtException'].find((name) => emitter.listenerCount(name) > 0)
    if (event !== 'unhandledRejection') emitter.emit('uncaughtExceptionMonitor', error, origin)
    if (event === undefined) {
      if (this.#phase === 'starting') this.#failStart(error)
      return this.#phase === 'starting'
    }
    this.#handledError = messageOf(error)
    try {
      // Node passes the promise, which listeners use only for their logs.
      emitter.emit(event, error, event === 'unhandledRejection' ? undefined : origin)
    } catch (thrown) {
      return thrown instanceof ProcessExited
    }
    return true
  }

  #signal(signal: string): void {
    const emitter: NodeJS.EventEmitter = this.#process
    if (signal !== 'SIGKILL' && emitter.listenerCount(signal) > 0)
      this.#life.clock.soon(() => emitter.emit(signal, signal))
    else if (!isIgnoredByDefault(signal))
      this.#end({ code: null, signal }, new ProcessExited(`it received ${signal}`))
  }

  #exit(code: number): never {
    const exit = new ProcessExited(`process.exit(${code}) was called`)
    const place = framesOf(exit.stack ?? '').find(isApplicationFrame)
    if (place !== undefined) exit.message += ` ${place}`
    const { scenario, isAlive, timerLoops } = this.#life
    // A poller has to call `process.exit`. A loop that ends by itself has finished a job.
    this.#actsAsService ||= timerLoops.hasLoop
    this.#exitWith(code, exit)
    // The simulated `process.exit` works by throwing an exception. Report a program that catches the exception and
    // keeps running. The program's timers and I/O have stopped, but its code could still call a mocked module.
    if (isAlive && place !== undefined && this.#program.replacements.size > 0) {
      scenario.clock.setTimer(1, () => {
        if (!exit.isUncaught)
          this.#runtime.differences.report(
            'caught exit',
            `The program has caught process.exit ${place}, and continued.`,
          )
      })
    }
    throw exit
  }

  #exitWith(code: number, exit: ProcessExited): void {
    if (!this.#isExiting && this.#life.isAlive) {
      this.#isExiting = true
      this.#process.emit('exit', code)
    }
    this.#end({ code, signal: null }, exit)
  }

  #end(status: ExitStatus, exit: ProcessExited): void {
    if (!this.#life.isAlive) return
    this.#status = status
    if (this.#handledError !== null) exit.message += `, after the error: ${this.#handledError}`
    const isStopping = this.#phase === 'stopping'
    // A one-off job, such as a migration, is finished when it exits with code 0. A long-running service is restarted
    // regardless of its exit code.
    const isFinished = !isStopping && status.code === 0 && this.#handledError === null && this.#isJob()
    if (isFinished) this.#instance.remains = { process: this.#life, app: this.#modules.exports }
    this.#life.terminate(exit, isFinished || isStopping)
  }

  /**
   * Decides whether a program that has exited with 0 is a finished job or a service to restart. Warns if it must guess.
   */
  #isJob(): boolean {
    const { ready } = this.#program
    const { name, hasBeenReady, hasBeenCalled, lives } = this.#instance
    if (ready !== undefined) return ready === 'exit'
    if (!hasBeenReady) return true
    if (lives.some(({ hasServed }) => hasServed)) return false
    const isJob = !hasBeenCalled && !this.#actsAsService
    const outcome = isJob
      ? 'stays down. If it is a service, its remaining work is never done'
      : 'is restarted. If it is a job, it repeats its work and sends its records again'
    this.#runtime.differences.warn(
      `Instance '${name}' has exited with 0 after it was ready, and ${outcome}. ` +
        "Pass ready: 'exit' for a job, or ready: () => true for a service.",
    )
    return isJob
  }

  /**
   * Polls until the program has no timers or I/O left, and then ends its process. Normally the polling stops early if
   * the program may still get work. The polling continues if the program is being stopped or has set a nonzero exit
   * code.
   */
  #exitWhenIdle(): void {
    if (this.#isAwaitingIdle) return
    this.#isAwaitingIdle = true
    const { clock, handles } = this.#life
    const poll = (wasIdle: boolean): void => {
      const code = Number(this.#process.exitCode ?? 0)
      const { isIdle } = handles
      if (code === 0 && this.#phase !== 'stopping' && !this.#hasEnded()) this.#isAwaitingIdle = false
      else if (isIdle && wasIdle)
        this.#exitWith(code, new ProcessExited(`its work ended with exit code ${code}`))
      else {
        clock.setTimer(idlePollMs, () => poll(isIdle))
        if (isIdle) this.#process.emit('beforeExit', code)
      }
    }
    clock.setTimer(idlePollMs, () => poll(false))
  }
}

/**
 * Whether the exports may include something callable. Objects and getters count, because they may lead to functions.
 */
const offersFunctions = (exports: unknown): boolean =>
  typeof exports === 'function' ||
  Object.values(Object.getOwnPropertyDescriptors(Object(exports))).some(
    ({ value, get }) => get !== undefined || Object(value) === value,
  )
