/**
 * All that stands between a validated batch and its partition's log: transactions, schemas, snapshots, back-pressure and
 * conditional appends. Most batches need none of it, and are appended in the turn in which they arrive.
 */
import type { Refused } from '../../base/errors.ts'
import { isBrokerPrincipal } from '../../base/request-origin.ts'
import type { AppendResult, Partition } from '../../broker/partitions/partition.ts'
import type { TransactionVerification } from '../../broker/partitions/transactions.ts'
import { describesSnapshot } from '../../broker/snapshots/snapshots.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isTransactional } from '../../records/batch.ts'
import type { ValidBatch, Verdict } from '../../records/produce-rules.ts'
import type { RequestContext } from '../handler.ts'
import { joinTransaction } from '../transactions/join-transaction.ts'
import type { AppendCondition } from './append-condition.ts'

/** What the batches of one request share. */
export interface ProduceTerms {
  readonly context: RequestContext
  readonly acks: number
  readonly timeoutMs: number
  readonly transactionalId: string | null
  readonly condition: AppendCondition | undefined
}

/** What a waiting batch has to do next. It must act in the same task, before the partition can change. */
export type AdmissionOutcome =
  | { readonly kind: 'append' }
  | { readonly kind: 'publish'; readonly batch: ValidBatch }
  | { readonly kind: 'refuse'; readonly refusal: Refused }
  | { readonly kind: 'wait'; readonly until: Promise<unknown> }

