/** Bugs of fetches and of their sessions. */
import { type Bug, edit } from './bug.ts'
import { threeBrokers } from './scenarios.ts'

export const fetchBugs: readonly Bug[] = [
  {
    name: 'a leader reports the end of its log as the high watermark, and serves up to there',
    caughtBy: /^uncommitted-read:/,
    seed: 0,
    scenario: threeBrokers(),
    edits: [
      edit(
        'broker/partitions/partition',
        'return this.replica.highWatermark',
        'return this.replica.log.end;',
      ),
      edit('broker/partitions/partition', 'Math.min(boundOffset, this.replica.highWatermark)', 'boundOffset'),
    ],
  },
  {
    name: 'a fetch session does not watch its idle partitions',
    caughtBy: /^session-stale:/,
    seed: 0,
    scenario: (plan) => ({ ...threeBrokers()(plan), hasRacks: true, checksSessions: true }),
    edits: [edit('broker/fetch/fetch-session', 'entry.watch(partition)', 'entry.watch(null);')],
  },
]
