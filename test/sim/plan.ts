/**
 * What a seed stands for, as data: the cluster, its settings, the workloads and the faults of a run. It is
 * drawn before the run begins. Each feature is switched on or off, not only varied.
 */
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { PathShape } from '../../src/testkit/world/sim-path.ts'
import type { SettingValues } from '../support/settings.ts'
import type { AccidentPlan } from './accidents/plan.ts'
import type { DamagePlan, DamageWavesPlan } from './damage/configs.ts'
import { type DisasterPlan, disasterOf } from './disaster/plan.ts'
import { type Fault, faultsOf, shuffled } from './faults.ts'
import { featureFaultsOf } from './feature-faults.ts'
import { type Features, featuresOf } from './features.ts'
import type { FullMajorityPlan } from './full-disks/configs.ts'
import { type FullMinorityPlan, fullMinorityOf } from './full-minority.ts'
import type { ExpiringTopicPlan } from './retention/configs.ts'
import type { SlowBrokerPlan } from './slow-broker.ts'
import type { TieringPlan } from './tiering/plan.ts'

export type { SnapshotsPlan, TransactionsPlan } from './features.ts'

export interface TopicPlan {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly configs: { readonly [name: string]: string }
}

export interface BalancerPlan {
  /** The host of each broker. */
  readonly hosts: readonly string[]
  /** Whether an operator reassigns partitions too, to any brokers. */
  readonly hasOperator: boolean
  readonly drains: boolean
  /** The topics are created without a factor while only the first `hosts` get replicas. The others follow after `afterMs`. */
  readonly growth?: { readonly hosts: number; readonly afterMs: number }
}

export interface Plan extends Features {
  readonly seed: number
  /** See life-cycle/plan.ts. */
  readonly isLifeCycle?: boolean
  /** See tiering/plan.ts. */
  readonly tiering?: TieringPlan
  /** See retention/plan.ts. */
  readonly retention?: ExpiringTopicPlan
  /** See balancer/plan.ts. */
  readonly balancer?: BalancerPlan
  /** Follows the faults, instead of the usual phases. See accidents/plan.ts. */
  readonly accident?: AccidentPlan
  readonly durationMs: number
  readonly brokers: readonly number[]
  /** The controllers. Other brokers are observers of the cluster's log. */
  readonly voters: readonly number[]
  /** Settings and knobs of every broker. */
  readonly settings: SettingValues
  readonly electionTimeoutMs: number
  readonly topics: readonly TopicPlan[]
  readonly net: Partial<PathShape>
  readonly syncMaxMs: number
  /** How much the disk of each broker has free at first. There is room again when the faults are over. */
  readonly freeBytes?: readonly number[]
  readonly clients: {
    readonly producers: number
    readonly rawProducers: number
    readonly readers: number
    readonly offsetCommitters: number
    readonly groupMembers: number
    readonly offsetListers: number
    /** Clients that ask random brokers for leaders. */
    readonly metadataReaders: number
    /** Lengthens the pauses of idempotent producers and transactional writers by this factor. */
    readonly slowdown?: number
    readonly deletesRecords: boolean
    readonly managesTopics: boolean
    readonly codecs: readonly ('none' | 'gzip' | 'snappy' | 'lz4')[]
  }
  readonly faults: readonly Fault[]
  /** Follows the faults, instead of the usual phases. */
  readonly disaster?: DisasterPlan | null
  /**
   * If set, the simulation fills the disks until no majority of the replicas can write. This phase runs after the
   * random faults, while the clients are still working.
   */
  readonly fullMajority?: FullMajorityPlan
  /** If set, the log of a running leader is damaged while the clients are still working. */
  readonly damage?: DamagePlan
  /** If set, all replicas are damaged while the clients are still working. */
  readonly damageWaves?: DamageWavesPlan
  /** Follows the convergence. */
  readonly fullMinority?: FullMinorityPlan | null
  /** Precedes the faults. */
  readonly slowBroker?: SlowBrokerPlan
  /** Follows the convergence; see hung-disks.ts. */
  readonly hungMinority?: { readonly blockingShare: number }
  /** The brokers that are healthy in the liveness phase. The others are dead or isolated until its end. */
  readonly core: readonly number[]
  readonly others: 'dead' | 'isolated'
  /** How all brokers are stopped between the last write and the final reading. */
  readonly finalShutdown: 'kill' | 'losePower' | 'stop'
}

