/**
 * Validates produced batches without blocking the event loop. A small batch is validated at once, a large one on
 * a worker thread. The verdicts of a partition are delivered in the order in which its batches arrived.
 *
 * A waiting batch is a slice of its request, which counts against `lograft.requests.bytes.max` until it is
 * complete. That bounds the queue: at the limit the listener stops reading. Only a few batches per thread are in
 * progress, which bounds their copies and results. Partitions take turns, so a busy one does not starve the others.
 */
import { messageOf } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Knobs } from '../../config/knobs.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { WaitList, withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { codecOf } from '../../records/batch.ts'
import { type ProduceRules, validateHeader } from '../../records/validate.ts'
import { type Verdict, validateRecords, validateRecordsIfSmall } from '../../records/validate-records.ts'
import type { Partition } from './partition.ts'
import { produceRules } from './produce-rules.ts'
import type { ValidationThread } from './validation-threads.ts'

export interface BatchValidatorOptions {
  readonly clock: Clock
  readonly loopBudget: Pick<LoopBudget, 'isSpent' | 'nextTurn'>
  readonly knobs: Pick<Knobs, 'inlineValidationBytesMax'>
  /** Without threads, as in the simulation, large batches are validated in later turns of the event loop. */
  readonly threads: readonly ValidationThread[]
  readonly onEvent: (event: BrokerEvent) => void
}

interface QueuedBatch {
  readonly records: Buffer
  readonly rules: ProduceRules
  readonly onVerdict: (verdict: Verdict) => void
  /** It arrived while its partition had a queue, so it may well be small. */
  readonly hasWaited: boolean
  verdict: Verdict | null
  next: QueuedBatch | null
}

/** The batches of one partition that wait for their verdict or for an earlier one, as a linked list. */
interface PartitionQueue {
  readonly partition: Partition
  first: QueuedBatch | null
  firstUnstarted: QueuedBatch | null
  last: QueuedBatch
}

/** Enough for a thread not to run dry while the event loop is busy. */
const batchesPerThread = 4
/** How long a broker that stops still validates. Producers with acks=0 do not learn of what is dropped. */
const drainMs = 2000
const notLeader: Verdict = { code: 'NOT_LEADER_OR_FOLLOWER', detail: '' }

export class BatchValidator {
  readonly #options: BatchValidatorOptions
  readonly #queues = new Map<Partition, PartitionQueue>()
  /** The queues with a batch that has not started, in the order of their turns. */
  readonly #ready = new Set<PartitionQueue>()
  readonly #drained = new WaitList()
  /** Started, and not delivered yet. */
  #inProgress = 0
  #isClosed = false

  constructor(options: BatchValidatorOptions) {
    this.#options = options
  }

  /**
   * Calls back with the verdict for `Partition.append`, before it returns if it can. `records` must stay valid
   * until then.
   */
  validate(
    partition: Partition,
    records: Buffer,
    request: Pick<ProduceRules, 'version' | 'nowMs'>,
    onVerdict: (verdict: Verdict) => void,
  ): void {
    const rules = produceRules(partition, request)
    const hasWaited = this.#queues.has(partition)
    let verdict = this.#serves(partition) ? validateHeader(records, rules) : notLeader
    if (!hasWaited) verdict ??= this.#validateInline(records, rules)
    if (!hasWaited && verdict !== null) onVerdict(verdict)
    else this.#enqueue(partition, { records, rules, onVerdict, hasWaited, verdict, next: null })
  }

  /** Completes the waiting batches, refuses those that take too long, and ends the threads. */
  async close(): Promise<void> {
    const { clock, threads } = this.#options
    if (this.#queues.size > 0) await withTimeout(clock, this.#drained.wait(), drainMs, () => {})
    this.#isClosed = true
    for (const thread of threads) thread.close()
  }

  #serves(partition: Partition): boolean {
    return !this.#isClosed && partition.refusal(-1) === null
  }

