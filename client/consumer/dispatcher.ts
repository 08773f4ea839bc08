/**
 * Runs the handler of `Consumer.run`, at most `concurrency` times at once. The partitions take turns for each free
 * handler, and each decides which of its records is next (partition-jobs.ts). A failed record is retried or becomes a
 * dead letter.
 */

import { Aborted, type KafkaError, TimedOut } from '../base/errors.ts'
import { type FailureDescription, oneLine } from '../base/failure.ts'
import { isPromise } from '../base/is-promise.ts'
import type { ConsumerRecord } from '../base/record.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { DeadLetters } from '../handlers/dead-letters.ts'
import { type FailedDelivery, reportFailure } from '../handlers/failure-hook.ts'
import { Delivery, type Invoker, isRejection, isSerdeOutage } from '../handlers/handler.ts'
import { retryDelayOf } from '../handlers/handler-settings.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import type { Dispatch } from './extension.ts'
import { type Job, PartitionJobs } from './partition-jobs.ts'
import type { PartitionReader } from './partition-reader.ts'

export interface DispatcherListener {
  /** A partition may have space for more fetched data. */
  spaceFreed(): void
  /** Every record that was taken is finished, so `run` may have reached its end. Only called with `stopAtEnd`. */
  becameIdle(): void
  /** The consumer cannot continue. */
  failed(error: unknown): void
}

/** A partition is stalled when its window is full and its oldest record has been unfinished for this long. */
const stallMs = 2_000
/** How long a drain still starts records that precede finished ones, and waits for dead letters. */
const catchUpMsMax = 5_000

/** A delivery that occupies a handler. */
class Attempt extends Delivery {
  readonly jobs: PartitionJobs
  readonly job: Job
  /** Monotonic milliseconds. */
  deadline = Infinity
  /** The index in the dispatcher's running attempts; -1 when the outcome is decided. */
  slot = -1

  constructor(jobs: PartitionJobs, job: Job) {
    const record = job.record as ConsumerRecord & { deliveryCount: number }
    record.deliveryCount = job.failures + 1
    super(record, job.offset)
    this.jobs = jobs
    this.job = job
  }
}

export class Dispatcher implements Dispatch {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #invoke: Invoker
  readonly #deadLetters: DeadLetters | null
  readonly #listener: DispatcherListener
  readonly #slice: TimeSlice
  readonly #watchdog: ScheduledTask
  readonly #partitions = new Map<PartitionReader, PartitionJobs>()
  /** The partitions that may have a job to start, in the order of their turns. */
  readonly #queue: PartitionJobs[] = []
  /** Unordered. An array, because a Set would cost more than all the rest of a delivery. */
  readonly #running: Attempt[] = []
  /** Each partition's oldest job at the watchdog's last run, and since when it has been that. */
  readonly #oldestSeen = new WeakMap<PartitionJobs, { readonly job: Job | null; readonly since: number }>()
  /** Called whenever a drain in progress may be complete. */
  readonly #drains = new Set<() => void>()
  /** `#dispatch` is on the stack, or waits for the event loop. */
  #isDispatching = false

  /** @param cluster ends with the consumer */
  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    invoke: Invoker,
    deadLetters: DeadLetters | null,
    listener: DispatcherListener,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#invoke = invoke
    this.#deadLetters = deadLetters
    this.#listener = listener
    this.#slice = new TimeSlice(cluster.clock, 64)
    this.#watchdog = new ScheduledTask(cluster.clock, cluster.scope, () => this.#watch())
    cluster.scope.onCancel((reason) => this.#release([...this.#partitions.values()], reason))
  }