type Chance = (probability?: number) => boolean
type OneOf = <T>(...choices: T[]) => T

export function planOf(seed: number, random: SeededRandom): Plan {
  const durationMs = 1500 + random.below(2500)
  const on = (probability = 0.5): boolean => random.chance(probability)
  const oneOf = <T>(...choices: T[]): T => choices[random.below(choices.length)] as T
  const brokers = Array.from({ length: oneOf(1, 2, 3, 3, 3, 3, 4, 5) }, (_, i) => i + 1)
  const voters = on(0.7) ? brokers : brokers.slice(0, 1 + random.below(brokers.length))
  const electionTimeoutMs = oneOf(160, 160, 320, 640)
  const topics = topicsOf(brokers.length, random, on, oneOf)
  const features = featuresOf(brokers.length, random)
  const partitions = topics.reduce((sum, { partitions }) => sum + partitions, 0)
  const faultOptions = { brokers, partitions, durationMs, random }
  return {
    seed,
    durationMs,
    brokers,
    voters,
    electionTimeoutMs,
    settings: {
      ...settingsOf(electionTimeoutMs, oneOf),
      ...ringSettings(seed),
      ...threadPoolSettings(seed),
      ...walSettings(seed),
      ...checkpointSettings(seed),
    },
    topics,
    net: {
      delayMs: oneOf(0.1, 0.5, 2),
      jitterMs: oneOf(0.1, 1, 5, 20),
      splitChance: oneOf(0, 0, 0.1, 0.3),
      chunkBytesMax: oneOf(7, 200, 65_536, 65_536),
      bytesPerMs: oneOf(200, 10_000, 1_000_000, 1_000_000),
      windowBytes: oneOf(1000, 65_536, 262_144),
    },
    syncMaxMs: oneOf(1, 4, 4, 30),
    clients: {
      producers: random.below(3),
      rawProducers: 1 + random.below(3),
      readers: 1 + random.below(3),
      offsetCommitters: random.below(3),
      groupMembers: on(0.2) ? 1 + random.below(2) : 0,
      offsetListers: random.below(2),
      metadataReaders: on(0.3) ? 1 : 0,
      deletesRecords: on(0.3),
      managesTopics: on(0.3),
      codecs: on() ? ['none'] : ['none', 'gzip', 'snappy', 'lz4'],
    },
    ...features,
    faults: [...faultsOf(faultOptions), ...featureFaultsOf(faultOptions, features)].sort(
      (a, b) => a.atMs - b.atMs,
    ),
    disaster: disasterOf(brokers, random.fork('disaster')),
    core: coreOf(brokers, voters, random),
    others: oneOf('dead', 'isolated'),
    finalShutdown: oneOf('kill', 'losePower', 'losePower', 'stop'),
    fullMinority: fullMinorityOf(new SeededRandom(seed).fork('full minority')),
  }
}

/** Every other seed has a small ring, which wraps around and fills up: 32 or 128 KiB. */
function ringSettings(seed: number): Plan['settings'] {
  const pooled = { pooledBytesMin: 1 }
  if (seed % 2 === 0) return pooled
  return { ...pooled, ringBytesMin: 0, 'lograft.tail.bytes.max': seed % 4 === 1 ? 0 : 131_072 }
}

/** All, some or no writes go to the thread pool, and every fourth seed validates batches in a later turn. */
function threadPoolSettings(seed: number): Plan['settings'] {
  const bytesMin = [1, 400, 524_288][seed % 3] ?? 1
  return { threadPoolWriteBytesMin: bytesMin, ...(seed % 4 === 3 && { inlineValidationBytesMax: 1200 }) }
}

