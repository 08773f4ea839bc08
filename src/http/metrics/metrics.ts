/** What `/metrics` shows. Topics and groups beyond a bound are summed up, so that a scrape stays small. */

import { readdirSync } from 'node:fs'
import type { Client } from '../../../client/client.ts'
import { durationBounds } from '../../io/duration-histogram.ts'
import type { HttpContext } from '../context.ts'
import { addCompaction } from './compaction.ts'
import { Exposition, type Labels } from './exposition.ts'
import { addQuotas } from './quotas.ts'

const topicsMax = 500
const groupsMax = 500
/** Prometheus gives a scrape 10 s, and would lose all other metrics, too. */
const endsTimeoutMs = 3000
/** Stands for all topics or groups beyond the bound. */
const others = '(others)'

/** `client` looks up the end offsets for the lag of groups. */
export async function metricsText(context: HttpContext, client: Client): Promise<string> {
  const out = new Exposition()
  addRequests(out, context)
  addQuotas(out, context)
  addAuthentications(out, context)
  addSyncs(out, context)
  addTopics(out, context)
  addCompaction(out, context)
  await addGroups(out, context, client)
  addAuthorization(out, context)
  addEvents(out, context)
  addProcess(out, context)
  return out.text
}

function addAuthentications(out: Exposition, { authentications }: HttpContext): void {
  out.add(
    'counter',
    'lograft_authentications_total',
    'Outcomes of SASL authentications and of HTTP requests with a password or token, and sessions that have expired.',
    authentications().map(({ count, ...labels }) => [labels, count]),
  )
}

function addSyncs(out: Exposition, { syncs }: HttpContext): void {
  out.addHistogram(
    'lograft_disk_sync_duration_seconds',
    'Time until the disk has confirmed what was written to a file.',
    durationBounds,
    [{ labels: {}, counts: syncs.counts, sum: syncs.seconds }],
  )
}

function addRequests(out: Exposition, { requests, figures }: HttpContext): void {
  const apis = requests()
  const byApi = (of: (api: (typeof apis)[number]) => number) =>
    apis.map((api) => [{ api: api.api }, of(api)] as const)
  out.addHistogram(
    'lograft_request_duration_seconds',
    'Time from the start of a Kafka request to its response, waiting for records and replicas included.',
    durationBounds,
    apis.map(({ api, durations: { counts, seconds } }) => ({ labels: { api }, counts, sum: seconds })),
  )
  out.add(
    'counter',
    'lograft_request_bytes_total',
    'Size of Kafka requests.',
    byApi(({ requestBytes }) => requestBytes),
  )
  out.add(
    'counter',
    'lograft_response_bytes_total',
    'Size of Kafka responses.',
    byApi(({ responseBytes }) => responseBytes),
  )
  const {
    connections,
    requestBytes,
    outboundBytes,
    fetchesParked,
    tailBytes,
    loop,
    certificates = [],
  } = figures()
  out.add('gauge', 'lograft_connections', 'Connected Kafka clients.', connections)
  out.add(
    'gauge',
    'lograft_certificate_expiry_timestamp_seconds',
    'When the first certificate in a store of a listener expires.',
    certificates.map(({ expiresMs, ...labels }) => [labels, expiresMs / 1000] as const),
  )
  out.add('gauge', 'lograft_fetches_waiting', 'Fetches that wait for records.', fetchesParked)
  out.add('gauge', 'lograft_memory_bytes', 'Memory of the broker by use.', [
    [{ use: 'requests' }, requestBytes],
    [{ use: 'responses' }, outboundBytes],
    [{ use: 'newest_batches' }, tailBytes],
  ])
  out.add(
    'gauge',
    'lograft_event_loop_delay_seconds',
    'Delay of the event loop in the last minute.',
    loop === null
      ? []
      : [
          [{ quantile: '0.99' }, loop.recent.p99Ms / 1000],
          [{ quantile: '1' }, loop.recent.maxMs / 1000],
        ],
  )
}

interface TopicFigures {
  partitions: number
  led: number
  bytes: number
  records: number
  lag: number
}

