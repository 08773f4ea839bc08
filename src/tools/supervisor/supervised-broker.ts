/** One broker through all its processes: watches the present one, and starts the next after a back-off. */
import type { Readiness } from '../../broker/readiness/readiness.ts'
import { exponentialBackoff, TaskScope } from '../../io/task-scope.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { ChildBroker } from './child-broker.ts'
import { CallFailed } from './ipc-channel.ts'
import type { BrokerEnding, StartedBroker } from './messages.ts'

export type SupervisedState =
  | { readonly name: 'starting'; readonly child: ChildBroker }
  | { readonly name: 'running'; readonly child: ChildBroker; readonly started: StartedBroker }
  | { readonly name: 'down'; readonly ending: BrokerEnding }

export interface SupervisedBrokerOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'setTimer'>
  launch(): ChildBroker
  /** Called when its state or its readiness may have changed. */
  onChange(): void
  onEnded(ending: BrokerEnding): void
}

const checkMs = 1000
/** Time is counted in checks, so that a machine that was suspended does not seem to have hanging brokers. */
const silentChecksUnready = 5
/** A minute, as the liveness probe of the Kubernetes manifest allows a single broker. */
const silentChecksMax = 60
/** A broker that has run for a minute is restarted as quickly as the first time. */
const stableChecks = 60
const restartDelay = exponentialBackoff(100, 30_000)

export class SupervisedBroker {
  readonly nodeId: number
  readonly #options: SupervisedBrokerOptions
  /** Has the timer of the next start. */
  readonly #scope: TaskScope
  #state: SupervisedState = { name: 'down', ending: { kind: 'stopped' } }
  #reported: Readiness = { isReady: false, status: 'starting' }
  #silentChecks = 0
  #failures = 0
  #restarts = 0

  constructor(options: SupervisedBrokerOptions) {
    this.nodeId = options.nodeId
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  get state(): SupervisedState {
    return this.#state
  }

  get restarts(): number {
    return this.#restarts
  }

  get isResponding(): boolean {
    return this.#state.name === 'running' && this.#silentChecks <= silentChecksUnready
  }

  get readiness(): Readiness {
    if (this.#state.name !== 'running') return { isReady: false, status: this.#state.name }
    if (!this.isResponding) return { isReady: false, status: 'not responding' }
    return this.#reported
  }

  start(): void {
    const child = this.#options.launch()
    const checks = new TaskScope(this.#options.clock)
    this.#state = { name: 'starting', child }
    this.#silentChecks = 0
    let runningChecks = 0
    checks.every(checkMs, () => {
      if (this.#state.name === 'running' && ++runningChecks === stableChecks) this.#failures = 0
      this.#check(child)
    })
    void unlessCallFails(this.#awaitStart(child))
    void child.ended.then((reported) => {
      checks.cancel()
      const reason = `it has not responded for ${(silentChecksMax * checkMs) / 1000} s, and was killed`
      const hasHung = this.#silentChecks > silentChecksMax
      const ending: BrokerEnding = hasHung ? { kind: 'failed', reason, isPermanent: false } : reported
      this.#state = { name: 'down', ending }
      this.#options.onEnded(ending)
    })
  }

  /** Returns the delay in ms, which by default doubles while the broker keeps ending. */
  restartLater(delayMs = restartDelay(++this.#failures)): number {
    this.#scope.setTimer(delayMs, () => {
      this.#restarts++
      this.start()
      this.#options.onChange()
    })
    return delayMs
  }

  /** Asks the present process to stop. Resolves when it has ended. */
  async stopProcess(): Promise<BrokerEnding> {
    if (this.#state.name === 'down') return { kind: 'stopped' }
    const { child } = this.#state
    void unlessCallFails(child.call('stop'))
    return await child.ended
  }

  /** Stops the broker and starts it no more. */
  stop(): Promise<BrokerEnding> {
    this.#scope.cancel()
    return this.stopProcess()
  }

  kill(): void {
    if (this.#state.name !== 'down') this.#state.child.kill()
  }

  async #awaitStart(child: ChildBroker): Promise<void> {
    const started = await child.call('started')
    const reported = await child.call('readiness')
    if (!this.#isPresent(child)) return
    this.#reported = reported
    this.#state = { name: 'running', child, started }
    this.#options.onChange()
  }

  #check(child: ChildBroker): void {
    if (++this.#silentChecks > silentChecksMax) child.kill()
    if (this.#silentChecks === 1) void unlessCallFails(this.#askReadiness(child))
    else this.#options.onChange()
  }

  async #askReadiness(child: ChildBroker): Promise<void> {
    const reported = await child.call('readiness')
    if (!this.#isPresent(child)) return
    this.#silentChecks = 0
    this.#reported = reported
    this.#options.onChange()
  }

  #isPresent(child: ChildBroker): boolean {
    return this.#state.name !== 'down' && this.#state.child === child
  }
}

/** Stops the brokers, and kills those that take longer than `withinMs`. Resolves with what went wrong. */
export async function stopBrokers(
  brokers: readonly SupervisedBroker[],
  clock: Pick<Clock, 'setTimer'>,
  withinMs: number,
): Promise<string[]> {
  const problems = brokers.map(async (broker) => {
    const stopped = broker.stop()
    const ending = await withTimeout(clock, stopped, withinMs, () => null)
    if (ending !== null) return ending.kind === 'failed' ? [`broker ${broker.nodeId}: ${ending.reason}`] : []
    broker.kill()
    await stopped
    return [
      `broker ${broker.nodeId} was killed because its shutdown took too long; the next start recovers its data`,
    ]
  })
  return (await Promise.all(problems)).flat()
}

/** Resolves with null when a call fails, which it does when its process ends. `onEnded` deals with that. */
export async function unlessCallFails<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work
  } catch (error) {
    if (error instanceof CallFailed) return null
    throw error
  }
}