  get isIdle(): boolean {
    for (const { oldest } of this.#partitions.values()) if (oldest !== null) return false
    return true
  }

  hasUnfinished(reader: PartitionReader): boolean {
    const jobs = this.#partitions.get(reader)
    return jobs !== undefined && jobs.oldest !== null && !jobs.isStale
  }

  positionOf(reader: PartitionReader): number {
    const jobs = this.#partitions.get(reader)
    // A drain has released the partition, and has dropped its unfinished records.
    if (jobs === undefined) return reader.processed
    return jobs.firstUnreceived ?? reader.delivered
  }

  /** Ends `run` with this error. */
  fail(error: KafkaError): void {
    this.#listener.failed(error)
  }

  /** The id of the topic to which the partition's unfinished records belong; undefined when it has none. */
  topicIdOf(reader: PartitionReader): string | null | undefined {
    const jobs = this.#partitions.get(reader)
    return jobs?.oldest === null ? undefined : jobs?.topicId
  }

  /** Starts handlers for what these partitions have fetched. */
  offer(readers: readonly PartitionReader[]): void {
    for (const reader of readers) {
      if (reader.isRevoked) continue
      const jobs = this.#partitions.get(reader) ?? new PartitionJobs(reader, this.#settings.order)
      this.#partitions.set(reader, jobs)
      if (!reader.isPaused && (reader.hasData || jobs.oldest !== null)) this.#enqueue(jobs)
    }
    if (this.#partitions.size > readers.length) {
      // Without a group, the partitions of a deleted topic are not revoked first.
      const present = new Set(readers)
      const gone = [...this.#partitions.values()].filter(({ reader }) => !present.has(reader))
      this.#release(gone, new Aborted('the handler of a deleted partition', undefined))
    }
    this.#watchdog.runAt(this.#cluster.clock.monotonic() + stallMs)
    this.#dispatch()
  }

  /** Aborts the handlers of partitions that may have another owner already. */
  abortLost(): void {
    for (const attempt of [...this.#running]) {
      const { isLost, name } = attempt.jobs.reader
      if (isLost) attempt.abort(new Aborted(`the handler of the lost partition ${name}`, undefined))
    }
  }

  /** Lets the handlers of these partitions finish, and gives up on those that take longer. Never rejects. */
  async drain(readers: readonly PartitionReader[], timeoutMs: number): Promise<void> {
    const { scope, settings } = this.#cluster
    const draining = readers.flatMap((reader) => this.#partitions.get(reader) ?? [])
    for (const jobs of draining) jobs.drain()
    let check = (): void => {}
    const drained = new Promise<void>((resolve) => {
      check = () => {
        if (draining.every((jobs) => jobs.isDrained || !this.#isCurrent(jobs))) resolve()
      }
    })
    const catchUp = scope.setTimer(Math.min(timeoutMs / 2, catchUpMsMax), () => {
      for (const jobs of draining) jobs.stop()
      check()
    })
    this.#drains.add(check)
    check()
    await scope.withTimeout(drained, timeoutMs, 'handlers').catch(() => {
      if (scope.isCancelled) return
      settings.logger.warn(
        {},
        `consumer: handlers did not finish within ${Math.round(timeoutMs)} ms of a rebalance or close, so their ` +
          'signals are aborted and their records will be delivered again; they may be slow, or wait for a broker, ' +
          'another service or close() itself',
      )
    })
    this.#drains.delete(check)
    catchUp.cancel()
    this.#release(draining, new TimedOut('the handler, during a rebalance or close', timeoutMs))
    this.#dispatch()
  }

  #release(partitions: readonly PartitionJobs[], reason: KafkaError): void {
    for (const jobs of partitions) {
      jobs.stop()
      this.#partitions.delete(jobs.reader)
    }
    const abandoned = this.#running.filter(({ jobs }) => !this.#isCurrent(jobs))
    for (const attempt of abandoned) this.#vacate(attempt)
    for (const attempt of abandoned) attempt.abort(reason)
  }

  #isCurrent(jobs: PartitionJobs): boolean {
    return this.#partitions.get(jobs.reader) === jobs
  }

  get #windowBytes(): number {
    return this.#settings.prefetchBytesMax / this.#partitions.size
  }

  #enqueue(jobs: PartitionJobs): void {
    if (jobs.isQueued) return
    jobs.isQueued = true
    this.#queue.push(jobs)
  }

  #dispatch(): void {
    if (this.#isDispatching) return
    const hadWork = this.#queue.length > 0
    this.#isDispatching = true
    while (this.#running.length < this.#settings.concurrency && this.#queue.length > 0) {
      if (this.#slice.shouldYield()) {
        void this.#slice.yieldToEventLoop().then(() => {
          this.#isDispatching = false
          this.#dispatch()
        })
        return
      }
      const attempt = this.#nextAttempt()
      if (attempt !== null) this.#run(attempt)
    }
    this.#isDispatching = false
    if (this.#drains.size > 0) for (const check of this.#drains) check()
    if (this.#settings.stopAtEnd && hadWork && this.#running.length === 0 && this.isIdle)
      this.#listener.becameIdle()
  }

  /** Gives the next partition its turn. One that has nothing to start leaves the queue. */
  #nextAttempt(): Attempt | null {
    const jobs = this.#queue.shift()
    if (jobs === undefined) return null
    jobs.isQueued = false
    const { reader } = jobs
    const { bufferedBytes } = reader
    const windowBytes = this.#windowBytes
    if (reader.isStalled && (jobs.isStale || jobs.hasSpace(windowBytes))) {
      reader.isStalled = false
      this.#listener.spaceFreed()
    }
    try {
      const job = jobs.start(windowBytes)
      if (reader.bufferedBytes < bufferedBytes) this.#listener.spaceFreed()
      if (job === null) return null
      if (this.#settings.order === 'key') this.#enqueue(jobs)
      return new Attempt(jobs, job)
    } catch (error) {
      this.#listener.failed(error)
      return null
    }
  }

  #run(attempt: Attempt): void {
    attempt.slot = this.#running.push(attempt) - 1
    try {
      const result = this.#invoke(attempt, this.#handlerStarted)
      if (!isPromise(result)) this.#returned(attempt)
      else
        result.then(
          () => this.#returned(attempt),
          (cause: unknown) => this.#failed(attempt, cause),
        )
    } catch (cause) {
      this.#failed(attempt, cause)
    }
  }

  readonly #handlerStarted = (attempt: Attempt): void => {
    attempt.job.state = 'active'
    const { handlerTimeoutMs } = this.#settings
    attempt.deadline = this.#cluster.clock.monotonic() + handlerTimeoutMs
    // The watchdog runs every `stallMs` anyway.
    if (handlerTimeoutMs < stallMs) this.#watchdog.runAt(attempt.deadline)
  }

