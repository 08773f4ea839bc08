/** The rows in which one broker does one kind of work as fast as it can. */
import type { Sample, Target } from '../benchmark.ts'
import { connectTo } from '../clusters.ts'
import { writeBare } from '../limits/disk.ts'
import { aboveSyncingKafka } from '../verdicts.ts'
import { compact, writeChangelog } from './changelog.ts'
import type { Load, LoadSpec, Report } from './loads.ts'
import {
  type Context,
  cpuAim,
  type Metered,
  metered,
  type Session,
  turnSeconds,
  type Workload,
} from './workload.ts'

type Unit = 'record' | 'commit' | 'transaction'

const usualTurnSeconds = 3
const partitions = 24
const changelogRecords = 2_000_000
const backlogRecords = { usual: 300_000, quick: 5000 }
const pageBytes = 4096

const usual = {
  part: 'one',
  cluster: 'plaintext',
  rounds: 3,
  // V8 compiles after a number of calls too, so lograft's CPU time falls for about five turns.
  warmUpTurns: { max: 30, withoutJvm: 7 },
} as const

const rateOf = (unit: Unit) => `${unit}s/s`
const costOf = (unit: Unit) => `CPU µs/${unit}`

const aimsOf = (unit: Unit, rate = 1): Target[] => [
  { kind: 'aim', metric: rateOf(unit), ratio: rate },
  cpuAim(costOf(unit)),
]

/** A row that writes is judged by a Kafka that gives the same guarantee. */
export const comparedWithSyncing = (unit: Unit) => ({
  hasSyncingKafka: true,
  targets: [aboveSyncingKafka(rateOf(unit))],
})

function sampleOf(unit: Unit, { operations, seconds, cpuSeconds, conditions }: Report & Metered): Sample {
  return {
    [rateOf(unit)]: operations / seconds,
    [costOf(unit)]: (cpuSeconds * 1e6) / operations,
    ...conditions,
  }
}

async function timedTurn(context: Context, load: Load, unit: Unit): Promise<Sample> {
  const report = await metered(context, async () => {
    await load.start(turnSeconds(context.options, usualTurnSeconds))
    return await load.finish()
  })
  await load.check()
  return sampleOf(unit, report)
}

/** Keeps one topic and its clients for all turns. */
export async function openTimedSession(context: Context, spec: LoadSpec, unit: Unit): Promise<Session> {
  const load = await context.loads.open(context.cluster, spec)
  return { turn: () => timedTurn(context, load, unit), close: () => load[Symbol.asyncDispose]() }
}

/**
 * Returns a row whose clients await each operation. At best they all share every durable write.
 * @param writes the number of durable writes that one operation awaits
 */
function awaited(
  name: 'commits' | 'services' | 'transactions',
  title: string,
  { unit, clients, partitions, writes }: { unit: Unit; clients: number; partitions: number; writes: number },
): Workload {
  return {
    ...usual,
    name,
    title,
    ...comparedWithSyncing(unit),
    open: (context) => openTimedSession(context, { command: [name, clients], partitions }, unit),
    async bareTurn(length) {
      const { bytes, seconds } = await writeBare(1, pageBytes, length)
      return { [rateOf(unit)]: ((bytes / pageBytes / seconds) * clients) / writes }
    },
  }
}

/** A producer at full speed would fill the disk, so each of its turns has its own topic. */
function flood(name: string, title: string, recordBytes: number, keys: number): Workload {
  const spec: LoadSpec = { command: ['flood', recordBytes, keys], partitions }
  return {
    ...usual,
    name,
    title,
    ...comparedWithSyncing('record'),
    open: (context) => ({
      async turn() {
        await using load = await context.loads.open(context.cluster, spec)
        return await timedTurn(context, load, 'record')
      },
    }),
    async bareTurn(length) {
      const { bytes, seconds } = await writeBare(1, 2 ** 20, length)
      return { [rateOf('record')]: bytes / recordBytes / seconds }
    },
  }
}

function compaction(name: string, title: string, codec: string): Workload {
  return {
    ...usual,
    name,
    title,
    cluster: 'compacting',
    warmUpTurns: { max: 4, withoutJvm: 1 },
    targets: aimsOf('record', 1.5),
    open: (context) => ({
      async turn() {
        await using client = connectTo(context.cluster)
        await using changelog = await writeChangelog(context, changelogRecords, codec)
        const report = await metered(context, () => compact(client.admin(), changelog))
        await changelog.check()
        return sampleOf('record', report)
      },
    }),
  }
}

export const oneBrokerWorkloads: readonly Workload[] = [
  awaited('commits', 'synchronous offset commits, 8 consumers', {
    unit: 'commit',
    clients: 8,
    partitions: 1,
    writes: 1,
  }),
  awaited('services', '32 services that await each send', {
    unit: 'record',
    clients: 32,
    partitions,
    writes: 1,
  }),
  flood('keyed', 'keyed records of 100 bytes', 100, 1_000_000),
  awaited('transactions', 'small transactions, 8 producers', {
    unit: 'transaction',
    clients: 8,
    partitions: 3,
    writes: 3,
  }),
  compaction('compaction', 'compaction, uncompressed', 'none'),
  compaction('compaction-lz4', 'compaction, lz4', 'lz4'),
  { ...flood('tls-produce', 'producing with TLS', 1000, 0), cluster: 'tls' },
  {
    ...usual,
    name: 'tls-consume',
    title: 'consuming with TLS',
    cluster: 'tls',
    targets: aimsOf('record'),
    open(context) {
      const records = backlogRecords[context.options.quick ? 'quick' : 'usual']
      return openTimedSession(context, { command: ['backlog', records], partitions }, 'record')
    },
  },
]
