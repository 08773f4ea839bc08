/** The metrics of requests, security, storage and the process. */

import { readdirSync } from 'node:fs'
import type { HttpContext } from '../context.ts'
import { memoryMetrics } from './memory-metrics.ts'
import { counter, gauge, histogram, type Metric, summary } from './metric.ts'

type Metrics = readonly Metric<HttpContext>[]

export const requestMetrics: Metrics = [
  histogram(
    'lograft_request_duration_seconds',
    ['api'],
    'Time from the start of a Kafka request to its response, waiting for records and replicas included.',
    ({ requests }) => requests().map(({ api, durations }) => [{ api }, durations]),
  ),
  counter('lograft_request_bytes_total', ['api'], 'Size of Kafka requests.', ({ requests }) =>
    requests().map(({ api, requestBytes }) => [{ api }, requestBytes]),
  ),
  counter('lograft_response_bytes_total', ['api'], 'Size of Kafka responses.', ({ requests }) =>
    requests().map(({ api, responseBytes }) => [{ api }, responseBytes]),
  ),
  gauge('lograft_connections', [], 'Connected Kafka clients.', ({ figures }) => figures().connections),
  gauge(
    'lograft_fetches_waiting',
    [],
    'Fetches that wait for records.',
    ({ figures }) => figures().fetchesParked,
  ),
  gauge(
    'lograft_fetch_sessions',
    [],
    'Fetch sessions in the cache.',
    ({ figures }) => figures().fetchSessions?.sessions ?? 0,
  ),
  gauge(
    'lograft_fetch_session_partitions',
    [],
    'Partitions of all fetch sessions.',
    ({ figures }) => figures().fetchSessions?.partitions ?? 0,
  ),
  counter(
    'lograft_fetch_session_evictions_total',
    [],
    'Fetch sessions that were evicted from the full cache.',
    ({ figures }) => figures().fetchSessions?.evictions ?? 0,
  ),
  counter(
    'lograft_fetch_sessions_declined_total',
    [],
    'Fetches that asked for a session and got none, because the cache was full.',
    ({ figures }) => figures().fetchSessions?.declined ?? 0,
  ),
  // Client ids are not labels, because clients choose them freely. The log has them (quota.throttled).
  counter(
    'lograft_throttles_total',
    ['quota'],
    'Times that a client was delayed or rejected for exceeding a quota.',
    ({ quotas }) => quotas.throttles.map(({ quota, count }) => [{ quota }, count]),
  ),
  counter(
    'lograft_throttle_seconds_total',
    ['quota'],
    'Time for which connections were told to wait for exceeding a quota.',
    ({ quotas }) => quotas.throttles.map(({ quota, ms }) => [{ quota }, ms / 1000]),
  ),
  gauge('lograft_connections_muted', [], 'Connections that wait for a quota.', ({ quotas }) => quotas.muted),
]

export const securityMetrics: Metrics = [
  counter(
    'lograft_authentications_total',
    ['listener', 'mechanism', 'result'],
    'Outcomes of SASL authentications and of HTTP requests with a password or token, and sessions that have expired.',
    ({ authentications }) => authentications().map(({ count, ...labels }) => [labels, count]),
  ),
  gauge(
    'lograft_certificate_expiry_timestamp_seconds',
    ['listener', 'store', 'subject'],
    'When the first certificate in a store of a listener expires.',
    ({ figures }) =>
      figures().certificates?.map(({ expiresMs, ...labels }) => [labels, expiresMs / 1000]) ?? [],
  ),
  gauge(
    'lograft_acls',
    [],
    'ACLs of the cluster that this broker has applied. Absent without an authorizer.',
    ({ status }) => status.authorization()?.acls ?? [],
  ),
  counter(
    'lograft_authorization_denials_total',
    ['resource_type', 'operation'],
    'Denied operations, including those that the log only summarizes.',
    ({ status }) =>
      status
        .authorization()
        ?.denials.map(({ resourceType, operation, count }) => [
          { resource_type: resourceType, operation },
          count,
        ]) ?? [],
  ),
]

