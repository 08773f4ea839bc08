/** The plans of `--tiered`: those of the other runs, with every topic tiered that can be, and faults of the store. */
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { StoreFaults } from '../../../src/testkit/world/sim-object-store.ts'
import { pick } from '../context.ts'
import { disasterOf } from '../disaster/plan.ts'
import type { Fault } from '../faults.ts'
import { lifeCyclePlanFor } from '../life-cycle/plan.ts'
import { type Plan, planOf, type TopicPlan } from '../plan.ts'
import { withTiering } from './configs.ts'

export interface TieringPlan {
  /** Of every tiered topic. */
  readonly configs: TopicPlan['configs']
  /** How the store behaves between its faults, until the cluster is healed. */
  readonly store: Partial<StoreFaults>
}

export function tieredPlanFor(seed: number): Plan {
  const random = new SeededRandom(seed).fork('tiering')
  const drawn = seed % 4 === 3 ? lifeCyclePlanFor(seed) : planOf(seed, random.fork('plan'))
  const plan = withTieredTopics(drawn, random)
  return { ...plan, disaster: plan.disaster ?? disasterOf(plan.brokers, random.fork('disaster')) }
}

/** As `withFailingStore`, for a plan that may have an upgrade, before which a topic cannot be tiered. */
export function withTieredTopics(drawn: Plan, random = new SeededRandom(drawn.seed).fork('tiering')): Plan {
  const faults = drawn.faults.filter(({ kind }) => kind !== 'install' && kind !== 'finalizeLevel')
  return withFailingStore({ ...drawn, faults, startsAtPreviousLevel: false }, random)
}

/** Tiers the topics of a plan, and adds the faults of the store. */
export function withFailingStore(untiered: Plan, random: SeededRandom): Plan {
  const plan = withTiering(untiered, tieringOf(random))
  return {
    ...plan,
    settings: {
      ...plan.settings,
      'remote.log.manager.task.interval.ms': pick([20, 100, 400], random),
      remoteObjectBytesMax: pick([600, 3000, 1 << 26], random),
      remoteIndexEntries: pick([2, 4, 256], random),
    },
    faults: [...plan.faults, ...faultsOf(plan, random)].sort((a, b) => a.atMs - b.atMs),
  }
}

function tieringOf(random: SeededRandom): TieringPlan {
  return {
    configs: pick<TieringPlan['configs']>(
      [{ 'local.retention.bytes': '0' }, { 'local.retention.ms': '0' }, { 'local.retention.ms': '250' }],
      random,
    ),
    store: {
      latencyMs: pick([0, 2, 30], random),
      jitterMs: pick([0, 10, 100], random),
      errorRate: pick([0, 0.02, 0.2], random),
      lateWriteRate: pick([0, 0.02, 0.2], random),
      lateMs: pick([50, 1500], random),
      timeoutMs: 200,
    },
  }
}

function faultsOf({ brokers, durationMs, topics }: Plan, random: SeededRandom): Fault[] {
  const atMs = (): number => 500 + random.below(durationMs - 500)
  const some = (count: number, fault: () => Fault): Fault[] => Array.from({ length: count }, fault)
  const troubles: Partial<StoreFaults>[] = [
    { state: 'down' },
    { state: 'hanging' },
    { state: 'refusing' },
    { lateWriteRate: 1 },
    // Long enough for a leader to be deposed during its call.
    { latencyMs: 1200 },
  ]
  return [
    ...some(random.below(4), () => ({
      kind: 'disturbStore',
      atMs: atMs(),
      brokers: random.chance(0.5) ? brokers : [pick(brokers, random)],
      faults: pick(troubles, random),
      forMs: 50 + random.below(1200),
    })),
    ...some(random.chance(0.3) ? 1 + random.below(4) : 0, () => ({
      kind: 'switchTiering',
      atMs: atMs(),
      topic: pick(topics, random).name,
      to: pick(['off', 'read-only'] as const, random),
      forMs: random.below(800),
    })),
  ]
}
