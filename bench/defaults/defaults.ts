/** Kafka's Java clients and librdkafka, with their default settings, on each cluster in turns. */
import type { Benchmark, Options, Sample, Samples } from '../benchmark.ts'
import { createTopic, peerFlags, type Running, startAll } from '../clusters.ts'
import { evictLogs } from '../page-cache.ts'
import { latencySample, throughputSample } from '../samples.ts'
import { inTurns } from '../turns.ts'
import { withUsage } from '../usage.ts'
import { Clients, type Load } from './clients.ts'
import { canCountSyscalls, countSyscalls } from './syscalls.ts'
import { backlog, javaProducer, type Workload, workloads } from './workloads.ts'

export const defaults: Benchmark<Workload> = {
  summary: 'real clients, with default settings on both sides and at equal durability; about 10 minutes',
  flags: [...peerFlags, 'rounds'],
  scenarios: workloads,
  run,
}

interface Loaded extends Running {
  readonly load: Load
  readonly background: Load | undefined
}

/** For Kafka, by its number of brokers. Three JVMs take longer, because they share the cores while they compile. */
const kafkaWarmUpSeconds = { 1: 20, 3: 45 }
/** V8 compiles sooner. A shorter warm-up can only put lograft at a disadvantage. */
const lograftWarmUpSeconds = { 1: 6, 3: 12 }
const countedTurnSeconds = 1
const quickTurnSeconds = 0.3
const quickBacklogRecords = 20_000

/** Workloads share their clusters and client processes, because a JVM takes long to warm up. */
async function* run(chosen: readonly Workload[], options: Options): AsyncIterable<[Workload, Samples]> {
  await using clients = new Clients()
  for (const brokers of [1, 3] as const) {
    const sharing = chosen.filter((workload) => workload.brokers === brokers)
    if (sharing.length === 0) continue
    await using running = await startAll(brokers, options)
    const needsBacklog = sharing.some(
      ({ topic, background }) => (background?.topic ?? topic) === backlog.topic,
    )
    // Writing the backlog takes as long as the warm-up on 100 partitions, and replaces it.
    const warmUps = needsBacklog ? [1] : [1, 100]
    for (const partitions of options.quick ? [] : warmUps) await warmUp(clients, running, brokers, partitions)
    if (needsBacklog) await writeBacklog(clients, running, options)
    for (const workload of sharing)
      yield [workload, await measure(await connect(clients, running, workload), workload, options)]
  }
}

/** Kafka goes first, so that its longer warm-up also warms the client. */
async function warmUp(
  clients: Clients,
  running: readonly Running[],
  brokers: 1 | 3,
  partitions: number,
): Promise<void> {
  const workload = javaProducer(`warm-up-${partitions}`, brokers, partitions)
  for (const { name, load } of await connect(clients, running.toReversed(), workload)) {
    await load.run((name === 'Kafka' ? kafkaWarmUpSeconds : lograftWarmUpSeconds)[brokers] / 2)
    await load.close()
  }
}

async function writeBacklog(
  clients: Clients,
  running: readonly Running[],
  { quick }: Options,
): Promise<void> {
  for (const { cluster } of running) {
    await createTopic(cluster, backlog.topic, backlog.partitions)
    await clients.fill(cluster.bootstrap, backlog.topic, quick ? quickBacklogRecords : backlog.records)
  }
}

async function connect(clients: Clients, running: readonly Running[], workload: Workload): Promise<Loaded[]> {
  const loaded: Loaded[] = []
  const { topic, partitions, topicConfigs } = workload
  for (const { name, cluster } of running) {
    if (topic !== backlog.topic) await createTopic(cluster, topic, partitions, topicConfigs)
    const load = await clients.open(workload, cluster.bootstrap)
    const background = workload.background && (await clients.open(workload.background, cluster.bootstrap))
    loaded.push({ name, cluster, load, background })
  }
  return loaded
}

async function measure(loaded: readonly Loaded[], workload: Workload, options: Options): Promise<Samples> {
  const timed = await inTurns(loaded, { rounds: 3, ...options }, (contestant, isWarmUp) => {
    const seconds = isWarmUp ? workload.warmUpSeconds : workload.turnSeconds
    return timedTurn(contestant, workload, options.quick ? quickTurnSeconds : seconds)
  })
  const samples: Record<string, readonly Sample[]> = {}
  for (const contestant of loaded) {
    const counted = workload.countsSyscalls && canCountSyscalls() ? [await countedTurn(contestant)] : []
    samples[contestant.name] = [...(timed[contestant.name] ?? []), ...counted]
    await contestant.load.close()
    await contestant.background?.close()
  }
  return samples
}

async function timedTurn(loaded: Loaded, { kind, isCold }: Workload, seconds: number): Promise<Sample> {
  const { cluster, load, background } = loaded
  if (isCold) evictLogs(cluster.pids)
  if (background !== undefined) {
    const [{ p50, p99 }, read] = await Promise.all([load.run(seconds), background.run(seconds)])
    return { 'p50 ms': p50, 'p99 ms': p99, 'backlog MB/s': read.bytes / 1e6 / read.seconds }
  }
  const report = await withUsage(cluster.pids, () => load.run(seconds))
  return kind === 'throughput' ? throughputSample(report) : latencySample(report)
}

/** Counting has its own turn, because tracepoints add a little to every system call on the machine. */
async function countedTurn({ cluster, load }: Loaded): Promise<Sample> {
  await load.count()
  const [{ records, requests }, counts] = await countSyscalls(cluster.pids, () =>
    load.run(countedTurnSeconds),
  )
  return Object.fromEntries(
    Object.entries({ records, ...counts }).map(([name, count]) => [`${name}/request`, count / requests]),
  )
}