  /** Frees the attempt's handler. Returns false when that has happened before. */
  #vacate(attempt: Attempt): boolean {
    if (attempt.slot < 0) return false
    const last = this.#running.pop()
    if (last !== undefined && last !== attempt) {
      this.#running[attempt.slot] = last
      last.slot = attempt.slot
    }
    attempt.slot = -1
    return true
  }

  #returned(attempt: Attempt): void {
    // A handler may return early because of its signal.
    if (attempt.isAborted) this.#failed(attempt, undefined)
    else if (this.#vacate(attempt)) this.#finish(attempt)
  }

  #finish({ jobs, job }: Attempt): void {
    jobs.finish(job)
    this.#enqueue(jobs)
    this.#dispatch()
  }

  #failed(attempt: Attempt, thrown: unknown): void {
    if (!this.#vacate(attempt)) return
    const { jobs, job } = attempt
    const cause: unknown = attempt.isAborted ? attempt.signal.reason : thrown
    const deadLetters = this.#deadLetters
    job.record = attempt.original()
    if (jobs.reader.isLost || jobs.isStale) jobs.delay(job)
    else if (jobs.reader.managed !== undefined && (job.state === 'active' || !isSerdeOutage(cause)))
      this.#stop(attempt, cause)
    else if (isSerdeOutage(cause)) this.#awaitSerde(attempt, cause)
    else if (++job.failures >= (deadLetters?.deliveriesMax ?? Infinity) || isRejection(cause))
      void this.#reject(attempt, cause)
    else this.#retry(attempt, cause)
    this.#enqueue(jobs)
    this.#dispatch()
  }

  /** A retry would apply the record to a state that the handler may have changed already. */
  #stop({ jobs, job }: Attempt, cause: unknown): void {
    jobs.delay(job)
    this.#listener.failed(cause)
  }

  #awaitSerde(attempt: Attempt, error: KafkaError): void {
    this.#cluster.delays.warn({ code: error.code }, `consumer: records wait for a serde: ${error.message}`)
    this.#delay(attempt, this.#cluster.retryDelayMs(error, attempt.job.outages++))
  }

  #retry(attempt: Attempt, cause: unknown): void {
    try {
      const delayMs = retryDelayOf(this.#settings, attempt.job.failures)
      this.#report(attempt, cause, 'retry', `is retried in ${Math.round(delayMs)} ms`)
      this.#delay(attempt, delayMs)
    } catch (error) {
      attempt.jobs.delay(attempt.job)
      this.#listener.failed(error)
    }
  }

  #delay({ jobs, job }: Attempt, delayMs: number): void {
    jobs.delay(job)
    this.#cluster.scope.setTimer(delayMs, () => {
      jobs.retry(job)
      this.#enqueue(jobs)
      this.#dispatch()
    })
  }

  async #reject(attempt: Attempt, cause: unknown): Promise<void> {
    if (this.#deadLetters === null) return this.#retry(attempt, cause)
    const { jobs, job } = attempt
    const failure = this.#report(attempt, cause, 'deadLetter', 'goes to the dead-letter topic')
    jobs.reject(job)
    const isWanted = (): boolean => this.#isCurrent(jobs) && !jobs.isStale
    const isStored = await this.#deadLetters.write(attempt, failure, isWanted)
    if (!this.#isCurrent(jobs)) return
    if (isStored) return this.#finish(attempt)
    jobs.delay(job)
    this.#enqueue(jobs)
    this.#dispatch()
  }

  #report(
    attempt: Attempt,
    error: unknown,
    action: FailedDelivery['action'],
    consequence: string,
  ): FailureDescription {
    const { topic, partition, name } = attempt.jobs.reader
    const { offset, failures } = attempt.job
    const { logger } = this.#cluster.settings
    const { groupId, onFailure } = this.#settings
    const failure = reportFailure(onFailure, logger, attempt, { error, action })
    logger.warn(
      { groupId, topic, partition, offset, failure },
      `consumer: offset ${offset} of ${name} (delivery ${failures}) has failed and ${consequence}: ${oneLine(failure.reason)}`,
    )
    return failure
  }

  #watch(): void {
    const now = this.#cluster.clock.monotonic()
    for (const attempt of this.#running.filter(({ deadline }) => deadline <= now)) this.#timeOut(attempt, now)
    for (const jobs of this.#partitions.values()) this.#checkStalled(jobs, now)
    this.#watchdog.runAt(this.#running.reduce((at, { deadline }) => Math.min(at, deadline), now + stallMs))
  }

  /**
   * The first timeout aborts the handler's signal, and only the second gives up on it: a retry would overlap with a
   * handler that is still running.
   */
  #timeOut(attempt: Attempt, now: number): void {
    if (attempt.isAborted) {
      this.#failed(attempt, undefined)
      return
    }
    const { handlerTimeoutMs } = this.#settings
    const what = `the handler of offset ${attempt.offset} of ${attempt.jobs.reader.name} (handlerTimeoutMs)`
    attempt.deadline = now + handlerTimeoutMs
    attempt.abort(new TimedOut(what, handlerTimeoutMs))
  }

  #checkStalled(jobs: PartitionJobs, now: number): void {
    const seen = this.#oldestSeen.get(jobs)
    if (seen?.job !== jobs.oldest) this.#oldestSeen.set(jobs, { job: jobs.oldest, since: now })
    else if (now - seen.since >= stallMs && !jobs.reader.isStalled && !jobs.hasSpace(this.#windowBytes)) {
      jobs.reader.isStalled = true
      this.#listener.spaceFreed()
    }
  }
}
