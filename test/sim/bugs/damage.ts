/** Bugs that leave damage unrepaired, or whose repair costs the majority or brings back deleted keys. */
import { type DamageWavesPlan, withDamage, withDamageWaves } from '../damage/configs.ts'
import { type Features, noFeatures } from '../features.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'

const scrubbed = { foundBy: 'scrubber', part: 'records', withholdsPatches: true } as const

const compaction = {
  writers: 1,
  transactionalWriters: 0,
  segmentBytes: 1024,
  deleteRetentionMs: 0,
  replicas: 3,
}

const allKilled = [1, 2, 3].map((node) => ({ kind: 'kill', atMs: 100, node, downMs: 200 }) as const)

const oneWave =
  (changes: Partial<DamageWavesPlan>, features: Partial<Features> = {}) =>
  (plan: Plan): Plan =>
    withDamageWaves({ ...plan, ...noFeatures, ...features }, 3, {
      wavesAtMs: [200],
      places: 12,
      kinds: ['records'],
      faults: [],
      powerLossChance: 0,
      lateCleaners: [],
      ...changes,
    })

export const damageBugs: readonly Bug[] = [
  {
    name: 'a damaged voter leaves the other one of two alone, whatever the replication factor',
    caughtBy: /set aside while the majority needed it/,
    seed: 0,
    scenario: (plan) => withDamage(plan, { ...scrubbed, replicas: 3, interrupted: 'partition' }),
    edits: [edit('broker/replicas/next-step', 'target.length <= 2', 'true')],
  },
  {
    name: 'a majority of the remaining voters acknowledges records during repairs',
    caughtBy: /is acknowledged on the disks/,
    seed: 0,
    scenario: (plan) => withDamage(plan, { ...scrubbed, replicas: 5, interrupted: 'partition' }),
    edits: [edit('replica/required-majority', 'this.#count = count', ';')],
  },
  {
    name: 'a start sets a replica with a hole aside',
    caughtBy: /^the repair/,
    seed: 0,
    scenario: oneWave({ faults: allKilled }),
    edits: [edit('log/recovery/recovery', 'allowsHoles === true', 'false')],
  },
  {
    name: 'a patch from a peer that has compacted less leaves the clean offset as it is',
    caughtBy: /^replicas-differ: table/,
    seed: 0,
    scenario: oneWave({ kinds: ['zeros'], lateCleaners: [1, 2] }, { compaction }),
    edits: [edit('log/damage/patch-fetcher', 'compaction.cleanOffset <= cleanOffset', 'true')],
  },
]
