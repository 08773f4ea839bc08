/**
 * Runs Node's timers on virtual time. No function is replaced for that, so it does not matter how and when code has
 * obtained `setTimeout`. Every way to wait, including `timers/promises` and `AbortSignal.timeout`, creates a Timeout or
 * an Immediate and reports it to async_hooks. The real one cannot fire, because the event loop does not turn during a
 * seed; this file calls its callback from the clock of the current process instead.
 */
import { AsyncResource, createHook } from 'node:async_hooks'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'
import type { Timer } from '../../../io/world.ts'
import type { ActiveHandle } from './active-handles.ts'
import { callerFiles, callerFrames, isApplicationFrame, packageOf } from './call-stack.ts'
import { callOfImmediate, timeouts } from './node-internals.ts'
import type { Overrides } from './overrides.ts'
import type { Processes, SimulatedProcess } from './processes.ts'
import { type RealWorkWatch, runnerTimer, throttleTimer } from './real-work.ts'

const { setTimeout, setInterval, setImmediate, clearTimeout, clearInterval, clearImmediate } = timers
const realTimers = { setTimeout, setInterval, setImmediate, clearTimeout, clearInterval, clearImmediate }
const realPromises = { ...timerPromises }

/** An immediate takes some time, or a loop that polls with it would stop the clock. */
const immediateMs = 0.1
const sweepSizeMin = 256
const framesMax = 12
const runnerPackage = /^(vitest|@vitest\/.+|tap|@tapjs\/.+|jest-(?!mock).+|@jest\/.+|mocha|ava|tinypool)$/
/** Node's Date header and its own dispatcher for `fetch` share their timers with connections outside the simulation. */
const nodeHttp = /^node:internal\/(http$|deps\/undici)/

/** A timer of Node, and what takes its place. */
interface Adopted extends ActiveHandle {
  isPending(): boolean
  /** Clears the real timer and the virtual one. */
  clear(): void
}

export class VirtualTimers {
  readonly #processes: Processes
  readonly #watch: RealWorkWatch
  readonly #adopted = new Set<Adopted>()
  #sweepSize = sweepSizeMin

  constructor(processes: Processes, watch: RealWorkWatch) {
    this.#processes = processes
    this.#watch = watch
  }

  install(overrides: Overrides): void {
    const init = (_id: number, type: string, _trigger: number, resource: object): void => {
      if (type !== 'Timeout' && type !== 'Immediate') return
      const files = callerFiles(init, framesMax)
      const owner = ownerOf(files)
      if (owner === 'test runner') this.#watch.note(runnerTimer, init)
      if (owner !== 'application') return
      if (files.includes('node:internal/util/throttle')) this.#watch.note(throttleTimer, init)
      this.#sweep()
      const { current } = this.#processes
      if (type === 'Immediate') {
        this.#adoptImmediate(resource as NodeJS.Immediate, current)
        return
      }
      const timeout = resource as NodeJS.Timeout
      const caller = files.find((file) => !file.startsWith('node:'))
      const callers = () => callerFrames(init, framesMax).filter(isApplicationFrame)
      const isOwnCode = caller !== undefined && isApplicationFrame(caller)
      const origin = isOwnCode
        ? current.timerLoops.originOf(timeouts.callOf(timeout)?.callback, callers)
        : null
      this.#adoptTimeout(timeout, origin, current)
    }
    const hook = createHook({ init }).enable()
    overrides.onRestore(() => {
      hook.disable()
      for (const adopted of this.#adopted) adopted.clear()
    })
    suspendFakeTimers(overrides)
    installTimeoutSignals(overrides)
  }

  #adoptTimeout(
    timeout: NodeJS.Timeout,
    origin: string | null,
    { clock, handles, timerLoops }: SimulatedProcess,
  ): void {
    // It restores the application's own AsyncLocalStorages for the callback.
    const context = new AsyncResource('VirtualTimer')
    const delayMs = Math.trunc(timeouts.delayMsOf(timeout))
    let virtual: Timer | null = null
    const adopted: Adopted = {
      isPending: () => timeouts.callOf(timeout) !== null,
      hasRef: () => adopted.isPending() && timeout.hasRef(),
      isInterval: timeouts.repeats(timeout),
      clear: () => {
        virtual?.cancel()
        handles.delete(adopted)
        clearTimeout(timeout)
      },
    }
    const arm = (): NodeJS.Timeout => {
      virtual?.cancel()
      this.#adopted.add(adopted)
      handles.add(adopted)
      if (origin !== null) timerLoops.armed(origin)
      virtual = clock.setTimer(delayMs, fire)
      return timeout
    }
    const fire = (): void => {
      const call = timeouts.callOf(timeout)
      if (call === null) return
      if (origin !== null && timeout.hasRef()) timerLoops.fired(origin)
      if (timeouts.repeats(timeout)) arm()
      else {
        this.#adopted.delete(adopted)
        adopted.clear()
        // A timeout that has fired can be refreshed, unlike one that was cleared.
        timeouts.setCall(timeout, call)
      }
      context.runInAsyncScope(call.callback, timeout, ...call.args)
    }
    Object.defineProperty(timeout, 'refresh', { value: arm, configurable: true, writable: true })
    arm()
  }

