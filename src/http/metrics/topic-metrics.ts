/** The metrics of this broker's replicas, by topic. */
import { type TopicCounts, type TopicStatus, zeroCounts } from '../../broker/status.ts'
import { counter, gauge, type Metric, otherLabel, type Samples } from './metric.ts'

export const labelledTopicsMax = 500

export type TopicTotals = ReadonlyMap<string, TopicCounts>

/**
 * Gives topics their label, and sums those that share one. A topic keeps its label while it is in use, and counters
 * grow by differences, so that no series falls or jumps when topics are created, deleted or moved.
 */
export class TopicSeries {
  /** The counter of each topic with a label of its own, by name. */
  readonly #labelled = new Map<string, number>()
  #others: number | null = null
  /** `TopicStatus.records` at the last scrape, by topic id. */
  #seen = new Map<string, number>()

  totals(all: readonly TopicStatus[]): TopicTotals {
    const topics = all.filter(
      ({ partitions, offline, records, stalledMs }) => partitions + offline + records + stalledMs > 0,
    )
    const names = new Set(topics.map(({ name }) => name))
    for (const name of this.#labelled.keys()) if (!names.has(name)) this.#labelled.delete(name)
    const totals = new Map<string, TopicCounts>()
    const totalsOf = (label: string, records: number): TopicCounts => {
      const found = totals.get(label) ?? { ...zeroCounts, records }
      totals.set(label, found)
      return found
    }
    for (const topic of topics) {
      const hasLabel = this.#labelled.has(topic.name) || this.#labelled.size < labelledTopicsMax
      const sum = hasLabel
        ? totalsOf(topic.name, this.#labelled.get(topic.name) ?? 0)
        : totalsOf(otherLabel, this.#others ?? 0)
      for (const field of ['partitions', 'offline', 'led', 'bytes'] as const) sum[field] += topic[field]
      for (const field of ['lag', 'overdueMs', 'stalledMs'] as const)
        sum[field] = Math.max(sum[field], topic[field])
      sum.records += topic.records - (this.#seen.get(topic.topicId) ?? 0)
      if (hasLabel) this.#labelled.set(topic.name, sum.records)
      else this.#others = sum.records
    }
    if (this.#others !== null) totalsOf(otherLabel, this.#others)
    this.#seen = new Map(topics.map(({ topicId, records }) => [topicId, records]))
    return totals
  }
}

interface Source {
  readonly topics: TopicTotals
}

const byTopic =
  (field: keyof TopicCounts) =>
  ({ topics }: Source): Samples<'topic'> =>
    [...topics].map(([topic, totals]) => [{ topic }, totals[field]])

export const topicMetrics: readonly Metric<Source>[] = [
  gauge('lograft_partitions', ['topic'], 'Replicas on this broker.', byTopic('partitions')),
  gauge('lograft_partitions_led', ['topic'], 'Partitions that this broker leads.', byTopic('led')),
  gauge(
    'lograft_partitions_offline',
    [],
    'Replicas that are offline because of a disk error.',
    ({ topics }) => [...topics.values()].reduce((sum, { offline }) => sum + offline, 0),
  ),
  gauge('lograft_log_bytes', ['topic'], 'Size of the logs on this broker.', byTopic('bytes')),
  counter(
    'lograft_records_committed_total',
    ['topic'],
    'Records that this broker has accepted from producers and that are committed. Sum over the brokers.',
    byTopic('records'),
  ),
  gauge(
    'lograft_replication_lag_records',
    ['topic'],
    'Lag of the slowest replica, in records, over the partitions that this broker leads.',
    byTopic('lag'),
  ),
  gauge(
    'lograft_retention_overdue_seconds',
    ['topic'],
    'Time by which the oldest record has outlived `retention.ms` plus a tenth, or plus five seconds, over the partitions that this broker leads. `topic retention` tells why.',
    ({ topics }) => [...topics].map(([topic, { overdueMs }]) => [{ topic }, overdueMs / 1000]),
  ),
  gauge(
    'lograft_snapshot_hold_stalled_seconds',
    ['topic'],
    'Time for which a [name of snapshots](retention.md#stalled-holds) has kept the log from shrinking, because it is abandoned or rolled back. Absent while there is none. `topic retention` names it.',
    ({ topics }) =>
      [...topics].flatMap(([topic, { stalledMs }]) =>
        stalledMs > 0 ? [[{ topic }, stalledMs / 1000] as const] : [],
      ),
  ),
]
