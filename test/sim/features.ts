/** The features of a run besides plain topics. Each seed draws its own mix of them. */
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { SettingValues } from '../support/settings.ts'
import { pick } from './context.ts'
import {
  type ConsumerGroupPlan,
  consumerGroupOf,
  groupSettings,
  type QueuePlan,
  queueOf,
} from './groups/plans.ts'

export interface TransactionsPlan {
  readonly producers: number
  /** With fewer ids than producers, some share one and fence each other. */
  readonly transactionalIds: number
  /** Consumers with read_committed. */
  readonly consumers: number
  readonly partitions: number
  readonly replicas: number
}

export interface SnapshotsPlan {
  readonly applications: number
  readonly kept: number
  readonly replicas: number
  /** The topic that is created again has no other hazard. */
  readonly hazards: readonly ('recreation' | 'transactions' | 'deletion' | 'abandonment' | 'undo')[]
}

export interface CompactionPlan {
  readonly writers: number
  readonly transactionalWriters: number
  readonly segmentBytes: number
  readonly deleteRetentionMs: number
  readonly replicas: number
  /** Further settings of the topic. */
  readonly configs?: { readonly [name: string]: string }
}

export interface RecreationPlan {
  /** The mean lifetime of the topic. */
  readonly everyMs: number
  readonly replicas: number
}

/** After how long brokers forget what is idle; null for the default, which no run reaches. */
export interface ExpiryPlan {
  readonly producerMs: number | null
  readonly transactionalIdMs: number | null
  readonly offsetsMs: number | null
}

/** null: the run does not use the feature. */
export interface Features {
  readonly transactions: TransactionsPlan | null
  readonly snapshots: SnapshotsPlan | null
  readonly compaction: CompactionPlan | null
  readonly recreation: RecreationPlan | null
  readonly consumerGroup: ConsumerGroupPlan | null
  readonly queue: QueuePlan | null
  readonly expiry: ExpiryPlan
  /** The brokers begin as the previous release; see upgrades.ts. */
  readonly startsAtPreviousLevel: boolean
  /** Each broker has a rack of its own, and so have the consumers that use the client library; see racks.ts. */
  readonly hasRacks: boolean
  /** A client compares a fetch session with full fetches. */
  readonly checksSessions: boolean
}

export const noFeatures: Features = {
  transactions: null,
  snapshots: null,
  compaction: null,
  recreation: null,
  consumerGroup: null,
  queue: null,
  expiry: { producerMs: null, transactionalIdMs: null, offsetsMs: null },
  startsAtPreviousLevel: false,
  hasRacks: false,
  checksSessions: false,
}

export function featuresOf(brokers: number, random: SeededRandom): Features {
  const replicas = Math.min(brokers, 3)
  const startsAtPreviousLevel = random.fork('level').chance(0.3)
  return {
    transactions: transactionsOf(replicas, random.fork('transactions')),
    snapshots: snapshotsOf(replicas, random.fork('snapshots')),
    compaction: compactionOf(replicas, random.fork('compaction')),
    recreation: recreationOf(replicas, random.fork('recreation')),
    expiry: expiryOf(random.fork('expiry')),
    consumerGroup: consumerGroupOf(replicas, random.fork('consumer group')),
    queue: queueOf(replicas, startsAtPreviousLevel, random.fork('queue')),
    startsAtPreviousLevel,
    checksSessions: random.fork('sessions').chance(0.3),
    hasRacks: random.fork('racks').chance(0.5),
  }
}

/** The settings of the brokers that follow from the features. */
export function settingsFor({
  compaction,
  snapshots,
  expiry,
  consumerGroup,
  queue,
  startsAtPreviousLevel,
}: Features): SettingValues {
  const { producerMs, transactionalIdMs, offsetsMs } = expiry
  return {
    ...((consumerGroup ?? queue) !== null && groupSettings),
    ...(queue !== null &&
      startsAtPreviousLevel && { 'group.share.delivery.count.limit': queue.deliveryLimit }),
    ...((compaction !== null || queue?.hazards.includes('compaction')) && { 'log.cleaner.backoff.ms': 20 }),
    ...(snapshots !== null && { 'lograft.snapshot.upload.timeout.ms': 1000 }),
    ...(producerMs !== null && { 'producer.id.expiration.ms': producerMs }),
    ...(transactionalIdMs !== null && { 'transactional.id.expiration.ms': transactionalIdMs }),
    // The shortest `offsets.retention.minutes` is longer than a run, so each commit names its own retention.
    ...(offsetsMs !== null && { 'offsets.retention.check.interval.ms': 50 }),
  }
}

function transactionsOf(replicas: number, random: SeededRandom): TransactionsPlan | null {
  if (!random.chance(0.4)) return null
  const producers = 1 + random.below(3)
  return {
    producers,
    transactionalIds: random.chance(0.7) ? producers : 1 + random.below(producers),
    consumers: 1 + random.below(2),
    partitions: 1 + random.below(3),
    replicas,
  }
}

function snapshotsOf(replicas: number, random: SeededRandom): SnapshotsPlan | null {
  if (!random.chance(0.3)) return null
  const [applications, kept] = [1 + random.below(3), 1 + random.below(2)]
  const others = (['transactions', 'deletion', 'abandonment'] as const).filter(() => random.chance(0.4))
  // The check after a discard would take deleted snapshots for its fault.
  const hasUndo = !others.includes('deletion') && random.fork('undo').chance(0.6)
  const hazards = hasUndo ? [...others, 'undo' as const] : others
  return { applications, kept, replicas, hazards: random.chance(0.25) ? ['recreation'] : hazards }
}

function compactionOf(replicas: number, random: SeededRandom): CompactionPlan | null {
  if (!random.chance(0.5)) return null
  const retention = pick([{ 'retention.ms': '1500' }, { 'retention.bytes': '8000' }], random)
  return {
    writers: 1 + random.below(2),
    transactionalWriters: random.below(3),
    segmentBytes: 1024 << random.below(3),
    deleteRetentionMs: pick([0, 50, 300, 86_400_000], random),
    replicas,
    configs: {
      ...(random.chance(0.25) && { 'cleanup.policy': 'compact,delete', ...retention }),
      ...(random.chance(0.2) && { 'min.compaction.lag.ms': '200' }),
      ...(random.chance(0.2) && { 'segment.ms': '200' }),
    },
  }
}

function recreationOf(replicas: number, random: SeededRandom): RecreationPlan | null {
  return random.chance(0.25) ? { everyMs: pick([300, 1000], random), replicas } : null
}

function expiryOf(random: SeededRandom): ExpiryPlan {
  const maybe = (): number | null => (random.chance(0.25) ? pick([200, 600], random) : null)
  return { producerMs: maybe(), transactionalIdMs: maybe(), offsetsMs: maybe() }
}
