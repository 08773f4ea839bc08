/** The plans of `--jobs` that have only planned maintenance. maintenance.ts has their workload and checks. */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { accidentClients } from '../accidents/clients.ts'
import { clusterWith } from '../bugs/scenarios.ts'
import { pick } from '../context.ts'
import { type Fault, shuffled } from '../faults.ts'
import { noFeatures } from '../features.ts'
import { jobsTopic, type QueuePlan } from '../groups/plans.ts'
import type { Plan } from '../plan.ts'
import type { MaintenancePlan } from './maintenance.ts'

const brokers = [1, 2, 3]
/** Each step begins when the cluster has recovered from the one before it. */
const stepMs = 900

/** Replaces the cluster, the clients and the faults of a plan. */
export function withMaintenance(plan: Plan, changes: Partial<MaintenancePlan> = {}): Plan {
  const { seed } = plan
  const random = new SeededRandom(seed).fork('maintenance')
  const isUpgrade = seed % 3 === 2
  const maintenance = {
    concurrency: pick([1, 2, 4], random),
    hasCrashingJob: random.chance(0.6),
    hasOwnDeadLetters: random.chance(0.5),
    replacedEveryMs: pick([Infinity, 3000], random),
    ...changes,
  }
  const queue: QueuePlan = {
    workers: 3,
    partitions: pick([1, 3], random),
    deliveryLimit: pick([2, 3], random),
    isReadCommitted: false,
    hazards: [],
    replicas: brokers.length,
    maintenance,
  }
  const faults = faultsOf(isUpgrade, random)
  const drawn = clusterWith(brokers.length, faults)(plan)
  return {
    ...drawn,
    ...noFeatures,
    queue,
    startsAtPreviousLevel: isUpgrade,
    durationMs: (faults.at(-1)?.atMs ?? 0) + stepMs,
    topics: [{ name: 't0', partitions: 1, replicas: brokers.length, configs: {} }],
    net: { ...drawn.net, chunkBytesMax: 65_536, bytesPerMs: 1_000_000 },
    syncMaxMs: Math.min(drawn.syncMaxMs, 4),
    clients: { ...accidentClients, producers: 0, slowdown: 4 },
    faults,
    disaster: null,
  }
}

function faultsOf(isUpgrade: boolean, random: SeededRandom): Fault[] {
  type Step = (atMs: number) => Fault[]
  const rolling = (step: (node: number) => Step): Step[] => shuffled(brokers, random).map(step)
  const transfer =
    (partition: string): Step =>
    (atMs) => [
      { kind: 'reassign', atMs, partition, replicas: shuffled(brokers, random) },
      { kind: 'transferLeadership', atMs: atMs + 200, partition },
    ]
  const reset: Step = (atMs) => [{ kind: 'resetConnections', atMs, probability: 1 }]
  const upgrade: Step[] = [
    ...rolling((node) => (atMs) => [{ kind: 'install', atMs, node, release: 'newest', shutdown: 'stop' }]),
    (atMs) => [{ kind: 'finalizeLevel', atMs }],
  ]
  const restarts = rolling((node) => (atMs) => [{ kind: 'stop', atMs, node, downMs: random.below(200) }])
  const others = [transfer(jobsTopic), transfer(jobsTopic), transfer('__consumer_offsets'), reset]
  const steps = [...(isUpgrade ? upgrade : []), ...shuffled([...restarts, ...others], random)]
  return steps.flatMap((step, at) => step((1 + at) * stepMs + random.below(200)))
}
