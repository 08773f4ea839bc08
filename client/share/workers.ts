/**
 * Runs the application's handler for acquired records, at most `concurrency` at a time. job-state.ts decides what
 * becomes of each job. This class starts the work of each state, and turns results, deadlines and shutdowns into events.
 */
import { ClientClosed, type KafkaError, TimedOut } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import type { Timer } from '../base/transport.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type Invoker, isSerdeOutage } from '../handlers/handler.ts'
import { CrashGuard } from './crash-guard.ts'
import { type GroupConfigs, limitDefault } from './group-configs.ts'
import { type IsolationMember, isolationOf, type JobIsolation } from './isolation.ts'
import { type FailureRules, JobFailures } from './job-failures.ts'
import { firstState, type JobEvent, type JobState, nextState, type WorkerFacts } from './job-state.ts'
import { JobTable, type StateName } from './job-table.ts'
import { Prefetch } from './prefetch.ts'
import type { JobContext, RecordLock } from './record-lock.ts'
import { needsDeadLetters, type ShareSettings } from './share-settings.ts'

export interface WorkersListener {
  /** `demand` may have grown. */
  workerFreed(): void
  failed(error: unknown): void
}

/** With more records in their retry delay, the consumer acquires fewer new ones. */
const delayedMax = 1_000

/** The states in which the application's code runs, or will without waiting for other jobs. */
const handling: readonly StateName[] = ['announcing', 'preparing', 'decoding', 'running', 'awaitingSerde']
/** The states that count against `concurrency`, and that a shutdown waits for. */
const active: readonly StateName[] = [...handling, 'failed', 'rejecting', 'keeping']

export class Workers implements IsolationMember {
  readonly #cluster: Cluster
  readonly #settings: ShareSettings
  readonly #invoke: Invoker<JobContext>
  readonly #rules: FailureRules
  readonly #failures: JobFailures
  readonly #crashGuard: CrashGuard
  readonly #isolation: JobIsolation
  readonly #listener: WorkersListener
  readonly #prefetch: Prefetch
  readonly #watchdog: ScheduledTask
  readonly #jobs = new JobTable()
  /** The handlers that still run after their timeout, while their jobs have moved on. */
  readonly #overdueHandlers = new Map<RecordLock, Timer>()
  #isStopped = false
  #onIdle: (() => void) | null = null

