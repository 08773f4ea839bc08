/** What is measured for each release, the most important first. */
import type { Results } from './benchmark.ts'
import type { BenchmarkName } from './benchmarks.ts'
import { isCurrent } from './results.ts'

export interface Step {
  readonly benchmark: BenchmarkName
  readonly scenarios: readonly string[]
  /** Replaces the benchmark's own number of rounds. */
  readonly rounds?: number
}

/** The steps of a part share their clusters, so that Kafka's long warm-up is paid once. */
export interface Part {
  readonly name: string
  /** An estimate for two cores. Much of it is Kafka's warm-up, which varies. */
  readonly minutes: number
  readonly steps: readonly Step[]
}

/**
 * The first three parts are the README's table. Commits come last on a cluster, because Kafka keeps the 50 partitions of
 * its offsets topic, and compacts them.
 */
export const parts: readonly Part[] = [
  {
    name: 'one-broker',
    minutes: 10,
    steps: [
      // The README shows this row's memory, to which no earlier row may have added.
      { benchmark: 'defaults', scenarios: ['java-100'] },
      { benchmark: 'acks', scenarios: ['one-0', 'one-1', 'one-all'] },
      { benchmark: 'production', scenarios: ['commits'] },
    ],
  },
  {
    name: 'recovery',
    minutes: 3,
    steps: [
      { benchmark: 'start', scenarios: ['one', 'three'] },
      { benchmark: 'failover', scenarios: ['kill'], rounds: 3 },
    ],
  },
  {
    name: 'three-brokers',
    minutes: 8,
    steps: [{ benchmark: 'defaults', scenarios: ['three-100'], rounds: 3 }],
  },
  {
    name: 'workloads',
    minutes: 14,
    steps: [
      {
        benchmark: 'defaults',
        scenarios: ['java-1', 'java-lz4', 'java-zstd', 'node', 'live', 'backlog'],
        rounds: 3,
      },
      { benchmark: 'production', scenarios: ['services', 'keyed', 'transactions'] },
    ],
  },
  {
    name: 'tls',
    minutes: 3,
    steps: [{ benchmark: 'production', scenarios: ['tls-produce', 'tls-consume'] }],
  },
  { name: 'three-commits', minutes: 5, steps: [{ benchmark: 'everyday', scenarios: ['commits'] }] },
  {
    name: 'three-acks',
    minutes: 8,
    steps: [{ benchmark: 'acks', scenarios: ['three-0', 'three-1', 'three-all'], rounds: 3 }],
  },
  {
    name: 'maintenance',
    minutes: 18,
    steps: [{ benchmark: 'production', scenarios: ['day', 'day-compaction', 'day-restart'] }],
  },
  { name: 'replacement', minutes: 8, steps: [{ benchmark: 'production', scenarios: ['replaced'] }] },
  { name: 'silence', minutes: 2, steps: [{ benchmark: 'failover', scenarios: ['silent'], rounds: 3 }] },
  {
    name: 'neighbors',
    minutes: 7,
    steps: [
      {
        benchmark: 'neighbors',
        scenarios: [
          ...['nobody', 'import', 'tiny-batches', 'backlog', 'logins', 'http-search', 'create', 'delete'],
          ...['http-first', 'three-create', 'three-delete'],
        ],
      },
    ],
  },
  {
    name: 'tables',
    minutes: 4,
    steps: [
      {
        benchmark: 'tables',
        scenarios: [
          'serial',
          'one-hot',
          'one-spread',
          'three-spread',
          'eight-spread',
          'start-small',
          'start-large',
        ],
      },
    ],
  },
  {
    name: 'clients',
    minutes: 6,
    steps: [
      { benchmark: 'kafkajs', scenarios: ['batched', 'single', 'each-message', 'idle'] },
      { benchmark: 'typed', scenarios: ['send-json', 'loop-json', 'send-avro', 'loop-avro'] },
    ],
  },
]

/** Returns the steps with only those scenarios that this release has not yet measured on this machine. */
export function pendingSteps({ steps }: Part, savedOf: (benchmark: BenchmarkName) => Results): Step[] {
  return steps
    .map((step) => {
      const saved = savedOf(step.benchmark)
      return { ...step, scenarios: step.scenarios.filter((name) => !saved[name]?.some(isCurrent)) }
    })
    .filter(({ scenarios }) => scenarios.length > 0)
}
