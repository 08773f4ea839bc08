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
import type { Globals } from './globals.ts'
import { type LoadedEntry, Modules } from './modules.ts'
import { createProcessObject, isIgnoredByDefault } from './process-object.ts'

export interface Program {
  readonly file: string
  readonly env: Readonly<Record<string, string>>
  readonly args: readonly string[]
  readonly ready: ProgramOptions['ready']
  /** By the name of a package or the path of a file. */
  readonly replacements: ReadonlyMap<string, unknown>
}

/** What the programs of a run share. */
export interface ProgramRuntime {
  readonly network: VirtualNetwork
  readonly awaits: PendingAwaits
  readonly watch: RealWorkWatch
  readonly globals: Globals
  readonly builtIns: SharedBuiltIns
}

type Phase = 'starting' | 'ready' | 'stopping'

/** Kubernetes' default for the time between SIGTERM and SIGKILL. */
const gracePeriodMs = 30_000
/** A program that consumes gets this long to listen, too. */
const consumingMsMin = 1000
const idlePollMs = 10
/** The keys of Fetch and ShareFetch. */
const fetchKeys = [1, 78]

export class ProgramLife {
  readonly #program: Program
  readonly #instance: SupervisedInstance
  readonly #runtime: ProgramRuntime
  readonly #life: SimulatedProcess
  readonly #process: NodeJS.Process
  /** False if the program has shown that it is a service, or the scenario has said so. */
  readonly #mayBeJob: boolean
  #phase: Phase = 'starting'
  /** Whatever ends the life without setting this is a crash. */
  #status: ExitStatus = { code: null, signal: 'SIGKILL' }
  #isEvaluated = false
  #isExiting = false
  #isAwaitingIdle = false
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
    this.#mayBeJob = program.ready === undefined && !instance.hasBeenReady
    this.#life.onUncaught = (error, origin) => this.#onUncaught(error, origin)
    this.#process = createProcessObject(program, {
      exit: (code) => this.#exit(code),
      signal: (signal) => this.#signal(signal),
      onExitCode: () => this.#exitWhenIdle(),
    })
  }

  /** Resolves with the exports of the entry file when the program is ready. */
  start(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#failStart = reject
      this.#watchFetches()
      const entry = this.#load()
      const rethrow = (error: unknown): void =>
        this.#life.clock.soon(() => {
          throw error
        })
      entry.evaluation.then(() => {
        this.#isEvaluated = true
      }, rethrow)
      this.#untilReady().then(() => resolve(entry.exports()), reject)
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

  #load(): LoadedEntry {
    const { globals, builtIns: shared, watch } = this.#runtime
    const process = this.#process
    const builtIns = new BuiltIns(shared, this.#life, process, (file) => modules.createRequire(file))
    const modules: Modules = new Modules({
      scope: { process, global: globals.create(this.#life, process) },
      replacements: this.#program.replacements,
      builtIn: (name) => builtIns.get(name),
      outside: (work) => watch.ignoring(() => processStorage.exit(work)),
    })
    return modules.loadEntry(this.#program.file)
  }

  #watchFetches(): void {
    const { requestWatchers } = this.#instance
    const watcher: RequestObserver = (_, apiKey) => {
      if (!fetchKeys.includes(apiKey)) return
      this.#consumesSinceMs = this.#life.clock.monotonic()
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
      const awaited = await this.#awaited()
      if (awaited === null) break
      this.#instance.awaited = awaited
    }
    if (this.#phase === 'starting') this.#phase = 'ready'
  }

  /** Says why the program is not ready, or returns null if it is. */
  async #awaited(): Promise<string | null> {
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
    if (ready !== undefined) {
      const others = ports.length === 0 ? '' : `, only on ${ports.join(', ')}`
      return ports.includes(ready) ? null : `It does not listen on port ${ready}${others}.`
    }
    if (ports.length > 0 || life.clock.monotonic() >= this.#consumesSinceMs + consumingMsMin) return null
    const waits = this.#runtime.awaits.of(life)
    if (this.#isEvaluated && waits.length === 0 && !this.#isAwaitingIdle) return null
    const place = waits.at(-1)?.frame ?? 'in a module that it imports'
    return `It neither listens nor consumes, and waits ${place}. If that is its normal work, pass the option ready to start.`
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
    this.#exitWith(code, exit)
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
    // A job, such as a migration, exits with 0 and never becomes ready. A service is restarted whatever its status.
    const isFinished =
      this.#phase === 'starting' && status.code === 0 && this.#mayBeJob && this.#handledError === null
    this.#life.terminate(exit, isFinished || this.#phase === 'stopping')
  }

  /**
   * Node exits when no timer, socket or server is left. A fake in memory has none of these, so an idle program exits
   * only if it is being stopped or has set an exit code.
   */
  #exitWhenIdle(): void {
    if (this.#isAwaitingIdle) return
    this.#isAwaitingIdle = true
    const { clock, handles } = this.#life
    const poll = (wasIdle: boolean): void => {
      const code = Number(this.#process.exitCode ?? 0)
      const { isIdle } = handles
      if (code === 0 && this.#phase !== 'stopping') this.#isAwaitingIdle = false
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