  constructor(
    cluster: Cluster,
    settings: ShareSettings,
    invoke: Invoker<JobContext>,
    rules: FailureRules,
    listener: WorkersListener,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#invoke = invoke
    this.#rules = rules
    this.#failures = new JobFailures(cluster, settings, rules, (error) => listener.failed(error))
    this.#crashGuard = new CrashGuard(rules.configs, () => listener.workerFreed())
    this.#listener = listener
    this.#prefetch = new Prefetch(settings.concurrency, settings.prefetchMax)
    this.#watchdog = new ScheduledTask(cluster.clock, cluster.scope, () => this.#checkDeadlines())
    this.#isolation = isolationOf(cluster.settings.transport)
    this.#isolation.join(this)
    cluster.scope.onCancel(() => this.#isolation.leave(this))
  }

  /** The number of further records to acquire. */
  get demand(): number {
    if (this.#isStopped || this.#isolation.isActive || !this.#crashGuard.allowsFetch()) return 0
    const delayed = this.#jobs.count(['backingOff', 'postponed'])
    const queued = this.#jobs.count(['waiting']) + Math.max(0, delayed - delayedMax)
    return Math.max(0, this.#freeHandlers + this.#prefetch.records - queued)
  }

  get #freeHandlers(): number {
    return this.#settings.concurrency - this.#jobs.count(active) - this.#overdueHandlers.size
  }

  get #facts(): WorkerFacts {
    return {
      isClosing: this.#isStopped || this.#cluster.scope.isCancelled,
      isAborted: this.#settings.signal?.aborted === true || this.#cluster.settings.signal?.aborted === true,
      hasIsolatedJob: this.#isolation.isActive,
      handlerTimeoutMs: this.#settings.handlerTimeoutMs,
      needsDeadLetters: needsDeadLetters(this.#settings),
      deadLetters: this.#rules.deadLetters,
    }
  }

  hasRunningHandlers(): boolean {
    return this.#jobs.count(handling) + this.#overdueHandlers.size > 0
  }

  isolationChanged(): void {
    this.#watchdog.runSoon()
  }

  add(locks: readonly RecordLock[]): void {
    for (const lock of locks) {
      this.#crashGuard.acquired(lock)
      lock.isLastAttempt = this.#isLastAttempt(lock, null)
      this.#enter(lock, firstState(lock, this.#facts))
      if (this.#isStopped) this.#shutDown(lock)
    }
    this.#schedule()
  }

  /** Asks for no more records, and tells each job of the shutdown. */
  stop(): void {
    this.#isStopped = true
    for (const lock of this.#jobs.entries.keys()) this.#shutDown(lock)
    this.#schedule()
  }

  /** Resolves when all handlers have returned or timed out. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve
      this.#schedule()
    })
  }

  interrupt(): void {
    for (const lock of this.#jobs.entries.keys()) this.#apply(lock, { type: 'closeTimeout' })
  }

  #shutDown(lock: RecordLock): void {
    this.#apply(lock, { type: 'shutdown' })
    if (lock.outcome === null) lock.signalShutdown()
  }

  #apply(lock: RecordLock, event: JobEvent): void {
    const entry = this.#jobs.entries.get(lock)
    const next = entry === undefined ? null : nextState(entry.state, event, lock, this.#facts)
    if (next !== null) this.#enter(lock, next)
  }

  #enter(lock: RecordLock, state: JobState): void {
    const deadline = 'forMs' in state ? this.#cluster.clock.monotonic() + state.forMs : Infinity
    this.#jobs.set(lock, state, deadline)
    if (deadline < Infinity) this.#watchdog.runAt(deadline)
    if (!handling.includes(state.name)) this.#isolation.recordEnded(lock)
    void this.#startWork(lock, state)?.then((event) => {
      this.#apply(lock, event)
      this.#schedule()
    })
  }

  /** Does what a state stands for. Asynchronous work resolves with its result. */
  #startWork(lock: RecordLock, state: JobState): Promise<JobEvent> | null {
    switch (state.name) {
      case 'isolating':
        lock.signal.addEventListener('abort', () => this.#watchdog.runSoon())
        this.#isolation.begin(this, lock)
        return null
      case 'announcing':
        return lock.announceAlone().then((isConfirmed) => ({ type: 'announced', isConfirmed }))
      case 'preparing':
      case 'leaving':
        return this.#readConfigs(lock)
      case 'decoding':
        lock.isDelivered = true
        return this.#handle(lock)
      case 'awaitingSerde':
        return this.#pauseForSerde(state.cause, state.outages)
      case 'timedOut':
        this.#timeOut(lock)
        return null
      case 'failed':
        this.#crashGuard.failed(lock)
        return this.#failures
          .fail(lock, state.cause, this.#isStopped)
          .then((delayMs) => ({ type: 'delayChosen', delayMs }))
      case 'rejecting':
        lock.isDelivered = true
        return this.#failures
          .reject(lock, state.cause)
          .then((isDone) => ({ type: isDone ? 'rejected' : 'rejectionFailed' }))
      case 'keeping':
        lock.isDelivered = true
        return Promise.resolve({ type: 'delayChosen', delayMs: this.#failures.keep(lock, state.cause) })
      case 'acknowledged':
        lock.acknowledge(state.outcome, state.cause, state.report)
        return null
      case 'interrupted': {
        const reason = new ClientClosed('share consumer')
        lock.abort(reason)
        lock.acknowledge('released', reason, { kind: 'unstarted' })
        return null
      }
      case 'waiting':
      case 'running':
      case 'backingOff':
      case 'postponed':
      case 'dropped':
        return null
    }
  }

  /** Gives their turn to the jobs that can start now. */
  #schedule(): void {
    const { clock, scope } = this.#cluster
    if (scope.isCancelled) return
    for (const lock of this.#jobs.in('isolating')) {
      if (lock.loss !== null) this.#apply(lock, { type: 'lockLost' })
      else if (this.#isolation.isProcessIdle) this.#apply(lock, { type: 'turn' })
    }
    for (const lock of this.#jobs.in('waiting')) {
      if (this.#isolation.isActive) this.#apply(lock, { type: 'isolation' })
      else if (lock.loss !== null) this.#apply(lock, { type: 'lockLost' })
      else if (this.#freeHandlers <= 0) break
      // A handler that has blocked the event loop may have outlasted the lock.
      else this.#apply(lock, { type: lock.expiresAt > clock.monotonic() ? 'turn' : 'lockLost' })
    }
    if (this.#onIdle !== null && this.#jobs.count(active) === 0) this.#onIdle()
    this.#listener.workerFreed()
  }

  #checkDeadlines(): void {
    const now = this.#cluster.clock.monotonic()
    for (const [lock, { state, deadline }] of this.#jobs.entries) {
      if (deadline > now) continue
      if (state.name === 'waiting' || state.name === 'running') this.#prefetch.reset()
      this.#apply(lock, { type: 'deadline' })
    }
    let next = Infinity
    for (const { deadline } of this.#jobs.entries.values()) next = Math.min(next, deadline)
    this.#watchdog.runAt(next)
    this.#schedule()
  }

  async #readConfigs(lock: RecordLock): Promise<JobEvent> {
    const configs = await this.#rules.configs.recent()
    lock.isLastAttempt = this.#isLastAttempt(lock, configs)
    return { type: 'configsRead', configs }
  }

  #isLastAttempt(lock: RecordLock, configs: GroupConfigs | null): boolean {
    const limit = this.#rules.deadLetters?.attemptsMaxOf(lock) ?? (lock.lease ?? configs)?.deliveryLimit
    return lock.attempt >= (limit ?? limitDefault)
  }

  async #handle(lock: RecordLock): Promise<JobEvent> {
    const { clock } = this.#cluster
    const { deliveryCount } = lock.record
    const startedAt = clock.monotonic()
    let result: JobEvent = { type: 'returned' }
    try {
      await this.#invoke(lock, this.#onDecoded)
    } catch (cause) {
      result = { type: 'threw', cause, nowMs: clock.now() }
    }
    this.#forgetOverdue(lock)
    if (!lock.isAborted && !(result.type === 'threw' && isSerdeOutage(result.cause)))
      this.#prefetch.handled(clock.monotonic() - startedAt, deliveryCount)
    return result
  }

  readonly #onDecoded = (lock: RecordLock): void => this.#apply(lock, { type: 'decoded' })

  async #pauseForSerde(cause: KafkaError, outages: number): Promise<JobEvent> {
    const cluster = this.#cluster
    cluster.delays.warn({ code: cause.code }, `share consumer: records wait for a serde: ${cause.message}`)
    await cluster.scope.sleep(cluster.retryDelayMs(cause, outages)).catch(() => {})
    return { type: 'turn' }
  }

  /** The handler keeps its place for the same time once more. One that never returns must not stop the consumer. */
  #timeOut(lock: RecordLock): void {
    const { clock, scope } = this.#cluster
    const { handlerTimeoutMs } = this.#settings
    const timer = scope.setTimer(handlerTimeoutMs, () => {
      this.#forgetOverdue(lock)
      this.#schedule()
    })
    this.#overdueHandlers.set(lock, timer)
    const what = `the handler of offset ${lock.offset} of ${partitionName(lock.record)} (handlerTimeoutMs)`
    const cause = new TimedOut(what, handlerTimeoutMs)
    lock.abort(cause)
    this.#apply(lock, { type: 'threw', cause, nowMs: clock.now() })
  }

  #forgetOverdue(lock: RecordLock): void {
    this.#overdueHandlers.get(lock)?.cancel()
    if (this.#overdueHandlers.delete(lock)) this.#isolation.recordEnded(lock)
  }
}
