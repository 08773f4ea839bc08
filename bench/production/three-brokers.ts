/** The rows in which three brokers serve a fixed rate of small records, undisturbed or during maintenance. */
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from '../../client/client.ts'
import type { Sample } from '../benchmark.ts'
import { connectTo } from '../clusters.ts'
import { writeBare } from '../limits/disk.ts'
import { evictLogs } from '../page-cache.ts'
import { meterBrokers } from '../usage.ts'
import { compact, segmentBytes, writeChangelog } from './changelog.ts'
import type { Load, Report } from './loads.ts'
import { bytesOn, restoreLeaders, untilInSync, untilPolled } from './replicas.ts'
import { type Context, cpuAim, metered, turnSeconds, type Workload } from './workload.ts'

/** Latencies are in ms, and end to end unless the name says otherwise. */
interface TrafficReport extends Report {
  readonly p50: number
  readonly p99: number
  readonly p999: number
  readonly acknowledgementP99: number
  /** The number of deliveries that took longer than 100 ms. */
  readonly over100Ms: number
}

interface Day extends Context {
  readonly traffic: Load<TrafficReport>
  readonly admin: Admin
}

const brokerIds = [1, 2, 3]
/** In the traffic, each record is a request of its own, and two cores must carry all processes without saturating. */
const usualSizes = { producers: 25, groupSize: 3, recordsPerSecond: 250, backlogRecords: 5_000_000 }
const quickSizes = { producers: 2, groupSize: 1, recordsPerSecond: 5, backlogRecords: 10_000 }
const groups = 2
const partitions = 12
/** Compilers count calls, so a higher rate shortens the warm-up. */
const warmUpRecordsPerSecond = 1000
const usualTurnSeconds = 10
const settleMs = 5000
const changelogRecords = 1_000_000
const neverSync = '9223372036854775807'

const sizesOf = ({ options }: Context) => (options.quick ? quickSizes : usualSizes)

/** Sends the traffic for as long as `event` takes. */
async function during(day: Day, event: () => Promise<unknown>, rate = sizesOf(day).recordsPerSecond) {
  await day.traffic.start(rate)
  const startMs = performance.now()
  await event()
  const eventMs = performance.now() - startMs
  return { ...(await day.traffic.finish()), eventMs }
}

function latenciesOf({ p50, p99, p999, acknowledgementP99 }: TrafficReport): Sample {
  return { 'p50 ms': p50, 'p99 ms': p99, 'p99.9 ms': p999, "producers' p99 ms": acknowledgementP99 }
}

async function undisturbed(day: Day, rate?: number): Promise<Sample> {
  const ms = 1000 * turnSeconds(day.options, usualTurnSeconds)
  const report = await metered(day, () => during(day, () => sleep(ms), rate))
  const { cpuSeconds, operations, conditions } = report
  return { 'CPU µs/record': (cpuSeconds * 1e6) / operations, ...latenciesOf(report), ...conditions }
}

async function compaction(day: Day): Promise<Sample> {
  const { admin } = day
  await using changelog = await writeChangelog(day, changelogRecords, 'none')
  const report = await metered(day, () =>
    during(day, async () => {
      await compact(admin, changelog)
      // Replicas may roll at different offsets, so their uncompacted active segments differ in size.
      await untilPolled('the followers have compacted their logs', async () => {
        const sizes = await Promise.all(brokerIds.map((id) => bytesOn(admin, id, changelog.topic)))
        return Math.max(...sizes) - Math.min(...sizes) <= segmentBytes
      })
    }),
  )
  await changelog.check()
  return {
    'duration, ms': report.eventMs,
    'CPU s': report.cpuSeconds,
    ...latenciesOf(report),
    ...report.conditions,
  }
}

/** A new JVM always compiles, so these samples do not report the compiler's share. */
async function duringRestarts(day: Day, event: () => Promise<void>) {
  const cpuSeconds = meterBrokers(day.cluster)
  const report = await during(day, event)
  const sample = {
    'duration, ms': report.eventMs,
    'CPU s': cpuSeconds(),
    ...latenciesOf(report),
    'deliveries over 0.1 s': report.over100Ms,
  }
  await restoreLeaders(day.admin)
  return sample
}

