/**
 * Copies the committed records of partitions to the same offsets of a lograft cluster, and compares both sides.
 * The source is only read. The target's logs are the only state, so any number of copiers may run, and be killed.
 *
 *     const copier = new RecordCopier({ source, target, signal })
 *     await copier.checkTarget()
 *     copier.add(partitions)
 *     await copier.finished()
 *     const comparisons = await copier.compare(partitions, 'ends')
 *
 * The source's user needs Read and DescribeConfigs on the topics. The target's user needs Read, Write, Delete and
 * DescribeConfigs on the topics, and ClusterAction on the cluster. Internal topics and `_schemas` cannot be copied.
 */

import { Aborted, type TopicPartition } from '../../../../client/client.ts'
import { CancellationScope, type Cluster, partitionName } from '../../../../client/internal.ts'
import { Semaphore } from '../../../io/waiting.ts'
import { comparePartition } from './compare-partition.ts'
import { type CopyContext, Retries } from './copy-context.ts'
import { Fetcher } from './fetcher.ts'
import { Importer } from './importer.ts'
import { LogClient } from './log-client.ts'
import { PartitionMirror } from './partition-mirror.ts'
import type { ComparisonDepth, CopyProblem, PartitionComparison, PartitionProgress } from './reports.ts'

export * from './reports.ts'

export interface RecordCopierOptions {
  /** The caller closes both clusters. */
  readonly source: Cluster
  readonly target: Cluster
  /**
   * If true, the copier keeps copying until `signal` aborts, and retries for as long as a cluster is unavailable.
   * If false, it copies only the records that a partition has when `add` is called. It gives up on a partition after
   * `callTimeoutMs` without progress.
   */
  readonly follow?: boolean
  readonly signal?: AbortSignal
  /** By default, all deletions are copied at once. */
  readonly deletableEnd?: CopyContext['deletableEnd']
  readonly onBatches?: CopyContext['onBatches']
}

/**
 * The most bytes that may be fetched but not yet committed in the target. The process uses several times as much
 * memory, because buffers are not garbage-collected at once.
 */
const heldBytesMax = 12 * 1024 * 1024
/** How many partitions may check their last copied batch at once. Each check holds one batch from each cluster. */
const verificationsMax = 32
/**
 * How many partitions may be compared record by record at once. Each comparison holds up to 16 MiB of key hashes,
 * and one fetch response from each cluster.
 */
const comparisonsMax = 4

export class RecordCopier {
  readonly #context: CopyContext
  readonly #follow: boolean
  readonly #copies = new Map<string, PartitionMirror>()

  constructor({
    source,
    target,
    follow = false,
    signal,
    deletableEnd = () => Infinity,
    onBatches = () => {},
  }: RecordCopierOptions) {
    const [from, to] = [untilAborted(source, signal), untilAborted(target, signal)]
    this.#follow = follow
    this.#context = {
      source: new LogClient(from, 'read_committed', 'source'),
      // Read uncommitted records too: the copier writes no transactions, and must notice the
      // transactions of other producers.
      target: new LogClient(to, 'read_uncommitted', 'target'),
      fetcher: new Fetcher(from, 'read_committed', heldBytesMax),
      importer: new Importer(to),
      deletableEnd,
      onBatches,
      verifications: new Semaphore(verificationsMax),
      comparisons: new Semaphore(comparisonsMax),
    }
  }

  /**
   * Checks that every broker of the target supports importing records, and that the user is allowed to. Writes nothing.
   * @throws KafkaError: UNSUPPORTED_VERSION for Kafka and for lograft before 0.11, CLUSTER_AUTHORIZATION_FAILED
   */
  checkTarget(): Promise<void> {
    return this.#context.importer.checkBrokers()
  }

  /** Resolves with the reason why the records of a topic cannot be read in the source, or with null. */
  checkSource(topic: string): Promise<CopyProblem | null> {
    const { source } = this.#context
    return new Retries(this.#context, source.cluster.settings.callTimeoutMs).run(async () => {
      const log = await source.open({ topic, partition: 0 })
      await source.fetch(log, log.end, 1)
    })
  }

  /** Starts copying partitions, which must exist in both clusters. Partitions that were added before are ignored. */
  add(partitions: Iterable<TopicPartition>): void {
    this.#forgetTopics()
    for (const partition of partitions) {
      if (this.#copies.has(partitionName(partition))) continue
      this.#copies.set(partitionName(partition), new PartitionMirror(this.#context, partition, this.#follow))
    }
  }

  /** The present state of all added partitions. */
  progress(): PartitionProgress[] {
    return [...this.#copies.values()].map((copy) => copy.report())
  }

  /** Resolves when every added partition is copied or has failed, or when `signal` aborts. Failures do not reject. */
  async finished(): Promise<void> {
    // The iterator also yields the partitions that are added meanwhile.
    for (const { finished } of this.#copies.values()) await finished
  }

  /** After `finished`, copies the deletions that `deletableEnd` has allowed since. @throws Aborted if `signal` aborts */
  async copyDeletions(): Promise<void> {
    await Promise.all([...this.#copies.values()].map((copy) => copy.copyDeletions()))
  }

  /**
   * Compares each partition in the source with the same partition in the target. Writes nothing, and does not require a
   * call to `add`.
   * @param onCompared called for each partition as soon as its result is known
   * @throws Aborted if `signal` aborts
   */
  compare(
    partitions: readonly TopicPartition[],
    depth: ComparisonDepth,
    onCompared?: (comparison: PartitionComparison) => void,
  ): Promise<PartitionComparison[]> {
    this.#forgetTopics()
    return Promise.all(
      partitions.map(async (partition) => {
        const comparison = await comparePartition(this.#context, partition, depth)
        onCompared?.(comparison)
        return comparison
      }),
    )
  }

  /** Invalidates the cached metadata, because a cached topic id would hide that the topic was re-created. */
  #forgetTopics(): void {
    this.#context.source.cluster.metadata.markStale()
    this.#context.target.cluster.metadata.markStale()
  }
}

/** Returns a view of a cluster whose requests are cancelled when `signal` aborts or the cluster is closed. */
function untilAborted(cluster: Cluster, signal: AbortSignal | undefined): Cluster {
  const scope = new CancellationScope(cluster.clock)
  const abort = (): void => scope.cancel(new Aborted('the copy of records', signal?.reason))
  signal?.addEventListener('abort', abort)
  const unlink = cluster.scope.onCancel((reason) => scope.cancel(reason))
  scope.onCancel(() => {
    signal?.removeEventListener('abort', abort)
    unlink()
  })
  if (signal?.aborted === true) abort()
  return cluster.within(scope)
}
