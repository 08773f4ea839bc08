/** Benchmarks Kafka's own share consumers against three brokers. docs/performance.md describes the method. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../client/client.ts'
import { until } from '../../test/support/until.ts'
import type { Benchmark, Options, Sample, Samples, Scenario, Target } from '../benchmark.ts'
import {
  type Cluster,
  createTopic,
  leadersOf,
  peerFlags,
  quietLogger,
  type Running,
  startAll,
} from '../clusters.ts'
import { inTurns } from '../turns.ts'
import { type Library, Workers } from './workers.ts'

interface ShareScenario extends Scenario {
  readonly library: Library
  readonly pollRecords: number
  /** How many of the partitions get jobs. */
  readonly busyPartitions: number
}

/** The number of brokers, which is also the number of partitions and of workers. */
const brokers = 3
const jobMs = 40
const jobsPerPartition = 150
/**
 * `fullPoll` is the number of jobs in a full poll, and `lockMs` is how long the broker locks those jobs. Running them
 * takes two thirds of `lockMs`. Kafka's defaults (500 jobs, 30 s) give the same ratio.
 */
const [fullPoll, lockMs] = [50, 3000]
const heartbeatMs = 500
/** A measurement ends after this time at the latest, and counts only the jobs that have run by then. */
const turnMsMax = 30_000
/** A job may be delivered twice. To count late duplicates, the benchmark waits until no job has run for this long. */
const quietMs = 1000
const progressEveryMs = 25
const joinWithinMs = 120_000
/** About ten jobs fit into a batch. */
const [job, batchBytesMax] = ['j'.repeat(100), 1200]

const settings = {
  'group.share.min.record.lock.duration.ms': lockMs,
  'group.share.record.lock.duration.ms': lockMs,
  'group.share.min.heartbeat.interval.ms': heartbeatMs,
  'group.share.heartbeat.interval.ms': heartbeatMs,
}

const targets: Target[] = [
  { kind: 'requirement', metric: 'jobs/s', ratio: 0.9 },
  { kind: 'requirement', metric: 'runs per job', ratio: 1 },
]

function scenariosOf(part: string, title: string, library: Library, pollRecords: number): ShareScenario[] {
  const common = { part, library, pollRecords, targets }
  return [
    { ...common, name: `${part}-even`, title: `${title}, even backlog`, busyPartitions: brokers },
    { ...common, name: `${part}-skewed`, title: `${title}, skewed backlog`, busyPartitions: 1 },
  ]
}

/** Starts the workers. Resolves when each has been assigned partitions, and a few warm-up jobs have run. */
async function startGroup(
  cluster: Cluster,
  workers: Workers,
  { name, pollRecords }: ShareScenario,
): Promise<void> {
  const { bootstrap } = cluster
  await using client = new Client({ bootstrap, logger: quietLogger })
  const admin = client.admin()
  await admin.alterConfigs({ type: 'group', name }, { 'share.auto.offset.reset': 'earliest' })
  await createTopic(cluster, name, brokers)
  if (new Set(await leadersOf(cluster, name)).size < brokers)
    throw new Error(`the partitions of ${name} do not have different leaders`)
  await workers.open(bootstrap, { topic: name, workers: brokers, pollRecords, jobMs })
  const hasStarted = async () => (await workers.progress(bootstrap)).finished === brokers
  await until(`the first records of ${name} have run`, hasStarted, joinWithinMs)
  const isAssigned = async () => {
    const { members } = await admin.describeGroup(name)
    return members.filter(({ assignment }) => assignment.length > 0).length === brokers
  }
  await until(`all workers of ${name} have partitions`, isAssigned, joinWithinMs)
  // The coordinator has assigned the partitions, but a worker learns its assignment only with its next heartbeat.
  await sleep(4 * heartbeatMs)
}

async function drain(
  { bootstrap }: Cluster,
  workers: Workers,
  scenario: ShareScenario,
  scale: number,
): Promise<Sample> {
  const { name: topic, busyPartitions } = scenario
  const length = busyPartitions * jobsPerPartition * scale
  const jobs = Array.from({ length }, (_, n) => ({ topic, partition: n % busyPartitions, value: job }))
  await using client = new Client({ bootstrap, logger: quietLogger })
  const before = await workers.progress(bootstrap)
  const sent = client.producer({ batchBytesMax }).sendAll(jobs)
  // The measurement starts with the first job, so that it excludes the producer's startup.
  let [progress, startMs] = [before, performance.now()]
  const watch = async (): Promise<void> => {
    while (progress.finished - before.finished < jobs.length && performance.now() - startMs < turnMsMax) {
      const hasBegun = progress.runs > before.runs
      await sleep(progressEveryMs)
      progress = await workers.progress(bootstrap)
      if (!hasBegun && progress.runs > before.runs) startMs = performance.now() - jobMs
    }
  }
  await Promise.all([sent, watch()])
  const rate = (1000 * (progress.finished - before.finished)) / (performance.now() - startMs)
  for (let runs = -1; runs < progress.runs; progress = await workers.progress(bootstrap)) {
    runs = progress.runs
    await sleep(quietMs)
  }
  const [finished, runs] = [progress.finished - before.finished, progress.runs - before.runs]
  return { 'jobs/s': rate, 'runs per job': runs / finished, 'repeated deliveries': runs - finished }
}

async function measure(
  running: readonly Running[],
  scenario: ShareScenario,
  options: Options,
): Promise<Samples> {
  await using workers = new Workers(scenario.library)
  for (const { cluster } of running) await startGroup(cluster, workers, scenario)
  const samples = await inTurns(running, { rounds: 3, warmsUp: false, ...options }, ({ cluster }) =>
    drain(cluster, workers, scenario, options.quick ? 0.1 : 1),
  )
  for (const { cluster } of running) await workers.close(cluster.bootstrap)
  return samples
}

export const share: Benchmark<ShareScenario> = {
  summary: "Java's and librdkafka's share consumers on three brokers: rate and repeated deliveries",
  flags: [...peerFlags, 'rounds'],
  scenarios: [
    ...scenariosOf('java', `Java, ${fullPoll} jobs a poll`, 'java', fullPoll),
    ...scenariosOf('librdkafka', 'librdkafka, one job a poll', 'librdkafka', 1),
    ...[
      ...scenariosOf('java-single', 'Java, one job a poll', 'java', 1),
      ...scenariosOf('librdkafka-full', `librdkafka, ${fullPoll} jobs a poll`, 'librdkafka', fullPoll),
    ].map((scenario) => ({ ...scenario, isOptional: true })),
  ],
  async *run(scenarios, options) {
    await using running = await startAll(brokers, options, { settings })
    for (const scenario of scenarios) yield [scenario, await measure(running, scenario, options)]
  },
}
