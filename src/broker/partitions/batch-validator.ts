/**
 * Validates produced batches without blocking the event loop. A small batch is validated at once, a large one on
 * a worker thread. With spare cores, small compressed batches go to the threads too, in groups.
 * The verdicts of a partition are delivered in the order in which its batches arrived.
 *
 * A waiting batch is a slice of its request, which counts against `lograft.requests.bytes.max` until it is
 * complete. That bounds the queue: at the limit the listener stops reading. Only a few batches per thread are in
 * progress, which bounds their copies and results. Partitions take turns, so a busy one does not starve the others.
 */
import { messageOf } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Knobs } from '../../config/knobs.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { Semaphore, withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { codecOf } from '../../records/batch.ts'
import { mayBeDelayed } from '../../records/deliver-at.ts'
import type { ProduceCircumstances, ProduceRules, Verdict } from '../../records/produce-rules.ts'
import {
  looksLarge,
  validateHeader,
  validateRecords,
  validateRecordsIfSmall,
} from '../../records/validate.ts'
import { validateImport } from '../../records/validate-import.ts'
import type { Partition } from './partition.ts'
import { ValidationGroups } from './validation-groups.ts'
import { leastLoaded, type ValidationThread } from './validation-threads.ts'

export interface BatchValidatorOptions {
  readonly clock: Clock
  readonly loopBudget: Pick<LoopBudget, 'isSpent' | 'nextTurn'>
  readonly knobs: Pick<Knobs, 'inlineValidationBytesMax'>
  /** Without threads, as in the simulation, large batches are validated in later turns of the event loop. */
  readonly threads: readonly ValidationThread[]
  readonly onEvent: (event: BrokerEvent) => void
}

interface BatchToValidate {
  readonly partition: Partition
  readonly records: Buffer
  readonly rules: ProduceRules
}

interface QueuedBatch extends BatchToValidate {
  /** The verdict that was known on arrival, or that the batch's group will find; null if there is none. */
  readonly verdict: Verdict | null | Promise<Verdict | null>
  /** Whether the batch is already known to be too large to validate on the event loop. */
  readonly isLarge: boolean
}

interface StartedBatch {
  readonly verdict: Verdict | Promise<Verdict>
  readonly holdsSlot: boolean
}

/** The batches of one partition that wait for their verdict or for an earlier one. */
interface PartitionQueue {
  /** `started` resolves when the last batch has started, and `delivered` when its verdict has been delivered. */
  started: Promise<unknown>
  delivered: Promise<void>
  readonly window: Semaphore
}

/** How many batches of one partition may be started and not yet delivered. */
const windowSize = 16
/** Enough queued batches to keep a thread working while the event loop is busy. */
const batchesPerThread = 4
/** How long a stopping broker continues to validate, because producers with acks=0 never learn of a dropped batch. */
const drainMs = 2000
/** Groups cost more CPU in total, so they need spare cores. A machine with four cores has three threads. */
const groupThreadsMin = 3
const notLeader: Verdict = { code: 'NOT_LEADER_OR_FOLLOWER', detail: '' }

const noSizeLimits = { maxBatchBytes: Infinity, recordBytesMax: Infinity }

export class BatchValidator {
  readonly #options: BatchValidatorOptions
  readonly #queues = new Map<Partition, PartitionQueue>()
  /** A large batch holds a slot from its start to its delivery. A partition waits for one slot at a time. */
  readonly #slots: Semaphore
  readonly #groups: ValidationGroups | null
  #isClosed = false

  constructor(options: BatchValidatorOptions) {
    this.#options = options
    const { threads, knobs } = options
    this.#groups =
      threads.length < groupThreadsMin ? null : new ValidationGroups(threads, knobs.inlineValidationBytesMax)
    this.#slots = new Semaphore(Math.max(1, threads.length) * batchesPerThread)
  }

  /**
   * Calls back with the verdict for `Partition.append`, synchronously if possible. `records` must stay valid until
   * then.
   */
  validate(
    partition: Partition,
    records: Buffer,
    request: ProduceCircumstances,
    onVerdict: (verdict: Verdict) => void,
  ): void {
    const own = partition.produceRules(request)
    const rules =
      request.ignoresSizeLimits === true ? { ...own, topic: { ...own.topic, ...noSizeLimits } } : own
    const isFirst = !this.#queues.has(partition)
    let verdict = this.#serves(partition) ? validateHeader(records, rules) : notLeader
    if (verdict === null && this.#groups !== null && this.#suitsGroup(records, rules)) {
      const pending = this.#groups.validate(records, rules)
      this.#enqueue({ partition, records, rules, verdict: pending, isLarge: false }, onVerdict)
      return
    }
    const isTried = isFirst && verdict === null && !this.#mustYield(records, rules)
    if (isTried) verdict = this.#validateIfSmall(records, rules)
    if (isFirst && verdict !== null) onVerdict(verdict)
    else this.#enqueue({ partition, records, rules, verdict, isLarge: isTried }, onVerdict)
  }

  /**
   * Validates one partition's batches in an ImportRecords request. `run` holds the batches, and the caller must not
   * reuse its memory until the promise resolves.
   */
  validateImport(partition: Partition, run: Buffer): Promise<Verdict> {
    const rules = partition.produceRules({ version: 0, nowMs: 0 })
    return this.#slots.run(() => this.#validateLarge({ partition, records: run, rules }, true))
  }

