/** Runs the application's handler for acquired records, at most `concurrency` at a time, and decides their outcomes. */
import { ClientClosed, TimedOut } from '../base/errors.ts'
import { attempt, type FailureDescription } from '../base/failure.ts'
import { partitionName } from '../base/partition.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import type { Timer } from '../base/transport.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type FailedDelivery, reportFailure } from '../handlers/failure-hook.ts'
import { type Invoker, isRejection, isSerdeOutage, RejectRecord } from '../handlers/handler.ts'
import { handlerDefaults, retryDelayOf } from '../handlers/handler-settings.ts'
import { CrashGuard } from './crash-guard.ts'
import { type GroupConfigCache, type GroupConfigs, limitDefault } from './group-configs.ts'
import {
  causesCrashes,
  type IsolationMember,
  isolationOf,
  type JobIsolation,
  mustRunAlone,
} from './isolation.ts'
import { isPostponement, type PostponeRecord } from './postpone-record.ts'
import { Prefetch } from './prefetch.ts'
import type { JobContext, RecordLock, Report } from './record-lock.ts'
import type { ShareDeadLetters } from './share-dead-letters.ts'
import type { ShareSettings } from './share-settings.ts'

export interface WorkersListener {
  /** `demand` may have grown. */
  workerFreed(): void
  failed(error: unknown): void
}

/** What decides, besides the settings, what becomes of a failed record. */
export interface FailureRules {
  readonly configs: GroupConfigCache
  readonly deadLetters: ShareDeadLetters | null
}

/** What a handler has thrown, which may be any value. */
interface Failure {
  readonly cause: unknown
}

/** A prefetched record that waits this long, because the handlers have become slow, is left to other members. */
const waitingMsMax = 5_000
/** With more records in their retry delay, the consumer acquires fewer new ones. */
const delayedMax = 1_000

const unstarted: Report = { kind: 'unstarted' }

export class Workers implements IsolationMember {
  readonly #cluster: Cluster
  readonly #settings: ShareSettings
  readonly #invoke: Invoker<JobContext>
  readonly #deadLetters: ShareDeadLetters | null
  readonly #configs: GroupConfigCache
  readonly #crashGuard: CrashGuard
  readonly #isolation: JobIsolation
  readonly #listener: WorkersListener
  readonly #prefetch: Prefetch
  readonly #watchdog: ScheduledTask
  /** The values are monotonic deadlines, in ascending order. */
  readonly #waiting = new Map<RecordLock, number>()
  readonly #running = new Map<RecordLock, number>()
  /** Plain locks in their retry delay, or postponed. Leases wait at the broker instead. */
  readonly #delayed = new Map<RecordLock, { readonly timer: Timer; readonly cause: unknown }>()
  /** The records that occupy a handler, or whose dead letter is being written. */
  readonly #active = new Set<RecordLock>()
  /** Handlers that are still running after their timeout, with the time at which they stop counting. */
  readonly #timedOut = new Map<RecordLock, number>()
  /** Ends the wait for a handler, with the error of its timeout. */
  readonly #interrupts = new Map<RecordLock, (failure: Failure) => void>()
  /**
   * A record that is suspected of crashing workers. It waits here until all other handlers of the process have ended.
   */
  #suspect: RecordLock | null = null
  #isStopped = false
  #onIdle: (() => void) | null = null

  constructor(
    cluster: Cluster,
    settings: ShareSettings,
    invoke: Invoker<JobContext>,
    { configs, deadLetters }: FailureRules,
    listener: WorkersListener,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#invoke = invoke
    this.#deadLetters = deadLetters
    this.#configs = configs
    this.#crashGuard = new CrashGuard(configs, () => listener.workerFreed())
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
    const taken = this.#occupied + this.#waiting.size + Math.max(0, this.#delayed.size - delayedMax)
    return Math.max(0, this.#settings.concurrency + this.#prefetch.records - taken)
  }

  get #occupied(): number {
    return this.#active.size + this.#timedOut.size
  }

  hasRunningHandlers(): boolean {
    return this.#interrupts.size + this.#timedOut.size > 0
  }

  isolationChanged(): void {
    this.#watchdog.runSoon()
    this.#listener.workerFreed()
  }

