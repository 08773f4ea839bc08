/**
 * One batch of a produce request, from its arrival to its outcome.
 *
 *     validating -> waiting -> writing, committing or confirmingGap -> done
 *
 * Most batches skip 'waiting', and a refusal leads to 'done' from any state.
 *
 * The records belong to the request, which releases them when all its batches are done. So they are never read in that
 * state, and work that may outlast a timeout gets a copy.
 */
import { assert } from '../../base/assert.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { refusalAfterCommit } from '../../broker/partitions/appender.ts'
import { isClosedToClients } from '../../broker/partitions/internal-topics.ts'
import type { AppendResult, Partition } from '../../broker/partitions/partition.ts'
import type { OrderedBatch, RetryOrder } from '../../broker/partitions/retry-order.ts'
import { WaitList } from '../../io/waiting.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { batchHeaderSize, crc, producerSequence } from '../../records/batch.ts'
import type { ProduceCircumstances, RecordError, ValidBatch } from '../../records/produce-rules.ts'
import { findPartitionOf } from '../find-partition.ts'
import { BatchAdmission, type ProduceTerms } from './admission.ts'

type BatchState =
  | 'validating'
  /** Not in the log yet: it waits for a step of admission.ts, or for an earlier batch of its connection. */
  | 'waiting'
  /** Waits for the leader's log. */
  | 'writing'
  /** Waits for the quorum. */
  | 'committing'
  /** Refused for a gap in its sequence, which is reported once the leadership is confirmed. */
  | 'confirmingGap'
  | 'done'

/** A request may have thousands of refused batches, and a plain object costs no stack trace. */
type Refusal = Pick<Refused, 'code' | 'detail'>

/** The errors of a partition after which a producer sends the same batch again. */
const retriedErrors: ReadonlySet<ErrorName> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'NOT_ENOUGH_REPLICAS',
  'KAFKA_STORAGE_ERROR',
])
/** For the batches behind one that has not reached its partition, whose own error may not be retriable. */
const notAdmitted = { code: 'NOT_ENOUGH_REPLICAS' } as const
const stopping = { code: 'NOT_LEADER_OR_FOLLOWER', detail: 'this broker is stopping' } as const
/** The least time for which acks 0 and 1 may wait, in ms. Kafka ignores their timeout, so clients may send any. */
const backPressureMs = 30_000

export class ProducedBatch implements OrderedBatch {
  readonly topicId: string
  readonly index: number
  readonly sequence: OrderedBatch['sequence']
  readonly checksum: number
  state: BatchState = 'validating'
  /** How long the request may wait for this batch, in ms. */
  timeoutMs = Infinity
  refusal: Refusal | null = null
  recordErrors: readonly RecordError[] | undefined
  baseOffset = -1
  logAppendTimeMs = -1
  logStartOffset = -1
  readonly #terms: ProduceTerms
  readonly #topic: Topic | ErrorName
  readonly #records: Buffer
  #untilChanged: WaitList | null = null

  /** @param topic or the error for all of its partitions */
  constructor(terms: ProduceTerms, topic: Topic | ErrorName, index: number, records: Buffer) {
    this.#terms = terms
    this.#topic = topic
    this.#records = records
    this.topicId = typeof topic === 'string' ? '' : topic.id
    this.index = index
    this.checksum = records.length < batchHeaderSize ? 0 : crc(records, 0)
    this.sequence = producerSequence(records)
  }

