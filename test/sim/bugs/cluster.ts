/** Bugs of replication, which need several brokers. Each is a small change of the source. */
import { linksBetween } from '../attack.ts'
import { type Bug, edit } from './bug.ts'
import { multiStepBugs } from './multi-step.ts'
import { every, frequentImages, successorsDie, threeBrokers, votersCrash } from './scenarios.ts'

export const clusterBugs: readonly Bug[] = [
  {
    name: 'a vote is not stored',
    caughtBy: /leads epoch \d+, and so does/,
    seed: 0,
    scenario: votersCrash,
    edits: [
      edit(
        'replica/hard-state-file',
        'await this.#slots.store(value)',
        'if (this.#slots.value === null) await this.#slots.store(value)',
      ),
    ],
  },
  {
    name: 'a vote ignores how recent the log is',
    caughtBy: /leads epoch \d+ with \d+, where \d+ were committed/,
    seed: 2,
    scenario: threeBrokers(...successorsDie),
    edits: [edit('raft/raft', 'request.lastEpoch > state.log.lastEpoch ||', 'true ||')],
  },
  {
    name: 'a follower acknowledges entries that it has not synced',
    caughtBy: /: counts on \d+ of/,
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
    caughtBy: /is committed, and durable on .* only/,
    seed: 0,
    edits: [edit('raft/replication', 'return log.durable', 'return log.end')],
  },
  {
    name: 'a follower does not compare epochs before an append',
    caughtBy: /was committed in epoch \d+, and is again/,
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
    name: 'an installed log lacks its image',
    caughtBy: /stopped serving: .*(there is no image|the newest image ends at)/,
    seed: 1,
    scenario: frequentImages,
    edits: [edit('log/segmented-log', 'this.images.add(offset, epoch, image)', 'Promise.resolve()')],
  },
  ...multiStepBugs,
]