  add(locks: readonly RecordLock[]): void {
    const deadline = this.#cluster.clock.monotonic() + waitingMsMax
    for (const lock of locks) {
      this.#crashGuard.acquired(lock)
      // Rejecting such a record needs no handler, so it does not wait for one.
      if (lock.lease !== null && causesCrashes(lock.lease)) void this.#occupy(lock)
      else if (isSuspect(lock)) this.#isolate(lock)
      else this.#waiting.set(lock, deadline)
    }
    if (this.#isStopped) void this.#giveBackWaiting()
    this.#watchdog.runAt(deadline)
    this.#startWaiting()
  }

  /** Asks for no more records, and gives back those that need no handler before the consumer closes. */
  stop(): void {
    this.#isStopped = true
    for (const lock of this.#delayed.keys()) this.#endDelay(lock)
    void this.#giveBackWaiting()
    this.#startSuspect()
    for (const lock of this.#active) lock.signalShutdown()
  }

  /** Resolves when all handlers have returned or timed out. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve
      this.#startWaiting()
    })
  }

  /** Aborts the handlers of leases. A shutdown is no fault of their records, so these deliveries do not count. */
  interrupt(): void {
    const reason = new ClientClosed('share consumer')
    for (const lock of this.#active) {
      if (lock.lease === null || lock.outcome !== null) continue
      lock.abort(reason)
      lock.acknowledge('released', reason, unstarted)
    }
  }

  /** Releasing a plain lock would start the group's backoff. Closing the session does not, but has to wait for the running handlers. */
  async #giveBackWaiting(): Promise<void> {
    const plain: RecordLock[] = []
    for (const lock of [...this.#waiting.keys()].filter(mayGiveBack)) {
      if (lock.lease !== null) this.#giveBack(lock)
      else if (this.#waiting.delete(lock)) plain.push(lock)
    }
    if (plain.length > 0 && (await this.#configs.recent())?.hasBackoff === false)
      for (const lock of plain) lock.acknowledge('released')
  }

  #giveBack(lock: RecordLock): void {
    this.#waiting.delete(lock)
    lock.acknowledge('released', undefined, unstarted)
  }

  /**
   * Runs the handler of a record that is suspected of crashing the process, with no other handler running. Returns the
   * record to the broker instead if the workers have stopped, or if a different suspect is already being tested.
   */
  #isolate(lock: RecordLock): void {
    if (this.#isStopped || this.#isolation.isActive) {
      this.#giveBack(lock)
      return
    }
    this.#suspect = lock
    lock.signal.addEventListener('abort', () => this.#watchdog.runSoon())
    this.#isolation.begin(this, lock)
  }

  #startWaiting(): void {
    const { clock, scope } = this.#cluster
    this.#startSuspect()
    for (const lock of this.#waiting.keys()) {
      if (this.#isolation.isActive) {
        // A record that is suspected of crashing the process has to run alone, so start no other record. After a crash,
        // the broker blames every record that this process held with a lease (lograft's kind of record lock). Return
        // those records now, so that they are not blamed.
        if (lock.lease !== null) this.#giveBack(lock)
        continue
      }
      if (scope.isCancelled || (this.#occupied >= this.#settings.concurrency && lock.loss === null)) break
      this.#waiting.delete(lock)
      // A handler that has blocked the event loop may have outlasted the lock.
      if (lock.loss === null && lock.expiresAt > clock.monotonic()) void this.#occupy(lock)
    }
    if (this.#active.size === 0) this.#onIdle?.()
  }

  #startSuspect(): void {
    const lock = this.#suspect
    if (lock === null || (this.#mayStart(lock) && !this.#isolation.isProcessIdle)) return
    this.#suspect = null
    void this.#occupy(lock)
  }

  #mayStart(lock: RecordLock): boolean {
    return !this.#isStopped && lock.loss === null && lock.outcome === null
  }

  async #occupy(lock: RecordLock): Promise<void> {
    this.#active.add(lock)
    await this.#work(lock)
    this.#active.delete(lock)
    this.#freed()
  }

  #freed(): void {
    this.#startWaiting()
    this.#listener.workerFreed()
  }

  async #work(lock: RecordLock): Promise<void> {
    const { clock } = this.#cluster
    const { deliveryCount } = lock.record
    const verdict = this.#verdictOn(lock)
    if (verdict !== null) {
      this.#isolation.recordEnded(lock)
      lock.isDelivered = true
      return this.#reject(lock, new RejectRecord(verdict))
    }
    if (isSuspect(lock) && !(await this.#announceAlone(lock))) {
      this.#isolation.recordEnded(lock)
      return this.#giveBack(lock)
    }
    // `isLastAttempt` depends on the delivery limit in the group's configs. Skip fetching the configs on the first
    // attempt, which is never the last because the limit is at least 2. Also skip it if the limit is already known from
    // a lease (lograft's kind of record lock) or from the option `deadLetter`.
    const configs =
      lock.lease === null && lock.attempt > 1 && this.#deadLetters === null
        ? await this.#configs.recent()
        : null
    lock.isLastAttempt = lock.attempt >= this.#attemptsMax(lock, configs)
    lock.isDelivered = true
    if (this.#isStopped) lock.signalShutdown()
    const startedAt = clock.monotonic()
    const failure = await this.#handleInTime(lock)
    this.#isolation.recordEnded(lock)
    this.#prefetch.handled(clock.monotonic() - startedAt, deliveryCount)
    if (this.#timedOut.has(lock)) this.#prefetch.reset()
    if (lock.outcome !== null) return
    if (failure === null) lock.acknowledge('accepted')
    else if (isSerdeOutage(failure.cause) || lock.isShutdownError(failure.cause))
      lock.acknowledge('released', failure.cause, unstarted)
    else if (isPostponement(failure.cause)) this.#postpone(lock, failure.cause)
    else await this.#fail(lock, failure.cause)
  }

  /** Returns why a record fails without a handler, if it does. */
  #verdictOn(lock: RecordLock): string | null {
    const { lease } = lock
    const failures = lock.attempt - 1
    if (lease !== null && causesCrashes(lease))
      return `${lease.crashes} workers have crashed or stalled with this record, the last one while it ran alone`
    if (this.#deadLetters === null || failures < this.#attemptsMax(lock)) return null
    return lease === null
      ? `none of ${failures} deliveries was acknowledged`
      : `${failures} attempts have failed`
  }

  /** This also waits until the records that were given back are safe from a crash. */
  async #announceAlone(lock: RecordLock): Promise<boolean> {
    return this.#mayStart(lock) && (await lock.announceAlone()) && this.#mayStart(lock)
  }

  #attemptsMax(lock: RecordLock, configs: GroupConfigs | null = null): number {
    return this.#deadLetters?.attemptsMaxOf(lock) ?? (lock.lease ?? configs)?.deliveryLimit ?? limitDefault
  }

  /** Resolves when the handler has returned or timed out. */
  #handleInTime(lock: RecordLock): Promise<Failure | null> {
    return new Promise((resolve) => {
      this.#interrupts.set(lock, resolve)
      void this.#handle(lock).then((failure) => {
        this.#interrupts.delete(lock)
        this.#running.delete(lock)
        resolve(failure)
        this.#endTimedOut(lock)
      })
    })
  }

  /**
   * While a serde is unavailable the record keeps its lock and its handler, because every other record would fail too.
   */
  async #handle(lock: RecordLock): Promise<Failure | null> {
    const cluster = this.#cluster
    for (let outages = 0; ; outages++) {
      try {
        await this.#invoke(lock, this.#setDeadline)
        return null
      } catch (cause) {
        if (!isSerdeOutage(cause)) return { cause }
        this.#running.delete(lock)
        cluster.delays.warn(
          { code: cause.code },
          `share consumer: records wait for a serde: ${cause.message}`,
        )
        await cluster.scope.sleep(cluster.retryDelayMs(cause, outages)).catch(() => {})
        if (this.#isStopped || lock.isAborted || cluster.scope.isCancelled) return { cause }
      }
    }
  }

  readonly #setDeadline = (lock: RecordLock): void => {
    const deadline = this.#cluster.clock.monotonic() + this.#settings.handlerTimeoutMs
    this.#running.set(lock, deadline)
    this.#watchdog.runAt(deadline)
  }

  /** A plain lock cannot be postponed, so its record waits here and then gets a handler again. */
  #postpone(lock: RecordLock, cause: PostponeRecord): void {
    const { delayMs, dueMs } = cause.until
    if (lock.lease !== null || lock.loss !== null || this.#isStopped) {
      lock.acknowledge('released', cause, { kind: 'postponed', delayMs, dueMs })
      return
    }
    const { clock, scope } = this.#cluster
    const timer = scope.setTimer(Math.max(delayMs, dueMs - clock.now()), () => {
      this.#delayed.delete(lock)
      if (lock.loss !== null) return lock.acknowledge('released', cause)
      this.#waiting.set(lock, Infinity)
      this.#startWaiting()
    })
    this.#delayed.set(lock, { cause, timer })
  }

