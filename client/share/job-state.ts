/**
 * The life cycle of a job in a worker, from its acquisition to its acknowledgement. `nextState` makes every decision;
 * workers.ts does what each state says, and reports the result as an event. The two policies at the end hold what
 * differs between leases and plain locks.
 *
 *     waiting ───► (preparing) ─┐                        ┌─► acknowledged
 *                               ├─► decoding ─► running ─┼─► failed ─► (backingOff) ─► acknowledged
 *     isolating ─► announcing ──┘                        ├─► rejecting ─► acknowledged
 *                                                        ├─► keeping ─► acknowledged
 *                                                        ├─► timedOut ─► failed, rejecting or keeping
 *                                                        ├─► awaitingSerde ─► decoding
 *                                                        └─► (postponed) ─► waiting
 *
 * Only plain locks pass through the states in parentheses. The diagram omits shutdowns and lost locks.
 */
import type { KafkaError } from '../base/errors.ts'
import { describeFailure } from '../base/failure.ts'
import { isRejection, isSerdeOutage, RejectRecord } from '../handlers/handler.ts'
import type { GroupConfigs } from './group-configs.ts'
import { causesCrashes, mustRunAlone } from './isolation.ts'
import { isPostponement, type PostponeRecord } from './postpone-record.ts'
import type { Outcome, RecordLock, Report } from './record-lock.ts'
import type { ShareDeadLetters } from './share-dead-letters.ts'

/** A state with `forMs` gets the event `deadline` after that time. `outages` counts the serde's failures in a row. */
export type JobState =
  /** The job waits for a free handler. */
  | { readonly name: 'waiting'; readonly forMs: number }
  /** The job is suspected of crashing workers, and waits until no other handler runs in the process. */
  | { readonly name: 'isolating' }
  /** The worker tells the broker that the job will run alone, so that a crash can be blamed on it. */
  | { readonly name: 'announcing' }
  /** The worker reads the group's delivery limit, on which `isLastAttempt` depends. */
  | { readonly name: 'preparing' }
  /** The record is being decoded, which is no part of `handlerTimeoutMs`. */
  | { readonly name: 'decoding'; readonly outages: number }
  | { readonly name: 'running'; readonly outages: number; readonly forMs: number }
  /** A serde is unavailable. The job keeps its handler during a pause, because every other job would fail too. */
  | { readonly name: 'awaitingSerde'; readonly outages: number; readonly cause: KafkaError }
  /** The worker aborts the handler, and reports `threw` on its behalf. */
  | { readonly name: 'timedOut' }
  /** The attempt counts. The worker calls `onFailure`, and chooses the retry delay, which is 0 after the last attempt. */
  | { readonly name: 'failed'; readonly cause: unknown }
  /** The job has failed for good. The worker calls `onFailure`, and writes the dead letter if it has that option. */
  | { readonly name: 'rejecting'; readonly cause: unknown }
  /** The job has failed for good, but would be lost. The worker calls `onFailure`, and postpones it instead. */
  | { readonly name: 'keeping'; readonly cause: unknown }
  /** The job keeps its lock, but no handler, during its retry delay or postponement. */
  | { readonly name: 'backingOff' | 'postponed'; readonly cause: unknown; readonly forMs: number }
  /** The job will not start because of a shutdown. The worker reads whether a release would start the group's backoff. */
  | { readonly name: 'leaving' }
  /** Final: the outcome goes to the broker. */
  | {
      readonly name: 'acknowledged'
      readonly outcome: Outcome
      readonly cause?: unknown
      readonly report?: Report
    }
  /** Final: the handler is aborted, and the job is given back. */
  | { readonly name: 'interrupted' }
  /** Final: nothing is sent, because the lock is lost or ends with the session. */
  | { readonly name: 'dropped' }

export type JobEvent =
  /** What the job has waited for has come: a free handler, an idle process, or the end of a pause. */
  | { readonly type: 'turn' }
  /**
   * This replaces `turn` for a job that has not started. A running handler learns of the loss from its signal, and a
   * paused job at the end of its pause.
   */
  | { readonly type: 'lockLost' }
  /** A different job of the process has to run alone. */
  | { readonly type: 'isolation' }
  /** The consumer begins to close, or was already closing when it acquired the job. */
  | { readonly type: 'shutdown' }
  /** The closing consumer stops waiting for its handlers. */
  | { readonly type: 'closeTimeout' }
  | { readonly type: 'deadline' | 'decoded' | 'returned' }
  | { readonly type: 'threw'; readonly cause: unknown; readonly nowMs: number }
  | { readonly type: 'announced'; readonly isConfirmed: boolean }
  | { readonly type: 'configsRead'; readonly configs: GroupConfigs | null }
  | { readonly type: 'delayChosen'; readonly delayMs: number }
  /** `rejectionFailed` means that the dead letter was not stored before the lock was lost or the consumer closed. */
  | { readonly type: 'rejected' | 'rejectionFailed' }

type Job = Readonly<
  Pick<RecordLock, 'lease' | 'attempt' | 'isLastAttempt' | 'loss' | 'hasReadShutdownSignal'>