  /** Returns null for a large batch, and for any that needs a codec when the turn has no time left. */
  #validateInline(records: Buffer, rules: ProduceRules): Verdict | null {
    const { loopBudget, knobs } = this.#options
    const needsCodec =
      rules.compression !== null || (rules.validatesCompressed && codecOf(records, 0) !== 'none')
    if (needsCodec && loopBudget.isSpent) return null
    return validateRecordsIfSmall(records, rules, knobs.inlineValidationBytesMax)
  }

  #enqueue(partition: Partition, queued: QueuedBatch): void {
    let queue = this.#queues.get(partition)
    if (queue === undefined) {
      queue = { partition, first: queued, firstUnstarted: null, last: queued }
      this.#queues.set(partition, queue)
    } else {
      queue.last.next = queued
      queue.last = queued
    }
    queue.firstUnstarted ??= queued
    this.#ready.add(queue)
    this.#startBatches()
  }

  /** The batches of a partition start in order, so those in progress never wait for one that has not started. */
  #startBatches(): void {
    const inProgressMax = Math.max(1, this.#options.threads.length) * batchesPerThread
    for (const queue of this.#ready) {
      if (this.#inProgress >= inProgressMax) return
      const queued = queue.firstUnstarted
      queue.firstUnstarted = queued?.next ?? null
      // An entry that is added again is visited again, after all others.
      this.#ready.delete(queue)
      if (queue.firstUnstarted !== null) this.#ready.add(queue)
      if (queued !== null) void this.#run(queue, queued)
    }
  }

  async #run(queue: PartitionQueue, queued: QueuedBatch): Promise<void> {
    this.#inProgress++
    queued.verdict = await this.#verdictOf(queue.partition, queued)
    this.#deliver(queue)
    this.#startBatches()
  }

  async #verdictOf(partition: Partition, queued: QueuedBatch): Promise<Verdict> {
    const { records, rules, verdict, hasWaited } = queued
    const { loopBudget, onEvent } = this.#options
    if (verdict !== null) return verdict
    if (!this.#serves(partition)) return notLeader
    try {
      const inline = hasWaited ? this.#validateInline(records, rules) : null
      const found = inline ?? (await this.#validateOnThread(records, rules))
      if (found !== null) return found
      do await loopBudget.nextTurn()
      while (loopBudget.isSpent)
      return this.#serves(partition) ? validateRecords(records, rules) : notLeader
    } catch (error) {
      const detail = `a batch for ${partition.name} could not be validated and was refused: ${messageOf(error)}`
      onEvent({
        level: 'error',
        event: 'produce.validation.failed',
        message: detail,
        partition: partition.name,
      })
      return { code: 'UNKNOWN_SERVER_ERROR', detail }
    }
  }

  /** Resolves with null when there is no thread, or it has ended. */
  async #validateOnThread(records: Buffer, rules: ProduceRules): Promise<Verdict | null> {
    const { threads } = this.#options
    if (threads.length === 0) return null
    // The first idle thread is preferred, so that the others start only under load.
    const thread = threads.reduce((best, other) => (other.load < best.load ? other : best))
    const copy = new Uint8Array(records)
    const outcome = await thread.run({ records: copy, rules }, [copy.buffer])
    if (outcome === null || 'code' in outcome) return outcome
    const { changed, schemaIds } = outcome
    return { records: changed === null ? records : Buffer.from(changed.buffer), schemaIds }
  }

  #deliver(queue: PartitionQueue): void {
    for (let queued = queue.first; queued?.verdict != null; queued = queue.first) {
      if (queued === queue.firstUnstarted) return
      queue.first = queued.next
      if (queue.first === null) this.#queues.delete(queue.partition)
      this.#inProgress--
      queued.onVerdict(queued.verdict)
    }
    if (this.#queues.size === 0) this.#drained.resolveAll()
  }
}