  /** Completes the waiting batches, refuses those that take too long, and ends the threads. */
  async close(): Promise<void> {
    const { clock, threads } = this.#options
    const waiting = [...this.#queues.values()].map(({ delivered }) => delivered)
    if (waiting.length > 0) await withTimeout(clock, Promise.all(waiting), drainMs, () => {})
    this.#isClosed = true
    // A busy thread may be loading koffi, which aborts the whole process if the thread is terminated meanwhile.
    for (const thread of threads) thread.closeWhenIdle()
  }

  #serves(partition: Partition): boolean {
    return !this.#isClosed && partition.refusal(-1) === null
  }

  /**
   * Whether validation must wait for the next turn of the event loop, since one request may have thousands of batches.
   * Only batches that need a codec wait: scanning any other costs about as much as its checksum.
   */
  #mustYield(records: Buffer, rules: ProduceRules): boolean {
    const isOpened = rules.topic.validatesCompressed || mayBeDelayed(records, 0)
    const needsCodec = rules.topic.compression !== null || (isOpened && codecOf(records, 0) !== 'none')
    return needsCodec && this.#options.loopBudget.isSpent
  }

  /** Whether a batch is small, has to be decompressed, and keeps its codec. */
  #suitsGroup(records: Buffer, rules: ProduceRules): boolean {
    const codec = codecOf(records, 0)
    if (
      codec === 'none' ||
      !rules.topic.validatesCompressed ||
      codec !== (rules.topic.compression?.codec ?? codec)
    )
      return false
    return !looksLarge(records, this.#options.knobs.inlineValidationBytesMax)
  }

  #validateIfSmall(records: Buffer, rules: ProduceRules): Verdict | null {
    return validateRecordsIfSmall(records, rules, this.#options.knobs.inlineValidationBytesMax)
  }

  /** Queues a batch. Those of a partition start in order, so one with a slot never waits for one without. */
  #enqueue(queued: QueuedBatch, onVerdict: (verdict: Verdict) => void): void {
    const { partition } = queued
    const queue = this.#queues.get(partition) ?? emptyQueue()
    this.#queues.set(partition, queue)
    const started = queue.started.then(() => queue.window.acquire()).then(() => this.#start(queued))
    const delivered = queue.delivered.then(async () => {
      const { verdict, holdsSlot } = await started
      const found = await verdict
      if (queue.delivered === delivered) this.#queues.delete(partition)
      if (holdsSlot) this.#slots.release()
      queue.window.release()
      onVerdict(found)
    })
    queue.started = started
    queue.delivered = delivered
  }

  async #start(queued: QueuedBatch): Promise<StartedBatch> {
    const { records, rules, isLarge } = queued
    let verdict = queued.verdict instanceof Promise ? await queued.verdict : queued.verdict
    if (verdict === null && !isLarge) {
      const { loopBudget } = this.#options
      while (loopBudget.isSpent) await loopBudget.nextTurn()
      verdict = this.#onEventLoop(queued, () => this.#validateIfSmall(records, rules))
    }
    if (verdict !== null) return { verdict, holdsSlot: false }
    await this.#slots.acquire()
    return { verdict: this.#validateLarge(queued, false), holdsSlot: true }
  }

  async #validateLarge(queued: BatchToValidate, isImport: boolean): Promise<Verdict> {
    const { partition, records, rules } = queued
    const { loopBudget } = this.#options
    const verdict = this.#serves(partition)
      ? await this.#validateOnThread(records, rules, isImport)
      : notLeader
    if (verdict !== null) return verdict
    do await loopBudget.nextTurn()
    while (loopBudget.isSpent)
    return this.#onEventLoop(queued, () => (isImport ? validateImport : validateRecords)(records, rules))
  }

  /** Turns a failure, such as a lack of memory, into a refusal of this batch, so that later ones are not blocked. */
  #onEventLoop<Result>({ partition }: BatchToValidate, validate: () => Result): Result | Verdict {
    try {
      return this.#serves(partition) ? validate() : notLeader
    } catch (error) {
      const message = `a batch for ${partition.name} could not be validated and was rejected: ${messageOf(error)}`
      this.#options.onEvent({
        level: 'error',
        event: 'produce.validation.failed',
        message,
        partition: partition.name,
      })
      return { code: 'UNKNOWN_SERVER_ERROR', detail: message }
    }
  }

  /** Resolves with null when there is no thread, or it has ended. */
  async #validateOnThread(records: Buffer, rules: ProduceRules, isImport: boolean): Promise<Verdict | null> {
    const { threads } = this.#options
    if (threads.length === 0) return null
    const copy = new Uint8Array(records)
    const outcome = await leastLoaded(threads).run({ records: copy, rules, isImport }, [copy.buffer])
    if (outcome === null || Array.isArray(outcome)) return null
    if ('code' in outcome) return outcome
    const { changed, schemaIds } = outcome
    return { records: changed === null ? records : Buffer.from(changed.buffer), schemaIds }
  }
}

function emptyQueue(): PartitionQueue {
  return { started: Promise.resolve(), delivered: Promise.resolve(), window: new Semaphore(windowSize) }
}