function addTopics(out: Exposition, { status }: HttpContext): void {
  const topics = new Map<string, TopicFigures>()
  let offline = 0
  for (const topic of status.topics()) {
    offline += topic.offline
    if (topic.partitions === 0) continue
    const label = topics.size < topicsMax ? topic.name : others
    const figures = topics.get(label) ?? { partitions: 0, led: 0, bytes: 0, records: 0, lag: 0 }
    topics.set(label, figures)
    figures.partitions += topic.partitions
    figures.led += topic.led
    figures.bytes += topic.bytes
    figures.records += topic.records
    figures.lag = Math.max(figures.lag, topic.lag)
  }
  const byTopic = (of: (figures: TopicFigures) => number) =>
    [...topics].map(([topic, figures]) => [{ topic }, of(figures)] as const)
  out.add(
    'gauge',
    'lograft_partitions',
    'Replicas on this broker.',
    byTopic(({ partitions }) => partitions),
  )
  out.add(
    'gauge',
    'lograft_partitions_led',
    'Partitions that this broker leads.',
    byTopic(({ led }) => led),
  )
  out.add('gauge', 'lograft_partitions_offline', 'Replicas that their disk has taken offline.', offline)
  out.add(
    'gauge',
    'lograft_log_bytes',
    'Size of the logs on this broker.',
    byTopic(({ bytes }) => bytes),
  )
  out.add(
    'counter',
    'lograft_records_committed_total',
    'Records that were ever committed, summed over the partitions that this broker leads.',
    byTopic(({ records }) => records),
  )
  out.add(
    'gauge',
    'lograft_replication_lag_records',
    'Records that the slowest replica is behind, over the partitions that this broker leads.',
    byTopic(({ lag }) => lag),
  )
  out.add(
    'gauge',
    'lograft_controller',
    '1 on the broker that leads the cluster.',
    status.controllerId() === status.nodeId ? 1 : 0,
  )
}

/** Of the groups that this broker coordinates. */
async function addGroups(out: Exposition, { status }: HttpContext, client: Client): Promise<void> {
  const committed = status.groupOffsets(groupsMax)
  // A partition without a leader has no end at present, and would hold up the others.
  const led = new Map(
    committed
      .filter(({ hasLeader }) => hasLeader)
      .map(({ topic, partition }) => [`${topic} ${partition}`, { topic, partition, at: 'end' as const }]),
  )
  const ends = new Map<string, number>()
  try {
    const found = await client.admin({ timeoutMs: endsTimeoutMs }).listOffsets([...led.values()])
    for (const { topic, partition, offset } of found) ends.set(`${topic} ${partition}`, offset)
  } catch {
    // A leader has just been lost: the lag is left out of this scrape.
  }
  const lags = new Map<string, { labels: Labels; lag: number }>()
  for (const { group, topic, partition, offset } of committed) {
    const end = ends.get(`${topic} ${partition}`)
    if (end === undefined) continue
    const row = lags.get(`${group} ${topic}`) ?? { labels: { group, topic }, lag: 0 }
    row.lag += Math.max(0, end - offset)
    lags.set(`${group} ${topic}`, row)
  }
  out.add(
    'gauge',
    'lograft_group_lag_records',
    'Records that a group has not processed, for the groups that this broker coordinates.',
    [...lags.values()].map(({ labels, lag }) => [labels, lag] as const),
  )
}

/** Elections are among them (replica.role), and whatever an operator should look at (level warn or error). */
function addAuthorization(out: Exposition, { status }: HttpContext): void {
  const authorization = status.authorization()
  if (authorization === null) return
  out.add('gauge', 'lograft_acls', 'ACLs of the cluster that this broker has applied.', authorization.acls)
  out.add(
    'counter',
    'lograft_authorization_denials_total',
    'Denied operations, including those that the log only summarizes.',
    authorization.denials.map(
      ({ resourceType, operation, count }) => [{ resource_type: resourceType, operation }, count] as const,
    ),
  )
}

function addEvents(out: Exposition, { events }: HttpContext): void {
  out.add(
    'counter',
    'lograft_events_total',
    'Events that this broker has reported, as in its log.',
    events().map(({ event, level, count }) => [{ event, level }, count] as const),
  )
}

function addProcess(out: Exposition, { clock }: HttpContext): void {
  const { rss, heapUsed } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  out.add('gauge', 'process_resident_memory_bytes', 'Resident memory of the process.', rss)
  out.add('gauge', 'nodejs_heap_size_used_bytes', 'Used heap of V8.', heapUsed)
  out.add('counter', 'process_cpu_seconds_total', 'CPU time of the process.', (user + system) / 1e6)
  out.add(
    'gauge',
    'process_start_time_seconds',
    'Start of the process since 1970.',
    Math.round(clock.now() / 1000 - process.uptime()),
  )
  const files = openFiles()
  out.add('gauge', 'process_open_fds', 'Open files and sockets.', files ?? [])
}

function openFiles(): number | null {
  try {
    return readdirSync('/proc/self/fd').length
  } catch {
    // Only Linux has /proc.
    return null
  }
}
