/** The plans of `--accidents`: a cluster under load and ordinary faults, and then one mistake of its operator. */

import { idStride } from '../../../src/base/hosts.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { firstIdOf } from '../../../src/tools/supervisor/layout.ts'
import { linksBetween } from '../attack.ts'
import { pick } from '../context.ts'
import { ledgerSettings } from '../disaster/plan.ts'
import { type Fault, type Shutdown, shuffled } from '../faults.ts'
import { shutdowns, upgradeOf } from '../feature-faults.ts'
import { noFeatures } from '../features.ts'
import { type Plan, planOf, type TopicPlan } from '../plan.ts'
import { accidentClients } from './clients.ts'

export interface Snapshot {
  readonly node: number
  readonly atMs: number
}

export interface Outage {
  readonly node: number
  readonly shutdown: Shutdown
  readonly downMs: number
}

export type Mistake =
  /** The brokers of `outages` go down together. Those with a snapshot return with it. */
  | { readonly kind: 'restore'; readonly outages: readonly Outage[] }
  /** These brokers run on empty mount points for a while, and then get their volumes back. */
  | {
      readonly kind: 'missingVolumes'
      readonly outages: readonly Outage[]
      /** These keep their volumes, but are down meanwhile. */
      readonly absent?: readonly Outage[]
      readonly forMs: number
    }
  /** The snapshots run on other machines for a while. In a drill, their `--voters` name each other. */
  | { readonly kind: 'clone'; readonly isDrill: boolean; readonly forMs: number }
  /**
   * The host of these brokers restarts with another `--brokers`. A smaller host runs only its first broker, on an empty
   * volume, until it gets its size and its volume back. A larger one has a further broker from then on.
   */
  | {
      readonly kind: 'smallerHost' | 'largerHost'
      readonly outages: readonly Outage[]
      readonly forMs: number
    }

export interface AccidentPlan {
  readonly mistake: Mistake
  /** They are taken among the faults of the plan, whatever the broker is doing. */
  readonly snapshots: readonly Snapshot[]
  /** Faults while the cluster deals with the mistake. Their times count from it. */
  readonly aftershocks: readonly Fault[]
  /** Transactions, compaction and groups are in use (disaster/ledger.ts). */
  readonly hasLedger: boolean
  /** Brokers 1001 and 1002 share the hosts of brokers 1 and 2, as under `--brokers 2`. */
  readonly hasHosts: boolean
  /** From the mistake on, the brokers start with `lograft.cluster.id`. */
  readonly namesCluster: boolean
}

interface Layout {
  readonly brokers: readonly number[]
  readonly voters: readonly number[]
  readonly topic: TopicPlan
  readonly durationMs: number
}

const firstFaultMs = 600

export function accidentPlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('accidents')
  const plan = planOf(seed, random.fork('plan'))
  const brokers = Array.from({ length: pick([3, 3, 3, 4, 5], random) }, (_, i) => i + 1)
  const hasHosts = random.fork('hosts').chance(0.15)
  if (hasHosts) brokers.splice(3, Infinity, ...[1, 2].map((id) => id + idStride))
  const voters = brokers.slice(0, pick([1, 3, 3, 3], random))
  // A running broker stores its high watermarks every five seconds.
  const durationMs = pick([2000, 2000, 3000, 6500], random)
  const layout = { brokers, voters, durationMs, topic: topicOf(hasHosts ? 3 : brokers.length, random) }
  const { mistake, snapshots } = mistakeOf(layout, random.fork('mistake'))
  const startMs = 'outages' in mistake ? Math.min(...mistake.outages.map(({ downMs }) => downMs)) : 0
  const hasLedger = random.chance(0.35)
  const startsAtPreviousLevel = random.fork('level').chance(0.1)
  const faults = [
    ...faultsBetween(firstFaultMs, durationMs, layout, random.fork('faults')),
    ...(startsAtPreviousLevel ? upgradeOf({ brokers, durationMs, partitions: 1, random }) : []),
  ]
  return {
    ...plan,
    ...noFeatures,
    startsAtPreviousLevel,
    recreation: random.chance(0.3) ? { everyMs: 1000, replicas: 3 } : null,
    brokers,
    voters,
    durationMs,
    topics: [layout.topic],
    net: { ...plan.net, splitChance: 0, chunkBytesMax: 65_536, bytesPerMs: 1_000_000 },
    // The clients never pause, so replicas on slower disks would not catch up.
    syncMaxMs: Math.min(plan.syncMaxMs, 4),
    settings: { ...plan.settings, ...(hasLedger && ledgerSettings) },
    clients: accidentClients,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    disaster: null,
    accident: {
      mistake,
      snapshots,
      aftershocks: random.chance(0.4)
        ? faultsBetween(startMs, startMs + 2000, layout, random.fork('aftershocks'))
        : [],
      hasLedger,
      hasHosts,
      namesCluster: random.chance(0.5),
    },
  }
}

