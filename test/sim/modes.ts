/** The kinds of plans that a seed can stand for, by the flag of `npm run sim` that selects them. */
import { accidentPlanFor } from './accidents/plan.ts'
import { balancerPlanFor } from './balancer/plan.ts'
import { damagePlanFor } from './damage/plan.ts'
import { fullDisksPlanFor } from './full-disks/plan.ts'
import { withHungDisks } from './hung-disks.ts'
import { jobsPlanFor } from './jobs/plan.ts'
import { lifeCyclePlanFor } from './life-cycle/plan.ts'
import { retentionPlanFor } from './retention/plan.ts'
import { planFor } from './simulation.ts'
import { tieredPlanFor } from './tiering/plan.ts'

export const modes = {
  default: planFor,
  'life-cycle': lifeCyclePlanFor,
  tiered: tieredPlanFor,
  balancer: balancerPlanFor,
  accidents: accidentPlanFor,
  jobs: jobsPlanFor,
  retention: retentionPlanFor,
  'full-disks': fullDisksPlanFor,
  'hung-disks': (seed: number) => withHungDisks(planFor(seed)),
  damage: damagePlanFor,
}

export type Mode = keyof typeof modes

export const modeNames = Object.keys(modes) as Mode[]
