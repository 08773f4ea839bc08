/** What small requests cost on three brokers. docs/reference/performance.md describes the method. */
import { once } from 'node:events'
import type { Benchmark, Results, Sample } from '../benchmark.ts'
import { createTopic, deleteTopic, peerFlags, startAll } from '../clusters.ts'
import { startLibrdkafka } from '../librdkafka.ts'
import { Loads, type Report } from '../production/loads.ts'
import { comparedWithSyncing, openTimedSession } from '../production/one-broker.ts'
import { measureWorkload } from '../production/production.ts'
import {
  type Context,
  cpuAim,
  metered,
  type Session,
  turnSeconds,
  type Workload,
} from '../production/workload.ts'
import { valueIn } from '../results.ts'
import type { Latency } from '../samples.ts'
import { cpuSecondsOf } from '../usage.ts'

type Row = Omit<Workload, 'cluster'>

const cost = 'CPU µs/record'
/** Compilers count calls, so a higher rate shortens the warm-up. */
const recordsPerSecond = { measured: 100, warmUp: 1000 }
const usualTurnSeconds = 10
/** The first row of records has these turns, and warms the brokers for the others. */
const coldWarmUpTurns = { max: 30, withoutJvm: 10 }
const growthMax = 1.3

const records = (partitions: number): Row => ({
  name: `records-${partitions}`,
  title: `${recordsPerSecond.measured} records/s, ${partitions} partitions`,
  part: 'records',
  rounds: 3,
  warmUpTurns: { max: 6, withoutJvm: 2 },
  hasSyncingKafka: true,
  targets: partitions === 48 ? [cpuAim(cost)] : [],
  open: (context) => openRecords(context, partitions),
})

const commits: Row = {
  name: 'commits',
  title: 'synchronous offset commits, 8 consumers, three brokers',
  rounds: 3,
  warmUpTurns: { max: 70, withoutJvm: 20 },
  ...comparedWithSyncing('commit'),
  open: (context) => openTimedSession(context, { command: ['commits', 8], partitions: 1 }, 'commit'),
}

export const everyday: Benchmark<Row> = {
  summary:
    'the CPU time of three brokers for small records on few and many partitions, and for offset commits',
  flags: [...peerFlags, 'rounds', 'seconds'],
  scenarios: [records(48), records(6), records(600), commits],
  async *run(chosen, options) {
    await using loads = new Loads()
    await using running = await startAll(3, options)
    const coldRow = chosen.find(({ part }) => part === 'records')
    for (const row of chosen) {
      const warmUpTurns = row === coldRow ? coldWarmUpTurns : row.warmUpTurns
      yield [row, await measureWorkload({ ...row, warmUpTurns }, running, loads, options)]
    }
  },
  judge,
}

async function openRecords({ cluster, options }: Context, partitions: number): Promise<Session> {
  const topic = `orders-${partitions}`
  await createTopic(cluster, topic, partitions)
  const program = startLibrdkafka('everyday/everyday_load.py', [cluster.bootstrap, topic, `${partitions}`])
  const loads = {
    get cpuSeconds() {
      return cpuSecondsOf([program.child.pid ?? -1])
    },
  }
  const run = async (rate: number, seconds: number) =>
    JSON.parse(await program.request('run', rate, seconds)) as Report & Omit<Latency, 'records'>
  async function turn(rate: number): Promise<Sample> {
    const report = await metered({ cluster, loads }, () => run(rate, turnSeconds(options, usualTurnSeconds)))
    const { cpuSeconds, operations, p50, p99, conditions } = report
    return { [cost]: (cpuSeconds * 1e6) / operations, 'p50 ms': p50, 'p99 ms': p99, ...conditions }
  }
  // No turn pays for connecting, or for joining the groups.
  await run(recordsPerSecond.measured, 0.1)
  return {
    turn: () => turn(recordsPerSecond.measured),
    warmUpTurn: () => turn(recordsPerSecond.warmUp),
    async close() {
      program.child.stdin.end()
      await once(program.child, 'exit', { signal: AbortSignal.timeout(60_000) })
      await deleteTopic(cluster, topic)
    },
  }
}

function judge({ 'records-6': few = [], 'records-600': many = [] }: Results): string[] {
  return Object.keys(many[0]?.values[cost] ?? {}).flatMap((name) => {
    const [low, high] = [valueIn(few, cost, name), valueIn(many, cost, name)]
    if (low === undefined || high === undefined) return []
    const growth = high.median / low.median
    const verdict = `: the aim of ${growthMax} is ${growth <= growthMax ? 'met' : 'MISSED'}`
    return `${name}: 600 partitions cost ${growth.toFixed(2)} times what 6 do${name === 'lograft' ? verdict : ''}`
  })
}
