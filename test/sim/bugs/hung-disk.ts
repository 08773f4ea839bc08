/** Bugs that matter when a disk stops responding: its broker must keep running. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { threeBrokers, withSettings } from './scenarios.ts'

const hungMinority =
  (blockingShare: number) =>
  (plan: Plan): Plan => ({
    ...withSettings(threeBrokers()(plan), { threadPoolWriteBytesMin: 1 }),
    durationMs: 1000,
    hungMinority: { blockingShare },
  })

export const hungDiskBugs: readonly Bug[] = [
  {
    name: 'synchronous calls wait for a hung disk without a deadline',
    caughtBy: /^the event loop of n\d waits for its hung disk/,
    seed: 0,
    scenario: hungMinority(1),
    edits: [edit('io/deadline-disk', 'limitWaits?.(deadlineMs,', 'limitWaits?.(Infinity,')],
  },
]