function topicOf(brokers: number, random: SeededRandom): TopicPlan {
  return {
    name: 't0',
    partitions: 1 + random.below(3),
    replicas: Math.min(brokers, pick([1, 2, 3, 3, 3, 3, 5], random)),
    configs: {
      'segment.bytes': String(pick([1024, 65_536], random)),
      ...(random.chance(0.25) && { 'retention.bytes': '3000' }),
    },
  }
}

function mistakeOf(
  { brokers, voters, durationMs }: Layout,
  random: SeededRandom,
): Pick<AccidentPlan, 'mistake' | 'snapshots'> {
  const some = shuffled(brokers, random).slice(0, 1 + random.below(brokers.length))
  const forMs = 200 + random.below(3000)
  const [leastMs, spreadMs] = [pick([1000, 5000], random), pick([1, 300, 3000], random)]
  const outagesOf = (nodes: readonly number[]): Outage[] =>
    nodes.map((node) => ({
      node,
      shutdown: pick(shutdowns, random),
      downMs: leastMs + random.below(spreadMs),
    }))
  const skewMs = Math.min(pick([1, 100, 1000, Infinity, Infinity], random), durationMs - firstFaultMs)
  const fromMs = firstFaultMs + random.below(durationMs - firstFaultMs - skewMs + 1)
  const snapshotsOf = (nodes: readonly number[]): Snapshot[] =>
    nodes.map((node) => ({ node, atMs: fromMs + random.below(skewMs) }))
  const restoreOf = (nodes: readonly number[]) => {
    const down = brokers.filter((node) => nodes.includes(node) || random.chance(0.4))
    return { mistake: { kind: 'restore', outages: outagesOf(down) }, snapshots: snapshotsOf(nodes) } as const
  }
  const host = brokers.filter((id) => firstIdOf(id) === firstIdOf(some[0] ?? 1))
  if (host.length > 1) {
    const kind = random.chance(0.7) ? 'smallerHost' : 'largerHost'
    return { mistake: { kind, outages: outagesOf(host), forMs }, snapshots: [] }
  }
  const draw = random.below(10)
  if (draw < 3) return restoreOf(brokers)
  if (draw < 6) return restoreOf(some.slice(0, brokers.length - 1))
  if (draw < 8) {
    const outages = outagesOf(some)
    const absent = outagesOf(random.chance(0.5) ? brokers.filter((node) => !some.includes(node)) : [])
    return { mistake: { kind: 'missingVolumes', outages, absent, forMs }, snapshots: [] }
  }
  const isDrill = random.chance(0.5)
  const cloned = isDrill ? pick([voters, brokers], random) : some.slice(0, 1)
  return { mistake: { kind: 'clone', isDrill, forMs }, snapshots: snapshotsOf(cloned) }
}

/** Restarts, elections and moves. Each call uses only some of these kinds. */
function faultsBetween(fromMs: number, untilMs: number, layout: Layout, random: SeededRandom): Fault[] {
  const { brokers, topic } = layout
  const partition = (): number => random.below(topic.partitions)
  const forMs = (): number => 50 + random.below(800)
  const all: ((atMs: number) => Fault)[] = [
    (atMs) => ({ kind: pick(shutdowns, random), atMs, node: pick(brokers, random), downMs: forMs() }),
    (atMs) => ({ kind: 'attackLeader', atMs, partition: partition(), attack: 'isolate', forMs: forMs() }),
    (atMs) => ({ kind: 'transferLeadership', atMs, partition: partition() }),
    (atMs) => {
      const far = shuffled(brokers, random)
      const near = far.splice(0, 1 + random.below(brokers.length - 1))
      return { kind: 'cut', atMs, links: linksBetween(near, far), forMs: forMs() }
    },
    (atMs) => {
      const replicas = shuffled(brokers, random).slice(0, pick([1, 2, 3, 3, 3], random))
      return { kind: 'reassign', atMs, partition: partition(), replicas }
    },
  ]
  const generators = all.filter(() => random.chance(0.4))
  const faults: Fault[] = []
  for (let atMs = fromMs; generators.length > 0 && atMs < untilMs; atMs += 1 + random.below(1000))
    faults.push(pick(generators, random)(atMs))
  return faults
}
