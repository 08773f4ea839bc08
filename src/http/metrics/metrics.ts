/** What `/metrics` shows. */

import type { Client } from '../../../client/client.ts'
import type { BrokerStatus } from '../../broker/status.ts'
import type { RemoteMetrics } from '../../remote/remote-metrics.ts'
import type { HttpContext } from '../context.ts'
import { processMetrics, requestMetrics, securityMetrics, storageMetrics } from './broker-metrics.ts'
import { type GroupTotals, groupMetrics, groupTotals } from './group-metrics.ts'
import { type JobSeries, jobMetrics, jobSeries } from './job-metrics.ts'
import { exposition, gauge, type Metric } from './metric.ts'
import { shareGroupMetrics } from './share-metrics.ts'
import { tierMetrics } from './tier-metrics.ts'
import { TopicSeries, type TopicTotals, topicMetrics } from './topic-metrics.ts'
import { vitalsMetrics } from './vitals-metrics.ts'

export interface ClusterHealth {
  readonly unhealthy: ReturnType<BrokerStatus['unhealthyPartitions']>
}

/** The partitions of the whole cluster that need attention. Every broker reports its own view, so take the maximum. */
const healthMetrics: readonly Metric<ClusterHealth>[] = [
  gauge(
    'lograft_partitions_leaderless',
    [],
    'Partitions of the cluster without a leader that this broker can reach. Take the maximum over the brokers.',
    ({ unhealthy }) => unhealthy.leaderless.size,
  ),
  gauge(
    'lograft_partitions_under_replicated',
    [],
    'Partitions of the cluster with a leader and a replica that is not in sync, unless a reassignment is adding it. Take the maximum over the brokers.',
    ({ unhealthy }) => unhealthy.underReplicated.size,
  ),
  gauge(
    'lograft_partitions_under_min_insync',
    [],
    'Partitions of the cluster with a leader and fewer in-sync replicas than `min.insync.replicas`. Take the maximum over the brokers.',
    ({ unhealthy }) => unhealthy.underMinInSync.size,
  ),
  gauge(
    'lograft_partitions_without_space',
    [],
    'Partitions of the cluster that reject records, because no majority of their replicas is in sync and has disk space. Take the maximum over the brokers.',
    ({ unhealthy }) => unhealthy.withoutSpace.size,
  ),
]

const outOfSpaceMetric: Metric<HttpContext> = gauge(
  'lograft_disk_out_of_space',
  [],
  '1 while this broker is out of disk space, so that it stores no new records and hands over its partitions; else 0.',
  ({ status }) => Number(status.isOutOfSpace(status.nodeId)),
)

const repairMetrics: readonly Metric<HttpContext>[] = [
  gauge(
    'lograft_replicas_damaged',
    [],
    "Replicas on this broker with damage that is not repaired yet, including those that are offline because of it. The broker's own files count as one.",
    ({ status }) => status.damage().length,
  ),
  gauge(
    'lograft_partitions_without_majority',
    [],
    'Partitions that this broker leads, and that reject `acks=all` until a majority of their replicas is repaired and in sync.',
    ({ status }) => status.withoutMajority().length,
  ),
]

type Scrape = HttpContext &
  GroupTotals &
  ClusterHealth & {
    readonly topics: TopicTotals
    readonly jobs: readonly JobSeries[]
    readonly remote: RemoteMetrics | undefined
  }

/** All metrics, grouped by the heading under which docs/reference/metrics.md lists them. */
export const metricSections: Readonly<Record<string, readonly Metric<Scrape>[]>> = {
  Health: [...healthMetrics, outOfSpaceMetric, ...repairMetrics, ...vitalsMetrics],
  Requests: requestMetrics,
  Topics: topicMetrics,
  Groups: groupMetrics,
  'Share groups': [...jobMetrics, ...shareGroupMetrics],
  Storage: storageMetrics,
  'Tiered storage': tierMetrics,
  Security: securityMetrics,
  'Broker and process': processMetrics,
}

/** Returns the function that takes one scrape. `client` may describe every topic. */
export function metricsScraper(context: HttpContext, client: Client): () => Promise<string> {
  const series = new TopicSeries()
  return async () => {
    const [groups, queues] = await Promise.all([
      groupTotals(context.reports, client),
      context.reports.localJobs(),
    ])
    const topics = series.totals(await context.status.topics())
    const unhealthy = context.status.unhealthyPartitions()
    const { remote } = context.figures()
    return exposition(Object.values(metricSections).flat(), {
      ...context,
      ...groups,
      jobs: jobSeries(queues),
      topics,
      unhealthy,
      remote,
    })
  }
}