export const storageMetrics: Metrics = [
  histogram('lograft_disk_sync_duration_seconds', [], 'Duration of syncs to disk.', ({ syncs }) => [
    [{}, syncs],
  ]),
  counter(
    'lograft_wal_commits_total',
    [],
    'Syncs of the write-ahead log, each for the small writes of any number of partitions.',
    ({ status }) => status.wal().rounds,
  ),
  counter(
    'lograft_wal_written_bytes_total',
    [],
    'Bytes written to the write-ahead log, in addition to the segments.',
    ({ status }) => status.wal().bytes,
  ),
  counter(
    'lograft_wal_fallbacks_total',
    [],
    'Times that the write-ahead log was full or failed, so that each partition synced its own segment for a second.',
    ({ status }) => status.wal().fallbacks,
  ),
  gauge(
    'lograft_scrub_age_seconds',
    [],
    'How long the broker has run since the scrubber last completed a pass over all logs. Only a restart between two passes resets it.',
    ({ status }) => status.scrubAgeMs() / 1000,
  ),
  gauge(
    'lograft_copy_age_seconds',
    ['source', 'state'],
    'The copied topics have all records and offsets that their source had this long ago. Until the first complete copy, the time since the migration began. The state is copy, standby or agreed.',
    ({ status }) => status.copies().map(({ source, state, ageMs }) => [{ source, state }, ageMs / 1000]),
  ),
  gauge(
    'lograft_copy_problems',
    ['source', 'state'],
    'Problems that `lograft migrate` has last reported, such as a schema that it cannot copy.',
    ({ status }) => status.copies().map(({ source, state, problems }) => [{ source, state }, problems]),
  ),
  gauge(
    'lograft_kept_copies',
    ['reason'],
    'Copies of logs in damaged/ and orphans/. Those with the reason loss or orphan wait for an operator.',
    ({ status }) => status.keptCopies().map(({ reason, count }) => [{ reason }, count]),
  ),
  gauge('lograft_kept_copies_bytes', ['reason'], 'Size of those copies.', ({ status }) =>
    status.keptCopies().map(({ reason, bytes }) => [{ reason }, bytes]),
  ),
  counter(
    'lograft_compaction_removed_bytes_total',
    [],
    'Bytes that compaction has removed.',
    ({ status }) => status.compaction().bytesRemoved,
  ),
  counter(
    'lograft_compaction_removed_records_total',
    [],
    'Records that compaction has removed, because there was a later one with their key.',
    ({ status }) => status.compaction().recordsRemoved,
  ),
  gauge(
    'lograft_compaction_failed_partitions',
    [],
    'Replicas whose last compaction has failed.',
    ({ status }) => status.compaction().failedPartitions,
  ),
  gauge(
    'lograft_compaction_held_partitions',
    [],
    'Replicas that keep expired tombstones or transaction markers, because another replica may need them.',
    ({ status }) => status.compaction().heldPartitions,
  ),
  gauge(
    'lograft_compaction_dirty_ratio_max',
    [],
    'Part of the least compacted log that compaction has not reached yet.',
    ({ status }) => status.compaction().dirtyRatioMax,
  ),
]

export const processMetrics: Metrics = [
  gauge(
    'lograft_clock_skew_seconds',
    ['peer'],
    'Time by which the clock of a broker that shares a partition or the metadata log with this one is ahead; negative if it is behind.',
    ({ status }) => status.clockSkews().map(({ nodeId, skewMs }) => [{ peer: nodeId }, skewMs / 1000]),
  ),
  gauge('lograft_controller', [], '1 on the active controller.', ({ status }) =>
    status.controllerId() === status.nodeId ? 1 : 0,
  ),
  counter(
    'lograft_events_total',
    ['event', 'level'],
    'Events that this broker has reported, as in its log. Elections are replica.role.',
    ({ events }) => events().map(({ count, ...labels }) => [labels, count]),
  ),
  ...memoryMetrics,
  summary(
    'lograft_event_loop_delay_seconds',
    ['quantile'],
    'Delay of the event loop in the last minute: quantiles 0.99 and 1.',
    ({ figures }) => {
      const { loop } = figures()
      if (loop === null) return []
      return [
        [{ quantile: '0.99' }, loop.recent.p99Ms / 1000],
        [{ quantile: '1' }, loop.recent.maxMs / 1000],
      ]
    },
  ),
  gauge('process_resident_memory_bytes', [], 'Resident memory of the process.', () =>
    process.memoryUsage.rss(),
  ),
  gauge('nodejs_heap_size_used_bytes', [], 'Used heap of V8.', () => process.memoryUsage().heapUsed),
  counter('process_cpu_seconds_total', [], 'CPU time of the process.', () => {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1e6
  }),
  gauge('process_start_time_seconds', [], 'Start time of the process, in seconds since the Unix epoch.', () =>
    Math.round(performance.timeOrigin / 1000),
  ),
  gauge('process_open_fds', [], 'Open files and sockets. Only on Linux.', () => {
    try {
      return readdirSync('/proc/self/fd').length
    } catch {
      return []
    }
  }),
]
