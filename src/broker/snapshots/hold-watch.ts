/** Tells which names keep the logs from shrinking whose snapshots this broker leads: to metrics, reports and the log. */
import type { BrokerEvent } from '../../base/event.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { Clock } from '../../io/world.ts'
import { topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import { seriesLabel } from '../../protocol/snapshot-series.ts'
import {
  describeStalledHold,
  isLasting,
  joinHolds,
  type StalledHold,
  type TopicStalledHold,
} from '../../protocol/stalled-holds.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import type { Partition } from '../partitions/partition.ts'
import { type HoldFacts, stalledHolds } from './hold-notes.ts'
import { type OwnerLookup, ownerTopicOf } from './owner-topic.ts'
import type { SnapshotAges } from './snapshot-ages.ts'

export interface HoldWatchOptions extends OwnerLookup {
  readonly clock: Clock
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class HoldWatch {
  readonly #options: HoldWatchOptions
  readonly #ages: SnapshotAges
  readonly #events: EventLimiter<BrokerEvent>
  /** What the last trim of each partition has found. Every change of its series is followed by a trim. */
  readonly #seen = new Map<Partition, HoldFacts & { readonly epoch: number }>()

  constructor(options: HoldWatchOptions, ages: SnapshotAges) {
    this.#options = options
    this.#ages = ages
    this.#events = limitEvents(options)
  }

  observe(partition: Partition, { series, notes }: HoldFacts): void {
    this.#seen.set(partition, { series, notes, epoch: partition.replica.epoch })
  }

  /** @param partition one that holds snapshots */
  stalledIn(partition: Partition, facts: HoldFacts): StalledHold[] {
    const owner = ownerTopicOf(this.#options, partition)
    if (owner?.settings.keepsSnapshots !== true) return []
    const records = this.#options.partitions.get(owner.topic.id, partition.index)
    return stalledHolds(facts, this.#ages.nowMs(partition), records?.highWatermark ?? 0)
  }

  /** Lists the lasting holds. */
  list(): TopicStalledHold[] {
    const rows: TopicStalledHold[] = []
    for (const [partition, seen] of this.#seen) {
      if (partition.isClosed || partition.replica.epoch !== seen.epoch) this.#seen.delete(partition)
      else if (partition.isReady)
        for (const hold of this.stalledIn(partition, seen).filter(isLasting))
          rows.push({ ...hold, topic: topicOfSnapshots(partition.topic.name), partitions: [partition.index] })
    }
    return joinHolds(rows)
  }

  warn(): void {
    for (const hold of this.list()) {
      const { topic } = hold
      const series = seriesLabel(hold)
      const message = `in topic ${topic}, ${describeStalledHold(topic, hold)}`
      const event = { level: 'warn', event: 'snapshot.hold.stalled', message, topic, series } as const
      this.#events.reportLimited(`${topic} ${series}`, event)
    }
  }
}
