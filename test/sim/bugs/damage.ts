/** Bugs that leave damage under a running leader unrepaired, or whose repair costs the majority. */
import { withDamage } from '../damage/configs.ts'
import { type Bug, edit } from './bug.ts'

const unrepaired = /^the repair of the damage/
const onMinority = /is acknowledged on the disks/
const scrubbed = { foundBy: 'scrubber', part: 'records', hasOldPeers: true } as const

export const damageBugs: readonly Bug[] = [
  {
    name: 'the scrubber trusts what its own process has written',
    caughtBy: unrepaired,
    seed: 0,
    scenario: (plan) => withDamage(plan, { foundBy: 'scrubber', part: 'records', replicas: 3 }),
    edits: [edit('log/read/scrub', 'this.#log.controlEntries);', 'this.#log.controlEntries, true);')],
  },
  {
    name: 'a leader trusts the batches that a follower has dropped',
    caughtBy: unrepaired,
    seed: 0,
    scenario: (plan) => withDamage(plan, { foundBy: 'follower', part: 'records', replicas: 3 }),
    edits: [edit('raft/replication', 'progress.backlogEnd = log.end;', ';')],
  },
  {
    name: 'a damaged voter leaves the other one of two alone, whatever the replication factor',
    caughtBy: /set aside while the majority needed it/,
    seed: 0,
    scenario: (plan) => withDamage(plan, { ...scrubbed, replicas: 3, interrupted: 'partition' }),
    edits: [edit('broker/replicas/next-step', 'target.length <= 2', 'true')],
  },
  {
    name: 'a majority of the remaining voters acknowledges records during repairs',
    caughtBy: onMinority,
    seed: 0,
    scenario: (plan) => withDamage(plan, { ...scrubbed, replicas: 5, interrupted: 'partition' }),
    edits: [edit('replica/required-majority', 'this.#count = count;', ';')],
  },
  {
    name: 'replaced disks shrink the majority of the controllers',
    caughtBy: onMinority,
    seed: 0,
    scenario: (plan) => withDamage(plan, { ...scrubbed, replicas: 4, interrupted: 'metadata' }),
    edits: [
      edit('broker/controller/quorum-step', 'needed = majorityToKeep(facts, target, voting)', 'needed = 1'),
    ],
  },
]
