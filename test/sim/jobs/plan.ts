/**
 * Generates the simulations that `--jobs` runs. Each tests a job queue in one of three ways: with delays, backoff and
 * dead letters under faults; during cluster maintenance; or draining a backlog without faults.
 */
import type { BackoffConfig } from '../../../src/config/group-settings.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { accidentClients } from '../accidents/clients.ts'
import { pick } from '../context.ts'
import { type Fault, faultsOf, shuffled } from '../faults.ts'
import { featureFaultsOf } from '../feature-faults.ts'
import { noFeatures } from '../features.ts'
import { deadLetterTopic, type QueuePlan, topicOfQueue } from '../groups/plans.ts'
import { type Plan, planOf } from '../plan.ts'
import { withFailingStore } from '../tiering/plan.ts'
import { withBacklog } from './backlog-plan.ts'
import { withMaintenance } from './maintenance-plan.ts'

export type KafkaLibrary = 'java' | 'librdkafka'
/** The client library that a worker uses or imitates (kafka-member.ts). */
export type Library = KafkaLibrary | 'lograft'

export interface BacklogPlan {
  /** The client library of each worker. */
  readonly libraries: readonly Library[]
  /** Whether only one partition has jobs. */
  readonly isSkewed: boolean
}

export interface JobsPlan {
  readonly codec: Plan['clients']['codecs'][number]
  /** With 'long', some jobs wait until the end of the run, so the group's start offset stays behind. */
  readonly delays: 'none' | 'short' | 'long'
  readonly backoff: BackoffConfig | null
  readonly deadLetters: 'none' | 'headers' | 'copies'
  /** The workers start this late, so that compaction and tiering reach jobs before the group does. */
  readonly workersAfterMs: number
  /** Whether the queue is created by `admin.createQueue`, so that retention must keep its unfinished jobs. */
  readonly isDeclared?: boolean
  /** Each worker process picks one of these libraries at random. By default all use lograft's client. */
  readonly libraries?: readonly Library[]
  /** If set, the simulation restores the queue from a backup or from disk snapshots after the faults (restore.ts). */
  readonly restore?: RestorePlan | undefined
}

export type RestorePlan =
  | { readonly from: 'backup' }
  /** The snapshot of each broker is `skewMs` later than the one before. */
  | { readonly from: 'snapshots'; readonly skewMs: number }

const firstFaultMs = 600
const mixes: readonly (readonly Library[])[] = [
  ['lograft'],
  ['lograft'],
  ['lograft', 'java', 'librdkafka'],
  ['java', 'librdkafka'],
]

export function jobsPlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('jobs')
  const drawn = planOf(seed, random.fork('plan'))
  if (seed % 5 === 2) return withMaintenance(drawn)
  if (seed % 10 === 9) return withBacklog(drawn)
  const { brokers } = drawn
  const durationMs = drawn.durationMs + 1500
  const queue = queueOf(seed, Math.min(brokers.length, 3), random.fork('queue'))
  const features = { ...noFeatures, queue }
  const options = { brokers, partitions: 1, durationMs, random }
  const usual = [...(random.chance(0.5) ? faultsOf(options) : []), ...featureFaultsOf(options, features)]
  const plan: Plan = {
    ...drawn,
    ...features,
    durationMs,
    topics: [{ name: 't0', partitions: 1, replicas: queue.replicas, configs: {} }],
    net: { ...drawn.net, chunkBytesMax: 65_536, bytesPerMs: 1_000_000 },
    // On slower disks the workers fall so far behind that they miss the deadline of the final check.
    syncMaxMs: Math.min(drawn.syncMaxMs, 4),
    clients: { ...accidentClients, producers: 0, slowdown: 2 },
    faults: [
      ...usual.filter(({ kind }) => kind !== 'jumpClock'),
      ...queueFaultsOf(options, queue, random.fork('queue faults')),
    ].sort((a, b) => a.atMs - b.atMs),
    disaster: null,
  }
  // An object store does not go back with the disks.
  const canBeTiered = !queue.hazards.includes('compaction') && queue.jobs?.restore?.from !== 'snapshots'
  return canBeTiered && random.chance(0.5) ? withFailingStore(plan, random.fork('tiering')) : plan
}

function queueOf(seed: number, replicas: number, random: SeededRandom): QueuePlan {
  const restores: RestorePlan[] = [{ from: 'backup' }, { from: 'snapshots', skewMs: pick([0, 200], random) }]
  const restore = restores[seed % 5]
  const isDeclared = random.chance(0.4)
  const [compaction, retention] = isDeclared ? [0, 0.6] : [0.45, 0.15]
  const chances = { transactions: 0.5, compaction, retention, recreation: restore ? 0 : 0.2 }
  const hazards = ['transactions', 'compaction', 'retention', 'recreation'] as const
  const backoff = {
    type: pick(['fixed', 'exponential'] as const, random),
    delayMs: pick([50, 400, 1000], random),
    maxMs: 1500,
    jitter: pick([0, 0.5], random),
  }
  return {
    workers: 1 + random.below(3),
    partitions: 1 + random.below(2),
    deliveryLimit: pick([2, 3, 5], random),
    isReadCommitted: random.chance(0.7),
    hazards: hazards.filter((hazard) => random.chance(chances[hazard])),
    replicas,
    jobs: {
      codec: pick(['none', 'none', 'gzip', 'snappy', 'lz4'] as const, random),
      backoff: isDeclared || random.chance(0.7) ? backoff : null,
      deadLetters: isDeclared ? 'copies' : pick(['none', 'headers', 'headers', 'copies'] as const, random),
      workersAfterMs: pick([0, 0, 1000], random),
      delays: pick(['none', 'short', 'short', 'long', 'long', 'long'] as const, random),
      isDeclared,
      libraries: pick(mixes, random),
      restore,
    },
  }
}

/**
 * Failovers and moves of the queue, its coordinator and its dead letters, and clock jumps. Most jumps are about as long
 * as a delay. Together they stay within the hour by which a timestamp may be ahead, and within the retention.
 */
function queueFaultsOf(
  { brokers, durationMs }: Pick<Plan, 'brokers' | 'durationMs'>,
  queue: QueuePlan,
  random: SeededRandom,
): Fault[] {
  const topics = [topicOfQueue(queue), topicOfQueue(queue), '__consumer_offsets', deadLetterTopic]
  const upTo = (count: number, generate: (atMs: number, partition: string) => Fault[]): Fault[] =>
    Array.from({ length: random.below(count + 1) }, () =>
      generate(firstFaultMs + random.below(durationMs - firstFaultMs), pick(topics, random)),
    ).flat()
  return [
    ...upTo(4, (atMs, partition) => {
      const attack = pick(['kill', 'losePower', 'pause', 'isolate'] as const, random)
      return [{ kind: 'attackLeader', atMs, partition, attack, forMs: random.below(800) }]
    }),
    ...upTo(2, (atMs, partition) => [
      { kind: 'reassign', atMs, partition, replicas: shuffled(brokers, random).slice(0, 3) },
      { kind: 'transferLeadership', atMs: atMs + 200, partition },
    ]),
    ...upTo(4, (atMs) => {
      const byMs = pick([-600_000, -1500, -300, -300, 300, 300, 1500, 86_400_000], random)
      return [{ kind: 'jumpClock', atMs, node: pick(brokers, random), byMs }]
    }),
  ]
}
