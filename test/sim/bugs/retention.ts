/** Bugs of retention: records that are deleted too early, or too late. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { withExpiringTopic, wrongClock } from '../retention/configs.ts'
import { type Bug, edit } from './bug.ts'
import { onePartition, threeBrokers } from './scenarios.ts'

const weekMs = 604_800_000

const expiring =
  (brokers: number, faults: readonly Fault[]) =>
  (plan: Plan): Plan =>
    withExpiringTopic(
      plan,
      brokers,
      {
        retentionMs: 8000,
        replicas: brokers,
        kind: 'plain',
        hasTransactions: false,
        timestampSkewMs: 0,
      },
      faults,
    )

/** Each broker in turn, so that the leader is among them. In the pauses, all brokers read the corrected clock. */
const eachClock = (byMs: number): Fault[] =>
  [1, 2, 3].flatMap((node) => wrongClock(node, byMs, 8000 * node - 6000, 4500))

export const retentionBugs: readonly Bug[] = [
  {
    name: 'one clock that is ahead decides that records have expired',
    caughtBy: /^retention-early:/,
    seed: 0,
    scenario: expiring(3, eachClock(weekMs)),
    edits: [
      edit('broker/clocks/agreed-clock', 'return majorityRange(known, voters.length) ??', 'return own ??'),
    ],
  },
  {
    name: 'segments roll only after segment.ms',
    caughtBy: /^retention-late:/,
    seed: 0,
    scenario: expiring(3, []),
    edits: [edit('config/retention-schedule', 'retentionMs === Infinity', 'true')],
  },
  {
    name: 'one follower deletes committed records that its leader keeps',
    caughtBy: /^replica-equal /,
    seed: 0,
    scenario: (plan) => {
      const calm = onePartition(threeBrokers()(plan))
      const topics = calm.topics.map((topic) => ({ ...topic, configs: { 'segment.bytes': '1024' } }))
      return { ...calm, topics, clients: { ...calm.clients, deletesRecords: false } }
    },
    edits: [
      edit(
        'replica/log-trimmer',
        'let offset = Math.min(earlyStart,',
        "let offset = Math.min(raft.id === 3 && raft.role === 'follower' && log.segmentSummaries.length > 20 ? log.offsetAt(raft.highWatermark) : earlyStart,",
      ),
    ],
  },
]
