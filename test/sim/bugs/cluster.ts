/** Bugs of replication, which need several brokers. Each is a small change of the source. */
import { linksBetween } from '../attack.ts'
import { type Bug, edit } from './bug.ts'
import { multiStepBugs } from './multi-step.ts'
import {
  attackLeaders,
  attackNewLeaders,
  clusterWith,
  every,
  frequentImages,
  onePartition,
  powerFailures,
  reassignments,
  successorsDie,
  threeBrokers,
  votersCrash,
  withBrokers,
} from './scenarios.ts'
import * as violations from './violations.ts'

const isRead = 'const position = reachedByMajority(this.#state.membership,'

export const clusterBugs: readonly Bug[] = [
  {
    name: 'a vote is not stored',
    caughtBy: violations.twoLeaders,
    seed: 11,
    scenario: threeBrokers(...votersCrash),
    edits: [
      edit(
        'replica/hard-state-file',
        'await this.#slots.store(value)',
        'if (this.#slots.value === null) await this.#slots.store(value)',
      ),
    ],
  },
  {
    name: 'a vote is sent before it is durable',
    caughtBy: violations.twoLeaders,
    seed: 8,
    scenario: (plan) => ({
      ...threeBrokers(...attackNewLeaders('isolateAndCrashVoters'))(plan),
      syncMaxMs: 60,
    }),
    edits: [
      edit(
        'replica/hard-state-file',
        'await this.#slots.store(value)',
        'void this.#slots.store(value).catch(() => {})',
      ),
    ],
  },
  {
    name: 'a broker votes twice in an epoch',
    caughtBy: violations.twoLeaders,
    seed: 8,
    scenario: clusterWith(5, powerFailures),
    edits: [
      edit('raft/raft', 'state.votedFor === from ||', 'true ||'),
      edit('raft/state', 'this.#votedFor === -1 || this.#votedFor === candidate', 'true'),
    ],
  },
  {
    name: 'a vote ignores how recent the log is',
    caughtBy: violations.incompleteLeader,
    seed: 2,
    scenario: threeBrokers(...successorsDie),
    edits: [edit('raft/raft', 'request.lastEpoch > state.log.lastEpoch ||', 'true ||')],
  },
  {
    name: 'a vote compares only the length of the logs',
    caughtBy: /which does not hold it|was committed in epoch/,
    seed: 3,
    scenario: threeBrokers(...successorsDie),
    edits: [
      edit('raft/raft', 'request.lastEpoch > state.log.lastEpoch ||', ''),
      edit('raft/raft', 'request.lastEpoch === state.log.lastEpoch &&', ''),
    ],
  },
  {
    name: 'a refused vote counts',
    caughtBy: violations.twoLeaders,
    seed: 0,
    scenario: clusterWith(5, powerFailures),
    edits: [edit('raft/candidate', 'this.#votes.set(from, granted)', 'this.#votes.set(from, true)')],
  },
  {
    name: 'a leader serves before an entry of its epoch is committed',
    caughtBy: /^(unseen|stale-hw|hw-regress) /,
    seed: 0,
    // After a power loss a leader knows an old high watermark, and with slow disks many readers ask meanwhile.
    scenario: (plan) => {
      const cluster = onePartition(threeBrokers(...powerFailures.filter((_, i) => i % 2 === 1))(plan))
      const clients = { ...cluster.clients, rawProducers: 3, readers: 8, offsetListers: 4 }
      return { ...cluster, clients, syncMaxMs: 50 }
    },
    edits: [
      edit('raft/leader', 'return this.#isCommittedFromStart || this.#isEpochStartCommitted', 'return true'),
    ],
  },
  {
    name: 'half of the voters count as a majority',
    caughtBy: violations.minorityCommit,
    seed: 0,
    scenario: withBrokers(4),
    edits: [edit('raft/quorum', '(count >>> 1) + 1', '(count + 1) >>> 1')],
  },
  {
    name: 'observers count as voters',
    caughtBy: violations.minorityCommit,
    seed: 10,
    scenario: (plan) => ({ ...withBrokers(5)(plan), voters: [1, 2, 3] }),
    edits: [
      edit(
        'raft/leader',
        isRead,
        isRead.replace('this.#state.membership', '{ voters: [...this.#state.membership.voters, ...this.observers], outgoing: [] }'), // biome-ignore format: one edit
      ),
    ],
  },
  {
    name: 'a follower acknowledges entries that it has not synced',
    caughtBy: violations.overestimatedVoter,
    seed: 0,
    edits: [
      edit(
        'raft/follower',
        'return Math.min(this.#matched, this.#state.log.durable)',
        'return this.#matched',
      ),
    ],
  },
  {
    name: 'a leader counts entries that it has not synced',
    caughtBy: violations.minorityCommit,
    seed: 0,
    edits: [edit('raft/replication', 'return log.durable', 'return log.end')],
  },
  {
    name: 'a follower acknowledges entries that its leader does not have',
    caughtBy: violations.overestimatedVoter,
    seed: 7,
    scenario: threeBrokers(...attackNewLeaders('isolate', 500, 60)),
    edits: [
      edit(
        'raft/follower',
        'return Math.min(this.#matched, this.#state.log.durable)',
        'return this.#state.log.durable',
      ),
      // The leader would drop such a reply as malformed.
      edit('raft/well-formed', 'return message.durable <= message.matched', 'return true'),
    ],
  },
  {
    name: 'a follower commits entries that its leader does not have',
    caughtBy: violations.committedTwice,
    seed: 10,
    scenario: threeBrokers(...attackNewLeaders('isolate', 500, 60)),
    edits: [
      edit(
        'raft/follower',
        'Math.min(this.#leaderHighWatermark, this.#durable())',
        'Math.min(this.#leaderHighWatermark, this.#state.log.end)',
      ),
    ],
  },
  {
    name: 'a follower does not compare epochs before an append',
    caughtBy: violations.committedTwice,
    seed: 3,
    scenario: threeBrokers(...successorsDie),
    edits: [
      edit(
        'raft/follower',
        'return position <= log.end && log.epochBefore(position) === epoch',
        'return position <= log.end',
      ),
    ],
  },
  {
    name: 'an isolated leader does not step down',
    caughtBy: /is isolated and still leads/,
    seed: 0,
    scenario: threeBrokers(
      ...every(900, (atMs) => ({
        kind: 'cut',
        atMs,
        links: linksBetween([1], [2, 3]),
        forMs: 700,
      })),
    ),
    edits: [
      edit('raft/leader', 'nowMs - this.#heartbeats.contactMs(nowMs) >= settings.electionTimeoutMs', 'false'),
    ],
  },
  {
    name: 'a joint configuration needs only one majority',
    caughtBy: violations.minorityCommit,
    seed: 2,
    scenario: reassignments,
    edits: [
      edit(
        'raft/quorum',
        'return outgoing.length === 0 ? value : Math.min(value, reachedBy(outgoing, of))',
        'return outgoing.length === 0 ? value : reachedBy([...new Set([...voters, ...outgoing])], of)',
      ),
      edit('raft/quorum', 'const result = resultAmong(voters, votes)', 'return resultAmong([...new Set([...voters, ...outgoing])], votes); const result = null'), // biome-ignore format: one edit
    ],
  },
  {
    name: 'producers are not told that leadership is lost',
    caughtBy: violations.lostWrite,
    seed: 0,
    scenario: threeBrokers(...attackLeaders('isolate')),
    edits: [
      edit('replica/quorum-member', "if (before.role === 'leader' && !isSameRole)", 'if (false)'),
      edit('replica/acknowledgements', 'assert(stillLeads', 'assert(true'),
    ],
  },
  {
    name: 'a coordinator serves before it has replayed its log',
    caughtBy: /belongs to cluster|^commit-regress /,
    seed: 0,
    scenario: threeBrokers(...attackLeaders('kill')),
    edits: [
      edit(
        'executor/executor',
        'this.#state.applied < highWatermark',
        'this.#state.applied < highWatermark && !this.#mayServe',
      ),
      edit('executor/executor', 'this.#mayServe && this.#state.applied >= log.end', 'this.#mayServe'),
    ],
  },
  {
    name: 'an installed log lacks its voters',
    caughtBy: /the newest in its log are others/,
    seed: 0,
    scenario: frequentImages,
    edits: [
      edit('replica/installer', "kind: 'voters', ...members", "kind: 'voters', ...members, voters: []"),
    ],
  },
  {
    name: 'an installed log lacks its image',
    caughtBy: /stopped serving: .*(there is no image|the newest image ends at)/,
    seed: 1,
    scenario: frequentImages,
    edits: [edit('log/segmented-log', 'this.images.add(offset, epoch, image)', 'Promise.resolve()')],
  },
  {
    name: 'the only new voter of a joint configuration counts as a single voter',
    caughtBy: /^metadata: .* of the core does not answer/,
    seed: 0,
    scenario: threeBrokers(
      { kind: 'reassign', atMs: 0, partition: 0, replicas: [3] },
      {
        kind: 'attackAfterEvent',
        atMs: 2000,
        event: 'reconfigurationStarted',
        afterMs: 2,
        attack: 'isolate',
        forMs: 60_000,
      },
      { kind: 'reassign', atMs: 2001, partition: 0, replicas: [2] },
      { kind: 'kill', atMs: 3000, node: 2, downMs: 20 },
    ),
    edits: [
      edit(
        'replica/quorum-member',
        'return isSingleVoter(this.membership, this.member) && !this.isNonElectable',
        'return String(this.membership.voters) === String(this.member)',
      ),
    ],
  },
  ...multiStepBugs,
]
