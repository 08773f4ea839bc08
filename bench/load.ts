/** `lograft bench` on each cluster. It needs no Java client, so it is the quickest way to compare two builds. */
import { type Benchmark, oneByOne, type Sample, type Scenario } from './benchmark.ts'
import { type Cluster, createTopic, peerFlags, startAll } from './clusters.ts'
import { type BenchCommand, lograftBench } from './lograft-bench.ts'
import { latencySample, throughputSample } from './samples.ts'
import { inTurns } from './turns.ts'
import { withUsage } from './usage.ts'

interface Load extends Scenario, Pick<BenchCommand, 'mode' | 'flags'> {
  readonly brokers: number
  readonly partitions: number
}

const topic = 'load'
const rate = 3000
const producing = { mode: 'produce', brokers: 1, partitions: 100 } as const

export const load: Benchmark<Load> = {
  summary: '`lograft bench` with records of 1 kB; about 2 minutes with --alone, and 4 with --build',
  flags: peerFlags,
  scenarios: [
    { ...producing, name: 'produce-1', title: 'produce, 1 partition', partitions: 1 },
    { ...producing, name: 'produce-100', title: 'produce, 100 partitions' },
    { ...producing, name: 'lz4', title: 'produce, 100 partitions, lz4', flags: { compression: 'lz4' } },
    { ...producing, name: 'three', title: 'produce, 100 partitions, three brokers', brokers: 3 },
    { ...producing, name: 'consume', title: 'consume, 100 partitions', mode: 'consume' },
    {
      ...producing,
      name: 'latency',
      title: 'end to end, 3,000 keyed records/s, 100 partitions',
      mode: 'end-to-end',
      flags: { rate, keys: 1000 },
    },
  ],
  run: oneByOne(async (scenario, options) => {
    const { quick } = options
    await using running = await startAll(scenario.brokers, options)
    for (const { cluster } of running) {
      await createTopic(cluster, topic, scenario.partitions)
      if (scenario.mode !== 'consume') continue
      const flags = { records: quick ? 5000 : 500_000 }
      await lograftBench({ mode: 'produce', bootstrap: cluster.bootstrap, topic, flags })
    }
    return await inTurns(running, { rounds: 5, quick }, ({ cluster }) =>
      turn(scenario, cluster, quick ? 0.2 : 2),
    )
  }),
}

async function turn({ mode, flags }: Load, { bootstrap, pids }: Cluster, duration: number): Promise<Sample> {
  const run = (timing: BenchCommand['flags']) =>
    withUsage(pids, () => lograftBench({ mode, bootstrap, topic, flags: { ...flags, ...timing } }))
  if (mode === 'consume') return throughputSample(await run({}))
  if (mode === 'produce') return throughputSample(await run({ duration }))
  // Each turn starts a new client, whose first records would set the p99. The broker's CPU time includes the warm-up.
  const warmup = duration / 2
  const result = await run({ duration, warmup })
  const { p50 = Number.NaN, p99 = Number.NaN } = result.latencyMs.endToEnd ?? {}
  return latencySample({ ...result, p50, p99, records: result.records + warmup * rate })
}