>

export interface WorkerFacts {
  readonly isClosing: boolean
  /** Whether the option `signal` of the consumer or of its client is aborted. Handlers may use that signal too. */
  readonly isAborted: boolean
  /** Whether a job of the process runs alone, or waits to. */
  readonly hasIsolatedJob: boolean
  readonly handlerTimeoutMs: number
  /** Whether a failed job may end only in the group's dead-letter topic. */
  readonly needsDeadLetters: boolean
  readonly deadLetters: Pick<ShareDeadLetters, 'topic' | 'attemptsMaxOf'> | null
}

/** A prefetched job that waits this long, because the handlers have become slow, is left to other members. */
const waitingMsMax = 5_000

const decoding: JobState = { name: 'decoding', outages: 0 }
const waitingWithoutLimit: JobState = { name: 'waiting', forMs: Infinity }

export function firstState(job: Job, worker: WorkerFacts): JobState {
  const { lease } = job
  const failures = job.attempt - 1
  if (lease !== null && causesCrashes(lease))
    return rejectedUnrun(
      `${lease.crashes} workers have crashed or stalled with this record, the last one while it ran alone`,
      job,
      worker,
    )
  if (failures >= (worker.deadLetters?.attemptsMaxOf(job) ?? Infinity))
    return rejectedUnrun(policyOf(job).describeExhaustion(failures), job, worker)
  if (lease !== null && mustRunAlone(lease))
    return worker.hasIsolatedJob ? givenBack() : { name: 'isolating' }
  return { name: 'waiting', forMs: waitingMsMax }
}

/** Returns null if the event does not affect a job in this state. */
export function nextState(state: JobState, event: JobEvent, job: Job, worker: WorkerFacts): JobState | null {
  const { type } = event
  const policy = policyOf(job)
  switch (state.name) {
    case 'waiting':
      if (type === 'turn') return policy.start(job)
      if (type === 'lockLost') return { name: 'dropped' }
      if (type === 'deadline' || type === 'isolation' || type === 'shutdown')
        return policy.stopWaiting(type, job)
      return null
    case 'isolating':
      if (type === 'turn') return { name: 'announcing' }
      return type === 'lockLost' || type === 'shutdown' ? givenBack() : null
    case 'announcing':
      if (type === 'announced') return event.isConfirmed && mayKeep(job, worker) ? decoding : givenBack()
      return type === 'closeTimeout' ? policy.atCloseTimeout : null
    case 'preparing':
      return type === 'configsRead' ? decoding : null
    case 'decoding':
    case 'running':
      // A shutdown only aborts `shutdownSignal`. The handler decides whether to finish.
      if (type === 'decoded')
        return { name: 'running', outages: state.outages, forMs: worker.handlerTimeoutMs }
      if (type === 'returned') return { name: 'acknowledged', outcome: 'accepted' }
      if (type === 'threw') return afterError(event, state.outages, job, worker)
      if (type === 'deadline') return { name: 'timedOut' }
      return type === 'closeTimeout' ? policy.atCloseTimeout : null
    case 'awaitingSerde':
      if (type === 'turn' && mayKeep(job, worker)) return { name: 'decoding', outages: state.outages + 1 }
      return type === 'turn' || type === 'shutdown' ? givenBack(state.cause) : null
    case 'timedOut':
      return type === 'threw' ? afterFailure(event.cause, job, worker) : null
    case 'failed':
      return type === 'delayChosen' ? policy.retry(state.cause, event.delayMs, mayKeep(job, worker)) : null
    case 'keeping':
      return type === 'delayChosen'
        ? released(state.cause, { kind: 'postponed', delayMs: event.delayMs })
        : null
    case 'rejecting':
      if (type === 'rejected') {
        const report: Report = { kind: 'failed', copyTopic: worker.deadLetters?.topic ?? null }
        return { name: 'acknowledged', outcome: 'rejected', cause: state.cause, report }
      }
      if (type === 'rejectionFailed') return givenBack(state.cause)
      return type === 'closeTimeout' ? policy.atCloseTimeout : null
    case 'backingOff':
      return type === 'deadline' || type === 'shutdown' ? released(state.cause) : null
    case 'postponed':
      if (type === 'deadline' && mayKeep(job, worker)) return waitingWithoutLimit
      return type === 'deadline' || type === 'shutdown' ? released(state.cause) : null
    case 'leaving':
      // The end of the session starts no backoff, but has to wait for the running handlers.
      if (type === 'configsRead')
        return event.configs?.hasBackoff === false ? released() : { name: 'dropped' }
      return null
    case 'acknowledged':
    case 'interrupted':
    case 'dropped':
      return null
  }
}

function afterError(
  { cause, nowMs }: Extract<JobEvent, { type: 'threw' }>,
  outages: number,
  job: Job,
  worker: WorkerFacts,
): JobState {
  if (isSerdeOutage(cause))
    return mayKeep(job, worker) ? { name: 'awaitingSerde', outages, cause } : givenBack(cause)
  if (isPostponement(cause)) return policyOf(job).postpone(cause, nowMs, mayKeep(job, worker))
  const isForgiven = isCausedByShutdown(cause, job, worker) && policyOf(job).canRunAgain(job)
  return isForgiven ? givenBack(cause) : afterFailure(cause, job, worker)
}