type AdmissionStep =
  /** The coordinator must confirm the first batch of a transaction. */
  | 'joinTransaction'
  /** The batch names a schema that this broker has not read yet. */
  | 'loadSchemas'
  /** A snapshot on a different broker may contain the offsets that the batch would get. */
  | 'compareSnapshots'
  /** An update of a table has the turn. */
  | 'awaitUpdate'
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
  /** The verdict of the schema registry. It yields to the partition's own, which may also recognize a duplicate. */
  schemaRefusal: Refused | null = null
  readonly #terms: ProduceTerms
  #verification: TransactionVerification | null = null
  #coordinatorRefusal: Refused | null = null
  #areSchemasLoaded = false
  #hasRegistryTurn = false
  #hasAwaitedUpdate = false

  constructor(partition: Partition, verdict: Verdict, terms: ProduceTerms) {
    this.partition = partition
    this.verdict = verdict
    this.#terms = terms
  }

  get mustWait(): boolean {
    return !('code' in this.verdict) && this.#nextStep(this.verdict) !== 'append'
  }

  /**
   * Starts the next step. Work that may outlast the batch's wait gets a copy of its records.
   * @param stopped resolves when the batch stops waiting, at its timeout at the latest
   */
  proceed(stopped: Promise<void>): AdmissionOutcome {
    const { partition, verdict } = this
    if ('code' in verdict) return { kind: 'append' }
    if (this.#coordinatorRefusal !== null) return { kind: 'refuse', refusal: this.#coordinatorRefusal }
    const step = this.#nextStep(verdict)
    if (step !== 'awaitLeader') partition.proposalQueue.leave(verdict)
    if (step === 'append') return { kind: 'append' }
    if (step === 'publishSnapshot') return { kind: 'publish', batch: verdict }
    return { kind: 'wait', until: Promise.race([this.#take(step, verdict, stopped), stopped]) }
  }

  async #take(step: AdmissionStep, batch: ValidBatch, stopped: Promise<void>): Promise<void> {
    const { partition } = this
    const { context, transactionalId, acks, timeoutMs } = this.#terms
    const { broker, produceOrder } = context
    if (step === 'joinTransaction') {
      this.#verification = partition.startVerification(batch.records)
      this.#coordinatorRefusal = await joinTransaction(context, transactionalId, partition, batch.records)
    } else if (step === 'loadSchemas') {
      this.schemaRefusal = await partition.loadSchemas(batch)
      this.#areSchemasLoaded = true
    } else if (step === 'awaitUpdate') {
      // Half of the timeout remains for the commit. Only acks=all has a timeout.
      await partition.producerPause?.wait(acks === -1 ? timeoutMs / 2 : Infinity)
      this.#hasAwaitedUpdate = true
    } else if (step === 'appendToRegistry') {
      this.schemaRefusal = await broker.directWrites.admit(partition, Buffer.from(batch.records), stopped)
      this.#hasRegistryTurn = true
    } else {
      const work =
        step === 'awaitLeader' ? partition.proposalQueue.wait(batch) : broker.lostOffsets.compare(partition)
      // Leave further requests in the socket, so that a slow partition does not fill the memory for requests.
      await produceOrder.connection.pauseUntil(Promise.race([work, stopped]))
    }
  }

  /** Resolves with the offset of a snapshot's description when it is committed. @throws Refused */
  publish(batch: ValidBatch, overtaking: Refused | null): Promise<number> {
    const { broker, version, arrivedMs } = this.#terms.context
    const records = Buffer.from(batch.records)
    const options = { version, nowMs: arrivedMs, isForAll: true, verdict: { ...batch, records }, overtaking }
    return broker.snapshots.publish(this.partition, records, options)
  }

  /**
   * A batch that is to be refused goes to the partition too, which chooses the error or recognizes a duplicate.
   * @throws Refused
   */
  append(records: Buffer, overtaking: Refused | null): AppendResult {
    const { partition, verdict } = this
    const { context, acks, condition } = this.#terms
    // On a broker that does not lead the partition, the append fails with a more precise error.
    if (condition !== undefined && partition.refusal(-1) === null) condition.check(partition)
    if (partition.holdsSnapshots && !('code' in verdict))
      context.broker.snapshots.uploads.admit(partition, verdict.records)
    const appended = partition.append(records, {
      version: context.version,
      nowMs: context.arrivedMs,
      isForAll: acks === -1,
      verification: this.#verification,
      refusal: this.schemaRefusal,
      overtaking,
      verdict,
    })
    condition?.noteAppended(partition, appended)
    if (partition.onProduced !== null && condition?.isUpdate !== true && !('code' in verdict))
      partition.onProduced(appended, verdict.records)
    return appended
  }

  /** Decided again after every wait, during which the leader or the transaction may have changed. */
  #nextStep(batch: ValidBatch): AdmissionStep {
    const { partition } = this
    const { transactionalId, context } = this.#terms
    if (this.#hasRegistryTurn || partition.refusal(-1) !== null) return 'append'
    if (transactionalId !== null && !this.#isVerified(batch)) return 'joinTransaction'
    if (this.schemaRefusal !== null) return 'append'
    if (batch.schemaIds !== null && !this.#areSchemasLoaded && !partition.knowsSchemas(batch))
      return 'loadSchemas'
    if (partition.settings.keepsSnapshots && context.broker.lostOffsets.mustCompare(partition))
      return 'compareSnapshots'
    if (partition.producerPause !== null && this.#yieldsToUpdate(batch)) return 'awaitUpdate'
    if (partition.proposalQueue.mustWait(batch)) return 'awaitLeader'
    const { name } = partition.topic
    if (name === schemasTopicName && !isBrokerPrincipal(context.principal)) return 'appendToRegistry'
    return partition.holdsSnapshots && describesSnapshot(batch.records) ? 'publishSnapshot' : 'append'
  }

  /** A batch yields only once, so updates cannot starve it. An open transaction continues, because the update awaits its end. */
  #yieldsToUpdate({ records }: ValidBatch): boolean {
    if (this.#hasAwaitedUpdate || this.#terms.condition?.isUpdate === true) return false
    const { producers, end } = this.partition.replica.log
    if (producers.lastStableOffset(end) >= end) return true
    if (this.partition.producerPause?.drainsTransactions !== true) return false
    return !isTransactional(records, 0) || this.partition.startVerification(records) !== null
  }

  /** A verification becomes void when the previous transaction's marker arrives after it, or a new epoch begins. */
  #isVerified({ records }: ValidBatch): boolean {
    const [needed, done] = [this.partition.startVerification(records), this.#verification]
    return (
      needed === null || (needed.leaderEpoch === done?.leaderEpoch && needed.lastOffset === done.lastOffset)
    )
  }
}
