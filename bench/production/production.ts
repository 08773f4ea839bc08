/** The work of a production cluster other than bulk writes. docs/reference/performance.md describes the method. */
import type { Benchmark, Options, Samples } from '../benchmark.ts'
import { peerFlags, type Running, startAll } from '../clusters.ts'
import { bareDisk } from '../limits/disk.ts'
import { createSecurity } from '../security.ts'
import { type Contestant, inTurns } from '../turns.ts'
import { warmTurn, warmUpAll } from '../warm-up.ts'
import { Loads } from './loads.ts'
import { oneBrokerWorkloads } from './one-broker.ts'
import { threeBrokerWorkloads } from './three-brokers.ts'
import { clusterKinds, type Session, type Workload } from './workload.ts'

/** With the default of 15 s, a compaction's time would mostly be the wait for the cleaner. */
const settings = { 'log.cleaner.backoff.ms': 100 }

export const production: Benchmark<Workload> = {
  summary:
    'commits, transactions, compaction, TLS, restarts and a replaced broker; about 15 minutes for a part',
  flags: [...peerFlags, 'rounds', 'seconds'],
  usesImageNode: true,
  scenarios: [...oneBrokerWorkloads, ...threeBrokerWorkloads],
  async *run(chosen, options) {
    await using loads = new Loads()
    for (const kind of new Set(chosen.map(({ cluster }) => cluster))) {
      const { brokers, protocol } = clusterKinds[kind]
      const security = protocol && createSecurity(protocol)
      await using running = await startAll(brokers, options, { settings, security })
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
  const { rounds, warmUpTurns, bareTurn } = workload
  const sessions: (Session & Contestant)[] = []
  for (const { name, cluster } of running)
    sessions.push({ name, ...(await workload.open({ cluster, loads, options })) })
  if (!quick) await warmUpAll(workload, sessions, warmUpTurns, (one) => one.warmUpTurn?.() ?? one.turn())
  if (bareTurn !== undefined) sessions.push({ name: bareDisk, turn: () => bareTurn(quick ? 0.1 : 1) })
  const samples = await inTurns(sessions, { rounds, warmsUp: false, ...options }, (one) =>
    quick ? one.turn() : warmTurn(() => one.turn()),
  )
  for (const session of sessions) await session.close?.()
  return samples
}
