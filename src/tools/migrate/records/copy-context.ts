/** The state that the copies and comparisons of all partitions share, and their retry logic. */
import { KafkaError, type TopicPartition } from '../../../../client/client.ts'
import type { PartitionRoute } from '../../../../client/internal.ts'
import { Refused } from '../../../base/errors.ts'
import type { Semaphore } from '../../../io/waiting.ts'
import type { LogPair } from './compare-records.ts'
import type { Fetcher } from './fetcher.ts'
import type { Importer } from './importer.ts'
import type { LogClient } from './log-client.ts'
import { CopyProblem } from './reports.ts'

export interface CopyContext {
  readonly source: LogClient
  readonly target: LogClient
  /** Fetches the records to copy. */
  readonly fetcher: Fetcher
  readonly importer: Importer
  /** The offset below which the source's deletions may be copied; null if the target's log start must not move at all. */
  readonly deletableEnd: (partition: TopicPartition) => number | null
  /** Receives the batches that are about to be copied. Their buffers are reused afterwards. */
  readonly onBatches: (source: PartitionRoute, batches: readonly Buffer[]) => void
  /** These semaphores limit the concurrent calls of `verifyCopy` and `compareContents`, to bound their memory. */
  readonly verifications: Semaphore
  readonly comparisons: Semaphore
}

/**
 * Reads a partition's start and end offsets in both clusters. The target is read first. Otherwise a concurrent
 * migration could make the target look longer than the source.
 */
export async function openLogs(context: CopyContext, partition: TopicPartition): Promise<LogPair> {
  const target = await context.target.open(partition)
  return { target, source: await context.source.open(partition) }
}

export class Retries {
  readonly #context: CopyContext
  readonly #timeoutMs: number
  #failures = 0
  #firstFailureMs = 0

  /** @param timeoutMs how long attempts may fail without progress */
  constructor(context: CopyContext, timeoutMs: number) {
    this.#context = context
    this.#timeoutMs = timeoutMs
  }

  /**
   * Calls `attempt`, and retries it after transient errors. Resolves with null on success. Resolves with the last error
   * as a `CopyProblem` if that error is permanent or the timeout has passed.
   * @throws Aborted or ClientClosed if the migration is cancelled or a client is closed
   */
  async run(
    attempt: () => Promise<void>,
    onRetry?: (problem: CopyProblem) => void,
  ): Promise<CopyProblem | null> {
    const [source, target] = [this.#context.source.cluster, this.#context.target.cluster]
    for (;;) {
      try {
        await attempt()
        return null
      } catch (error) {
        source.scope.throwIfCancelled()
        target.scope.throwIfCancelled()
        const problem = problemOf(error)
        if (this.#failures === 0) this.#firstFailureMs = source.clock.monotonic()
        const isOverdue = source.clock.monotonic() - this.#firstFailureMs >= this.#timeoutMs
        if (!isTransient(error) || isOverdue) return problem
        onRetry?.(problem)
        source.dropStaleMetadata(error)
        target.dropStaleMetadata(error)
        await source.scope.sleep(source.retryDelayMs(error, this.#failures++))
      }
    }
  }

  progressed(): void {
    this.#failures = 0
  }
}

/**
 * Whether to retry after an error. OFFSET_OUT_OF_RANGE has several possible causes: retention, a log truncation, or
 * another migration that runs at the same time. It is retried because the next attempt compares the logs again, and so
 * finds the cause.
 */
const isTransient = (error: unknown): error is KafkaError =>
  error instanceof KafkaError && (error.retriable || error.code === 'OFFSET_OUT_OF_RANGE')

function problemOf(error: unknown): CopyProblem {
  if (error instanceof CopyProblem) return error
  if (error instanceof KafkaError) return new CopyProblem('failed', error.message, { cause: error })
  if (error instanceof Refused) return new CopyProblem('failed', error.detail, { cause: error })
  return new CopyProblem('failed', String(error), { cause: error })
}
