/** The work of a production cluster other than bulk writes. docs/reference/performance.md describes the method. */
import type { Benchmark, Options, Samples } from '../benchmark.ts'
import { peerFlags, type Running, startAll } from '../clusters.ts'
import { bareDisk } from '../limits/disk.ts'
import { entrantsOf } from '../syncing-kafka.ts'
import { type Contestant, inTurns } from '../turns.ts'
import { warmTurn, warmUpAll } from '../warm-up.ts'
import { Loads } from './loads.ts'
import { oneBrokerWorkloads } from './one-broker.ts'
import { threeBrokerWorkloads } from './three-brokers.ts'
import { clusterKinds, type Session, type Workload } from './workload.ts'

export const production: Benchmark<Workload> = {
  summary:
    'commits, transactions, compaction, TLS, restarts and a replaced broker; about 15 minutes for a part',
  flags: [...peerFlags, 'rounds', 'seconds'],
  scenarios: [...oneBrokerWorkloads, ...threeBrokerWorkloads],
  async *run(chosen, options) {
    await using loads = new Loads()
    for (const kind of new Set(chosen.map(({ cluster }) => cluster))) {
      const { brokers, setup } = clusterKinds[kind]
      await using running = await startAll(brokers, options, setup())
      for (const workload of chosen.filter(({ cluster }) => cluster === kind))
        yield [workload, await measureWorkload(workload, running, loads, options)]
    }
  },
}

export async function measureWorkload(
  workload: Omit<Workload, 'cluster'>,
  running: readonly Running[],
  loads: Loads,
  options: Options,
): Promise<Samples> {
  const { quick } = options
  const { rounds, warmUpTurns, bareTurn, hasSyncingKafka = false } = workload
  const connected: (Running & { readonly session: Session })[] = []
  for (const product of running)
    connected.push({ ...product, session: await workload.open({ cluster: product.cluster, loads, options }) })
  const contestants: (Session & Contestant)[] = entrantsOf(connected, hasSyncingKafka).map(
    ({ name, session, configured }) => ({
      name,
      turn: () => configured(() => session.turn()),
      warmUpTurn: () => configured(() => session.warmUpTurn?.() ?? session.turn()),
    }),
  )
  if (!quick) await warmUpAll(workload, contestants, warmUpTurns, (one) => one.warmUpTurn?.() ?? one.turn())
  if (bareTurn !== undefined) contestants.push({ name: bareDisk, turn: () => bareTurn(quick ? 0.1 : 1) })
  const samples = await inTurns(contestants, { rounds, warmsUp: false, ...options }, (one) =>
    quick ? one.turn() : warmTurn(() => one.turn()),
  )
  for (const { session } of connected) await session.close?.()
  return samples
}
