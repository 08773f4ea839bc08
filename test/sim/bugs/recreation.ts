/** Bugs by which a topic inherits something of a deleted topic of the same name. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith } from './scenarios.ts'

const recreating = (plan: Plan): Plan => ({
  ...clusterWith(1, [])(plan),
  recreation: { everyMs: 300, replicas: 1 },
})

export const recreationBugs: readonly Bug[] = [
  {
    name: 'committed offsets outlive their topic',
    caughtBy: /^recreation-survivor: the committed offset/,
    seed: 0,
    scenario: recreating,
    edits: [
      edit('machines/groups/topics', 'removeTopic(record, name, topicIds[at]);', 'void [record, name, at];'),
      edit('broker/groups/deleted-topics', 'if (unknown === undefined)', 'if (true)'),
    ],
  },
]
