/** What each level of `acks` costs. All levels take turns in the same rounds, so that their rows can be compared. */
import type { Benchmark, Options, Sample, Samples, Scenario } from './benchmark.ts'
import { type Cluster, peerFlags, type Running, startAll } from './clusters.ts'
import { type ClientReport, Clients } from './defaults/clients.ts'
import { openSession, type TopicLoad } from './defaults/session.ts'
import { diagnostics } from './samples.ts'
import { type Entrant, entrantsOf } from './syncing-kafka.ts'
import { inTurns } from './turns.ts'
import { meterCompiler, type Usage, withUsage } from './usage.ts'
import { aboveSyncingKafka, syncingKafka } from './verdicts.ts'
import { warmUpAll } from './warm-up.ts'

interface Level extends Scenario {
  /** Also the replication factor. */
  readonly brokers: number
  readonly acks: string
}

/** One kind of turn. */
interface Phase {
  readonly seconds: number
  commandOf(acks: string): TopicLoad['command']
  sampleOf(report: ClientReport & Usage): Sample
}

const partitions = 6
const recordBytes = 1000
const quickSeconds = 0.3

const steadyAt = (perSecond: number): Phase => ({
  seconds: 3,
  commandOf: (acks) => ['tail', recordBytes, 1, partitions, perSecond, `acks=${acks}`, 'linger.ms=0'],
  sampleOf: ({ ackP50, ackP99, p50, p99 }) => ({
    'ack p50 ms': ackP50,
    'ack p99 ms': ackP99,
    'end-to-end p50 ms': p50,
    'end-to-end p99 ms': p99,
  }),
})

const flood: Phase = {
  seconds: 3,
  commandOf: (acks) => ['flood', recordBytes, `acks=${acks}`],
  sampleOf: ({ bytes, seconds, storedShare = 1, cpuSeconds, clientCpuSeconds }) => ({
    'MB/s': bytes / 1e6 / seconds,
    'stored, %': 100 * storedShare,
    [diagnostics.brokerCores]: cpuSeconds / seconds,
    [diagnostics.clientCores]: clientCpuSeconds / seconds,
  }),
}

/** Compilers count calls, so the warm-up sends single records at a higher rate. */
const warmUpPhases = [flood, steadyAt(5000)]
/** No latency is measured right after a flood, because syncs wait while the file system frees its gigabytes. */
const measuredPhases = [steadyAt(200), flood]

const clusters = [
  { part: 'one', label: 'one broker', brokers: 1 },
  { part: 'three', label: 'three brokers', brokers: 3 },
]

export const acks: Benchmark<Level> = {
  summary: 'throughput and latency with acks 0, 1 and all; about 5 minutes for one broker, and 7 for three',
  flags: [...peerFlags, 'rounds'],
  scenarios: clusters.flatMap(({ part, label, brokers }) =>
    ['0', '1', 'all'].map((acks) => ({
      name: `${part}-${acks}`,
      title: `${label}, acks=${acks}`,
      part,
      brokers,
      acks,
      targets: [aboveSyncingKafka('MB/s')],
    })),
  ),
  run,
}

/** Below `all`, lograft does not sync before it acknowledges either, so Kafka's defaults give the same guarantee. */
const syncs = ({ acks }: Level) => acks === 'all'

async function* run(chosen: readonly Level[], options: Options): AsyncIterable<[Level, Samples]> {
  await using clients = new Clients()
  for (const { brokers } of clusters) {
    const levels = chosen.filter((level) => level.brokers === brokers)
    if (levels.length === 0) continue
    await using running = await startAll(brokers, options)
    const nameOf = (product: Running, level: Level) => `${product.name} ${level.name}`
    const contestants = levels.flatMap((level) =>
      entrantsOf(running, syncs(level)).map((one) => ({ ...one, name: nameOf(one, level), level })),
    )
    if (!options.quick) for (const phase of warmUpPhases) await warmUp(clients, running, levels, phase)
    const byPhase: Samples[] = []
    for (const measured of measuredPhases) {
      const phase = options.quick ? { ...measured, seconds: quickSeconds } : measured
      const schedule = { rounds: 3, warmsUp: false, ...options }
      byPhase.push(await inTurns(contestants, schedule, (one) => turn(clients, one, one.level, phase)))
    }
    const samplesOf = (name: string) => byPhase.flatMap((samples) => samples[name] ?? [])
    for (const level of levels) {
      const entrants = entrantsOf(running, syncs(level))
      yield [level, Object.fromEntries(entrants.map((one) => [one.name, samplesOf(nameOf(one, level))]))]
    }
  }
}

/** The levels take turns, because each has paths of its own in a broker. */
async function warmUp(
  clients: Clients,
  running: readonly Running[],
  levels: readonly Level[],
  phase: Phase,
): Promise<void> {
  const [first] = levels
  if (first === undefined) return
  let turns = 0
  // Without acknowledgements, nothing would keep the producer from outrunning a syncing Kafka.
  const nextLevel = ({ name }: Entrant) =>
    (name === syncingKafka ? levels.find(syncs) : levels[turns++ % levels.length]) ?? first
  await warmUpAll(
    first,
    entrantsOf(running, levels.some(syncs)),
    { max: 10 + 5 * first.brokers, withoutJvm: levels.length + first.brokers },
    (one) => turn(clients, one, nextLevel(one), phase),
  )
}

const turn = (clients: Clients, { cluster, configured }: Entrant, level: Level, phase: Phase) =>
  configured(() => measure(clients, cluster, level, phase))

async function measure(clients: Clients, cluster: Cluster, { acks }: Level, phase: Phase): Promise<Sample> {
  const command = phase.commandOf(acks)
  const session = await openSession(clients, cluster, {
    client: 'java',
    topic: nextTopic(),
    partitions,
    command,
  })
  const sample = await session.turn(async (load) => {
    const compilerSeconds = meterCompiler(cluster.pids)
    const report = await withUsage(cluster.pids, () => load.run(phase.seconds))
    return {
      ...phase.sampleOf(report),
      ...(compilerSeconds && {
        [diagnostics.compilerPercent]: (100 * compilerSeconds()) / report.cpuSeconds,
      }),
    }
  })
  await session.close()
  return sample
}

let topics = 0
/** A new name keeps a turn from waiting until the previous topic is deleted. */
const nextTopic = () => `acks-${++topics}`
