/**
 * All that stands between a validated batch and its partition's log: transactions, schemas, snapshots, back-pressure and
 * conditional appends. Most batches need none of it, and are appended in the turn in which they arrive.
 */
import { Refused } from '../../base/errors.ts'
import { isBrokerPrincipal } from '../../base/request-origin.ts'
import type { AppendResult, Partition } from '../../broker/partitions/partition.ts'
import type { TransactionVerification } from '../../broker/partitions/transactions.ts'
import { describesSnapshot } from '../../broker/snapshots/snapshots.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import type { ValidBatch, Verdict } from '../../records/validate-records.ts'
import type { RequestContext } from '../handler.ts'
import { joinTransaction } from '../transactions/join-transaction.ts'

/** What the batches of one request share. */
export interface ProduceTerms {
  readonly context: RequestContext
  readonly acks: number
  readonly timeoutMs: number
  readonly transactionalId: string | null
  /** The log end offset that the partition must have for the append (conditional-produce.ts). */
  readonly expectedEnd: number | undefined
}

/** A batch that waits for its admission. It stops waiting at its timeout, or by one of the last three methods. */
export interface WaitingBatch {
  /** Once this is false, the memory of its records may be reused. So work that may outlast it needs a copy. */
  readonly isWaiting: boolean
  /** Resolves when it stops waiting. */
  changed(): Promise<void>
  append(admission: BatchAdmission): void
  /** Leaves the append to the caller. Resolves when the batch is done. @param committed resolves with its offset */
  handOver(committed: Promise<number>): Promise<void>
  settle(refusal: Refused): void
}

type AdmissionStep =
  /** The coordinator must confirm the first batch of a transaction. */
  | 'joinTransaction'
  /** The batch names a schema that this broker has not read yet. */
  | 'loadSchemas'
  /** A snapshot on a different broker may contain the offsets that the batch would get. */
  | 'compareSnapshots'
  /** The leader accepts no proposal at the moment, or other batches are waiting for it. */
  | 'awaitLeader'
  /** A client's batch for `_schemas` is appended if the registry has memory for it. */
  | 'appendToRegistry'
  /** The description of a snapshot is appended when the whole snapshot has been checked. */
  | 'publishSnapshot'
  | 'append'

export class BatchAdmission {
  readonly partition: Partition
  readonly verdict: Verdict
  /** Stays false if the batch times out first, or the transaction's coordinator refuses it. */
  hasReachedPartition = false
  readonly #terms: ProduceTerms
  #verification: TransactionVerification | null = null
  #areSchemasLoaded = false
  #refusal: Refused | null = null

  constructor(partition: Partition, verdict: Verdict, terms: ProduceTerms) {
    this.partition = partition
    this.verdict = verdict
    this.#terms = terms
  }

  get mustWait(): boolean {
    return !('code' in this.verdict) && this.#nextStep(this.verdict) !== 'append'
  }

  /** Takes one step after the other, until the batch stops waiting. */
  async run(batch: WaitingBatch): Promise<void> {
    const { partition, verdict } = this
    if ('code' in verdict) return batch.append(this)
    const { context, transactionalId } = this.#terms
    const { broker, produceOrder, version, arrivedMs } = context
    const stopped = batch.changed().then(() => null)
    const whileWaiting = <Result>(work: Promise<Result>) => Promise.race([work, stopped])
    while (batch.isWaiting) {
      const step = this.#nextStep(verdict)
      if (step !== 'awaitLeader') partition.proposalQueue.leave(verdict)
      switch (step) {
        case 'joinTransaction': {
          this.#verification = partition.startVerification(verdict.records)
          const refusal = await whileWaiting(
            joinTransaction(context, transactionalId, partition, verdict.records),
          )
          if (refusal !== null) batch.settle(refusal)
          break
        }
        case 'loadSchemas':
          this.#refusal = await whileWaiting(partition.loadSchemas(verdict))
          this.#areSchemasLoaded = true
          break
        case 'compareSnapshots':
          await produceOrder.connection.pauseUntil(whileWaiting(broker.lostOffsets.compare(partition)))
          break
        case 'awaitLeader':
          // Leave further requests in the socket, so that a slow partition does not fill the memory for requests.
          await produceOrder.connection.pauseUntil(whileWaiting(partition.proposalQueue.wait(verdict)))
          break
        case 'appendToRegistry':
          broker.directWrites.admit(partition, Buffer.from(verdict.records), (refusal) => {
            this.#refusal = refusal
            if (batch.isWaiting) batch.append(this)
          })
          await stopped
          break
        case 'publishSnapshot': {
          const records = Buffer.from(verdict.records)
          const options = { version, nowMs: arrivedMs, isForAll: true, verdict: { ...verdict, records } }
          this.hasReachedPartition = true
          await batch.handOver(broker.snapshots.publish(partition, records, options))
          break
        }
        case 'append':
          batch.append(this)
      }
    }
    partition.proposalQueue.leave(verdict)
  }

  /**
   * A batch that is to be refused goes to the partition too, which chooses the error or recognizes a duplicate.
   * @param refusal the caller's own reason to refuse the batch
   * @throws Refused
   */
  append(records: Buffer, refusal: Refused | null): AppendResult {
    const { partition, verdict } = this
    const { context, acks, expectedEnd } = this.#terms
    const { end } = partition.replica.log
    this.hasReachedPartition = true
    // On a broker that does not lead the partition, the append fails with a more precise error.
    if (expectedEnd !== undefined && expectedEnd !== end && partition.refusal(-1) === null)
      throw new Refused(
        'OFFSET_OUT_OF_RANGE',
        `${partition.name} ends at offset ${end}, not at ${expectedEnd}`,
      )
    return partition.append(records, {
      version: context.version,
      nowMs: context.arrivedMs,
      isForAll: acks === -1,
      verification: this.#verification,
      refusal: this.#refusal ?? refusal,
      verdict,
    })
  }

  /** Decided again after every wait, during which the leader or the transaction may have changed. */
  #nextStep(batch: ValidBatch): AdmissionStep {
    const { partition } = this
    const { transactionalId, context } = this.#terms
    if (partition.refusal(-1) !== null) return 'append'
    if (transactionalId !== null && !this.#isVerified(batch)) return 'joinTransaction'
    if (this.#refusal !== null) return 'append'
    if (!this.#areSchemasLoaded && !partition.knowsSchemas(batch)) return 'loadSchemas'
    if (partition.settings.cleanupPolicy === 'snapshot' && context.broker.lostOffsets.mustCompare(partition))
      return 'compareSnapshots'
    if (partition.proposalQueue.mustWait(batch)) return 'awaitLeader'
    const { name } = partition.topic
    if (name === schemasTopicName && !isBrokerPrincipal(context.principal)) return 'appendToRegistry'
    return isSnapshotsTopic(name) && describesSnapshot(batch.records) ? 'publishSnapshot' : 'append'
  }

  /** A verification becomes void when the previous transaction's marker arrives after it, or a new epoch begins. */
  #isVerified({ records }: ValidBatch): boolean {
    const [needed, done] = [this.partition.startVerification(records), this.#verification]
    return (
      needed === null || (needed.leaderEpoch === done?.leaderEpoch && needed.lastOffset === done.lastOffset)
    )
  }
}
