/**
 * Fills the disks of the brokers outside the core while the cluster is healthy. That must not stop a partition of the
 * core for longer than a failover. Among the other faults a full disk has no such limit, because they stop
 * partitions too.
 */
import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { Cluster } from './cluster.ts'
import { ClusterClient } from './cluster-client.ts'
import { type Context, pick, sleep } from './context.ts'
import { type Fullness, setFullness } from './disk-faults.ts'
import type { Shutdown } from './faults.ts'
import type { Injector } from './injector.ts'
import type { Phases } from './phases.ts'
import { probe } from './workloads/probes.ts'

export interface FullMinorityPlan {
  readonly fullness: Fullness
  /** How the first of the full brokers is restarted meanwhile, if at all. */
  readonly shutdown: Shutdown | null
}

export interface MinorityParts {
  readonly context: Context
  readonly cluster: Cluster
  readonly injector: Injector
  readonly phases: Phases
}

/** Long enough for every broker to have measured its disk. */
const noticeMs = 1200
const probePauseMs = 50
/**
 * A failover may take a few elections, and the timeout of the request that the former leader has left open. The vote, the
 * new epoch and the first record also need a sync each, which may wait behind one of each other replica.
 */
export function failoverMs({ context, cluster }: MinorityParts): number {
  const { electionTimeoutMs, syncMaxMs, brokers } = context.plan
  const replicas = Math.max(...brokers.map((nodeId) => cluster.stateChecker.replicasOn(nodeId).length))
  return 5 * electionTimeoutMs + 1000 + 3 * syncMaxMs * replicas
}

/** A third of the runs have this phase. The default reserve is 268 MB. */
export function fullMinorityOf(random: SeededRandom): FullMinorityPlan | null {
  if (!random.chance(1 / 3)) return null
  const fullness = pick<Fullness>([200_000_000, 1_000_000, 0, 'refusing'], random)
  return { fullness, shutdown: pick<Shutdown | null>([null, null, 'kill', 'losePower'], random) }
}

export async function fillMinority(
  parts: MinorityParts,
  { fullness, shutdown }: FullMinorityPlan,
): Promise<void> {
  const { context, cluster, injector, phases } = parts
  const { plan, clock, recorder } = context
  const full = cluster.machines.filter(({ nodeId }) => !plan.core.includes(nodeId))
  const [first] = full
  if (first === undefined) return
  const partitions = await leadHalfOn(parts, first.nodeId)
  recorder.count('full minority')
  for (const machine of full) setFullness(machine, fullness)
  const limitMs = failoverMs(parts)
  const endMs = clock.monotonic() + noticeMs + limitMs + 2 * probePauseMs
  const restart = async (how: Shutdown): Promise<void> => {
    await sleep(context, noticeMs)
    await injector.bringDown(first, how)
    void injector.bringUp(first)
  }
  // The broker may be unable to start until it has space.
  injector.isHealed = false
  await Promise.all([
    shutdown && restart(shutdown),
    ...partitions.map((tp) => watchAcknowledgements(context, 'full', tp, endMs, limitMs)),
  ])
  for (const machine of full) setFullness(machine, null)
  await sleep(context, 100)
  await phases.converge()
}

/** Makes a broker the leader of every other partition of the core, and returns all of them. */
export async function leadHalfOn(
  { context, cluster, phases }: MinorityParts,
  nodeId: number,
): Promise<TopicPartition[]> {
  const client = new ClusterClient(context, 'prober of full disks')
  const partitions = await phases.partitionsOfCore(client)
  client.close()
  // The liveness phase has left all partitions to the core.
  for (const tp of partitions.filter((_, at) => at % 2 === 0)) {
    const quorum = context.quorumNames.get(partitionName(tp)) ?? ''
    const leader = cluster.stateChecker.openReplica(quorum, cluster.stateChecker.leaderOf(quorum)?.node ?? -1)
    if (typeof leader !== 'string') leader.member.transferLeadership(nodeId)
  }
  await sleep(context, 2 * context.plan.electionTimeoutMs)
  return partitions
}

/** Produces until `endMs`, and reports a pause of more than `limitMs` between two acknowledgements. */
export async function watchAcknowledgements(
  context: Context,
  state: 'full' | 'hung',
  tp: TopicPartition,
  endMs: number,
  limitMs: number,
): Promise<void> {
  const { clock, recorder } = context
  const name = partitionName(tp)
  const client = new ClusterClient(context, `prober of ${name} on ${state} disks`)
  let servedMs = clock.monotonic()
  for (let problem: string | null = null; problem !== null || clock.monotonic() < endMs;) {
    problem = await probe(context, client, tp)
    if (clock.monotonic() - servedMs > limitMs) {
      recorder.violate(
        `${state} disks on a minority stop ${name} for longer than a failover: ${problem ?? 'late'}`,
      )
      break
    }
    if (problem === null) servedMs = clock.monotonic()
    await sleep(context, probePauseMs)
  }
  client.close()
}