async function rollingRestart(day: Day): Promise<Sample> {
  // The previous turn has left the brokers cold, and the clients without their connections.
  if (!day.options.quick) await during(day, () => sleep(settleMs))
  return await duringRestarts(day, async () => {
    for (const id of brokerIds) {
      await day.cluster.stop(id)
      await day.cluster.start(id)
      await untilInSync(day.admin)
    }
  })
}

async function replacement(day: Day): Promise<Sample> {
  const { admin, cluster, loads, options } = day
  const id = 3
  const records = sizesOf(day).backlogRecords
  // Writing the backlog is not measured, and is faster without syncs. It is replicated with each product's default.
  await using backlog = await loads.open(cluster, {
    command: ['backlog', records],
    partitions,
    configs: { 'flush.messages': neverSync },
  })
  await admin.alterConfigs({ type: 'topic', name: backlog.topic }, { 'flush.messages': null })
  const bytes = Math.max(...(await Promise.all(brokerIds.map((one) => bytesOn(admin, one, backlog.topic)))))
  if (bytes < records * 1000) throw new Error(`${records} records of 1 kB take only ${bytes} bytes`)
  const survivors = cluster.pids.toSpliced(id - 1, 1)
  await cluster.stop(id)
  await cluster.replaceDisk(id)
  if (!options.quick) execFileSync('sync')
  evictLogs(survivors)
  // The clients find the new leaders before the measurement.
  await during(day, () => sleep(2000))
  const sample = await duringRestarts(day, async () => {
    await cluster.start(id)
    await untilPolled(
      'the backlog is replicated',
      async () => (await bytesOn(admin, id, backlog.topic)) >= bytes,
    )
    await untilInSync(admin)
  })
  // The new broker leads its partitions again, so the check also reads its offsets.
  await backlog.check()
  return { 'MB/s': bytes / 1000 / sample['duration, ms'], ...sample }
}

function row(
  name: string,
  title: string,
  turn: (day: Day) => Promise<Sample>,
  warmUpTurn = (day: Day) => undisturbed(day, warmUpRecordsPerSecond),
): Workload {
  return {
    name,
    title,
    part: 'three',
    cluster: 'replicated',
    rounds: 1,
    warmUpTurns: { max: 2, withoutJvm: 1 },
    targets: [cpuAim('CPU s')],
    async open(context) {
      const { producers, groupSize } = sizesOf(context)
      const traffic = await context.loads.open<TrafficReport>(context.cluster, {
        command: ['day', producers, groups, groupSize],
        partitions,
        configs: { 'min.insync.replicas': '2' },
      })
      const client = connectTo(context.cluster)
      const day = { ...context, traffic, admin: client.admin() }
      return {
        warmUpTurn: () => warmUpTurn(day),
        async turn() {
          const sample = await turn(day)
          await traffic.check()
          return sample
        },
        async close() {
          await client.close()
          await traffic[Symbol.asyncDispose]()
        },
      }
    },
  }
}

/** The first row warms the brokers for the others, and the rows that restart brokers come last. */
export const threeBrokerWorkloads: readonly Workload[] = [
  {
    ...row('day', "a service's day", undisturbed),
    rounds: 3,
    warmUpTurns: { max: 24, withoutJvm: 7 },
    targets: [cpuAim('CPU µs/record')],
  },
  {
    ...row('day-compaction', "a service's day, during a compaction", compaction, compaction),
    rounds: 3,
  },
  {
    ...row('replaced', 'a replaced broker, 5 GB', replacement),
    targets: [{ kind: 'aim', metric: 'MB/s', ratio: 1 }, cpuAim('CPU s')],
    async bareTurn(length) {
      const { bytes, seconds } = await writeBare(1, 2 ** 20, length)
      return { 'MB/s': bytes / 1e6 / seconds }
    },
  },
  {
    // In its first restarts, the clients' JVM compiles its code for logins and retries, which takes one of the two cores.
    ...row('day-restart', "a service's day, during a rolling restart", rollingRestart, rollingRestart),
    rounds: 3,
    warmUpTurns: { max: 3, withoutJvm: 3, warmsOnlyClient: true },
  },
]