  #adoptImmediate(immediate: NodeJS.Immediate, { clock, handles }: SimulatedProcess): void {
    const context = new AsyncResource('VirtualTimer')
    const virtual = clock.setTimer(immediateMs, () => {
      const call = callOfImmediate(immediate)
      if (call === null) return
      this.#adopted.delete(adopted)
      adopted.clear()
      context.runInAsyncScope(call.callback, immediate, ...call.args)
    })
    const adopted: Adopted = {
      isPending: () => callOfImmediate(immediate) !== null,
      hasRef: () => adopted.isPending() && immediate.hasRef(),
      clear: () => {
        virtual.cancel()
        handles.delete(adopted)
        clearImmediate(immediate)
      },
    }
    this.#adopted.add(adopted)
    handles.add(adopted)
  }

  /** Nothing reports a `clearTimeout`, so cleared timers are removed whenever the number of timers has doubled. */
  #sweep(): void {
    if (this.#adopted.size < this.#sweepSize) return
    for (const adopted of this.#adopted) {
      if (adopted.isPending()) continue
      adopted.clear()
      this.#adopted.delete(adopted)
    }
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#adopted.size)
  }
}

/** The nearest caller that is more than a wrapper of the timer decides. Only the application's timers are virtual. */
function ownerOf(files: readonly string[]): 'application' | 'test runner' | 'Node' {
  for (const file of files) {
    if (file.startsWith('node:internal/test_runner/')) return 'test runner'
    if (nodeHttp.test(file)) return 'Node'
    if (!file.startsWith('node:'))
      return runnerPackage.test(packageOf(file) ?? '') ? 'test runner' : 'application'
  }
  return 'application'
}

/** Nobody would advance the fake timers of a test runner during a seed. */
function suspendFakeTimers(overrides: Overrides): void {
  const fakeable: [object, object][] = [
    [globalThis, realTimers],
    [timers, realTimers],
    [timerPromises, realPromises],
  ]
  for (const [owner, reals] of fakeable) {
    for (const [key, real] of Object.entries(reals))
      if (Reflect.get(owner, key) !== real) overrides.set(owner, key, real)
  }
}

/**
 * Node holds the timer of `AbortSignal.timeout` until the signal is garbage. That timer refers to its run, so a run that
 * refers to the signal would stay in memory forever. @source clearTimeoutRegistry in lib/internal/abort_controller.js
 */
function installTimeoutSignals(overrides: Overrides): void {
  const realTimeout = AbortSignal.timeout.bind(AbortSignal)
  overrides.set(AbortSignal, 'timeout', (delayMs: number): AbortSignal => {
    // Node reports an invalid delay.
    if (!Number.isInteger(delayMs) || delayMs < 0 || delayMs >= 2 ** 32) return realTimeout(delayMs)
    const controller = new AbortController()
    const abort = (): void =>
      controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
    setTimeout(abort, delayMs).unref()
    return controller.signal
  })
}
