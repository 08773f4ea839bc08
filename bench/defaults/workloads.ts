/** The workloads of `defaults`, and their targets. */
import type { Scenario, Target } from '../benchmark.ts'
import { aboveSyncingKafka } from '../verdicts.ts'

/** Readers of a backlog have a JVM of their own, so that their garbage does not pause other clients. */
export type Program = 'java' | 'java-readers' | 'lograft'

export interface ClientLoad {
  readonly client: Program
  readonly topic: string
  /** Opens the load in the client program. */
  readonly command: readonly [name: string, ...args: (string | number)[]]
}

export interface Workload extends Scenario, ClientLoad {
  /** `throughput` sends or reads as fast as it can; `latency` sends at a fixed rate. */
  readonly kind: 'throughput' | 'latency'
  /** Also the replication factor. */
  readonly brokers: 1 | 3
  readonly partitions: number
  /** Whether Kafka also takes turns in which it syncs before it acknowledges, as lograft does. */
  readonly hasSyncingKafka?: boolean
  /** Whether the logs are evicted from the page cache before each turn. */
  readonly isCold?: boolean
  /** Whether an additional turn counts the system calls per produce request. */
  readonly countsSyscalls?: boolean
  /** Whether it writes so much that its topic must be deleted after each turn. */
  readonly fillsDisk?: boolean
  /** A bare program also takes turns, and makes durable writes of this size for each broker. */
  readonly bareRoundBytes?: number
}

export const usualTurnSeconds = 5

/** The topic that all readers of a backlog share. It is written once, with records of 1 kB. */
export const backlog = { topic: 'backlog', partitions: 100, records: 2_000_000 }

const aim = (metric: string, ratio: number): Target => ({ kind: 'aim', metric, ratio })
const ofPreviousRelease = (metric: string, ratio: number): Target => ({
  kind: 'requirement',
  metric,
  ratio,
  peer: 'other build',
})
const memoryLimit: Target = { kind: 'requirement', metric: 'peak MB', ratio: 0.5 }
const producerAims = [aim('MB/s', 1), aim('CPU s/GB', 1.25)]
const replicatedTargets = [ofPreviousRelease('MB/s', 1), aim('CPU s/GB', 0.85)]
const consumerTargets = [ofPreviousRelease('MB/s', 0.85)]

function javaProducer(name: string, brokers: 1 | 3, partitions: number, { codec = 'none' } = {}): Workload {
  const title = [
    'Java producer',
    partitions === 1 ? '1 partition' : `${partitions.toLocaleString('en-US')} partitions`,
    ...(brokers === 1 ? [] : ['three brokers']),
    ...(codec === 'none' ? [] : [codec]),
  ].join(', ')
  return {
    name,
    title,
    kind: 'throughput',
    brokers,
    partitions,
    client: 'java',
    topic: name,
    command: ['flood', 1000, `compression.type=${codec}`],
    hasSyncingKafka: true,
    countsSyscalls: codec === 'none',
    fillsDisk: true,
    targets: producerAims,
  }
}

const nodeProducer: Workload = {
  name: 'node',
  title: "lograft's producer for Node, 4 partitions",
  kind: 'throughput',
  brokers: 1,
  partitions: 4,
  client: 'lograft',
  hasSyncingKafka: true,
  topic: 'node',
  command: ['flood', 1000],
  fillsDisk: true,
  targets: [aim('MB/s', 1)],
}

/** A consumer reads the last `share` of the backlog, again and again. */
function backlogReader(name: string, title: string, share: number): Workload {
  const { topic, partitions } = backlog
  return {
    name,
    title,
    kind: 'throughput',
    brokers: 1,
    partitions,
    client: 'java-readers',
    topic,
    command: ['backlog', share],
    targets: consumerTargets,
  }
}

/** The latency from one producer to one consumer that keeps up. */
function live(name: string, title: string): Workload {
  return {
    name,
    title,
    kind: 'latency',
    brokers: 1,
    partitions: 10,
    client: 'java',
    topic: name,
    command: ['tail', tail.recordBytes, 1, 10, tail.perSecond],
    targets: [ofPreviousRelease('p99 ms', 1)],
  }
}

const tail = { recordBytes: 100, perSecond: 500 }

const inPart = (part: string, list: readonly Workload[]) => list.map((workload) => ({ ...workload, part }))

const all: readonly Workload[] = [
  ...inPart('producers', [
    {
      ...javaProducer('java-1', 1, 1),
      // The producer's five requests of 16 KiB form two groups, which take turns.
      bareRoundBytes: 40 * 1024,
      targets: [ofPreviousRelease('MB/s', 1), aim('MB/s', 0.8)],
    },
    {
      ...javaProducer('java-100', 1, 100),
      targets: [ofPreviousRelease('MB/s', 1), aim('MB/s', 1), aim('CPU s/GB', 1)],
    },
    javaProducer('java-lz4', 1, 100, { codec: 'lz4' }),
    {
      ...javaProducer('java-zstd', 1, 100, { codec: 'zstd' }),
      targets: [{ kind: 'requirement', metric: 'CPU s/GB', ratio: 1.2 }, ...producerAims],
    },
    nodeProducer,
  ]),
  ...inPart('consumers', [
    live('live', 'producer to tailing consumer'),
    backlogReader('backlog', 'Java consumer, backlog on 100 partitions', 1),
  ]),
  ...inPart('replicated', [
    {
      ...javaProducer('three-100', 3, 100),
      bareRoundBytes: 2 ** 20,
      targets: [...replicatedTargets, aim('MB/s', 0.8)],
    },
  ]),
  {
    ...backlogReader('backlog-cold', 'Java consumer, backlog, cold page cache', 0.5),
    isCold: true,
    isOptional: true,
  },
]

export const workloads = all.map(
  (one): Workload => ({
    ...one,
    targets: [
      ...(one.hasSyncingKafka ? [aboveSyncingKafka('MB/s')] : []),
      ...(one.targets ?? []),
      memoryLimit,
    ],
  }),
)