  /** With acks=0 there is no retry, and conditional appends are ordered by their conditions. */
  get #retryOrder(): RetryOrder | null {
    const { context, acks, condition } = this.#terms
    if (this.sequence !== null) return context.broker.refusedSequences
    return acks === 0 || condition !== undefined ? null : context.produceOrder
  }

  /**
   * Starts the batches of a request, which fixes their order among those of their partitions. All are validated before
   * any is appended, so that the code and the tables of each stage stay in the processor's caches.
   */
  static start(batches: readonly ProducedBatch[]): void {
    const [first] = batches
    if (first === undefined) return
    const { version, arrivedMs, producerClockLagMs } = first.#terms.context
    const request = { version, nowMs: arrivedMs, producerClockLagMs }
    let validated: { batch: ProducedBatch; admission: BatchAdmission }[] | null = []
    const onValidated = (batch: ProducedBatch, admission: BatchAdmission): void => {
      if (validated === null) batch.#admit(admission)
      else validated.push({ batch, admission })
    }
    for (const batch of batches) batch.#validate(request, onValidated)
    for (const { batch, admission } of validated) batch.#admit(admission)
    // Any further verdict arrives in a later task.
    validated = null
  }

  #validate(
    request: ProduceCircumstances,
    onValidated: (batch: ProducedBatch, admission: BatchAdmission) => void,
  ): void {
    const partition = this.#findPartition()
    if ('code' in partition) {
      this.#refuse(partition)
      return
    }
    this.logStartOffset = partition.start
    this.#terms.context.broker.validator.validate(partition, this.#records, request, (verdict) =>
      onValidated(this, new BatchAdmission(partition, verdict, this.#terms)),
    )
  }

  /** Resolves at the next change of `state`. */
  changed(): Promise<void> {
    this.#untilChanged ??= new WaitList()
    return this.#untilChanged.wait()
  }

  timeOut(): void {
    const detail =
      this.state === 'waiting'
        ? 'still waiting for the replicas, the transaction coordinator or the schema registry at the timeout'
        : 'not committed within the timeout, but it may still be'
    this.#settle({ code: 'REQUEST_TIMED_OUT', detail })
  }

  #findPartition(): Partition | Refusal {
    const topic = this.#topic
    if (typeof topic === 'string') return { code: topic, detail: '' }
    if (isClosedToClients(topic.name))
      return { code: 'INVALID_TOPIC_EXCEPTION', detail: `topic '${topic.name}' is internal` }
    const partition = findPartitionOf(this.#terms.context.broker, topic, this.index)
    if (typeof partition === 'string') return { code: partition, detail: '' }
    return this.#awaitsSuccessor(partition) ? stopping : partition
  }

  /**
   * A stopping broker takes no more batches from a producer that needs prompt refusals. They would wait for a commit or a
   * transfer, and so delay the refusals behind them until the producer has found the successor. A partition that cannot move
   * soon is still served, or the producer would run out of retries.
   */
  #awaitsSuccessor({ replica }: Partition): boolean {
    const { produceOrder } = this.#terms.context
    if (this.#retryOrder !== produceOrder || !produceOrder.needsPromptRefusals) return false
    return replica.handOver.hurryForStop()
  }

  /** Appends the batch at once if possible, and otherwise in its turn. */
  #admit(admission: BatchAdmission): void {
    const { partition } = admission
    const { produceOrder } = this.#terms.context
    if (produceOrder.hasWaiting(partition) || admission.mustWait) {
      this.#enterTimed('waiting', partition)
      produceOrder.enqueue(partition, () => this.#awaitAdmission(admission))
    } else this.#append(admission)
  }

  /** Resolves when the next batch of the connection may have its turn. */
  async #awaitAdmission(admission: BatchAdmission): Promise<void> {
    const stopped = this.changed()
    while (this.state === 'waiting') {
      const outcome = admission.proceed(stopped)
      if (outcome.kind === 'append') return this.#append(admission)
      if (outcome.kind === 'publish') return await this.#publish(admission, outcome.batch)
      if (outcome.kind === 'refuse') this.#settle(outcome.refusal)
      else await outcome.until
    }
    admission.partition.proposalQueue.leave(admission.verdict)
    this.#retryOrder?.refused(this, notAdmitted)
  }

  #publish(admission: BatchAdmission, description: ValidBatch): Promise<void> {
    this.#enter('committing')
    void admission.publish(description, this.#retryOrder?.check(this) ?? null).then(
      (offset) => {
        this.#retryOrder?.placed(this)
        this.baseOffset = offset
        this.#settle(null)
      },
      (error: unknown) => {
        if (!(error instanceof Refused)) throw error
        this.#refuse(error)
      },
    )
    return this.changed()
  }

  #append(admission: BatchAdmission): void {
    assert(
      this.state === 'validating' || this.state === 'waiting',
      'a batch is appended once, before its memory is released',
    )
    try {
      const appended = admission.append(this.#records, this.#overtaking(admission.partition))
      this.#retryOrder?.placed(this)
      this.#acknowledge(admission.partition, appended)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      this.#refusedByPartition(admission, error)
    }
  }

  /** The refusal for a batch that could overtake an earlier one of its producer. */
  #overtaking({ replica }: Partition): Refused | null {
    const { context, acks } = this.#terms
    const refusal = this.#retryOrder?.check(this) ?? null
    return refusal ?? (acks === 0 ? null : context.broker.refusedSequences.checkAfterFailover(this, replica))
  }

  #refusedByPartition({ partition, verdict, schemaRefusal }: BatchAdmission, error: Refused): void {
    if ('code' in verdict && verdict.code === error.code) this.recordErrors = verdict.recordErrors
    // An unregistered schema concerns only this batch, but leaves a gap in the sequence of those behind it.
    if (error === schemaRefusal && this.sequence !== null && !retriedErrors.has(error.code))
      this.#retryOrder?.refused(this, notAdmitted)
    if (error.code === 'OUT_OF_ORDER_SEQUENCE_NUMBER' && this.#terms.acks !== 0) {
      this.#enter('confirmingGap')
      void partition.refusalOfGap(error).then((confirmed) => this.#refuse(confirmed))
    } else this.#refuse(error)
  }

  /** Settles an appended batch when it is as safe as `acks` demands. */
  #acknowledge(partition: Partition, appended: AppendResult): void {
    const { acks } = this.#terms
    const { endOffset, epoch } = appended
    this.baseOffset = appended.baseOffset
    this.logAppendTimeMs = appended.logAppendTimeMs
    const onSettled = (refusal: Refused | null): void => {
      // The next leader may lack a batch that has failed here.
      if (refusal !== null) this.#retryOrder?.refused(this, { code: 'NOT_LEADER_OR_FOLLOWER' })
      this.#settle(refusal ?? (acks === -1 ? refusalAfterCommit(partition) : null))
    }
    if (acks === -1 || this.#mustSlowDown(partition)) {
      this.#enterTimed('committing', partition)
      partition.replica.onCommitted(endOffset, epoch, onSettled)
    } else if (acks === 1) {
      this.#enter('writing')
      partition.replica.onWritten(endOffset, epoch, onSettled)
    } else this.#settle(null)
  }

  /**
   * Whether a batch with acks 0 or 1 must wait for its commit. It must when the leader has many uncommitted bytes, to
   * limit what a failover can lose. A leader that lacks replicas is exempt, because `onCommitted` would fail the batch.
   */
  #mustSlowDown({ uncommittedBytes, replica }: Partition): boolean {
    const { uncommittedBytesMax } = this.#terms.context.broker.settings.knobs
    return uncommittedBytes > uncommittedBytesMax / 4 && !replica.lacksReplicas
  }

  #refuse(refusal: Refusal): void {
    if (retriedErrors.has(refusal.code)) this.#retryOrder?.refused(this, refusal)
    this.#settle(refusal)
  }

  /** Enters a state that depends on other brokers, which may be unreachable. */
  #enterTimed(state: 'waiting' | 'committing', partition: Partition): void {
    const { acks, timeoutMs } = this.#terms
    this.timeoutMs = acks === -1 ? partition.commitTimeoutMs(timeoutMs) : Math.max(timeoutMs, backPressureMs)
    this.#enter(state)
  }

  #settle(refusal: Refusal | null): void {
    if (this.state === 'done') return
    this.refusal = refusal
    this.#enter('done')
  }

  #enter(state: BatchState): void {
    this.state = state
    this.#untilChanged?.resolveAll()
  }
}
