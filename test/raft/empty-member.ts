import type { RaftOptions } from '../../src/raft/options.ts'

/** The options of a Raft node that starts with an empty log and no hard state. */
export const emptyMember = {
  membershipsIn: () => [],
  hardState: { epoch: 0, votedFor: -1 },
  log: { start: 0, startEpoch: 0, end: 0, durable: 0, epochs: [] },
  settings: {
    electionTimeoutMs: 100,
    heartbeatMs: 10,
    appendBytesMax: 1,
    inflightBytesMax: 1,
    inflightAppendsMax: 1,
  },
  random: () => 0,
  nowMs: 0,
} satisfies Partial<RaftOptions<never>>
