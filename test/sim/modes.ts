/**
 * The kinds of plans that a seed can stand for, by the flags of `npm run sim` that select them. A *mode* draws a plan,
 * and any number of *overlays* add to it.
 */
import { accidentPlanFor } from './accidents/plan.ts'
import { balancerPlanFor } from './balancer/plan.ts'
import { damagePlanFor } from './damage/plan.ts'
import { fullDisksPlanFor } from './full-disks/plan.ts'
import { withHungDisks } from './hung-disks.ts'
import { jobsPlanFor } from './jobs/plan.ts'
import { lifeCyclePlanFor } from './life-cycle/plan.ts'
import type { Plan } from './plan.ts'
import { retentionPlanFor } from './retention/plan.ts'
import { planFor } from './simulation.ts'
import { withSlowBroker } from './slow-broker.ts'
import { tieredPlanFor, withTieredTopics } from './tiering/plan.ts'

const modes = {
  default: planFor,
  'life-cycle': lifeCyclePlanFor,
  balancer: balancerPlanFor,
  accidents: accidentPlanFor,
  jobs: jobsPlanFor,
  retention: retentionPlanFor,
  'full-disks': fullDisksPlanFor,
  damage: damagePlanFor,
}

export type Mode = keyof typeof modes

/** Each returns null for a plan that it does not fit. They are applied in this order. */
const overlays = {
  tiered(plan: Plan, mode: Mode): Plan | null {
    if (mode === 'default') return tieredPlanFor(plan.seed)
    if (plan.isLifeCycle === true) return withTieredTopics(plan)
    // The other modes tier some of their plans themselves, as far as their checks allow.
    return plan.tiering === undefined ? null : plan
  },
  'hung-disks': withHungDisks,
  'slow-broker': withSlowBroker,
}

export type Overlay = keyof typeof overlays

export const modeNames = Object.keys(modes) as Mode[]
export const overlayNames = Object.keys(overlays) as Overlay[]

export interface Combination {
  readonly mode?: Mode
  readonly overlays?: readonly Overlay[]
}

/** The flags of `npm run sim` for a combination. */
export function flagsOf({ mode = 'default', overlays = [] }: Combination): string[] {
  return [...(mode === 'default' ? [] : [mode]), ...overlays].map((name) => `--${name}`)
}

const drawsMax = 200
/** A prime, because plans depend on remainders of their seeds. */
const drawStride = 1_000_003

/** Draws plans until all overlays fit one. Returns null if they do not combine with the mode. */
export function combinedPlanFor(
  seed: number,
  { mode = 'default', overlays: chosen = [] }: Combination,
): Plan | null {
  const inOrder = overlayNames.filter((name) => chosen.includes(name))
  for (let draw = 0; draw < drawsMax; draw++) {
    const drawn = modes[mode](seed + draw * drawStride)
    const plan = inOrder.reduce<Plan | null>((plan, name) => plan && overlays[name](plan, mode), drawn)
    if (plan !== null) return plan
  }
  return null
}
