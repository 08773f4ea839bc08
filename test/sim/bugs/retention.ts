/** Bugs of retention: records that are deleted too early, or too late. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type ExpiringTopicPlan, withExpiringTopic, wrongClock } from '../retention/configs.ts'
import { type Bug, edit } from './bug.ts'
import { onePartition, threeBrokers } from './scenarios.ts'

const weekMs = 604_800_000
const early = /^retention-early:/
const late = /^retention-late:/
const retention = 'broker/retention/retention'

const expiring =
  (brokers: number, faults: readonly Fault[], topic: Partial<ExpiringTopicPlan> = {}) =>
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
        ...topic,
      },
      faults,
    )

/** Each broker in turn, so that the leader is among them. In the pauses, all brokers read the corrected clock. */
const eachClock = (byMs: number): Fault[] =>
  [1, 2, 3].flatMap((node) => wrongClock(node, byMs, 8000 * node - 6000, 4500))

/** A broker ages a segment with a future time from when it first saw it, so such a time only matters after restarts. */
const restarts = [8000, 14_000, 20_000].map((atMs): Fault => ({ kind: 'stop', atMs, node: 1, downMs: 50 }))

export const retentionBugs: readonly Bug[] = [
  {
    name: 'one clock that is ahead decides that records have expired',
    caughtBy: early,
    seed: 0,
    scenario: expiring(3, eachClock(weekMs)),
    edits: [
      edit('broker/clocks/agreed-clock', 'return majorityRange(known, voters.length) ??', 'return own ??'),
    ],
  },
  {
    name: 'a leader whose clock is behind makes new records old',
    caughtBy: early,
    seed: 0,
    scenario: expiring(3, eachClock(-weekMs)),
    edits: [edit('broker/replicas/local-replicas', 'replica === undefined || hasMachine', 'true')],
  },
  {
    name: 'a single broker accepts a jump of its clock at once',
    caughtBy: early,
    seed: 0,
    scenario: expiring(1, wrongClock(1, weekMs, 5000, 3000)),
    edits: [edit('broker/clocks/steady-clock', 'waitMs === 0 ||', 'true ||')],
  },
  {
    name: 'a restart makes a single broker accept a jump of its clock',
    caughtBy: early,
    seed: 0,
    scenario: expiring(1, [
      { kind: 'losePower', atMs: 5000, node: 1, downMs: 500 },
      ...wrongClock(1, weekMs, 5200, 3000),
    ]),
    edits: [edit('broker/clocks/steady-clock', 'saved === null ?', 'true ?')],
  },
  {
    name: 'segments roll only after segment.ms',
    caughtBy: late,
    seed: 0,
    scenario: expiring(3, []),
    edits: [edit('config/retention-schedule', 'retentionMs === Infinity', 'true')],
  },
  {
    name: 'the schedule allows a longer delay than the manual',
    caughtBy: late,
    seed: 0,
    scenario: expiring(1, []),
    edits: [edit('config/retention-schedule', 'graceMsMin = 5000', 'graceMsMin = 10000')],
  },
  {
    name: 'a log forgets an expired segment, and keeps its file',
    caughtBy: late,
    seed: 0,
    scenario: expiring(1, []),
    edits: [
      edit(
        'log/segment/segments',
        "this.#context.disk.remove(this.path(baseOffset, 'batches'), options);",
        '',
      ),
    ],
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
  {
    name: 'retention waits for the periodic check',
    caughtBy: late,
    seed: 0,
    scenario: expiring(3, []),
    edits: [edit(retention, 'watched.partition.settings.actsAtDeadlines', 'false')],
  },
  {
    name: 'compaction merges segments that expire at different times',
    caughtBy: late,
    seed: 0,
    scenario: expiring(1, [], { kind: 'compacted' }),
    edits: [
      edit(
        'log/compaction/cleaning-round',
        'shareWindow(first.lastAppendMs, segment.lastAppendMs, settings)',
        'true',
      ),
    ],
  },
  {
    name: 'a time from a clock that was ahead holds retention back',
    caughtBy: late,
    seed: 0,
    scenario: expiring(1, wrongClock(1, weekMs, 2000, 4000)),
    edits: [edit('broker/clocks/segment-ages', 'lastAppendMs > nowMs', 'false')],
  },
  {
    name: 'segments expire by the timestamps of their records',
    caughtBy: early,
    seed: 0,
    scenario: expiring(1, [], { timestampSkewMs: -weekMs }),
    edits: [
      edit(
        'broker/clocks/segment-ages',
        'const seenMs =',
        'segment = { lastAppendMs: maxTimestamp }; const seenMs =',
      ),
    ],
  },
  {
    name: 'objects expire by the timestamps of their records (KAFKA-20609)',
    caughtBy: late,
    seed: 0,
    scenario: expiring(1, restarts, { kind: 'tiered', timestampSkewMs: weekMs }),
    edits: [
      edit(
        'log/retention',
        '...manifest.entries, ...rest',
        '...manifest.entries.map((one) => ({ ...one, lastAppendMs: one.maxTimestamp })), ...rest',
      ),
    ],
  },
]
