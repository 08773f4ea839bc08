/** Starts the clusters and clients that the chosen workloads share, and reports each workload as a suite. */
import { flushes } from '../load/topic.ts'
import { type StartPeer, withPeer } from '../peers/peer.ts'
import { report } from '../report.ts'
import { Clients } from './clients.ts'
import { Contest, type Contestant } from './contest.ts'
import { canCountSyscalls } from './syscalls.ts'
import { javaProducer, type Workload } from './workloads.ts'

export interface DefaultsRun {
  readonly workloads: readonly Workload[]
  readonly lograft: StartPeer
  /** Undefined when lograft runs alone. */
  readonly peer: StartPeer | undefined
  readonly withUnsynced: boolean
  /** Of the Java clients. */
  readonly classPath: string
  /** For each cluster; replaces the default. */
  readonly warmUpSeconds: number | undefined
  readonly isQuick: boolean
  /** In bench/results. */
  readonly file: string
}

/** Three JVMs take longer, because they share the cores while they compile. */
const comparisonWarmUpSeconds = { 1: 20, 3: 45 }
/** A run of lograft alone is for profiling, where a fast result matters more. */
const aloneWarmUpSeconds = 4

export async function runDefaults(run: DefaultsRun): Promise<void> {
  const countsSyscalls = canCountSyscalls()
  if (!countsSyscalls)
    process.stderr.write('system calls are not counted: that needs perf and permission to use tracepoints\n')
  const options = { countsSyscalls, rounds: run.isQuick ? 1 : 3, timeScale: run.isQuick ? 1 / 3 : 1 }
  const warmUps = {
    1: [javaProducer('warm-up-1', 1, 1), javaProducer('warm-up-100', 1, 100)],
    3: [javaProducer('warm-up-1', 3, 1), javaProducer('warm-up-100', 3, 100)],
  }
  const clients = new Clients(run.classPath, [...warmUps[1], ...run.workloads])
  try {
    for (const brokers of [1, 3] as const) {
      const chosen = run.workloads.filter((workload) => workload.brokers === brokers)
      if (chosen.length === 0) continue
      await withContestants(run, brokers, async (contestants) => {
        const contest = new Contest(clients, contestants, options)
        const seconds = warmUpSecondsOf(run, brokers)
        if (seconds > 0) {
          process.stderr.write(`warming up each cluster of ${brokers} for ${seconds} s ...\n`)
          for (const workload of warmUps[brokers])
            await contest.warmUp(workload, seconds / warmUps[brokers].length)
        }
        const suites = Object.fromEntries(
          chosen.map((workload) => [workload.name, () => contest.measure(workload)]),
        )
        await report(run.file, suites, { quick: run.isQuick, usesDisk: false })
      })
    }
  } finally {
    await clients.stop()
  }
}

function warmUpSecondsOf({ warmUpSeconds, isQuick, peer }: DefaultsRun, brokers: 1 | 3): number {
  if (warmUpSeconds !== undefined) return warmUpSeconds
  if (isQuick) return 0
  return peer === undefined ? aloneWarmUpSeconds : comparisonWarmUpSeconds[brokers]
}

async function withContestants(
  { lograft, peer, withUnsynced }: DefaultsRun,
  brokers: number,
  work: (contestants: readonly Contestant[]) => Promise<void>,
): Promise<void> {
  await withPeer(lograft, brokers, async (cluster) => {
    const ours: Contestant[] = [{ name: 'lograft', cluster, topicConfigs: {} }]
    if (withUnsynced)
      ours.push({ name: 'unsynced', cluster, topicConfigs: { 'flush.messages': flushes.unsynced } })
    if (peer === undefined) return await work(ours)
    await withPeer(peer, brokers, (theirs) =>
      work([...ours, { name: 'peer', cluster: theirs, topicConfigs: {} }]),
    )
  })
}