/** Most seeds use the write-ahead log, for all writes or the smallest, with a checkpoint every 3 to 256 rounds. */
function walSettings(seed: number): Plan['settings'] {
  return {
    walRecordBytesMax: [131_072, 131_072, 400, 131_072, 0][seed % 5] ?? 0,
    walFileBytes: [12_288, 65_536, 1_048_576][(seed % 7) % 3] ?? 0,
  }
}

/**
 * Chooses how often logs write checkpoints, which shorten recovery. Most seeds get values far below the defaults. Even
 * a short simulation then saves the producer state in the middle of a segment, and writes checkpoints for idle logs.
 */
function checkpointSettings(seed: number): Plan['settings'] {
  return {
    recoveryPointBytes: [600, 4000, 8_388_608][(seed % 11) % 3] ?? 0,
    checkpointIntervalMs: [30_000, 40, 400][(seed % 13) % 3] ?? 0,
  }
}

function settingsOf(electionTimeoutMs: number, oneOf: OneOf): Plan['settings'] {
  return {
    'group.initial.rebalance.delay.ms': 0,
    'log.retention.check.interval.ms': oneOf(50, 300, 2000),
    'offsets.topic.num.partitions': oneOf(1, 2),
    'transaction.state.log.num.partitions': 2,
    imageChangesMax: oneOf(5, 50, 10_000),
    syncsInFlightMax: oneOf(1, 4),
    appendBytesMax: oneOf(100, 2000, 1_048_576, 1_048_576),
    appendsInFlightMax: oneOf(1, 64),
    'lograft.files.open.max': oneOf(2, 8, 0),
    'controlled.shutdown.timeout.ms': 2000,
    'lograft.election.timeout.ms': electionTimeoutMs,
    'lograft.heartbeat.ms': electionTimeoutMs / 4,
    tickMs: electionTimeoutMs / 8,
    peerConnectTimeoutMs: 2 * electionTimeoutMs,
    peerIdleTimeoutMs: 2 * electionTimeoutMs,
    peerBackoffMs: 10,
    peerBackoffMaxMs: 100,
  }
}

function topicsOf(brokers: number, random: SeededRandom, on: Chance, oneOf: OneOf): TopicPlan[] {
  const topics: TopicPlan[] = []
  for (let i = 0; i <= random.below(3); i++) {
    const replicas = on(0.7) ? Math.min(brokers, 3) : 1 + random.below(brokers)
    topics.push({
      name: `t${i}`,
      partitions: 1 + random.below(2),
      replicas,
      configs: {
        'segment.bytes': String(oneOf(1024, 4096, 65_536, 1_048_576)),
        'index.interval.bytes': String(oneOf(0, 100, 4096)),
        ...(on(0.2) && { 'segment.ms': String(oneOf(200, 1000)) }),
        ...(on(0.2) && { 'retention.ms': String(oneOf(300, 2000)) }),
        ...(on(0.2) && { 'retention.bytes': String(oneOf(0, 3000)) }),
        ...(on(0.15) && { 'flush.messages': '50', 'flush.ms': String(oneOf(100, 1000)) }),
        ...(on(0.2) && { 'message.timestamp.type': 'LogAppendTime' }),
        ...(on(0.2) && { 'min.insync.replicas': String(1 + random.below(replicas)) }),
      },
    })
  }
  return topics
}

/** Returns a majority of the controllers and of all brokers, which must be able to serve. */
export function coreOf(
  brokers: readonly number[],
  voters: readonly number[],
  random: SeededRandom,
): number[] {
  const majority = (of: readonly number[]): number => (of.length >>> 1) + 1
  const core = new Set(shuffled(voters, random).slice(0, majority(voters)))
  for (const broker of shuffled(brokers, random)) if (core.size < majority(brokers)) core.add(broker)
  return [...core].sort((a, b) => a - b)
}
