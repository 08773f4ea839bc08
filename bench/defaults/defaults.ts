/** Real clients on each cluster in turns. All settings are the defaults, unless the title of a workload names others. */
import type { Benchmark, Options, Sample, Samples } from '../benchmark.ts'
import { type Cluster, createTopic, peerFlags, type Running, startAll } from '../clusters.ts'
import { bareDisk, writeBare } from '../limits/disk.ts'
import { evictLogs } from '../page-cache.ts'
import { diagnostics, latencySample, throughputSample } from '../samples.ts'
import { type Entrant, entrantsOf } from '../syncing-kafka.ts'
import { inTurns } from '../turns.ts'
import { meterCompiler, withUsage } from '../usage.ts'
import { syncingKafka } from '../verdicts.ts'
import { warmTurn, warmUpAll } from '../warm-up.ts'
import { Clients, type Load } from './clients.ts'
import { openSession, type Session } from './session.ts'
import { canCountSyscalls, countSyscalls } from './syscalls.ts'
import { backlog, usualTurnSeconds, type Workload, workloads } from './workloads.ts'

export const defaults: Benchmark<Workload> = {
  summary: 'real clients, with default settings on both sides; about half an hour',
  flags: [...peerFlags, 'rounds', 'seconds'],
  scenarios: workloads,
  run,
}

interface Connected extends Running {
  readonly session: Session
}

/** By the number of brokers. Three JVMs take longer, because they share the cores and the requests. */
const warmUpTurnsMax = { 1: 24, 3: 40 }
/** What V8 needs for most of its compiling, in the first workload of a cluster. */
const nodeWarmUpSeconds = { 1: 10, 3: 25 }
/** The turn spans several checkpoints of the write-ahead log, each of which syncs every partition. */
const countedTurnSeconds = 8
const bareTurnSecondsMax = 2
const quickTurnSeconds = 0.3
const quickBacklogRecords = 20_000

const readsBacklog = ({ topic }: Workload) => topic === backlog.topic

/** Workloads and rounds share their clusters and client processes, because a JVM takes long to warm up. */
async function* run(chosen: readonly Workload[], options: Options): AsyncIterable<[Workload, Samples]> {
  await using clients = new Clients(options.node)
  for (const brokers of [1, 3]) {
    const sharing = chosen.filter((one) => one.brokers === brokers)
    if (sharing.length === 0) continue
    await using running = await startAll(brokers, options)
    for (const workload of sharing) {
      if (workload === sharing.find(readsBacklog)) await writeBacklog(clients, running, options)
      const connected: Connected[] = []
      for (const product of running)
        connected.push({ ...product, session: await openSession(clients, product.cluster, workload) })
      const entrants = entrantsOf(connected, workload.hasSyncingKafka ?? false)
      yield [workload, await measure(entrants, workload, options, workload === sharing[0])]
      for (const { session } of connected) await session.close()
    }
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

async function measure(
  connected: readonly (Connected & Entrant)[],
  workload: Workload,
  options: Options,
  isCold: boolean,
): Promise<Samples> {
  const { quick } = options
  const seconds = options.seconds ?? (quick ? quickTurnSeconds : usualTurnSeconds)
  const turn = ({ cluster, session, configured }: Connected & Entrant, length: number) =>
    configured(() => session.turn((load) => timedTurn(cluster, load, workload, length)))

  const warmUpSeconds = Math.min(seconds, usualTurnSeconds)
  const withoutJvm = isCold ? nodeWarmUpSeconds[workload.brokers] / warmUpSeconds : 1
  const turns = { max: warmUpTurnsMax[workload.brokers], withoutJvm }
  if (!quick) await warmUpAll(workload, connected, turns, (one) => turn(one, warmUpSeconds))
  const contestants = connected.map((one) => ({
    name: one.name,
    turn: () => (quick ? turn(one, seconds) : warmTurn(() => turn(one, seconds))),
  }))
  const { brokers, bareRoundBytes } = workload
  if (bareRoundBytes !== undefined)
    contestants.push({ name: bareDisk, turn: () => bareTurn(brokers, bareRoundBytes, seconds) })
  const timed = await inTurns(contestants, { rounds: 5, warmsUp: false, ...options }, (one) => one.turn())
  if (!workload.countsSyscalls || !canCountSyscalls()) return timed
  const samples: Record<string, readonly Sample[]> = { ...timed }
  for (const { name, cluster, session } of connected.filter((one) => one.name !== syncingKafka))
    samples[name] = [...(timed[name] ?? []), await session.turn((load) => countedTurn(cluster, load, quick))]
  return samples
}

async function timedTurn(
  { pids }: Cluster,
  load: Load,
  workload: Workload,
  seconds: number,
): Promise<Sample> {
  const { kind, isCold } = workload
  if (isCold) evictLogs(pids)
  const compilerSeconds = meterCompiler(pids)
  // Only the first pass over a backlog is cold.
  const report = await withUsage(pids, () => load.run(isCold ? 0 : seconds))
  const { cpuSeconds, clientCpuSeconds } = report
  const conditions = {
    [diagnostics.brokerCores]: cpuSeconds / report.seconds,
    [diagnostics.clientCores]: clientCpuSeconds / report.seconds,
    ...(compilerSeconds && { [diagnostics.compilerPercent]: (100 * compilerSeconds()) / cpuSeconds }),
  }
  return { ...(kind === 'latency' ? latencySample(report) : throughputSample(report)), ...conditions }
}

async function bareTurn(brokers: number, roundBytes: number, seconds: number): Promise<Sample> {
  const written = await writeBare(brokers, roundBytes, Math.min(seconds, bareTurnSecondsMax))
  return { 'MB/s': written.bytes / 1e6 / written.seconds }
}

/** Counting has its own turn, because tracepoints add a little to every system call on the machine. */
async function countedTurn({ pids }: Cluster, load: Load, quick: boolean): Promise<Sample> {
  const [{ records, requests }, counts] = await countSyscalls(pids, () =>
    load.run(quick ? 1 : countedTurnSeconds),
  )
  return Object.fromEntries(
    Object.entries({ records, ...counts }).map(([name, count]) => [`${name}/request`, count / requests]),
  )
}