  async #fail(lock: RecordLock, cause: unknown): Promise<void> {
    const { isLastAttempt } = lock
    if (isRejection(cause) || (isLastAttempt && this.#deadLetters !== null)) return this.#reject(lock, cause)
    this.#report(lock, cause, isLastAttempt ? 'discard' : 'retry')
    if (lock.lease !== null)
      return lock.acknowledge('released', cause, {
        kind: 'failed',
        delayMs: this.#retryDelayMs(lock, lock.lease),
      })
    this.#crashGuard.failed(lock)
    const configs = this.#isStopped || this.#settings.retryDelayMs === 0 ? null : await this.#configs.recent()
    const delayMs = this.#isStopped || lock.loss !== null ? 0 : this.#retryDelayMs(lock, configs)
    if (delayMs === 0) return lock.acknowledge('released', cause)
    this.#delayed.set(lock, {
      cause,
      timer: this.#cluster.scope.setTimer(delayMs, () => this.#endDelay(lock)),
    })
  }

  async #reject(lock: RecordLock, cause: unknown): Promise<void> {
    const deadLetters = this.#deadLetters
    const failure = this.#report(lock, cause, deadLetters === null ? 'discard' : 'deadLetter')
    // After a lost lock the record comes again, unless this was the last delivery of a plain one.
    const isLastDelivery =
      lock.lease === null && lock.attempt > (deadLetters?.attemptsMaxOf(lock) ?? Infinity)
    const isWanted = (): boolean => lock.outcome === null && (lock.loss === null || isLastDelivery)
    if (deadLetters === null || (await deadLetters.write(lock, failure, isWanted)))
      lock.acknowledge('rejected', cause, { kind: 'failed', copyTopic: deadLetters?.topic ?? null })
    else lock.acknowledge('released', cause, unstarted)
  }

  #report(lock: RecordLock, error: unknown, action: FailedDelivery['action']): FailureDescription {
    lock.failure = reportFailure(this.#settings.onFailure, this.#cluster.settings.logger, lock, {
      error,
      action,
    })
    return lock.failure
  }

  #retryDelayMs(
    lock: RecordLock,
    configs: Pick<GroupConfigs, 'deliveryLimit' | 'hasBackoff'> | null,
  ): number {
    if (lock.attempt >= (configs?.deliveryLimit ?? Infinity)) return 0
    if (configs?.hasBackoff === true && this.#settings.retryDelayMs === handlerDefaults.retryDelayMs) return 0
    try {
      return retryDelayOf(this.#settings, lock.attempt)
    } catch (error) {
      if (lock.lease !== null && this.#deadLetters?.isExtraRetry(lock) === true)
        return this.#previousRetryDelayMs(lock)
      this.#listener.failed(error)
      return 0
    }
  }

  /**
   * Logs a warning and returns the previous attempt's retry delay. Used when the application's `retryDelayMs` gives no
   * delay before the last attempt. By default, current lograft brokers allow one more attempt than other brokers. A
   * list of delays that was written for other brokers is therefore one entry short.
   */
  #previousRetryDelayMs({ attempt: failures }: RecordLock): number {
    this.#cluster.delays.warn(
      { groupId: this.#settings.groupId },
      `share consumer: retryDelayMs has no valid delay after attempt ${failures} of ${failures + 1}, so the previous one applies; add a delay, or set deadLetter.deliveriesMax to ${failures}`,
    )
    return (failures > 1 ? attempt(() => retryDelayOf(this.#settings, failures - 1)) : undefined) ?? 0
  }

  #endDelay(lock: RecordLock): void {
    const delay = this.#delayed.get(lock)
    this.#delayed.delete(lock)
    delay?.timer.cancel()
    lock.acknowledge('released', delay?.cause)
    this.#listener.workerFreed()
  }

  #checkDeadlines(): void {
    const now = this.#cluster.clock.monotonic()
    let next = Infinity
    for (const [lock, deadline] of this.#running) {
      if (deadline <= now) this.#timeOut(lock)
      else next = Math.min(next, deadline)
    }
    for (const [lock, deadline] of this.#timedOut) {
      if (deadline > now) next = Math.min(next, deadline)
      else this.#endTimedOut(lock)
    }
    for (const [lock, deadline] of this.#waiting) {
      if (deadline > now) next = Math.min(next, deadline)
      else if (lock.loss !== null || mayGiveBack(lock)) {
        this.#giveBack(lock)
        this.#prefetch.reset()
      }
    }
    this.#watchdog.runAt(next)
    this.#startWaiting()
  }

  #endTimedOut(lock: RecordLock): void {
    if (!this.#timedOut.delete(lock)) return
    this.#isolation.recordEnded(lock)
    this.#freed()
  }

  /** The handler keeps its place for the same time once more. One that never returns must not stop the consumer. */
  #timeOut(lock: RecordLock): void {
    const { handlerTimeoutMs } = this.#settings
    this.#running.delete(lock)
    this.#timedOut.set(lock, this.#cluster.clock.monotonic() + handlerTimeoutMs)
    const what = `the handler of offset ${lock.offset} of ${partitionName(lock.record)} (handlerTimeoutMs)`
    const error = new TimedOut(what, handlerTimeoutMs)
    this.#interrupts.get(lock)?.({ cause: error })
    this.#interrupts.delete(lock)
    lock.abort(error)
  }
}

function isSuspect({ lease }: RecordLock): boolean {
  return lease !== null && mustRunAlone(lease)
}

/** A plain lock on a record that has used up deliveries before needs a handler, because this delivery may be its last. */
function mayGiveBack(lock: RecordLock): boolean {
  return lock.lease !== null || lock.record.deliveryCount === 1
}
