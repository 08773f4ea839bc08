/** What a seed draws for consumer groups and share groups. */
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { SettingValues } from '../../support/settings.ts'
import { pick } from '../context.ts'
import type { MaintenancePlan } from '../jobs/maintenance.ts'
import type { BacklogPlan, JobsPlan } from '../jobs/plan.ts'

export const ownedTopic = 'owned'
export const jobsTopic = 'jobs'
export const compactedJobsTopic = 'compacted-jobs'
export const deadLetterTopic = 'dlq.jobs'

export interface ConsumerGroupPlan {
  readonly members: number
  /** The chance that a process uses the classic protocol. Between 0 and 1, the group migrates back and forth. */
  readonly classicChance: number
  /** The first process of each member uses the classic protocol. */
  readonly startsClassic: boolean
  readonly classicAssignor: 'range' | 'cooperative-sticky'
  readonly staticMembers: number
  readonly addsPartitions: boolean
  readonly replicas: number
}

export interface QueuePlan {
  readonly workers: number
  readonly partitions: number
  readonly deliveryLimit: number
  readonly isReadCommitted: boolean
  readonly hazards: readonly ('transactions' | 'compaction' | 'retention' | 'recreation')[]
  readonly replicas: number
  /** Delays, backoff and dead letters. */
  readonly jobs?: JobsPlan
  /** Replaces the usual workers and their checks. */
  readonly maintenance?: MaintenancePlan
  /** If set, workers drain a queue without faults (jobs/backlog.ts). This replaces the usual workers and checks. */
  readonly backlog?: BacklogPlan
}

/** The session timeout of all members, their rebalance timeout, and the duration of a record's lock. */
export const sessionMs = 1000
export const heartbeatMs = 150

export const groupSettings: SettingValues = {
  'group.min.session.timeout.ms': sessionMs,
  ...Object.fromEntries(
    ['consumer', 'consumer.min', 'share', 'share.min'].flatMap((prefix) => [
      [`group.${prefix}.session.timeout.ms`, sessionMs],
      [`group.${prefix}.heartbeat.interval.ms`, heartbeatMs],
    ]),
  ),
  'group.share.record.lock.duration.ms': sessionMs,
  'group.share.min.record.lock.duration.ms': sessionMs,
}

export function consumerGroupOf(replicas: number, random: SeededRandom): ConsumerGroupPlan | null {
  if (!random.chance(0.3)) return null
  return {
    members: 2 + random.below(3),
    classicChance: pick([0, 0.3, 0.6], random),
    classicAssignor: pick(['range', 'cooperative-sticky'] as const, random),
    staticMembers: random.below(3),
    addsPartitions: random.chance(0.4),
    startsClassic: random.chance(0.4),
    replicas,
  }
}

/** Before an upgrade a group can have no configs, and the isolation level has no broker setting. */
export function queueOf(replicas: number, isUpgraded: boolean, random: SeededRandom): QueuePlan | null {
  if (!random.chance(0.4)) return null
  const hazards = ['transactions', 'compaction', 'retention', 'recreation'] as const
  return {
    workers: 1 + random.below(3),
    partitions: 1 + random.below(2),
    deliveryLimit: pick([2, 3, 5], random),
    isReadCommitted: random.chance(0.7) && !isUpgraded,
    hazards: hazards.filter((hazard) => random.chance(hazard === 'transactions' ? 0.5 : 0.25)),
    replicas,
  }
}

export const topicOfQueue = ({ hazards }: QueuePlan): string =>
  hazards.includes('compaction') ? compactedJobsTopic : jobsTopic
