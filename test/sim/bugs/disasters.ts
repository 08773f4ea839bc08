/** Bugs in the recovery of a cluster that has lost its majority (docs/internals/client-and-tools.md#recovery-and-backups). */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith } from './scenarios.ts'

/** Brokers 1, 2 and so on survive, and lag by these times. All others return with their old disks first. */
const disaster =
  (brokers: number, ...lagsMs: number[]) =>
  (seeded: Plan): Plan => {
    const plan = clusterWith(brokers, [])(seeded)
    const survivors = lagsMs.map((lagMs, i) => ({ node: i + 1, lagMs, shutdown: 'losePower' as const }))
    const zombies = plan.brokers.slice(survivors.length)
    return {
      ...plan,
      durationMs: 1000,
      clients: { ...plan.clients, producers: 2 },
      disaster: { survivors, zombies, skipOffsets: 0, aftershocks: [] },
    }
  }

export const disasterBugs: readonly Bug[] = [
  {
    name: 'a recovery continues from the oldest surviving copy',
    caughtBy: /although a survivor had committed it/,
    seed: 0,
    scenario: disaster(5, 800, 0),
    edits: [
      edit(
        'tools/recovery/recovery-plan',
        'b.endPosition - a.endPosition)[0]',
        'b.endPosition - a.endPosition).at(-1)',
      ),
    ],
  },
  {
    name: 'a recovery claims that nothing is lost whenever a copy survives',
    caughtBy: /although the plan said that nothing is lost/,
    seed: 0,
    scenario: disaster(3, 800),
    edits: [edit('tools/recovery/recovery-plan', "? 'none' : 'tail'", "? 'none' : 'none'")],
  },
  {
    name: 'a recovery takes half of the voters for a majority',
    caughtBy: /on the survivors: not within/,
    seed: 0,
    scenario: disaster(4, 0, 0),
    edits: [
      edit(
        'tools/recovery/recovery-plan',
        'present(set).length >= majority(set.length)',
        'present(set).length >= set.length / 2',
      ),
    ],
  },
  {
    name: 'an old member is not told that the cluster was recovered without it',
    caughtBy: /is not fenced/,
    seed: 0,
    scenario: disaster(3, 800),
    edits: [edit('broker/admission/admission-desk', 'request.recoveries < recoveries', 'false')],
  },
]
