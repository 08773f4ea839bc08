/** The metrics of tiered storage. A broker without an object store reports zeros. */
import type { RemoteMetrics, RemoteTopicMetrics } from '../../remote/remote-metrics.ts'
import { counter, gauge, type Metric, otherLabel, type Samples } from './metric.ts'
import type { TopicTotals } from './topic-metrics.ts'

interface Source {
  readonly remote: RemoteMetrics | undefined
  readonly topics: TopicTotals
}

const of =
  (field: Exclude<keyof RemoteMetrics, 'topics'>) =>
  ({ remote }: Source): number =>
    remote?.[field] ?? 0

const byTopic =
  (field: keyof RemoteTopicMetrics) =>
  ({ remote, topics }: Source): Samples<'topic'> => {
    const sums = new Map<string, number>()
    for (const [name, metrics] of remote?.topics ?? []) {
      const label = topics.has(name) ? name : otherLabel
      sums.set(label, (sums.get(label) ?? 0) + metrics[field])
    }
    return [...sums].map(([topic, sum]) => [{ topic }, sum])
  }

export const tierMetrics: readonly Metric<Source>[] = [
  gauge(
    'lograft_remote_log_bytes',
    ['topic'],
    'Size of the uploaded records of the partitions that this broker leads. Sum over the brokers.',
    byTopic('bytes'),
  ),
  gauge(
    'lograft_remote_upload_backlog_bytes',
    ['topic'],
    'Size of the closed segments that are not uploaded yet, in the partitions that this broker leads.',
    byTopic('backlogBytes'),
  ),
  gauge(
    'lograft_remote_failing_partitions',
    [],
    'Partitions whose last upload or clean-up has failed. Their new records stay on the disk.',
    of('failingPartitions'),
  ),
  counter(
    'lograft_remote_upload_failures_total',
    [],
    'Uploads and clean-ups that have failed, and are retried.',
    of('uploadFailures'),
  ),
  counter(
    'lograft_remote_uploaded_bytes_total',
    [],
    'Size of the objects of records that were uploaded.',
    of('uploadedBytes'),
  ),
  counter(
    'lograft_remote_uploaded_objects_total',
    [],
    'Objects of records that were uploaded.',
    of('uploadedObjects'),
  ),
  counter(
    'lograft_remote_removed_objects_total',
    [],
    'Objects that were removed: expired ones, failed uploads and those of deleted topics.',
    of('removedObjects'),
  ),
  gauge(
    'lograft_remote_pending_deletions',
    [],
    'Deleted topics whose objects wait for the delete delay, or whose prefix has not been empty for ten minutes yet. Only the active controller counts them.',
    of('pendingDeletions'),
  ),
  counter(
    'lograft_remote_downloads_total',
    [],
    'Requests for parts of objects, on behalf of readers.',
    of('downloads'),
  ),
  counter(
    'lograft_remote_downloaded_bytes_total',
    [],
    'Bytes that these requests have returned.',
    of('downloadedBytes'),
  ),
  counter(
    'lograft_remote_failed_reads_total',
    [],
    'Downloads that have failed a reader because the store was unavailable or refused them.',
    of('failedReads'),
  ),
  counter(
    'lograft_remote_damaged_reads_total',
    [],
    'Downloads that have failed a reader because an object is missing or damaged.',
    of('damagedReads'),
  ),
  gauge('lograft_remote_cache_bytes', [], 'Memory of downloaded records and indexes.', of('cacheBytes')),
  gauge(
    'lograft_remote_queued_downloads',
    [],
    'Downloads that are waiting for memory, a connection or the rate limit.',
    of('queuedDownloads'),
  ),
]
