/**
 * The loop that Kafka calls consume-transform-produce: what it sends and how far it has read are committed together,
 * so that each record has its effect exactly once.
 */
import { InvalidArgument, KafkaError, TransactionAborted } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { Clock } from '../base/transport.ts'
import type { Consumer, ConsumerBatch } from '../consumer/consumer.ts'
import { type Attempt, BatchRetries } from './batch-retries.ts'
import type { Transaction } from './transaction.ts'

export type Transform = (batch: ConsumerBatch, transaction: Transaction) => void | Promise<void>

interface TransactionalProducer {
  initTransactions(): Promise<void>
  transaction(work: (transaction: Transaction) => Promise<void>): Promise<void>
}

interface TransformContext {
  readonly clock: Clock
  readonly transactionTimeoutMs: number
  isProducerClosed(): boolean
  /** Reports the error, and waits before another attempt. */
  pause(failures: number, error: KafkaError, what: string): Promise<void>
}

/** @throws ProducerFenced, an error that is not retriable, or what `work` throws */
export async function transformBatches(
  producer: TransactionalProducer,
  consumer: Consumer,
  work: Transform,
  context: TransformContext,
): Promise<void> {
  if (typeof consumer?.batchesToCommit !== 'function')
    throw new InvalidArgument(
      'transform needs a consumer of client.consumer(); a typed consumer needs a typed producer',
    )
  const batchMsMax = Math.min(context.transactionTimeoutMs, consumer.itemMsMax)
  /** By partition name. */
  const retries = new Map<string, BatchRetries>()
  const wasProducerOpen = !context.isProducerClosed()
  await consumer
    .outlastOutages(transformAll)
    .catch((error: unknown) => {
      if (!isDueToShutdown(error)) throw error
    })
    .finally(() => consumer.loopEnded())

  /** Closing the producer aborts the transaction of an unfinished batch, so whatever that batch does next fails. */
  function isDueToShutdown(error: unknown): boolean {
    if (!consumer.isClosing || !(error instanceof KafkaError)) return false
    return (
      error.retriable || (wasProducerOpen && (context.isProducerClosed() || error.code === 'CLIENT_CLOSED'))
    )
  }

  async function transformAll(): Promise<void> {
    // A predecessor may have left a transaction open: until that ends, its group does not tell where to start.
    await producer.initTransactions()
    for await (const batch of consumer.batchesToCommit((partition) => retriesOf(partition).recordsMax)) {
      let isCommitted = false
      try {
        isCommitted = await transformBatch(batch)
      } finally {
        // Rewind, so that the next iteration or call resumes from the committed offsets.
        if (!isCommitted) consumer.rewind(batch)
      }
    }
  }

  /**
   * Returns false when another member may own the partition now, or when it is unknown whether the transaction is
   * committed.
   */
  async function transformBatch(whole: ConsumerBatch): Promise<boolean> {
    const history = retriesOf(whole)
    for (let [batch, failures] = [whole, 0]; ; failures++) {
      const startedAt = context.clock.monotonic()
      const attempt = (): Attempt => {
        const endedAt = context.clock.monotonic()
        return {
          records: batch.records.length,
          timeShare: (endedAt - startedAt) / batchMsMax,
          startedAt,
          endedAt,
        }
      }
      try {
        await producer.transaction(async (transaction) => {
          if (batch.records.length > 0) await consumer.trace(batch, () => work(copyOf(batch), transaction))
          await transaction.commitOffsets(consumer)
        })
        history.succeeded(attempt())
        return true
      } catch (error) {
        if (!history.mayRetry(error)) throw error
        const failed = attempt()
        const remedy = history.failed(failed, error)
        const why = failed.timeShare >= 1 ? `, because it took more than ${batchMsMax} ms` : ''
        if (remedy === 'giveUp') throw gaveUp(batch, history.repeats, why, error)
        await context.pause(
          failures,
          error,
          remedy === 'shrink' ? `a batch with fewer records${why}` : `a batch${why}`,
        )
        if (!(error instanceof TransactionAborted && consumer.isProcessing(batch))) break
        const surplus = batch.records[history.recordsMax]
        if (surplus !== undefined) consumer.redeliverFrom(surplus.offset)
        batch = { ...batch, records: batch.records.slice(0, history.recordsMax) }
      }
    }
    // Completes the transaction.
    await producer.initTransactions()
    return false
  }

  function retriesOf(partition: TopicPartition): BatchRetries {
    const name = partitionName(partition)
    const known = retries.get(name) ?? new BatchRetries()
    retries.set(name, known)
    return known
  }
}

function gaveUp(batch: ConsumerBatch, attempts: number, why: string, cause: KafkaError): KafkaError {
  const from = batch.records[0] === undefined ? '' : ` at offset ${batch.records[0].offset}`
  const what = `transform gives up on the batch${from} of ${partitionName(batch)} after ${attempts} attempts${why}`
  const advice =
    why === '' ? cause.advice : 'raise transactionTimeoutMs and maxPollIntervalMs, or work faster'
  return new KafkaError(cause.code, `${what}: ${cause.message}`, { cause, advice })
}

/** The application may change a batch, its records and their bytes, and a retry needs them as they are stored. */
function copyOf(batch: ConsumerBatch): ConsumerBatch {
  return { ...batch, records: batch.records.map(copyOfRecord) }
}

function copyOfRecord(record: ConsumerRecord): ConsumerRecord {
  const copy = (bytes: Buffer | null) => bytes && Buffer.from(bytes)
  const headers = record.headers.map(({ key, value }) => ({ key, value: copy(value) }))
  return { ...record, key: copy(record.key), value: copy(record.value), headers }
}
