/** Compares a partition in the source with its copy in the target. */
import type { TopicPartition } from '../../../../client/client.ts'
import { compareContents, type LogPair } from './compare-records.ts'
import { type CopyContext, openLogs, Retries } from './copy-context.ts'
import { type ComparisonDepth, CopyProblem, type PartitionComparison } from './reports.ts'
import { verifyCopy, verifyStart } from './verify-copy.ts'

/**
 * Compares one partition in the source and the target. A difference or a failed request is returned as `problem`.
 * @throws Aborted or ClientClosed if the migration is cancelled or a client is closed
 */
export async function comparePartition(
  context: CopyContext,
  { topic, partition }: TopicPartition,
  depth: ComparisonDepth,
): Promise<PartitionComparison> {
  let offsets = { sourceStart: -1, sourceEnd: -1, targetStart: -1, targetEnd: -1 }
  const compare = async (readsContents: boolean): Promise<void> => {
    const logs = await openLogs(context, { topic, partition })
    const { source, target } = logs
    offsets = {
      sourceStart: source.start,
      sourceEnd: source.end,
      targetStart: target.start,
      targetEnd: target.end,
    }
    await context.verifications.run(async () => {
      await verifyCopy(logs)
      await verifyStart(logs, target.start < target.end)
    })
    if (readsContents) await compareContents(logs)
    await context.verifications.run(() => compareEnds(logs))
  }
  const attempt = async (): Promise<void> => {
    const readsContents =
      depth === 'contents' || (depth === 'compacted' && (await context.source.cleanup(topic)).isCompacted)
    // `compare` reads the logs' start and end offsets only after it has acquired the `comparisons` semaphore. Offsets
    // that were read earlier could become stale during the wait.
    await (readsContents ? context.comparisons.run(() => compare(true)) : compare(false))
  }
  const retries = new Retries(context, context.source.cluster.settings.callTimeoutMs)
  return { topic, partition, problem: await retries.run(attempt), ...offsets }
}

async function compareEnds({ source, target }: LogPair): Promise<void> {
  if (target.end < source.end) {
    const { readableEnd } = await source.client.fetch(source, source.end, 1)
    if (readableEnd <= target.end) throw openTransaction(readableEnd, source.end)
    throw new CopyProblem(
      'behind',
      `the target ends at offset ${target.end}, and the source at ${source.end}`,
    )
  }
  if (target.start < source.start)
    throw new CopyProblem(
      'behind',
      `the source has deleted the records below offset ${source.start}, and the target has not`,
    )
}

export function openTransaction(firstOffset: number, end: number): CopyProblem {
  return new CopyProblem(
    'open-transaction',
    `a transaction is open in the source from offset ${firstOffset} on, so the offsets up to ${end} cannot be copied ` +
      'yet. Stop its producer, and run again when the transaction has ended or timed out',
  )
}
