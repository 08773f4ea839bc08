/** The part of a plan in which brokers are lost for good, and the cluster is recovered from the others. */
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { pick } from '../context.ts'
import { type Fault, type Shutdown, shuffled } from '../faults.ts'
import { noFeatures } from '../features.ts'
import { groupSettings } from '../groups/plans.ts'
import type { Plan } from '../plan.ts'

export interface Survivor {
  readonly node: number
  /** For how long it is cut off from the other brokers before the disaster, so that it lacks records. */
  readonly lagMs: number
  readonly shutdown: Shutdown
}

export interface DisasterPlan {
  readonly survivors: readonly Survivor[]
  /** These lost brokers first return with their old disks. In the end all return with empty ones. */
  readonly zombies: readonly number[]
  readonly skipOffsets: number
  /** These brokers lose their power, one after the other, while the lost ones rejoin. */
  readonly aftershocks: readonly number[]
  /** Transactions, compaction and groups are in use (ledger.ts). */
  readonly hasLedger?: boolean
}

/** A tenth of the clusters of three or more lose at least half of their brokers. */
export function disasterOf(brokers: readonly number[], random: SeededRandom): DisasterPlan | null {
  if (brokers.length < 3 || !random.chance(0.1)) return null
  const order = shuffled(brokers, random)
  const survivors = order.splice(0, random.chance(0.7) ? brokers.length >>> 1 : 1).map((node) => ({
    node,
    lagMs: random.chance(0.6) ? random.below(1000) : 0,
    shutdown: pick(['kill', 'losePower', 'stop'] as const, random),
  }))
  return {
    survivors,
    zombies: order.filter(() => random.chance(0.6)),
    skipOffsets: pick([0, 0, 1000], random),
    aftershocks: Array.from({ length: random.below(4) }, () => pick(brokers, random)),
    hasLedger: random.chance(0.6),
  }
}

export const ledgerSettings = { ...groupSettings, 'log.cleaner.backoff.ms': 20 }

const losesData = ({ kind }: Fault): boolean => ['removeFiles', 'wipeDisk', 'loseReplica'].includes(kind)
const needsFeatures = (fault: Fault): boolean =>
  fault.kind === 'install' ||
  fault.kind === 'finalizeLevel' ||
  (fault.kind === 'switchTiering' && fault.to === 'off') ||
  ('partition' in fault && typeof fault.partition === 'string')

/** Leaves out whatever else removes records, so that the disaster explains every missing one. */
export function reducedForDisaster(plan: Plan): Plan {
  const topics = plan.topics.map(({ configs, ...topic }) => {
    const kept = Object.entries(configs).filter(([name]) => !/^(retention|flush|min\.insync)\./.test(name))
    return { ...topic, configs: { ...Object.fromEntries(kept), 'retention.ms': '-1' } }
  })
  return {
    ...plan,
    ...noFeatures,
    settings: { ...plan.settings, ...(plan.disaster?.hasLedger === true && ledgerSettings) },
    topics,
    clients: { ...plan.clients, deletesRecords: false },
    faults: plan.faults.filter((fault) => !losesData(fault) && !needsFeatures(fault)),
  }
}