/**
 * Libraries report an abort with errors of their own. If the handler may hold an aborted signal, every error but a
 * deliberate rejection is therefore attributed to the shutdown.
 */
function isCausedByShutdown(cause: unknown, job: Job, { isClosing, isAborted }: WorkerFacts): boolean {
  if (!isClosing) return false
  return isCancellation(cause) || ((job.hasReadShutdownSignal || isAborted) && !isRejection(cause))
}

/** Whether the error, or one of its causes, comes from an aborted call or from a closed producer or consumer. */
function isCancellation(cause: unknown): boolean {
  const failure = describeFailure(cause)
  return [failure, ...failure.causes].some(
    ({ className, code }) => className === 'AbortError' || code === 'CLIENT_CLOSED',
  )
}

/** Without the option `deadLetter`, the broker ends a job that has failed its last attempt. */
function afterFailure(cause: unknown, job: Job, worker: WorkerFacts): JobState {
  if (wouldBeLost(job, worker) && (isRejection(cause) || job.isLastAttempt)) return { name: 'keeping', cause }
  const isFinal = isRejection(cause) || (job.isLastAttempt && worker.deadLetters !== null)
  return { name: isFinal ? 'rejecting' : 'failed', cause }
}

/** A worker may start before its queue is declared, and a group may lose its dead-letter topic later. */
function wouldBeLost({ lease }: Job, { needsDeadLetters }: WorkerFacts): boolean {
  return needsDeadLetters && lease?.discardsFailed === true
}

function mayKeep({ loss }: Job, { isClosing }: WorkerFacts): boolean {
  return loss === null && !isClosing
}

function rejectedUnrun(why: string, job: Job, worker: WorkerFacts): JobState {
  return { name: wouldBeLost(job, worker) ? 'keeping' : 'rejecting', cause: new RejectRecord(why) }
}

function released(cause?: unknown, report?: Report): JobState {
  return { name: 'acknowledged', outcome: 'released', cause, ...(report && { report }) }
}

/** Releases a job that is not at fault. With a lease, this uses no attempt. */
function givenBack(cause?: unknown): JobState {
  return released(cause, { kind: 'unstarted' })
}

/** The transitions that depend on the kind of lock. null keeps the job in its state. */
interface LockPolicy {
  start(job: Job): JobState
  stopWaiting(reason: 'deadline' | 'isolation' | 'shutdown', job: Job): JobState | null
  retry(cause: unknown, delayMs: number, mayWaitHere: boolean): JobState
  postpone(cause: PostponeRecord, nowMs: number, mayWaitHere: boolean): JobState
  /** Whether a job that is given back gets another attempt. */
  canRunAgain(job: Job): boolean
  readonly atCloseTimeout: JobState | null
  describeExhaustion(failures: number): string
}

function policyOf({ lease }: Job): LockPolicy {
  return lease === null ? plainLockPolicy : leasePolicy
}

/**
 * The broker learns why a lease ends, counts only failures as attempts, and keeps the delays. A job that cannot run now
 * therefore goes back, where a crash of this process is not counted against it either.
 */
const leasePolicy: LockPolicy = {
  start: () => decoding,
  stopWaiting: () => givenBack(),
  retry: (cause, delayMs) => released(cause, { kind: 'failed', delayMs }),
  postpone: (cause) => released(cause, { kind: 'postponed', ...cause.until }),
  canRunAgain: () => true,
  atCloseTimeout: { name: 'interrupted' },
  describeExhaustion: (failures) => `${failures} attempts have failed`,
}

/** The broker counts every delivery of a plain lock as an attempt, and accepts no delay. Jobs therefore wait here. */
const plainLockPolicy: LockPolicy = {
  // The group's limit is at least 2, so it does not affect the first attempt.
  start: ({ attempt }) => (attempt > 1 ? { name: 'preparing' } : decoding),
  stopWaiting(reason, { attempt, loss }) {
    if (reason === 'isolation') return null
    // A redelivered job gets a handler even at a shutdown, because this delivery may be its last.
    if (attempt > 1 && loss === null) return waitingWithoutLimit
    return reason === 'shutdown' ? { name: 'leaving' } : released()
  },
  retry: (cause, forMs, mayWaitHere) =>
    mayWaitHere && forMs > 0 ? { name: 'backingOff', cause, forMs } : released(cause),
  postpone(cause, nowMs, mayWaitHere) {
    const { delayMs, dueMs } = cause.until
    return mayWaitHere
      ? { name: 'postponed', cause, forMs: Math.max(delayMs, dueMs - nowMs) }
      : released(cause)
  },
  canRunAgain: ({ isLastAttempt }) => !isLastAttempt,
  // The lock ends with the session, which aborts the handler.
  atCloseTimeout: null,
  describeExhaustion: (failures) => `none of ${failures} deliveries was acknowledged`,
}
