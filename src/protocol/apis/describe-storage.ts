import { api, array, int16, int32, int64, string, struct } from '../notation.ts'
import { topicStalledHoldFields } from '../stalled-holds.ts'

/** A replica or a file that a broker knows to be damaged, and has not repaired yet. */
export interface UnrepairedDamage {
  /** null for a file of the broker itself, and for a topic that the user may not describe. */
  readonly topic: string | null
  /** -1 for a file of the broker itself. */
  readonly partition: number
  /** What is damaged, in words. */
  readonly description: string
}

/** What a broker has decided about its disk space. */
export interface DiskPlan {
  /** 'available'; 'low'; 'stalled' or 'probing' under a quota or without inodes; 'withheld' if freed space is lost. */
  readonly state: string
  /** The minimum of free space that is in force. */
  readonly freeBytesMin: number
  /** How much has to be freed before the broker accepts records again; 0 if it does, or cannot tell. */
  readonly missingBytes: number
  /** How large a copy of a segment the broker can write, in order to free the rest of that segment. */
  readonly copyBytesMax: number
}

export interface BrokerStorage {
  readonly nodeId: number
  readonly damage: readonly UnrepairedDamage[]
  /** The partitions that the broker leads, and whose writes wait until a repair has restored their majority. */
  readonly withoutMajority: readonly { readonly topic: string | null; readonly partition: number }[]
  readonly plan: DiskPlan
  /** The size of all copies in `damaged/` and `orphans/`. */
  readonly keptBytes: number
  /** The largest of those copies, largest first. `lograft log kept` explains the reasons. */
  readonly keptCopies: readonly { readonly path: string; readonly reason: string; readonly bytes: number }[]
}

const partition = { topic: string.nullable, partition: int32 }

/** The layout of `BrokerStorage`, which brokers also send to each other. */
export const brokerStorage = {
  nodeId: int32,
  damage: array({ ...partition, description: string }),
  withoutMajority: array(partition),
  plan: struct({ state: string, freeBytesMin: int64, missingBytes: int64, copyBytesMax: int64 }),
  keptBytes: int64,
  keptCopies: array({ path: string, reason: string, bytes: int64 }),
}

/** A lograft-only API. The receiver asks all brokers, and leaves out those that do not report. */
export const DescribeStorage = api({
  key: 30_025,
  name: 'DescribeStorage',
  versions: [0, 0],
  flexible: 0,
  request: {},
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.or(0),
    errorMessage: string.nullable.or(null),
    brokers: array(brokerStorage),
    /** The names of snapshots that have kept a log from shrinking for a long time. */
    stalledHolds: array(topicStalledHoldFields).tag(0),
  },
})
