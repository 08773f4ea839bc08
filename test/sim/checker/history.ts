/**
 * What clients observed, as data. There is an operation for each record that was sent and each partition that
 * was polled. The checker reads nothing else, so that a history may come from a simulation, from real
 * processes, or from a test.
 *
 * Times are numbers of one sequence: `a.ended < b.began` means that b began after a had ended. An operation
 * without a response never ends (Infinity).
 *
 * The outcomes are Jepsen's: 'ok' for an operation that took effect, 'fail' for one that certainly did not,
 * and 'info' for one that may have.
 * @source jepsen/tests/kafka.clj
 */
export type Outcome = 'ok' | 'fail' | 'info'

interface Timed {
  readonly process: string
  readonly began: number
  readonly ended: number
  readonly outcome: Outcome
}

/** One record that was sent. Values are unique within a key. */
export interface Send extends Timed {
  readonly kind: 'send'
  /** The key stands for one partition. A topic that is deleted and created again gets another key. */
  readonly key: string
  readonly value: string
  /** null when the producer does not know it. */
  readonly offset: number | null
  readonly acks: 0 | 1 | -1
  /** The producer keeps the order of its own records, because it is idempotent or sends one at a time. */
  readonly isOrdered: boolean
  /** The time when the operation began, in ms. */
  readonly beganMs: number
}

/** The records that a Fetch returned for one partition. */
export interface Poll extends Timed {
  readonly kind: 'poll'
  readonly key: string
  readonly records: readonly (readonly [offset: number, value: string])[]
  readonly highWatermark: number
  /** -1 when the response did not contain it. */
  readonly logStart: number
  readonly endedMs: number
  /** The poll belongs to the final reading, which goes from the log start to the high watermark. */
  readonly isFinal: boolean
  /**
   * Whether the response came from a leader that serves reads but cannot commit, because disks are full. Its high
   * watermark may be lower than the previous leader's.
   */
  readonly mayBeBehind?: boolean
}

/** The result of ListOffsets. */
export interface Bound extends Timed {
  readonly kind: 'bound'
  readonly key: string
  readonly which: 'earliest' | 'latest'
  readonly offset: number
  readonly endedMs: number
}

/** The process seeks, so that its next poll may begin at any offset. */
export interface Seek extends Timed {
  readonly kind: 'seek'
  readonly key: string
}

/** A DeleteRecords request up to `offset`. */
export interface Trim extends Timed {
  readonly kind: 'trim'
  readonly key: string
  readonly offset: number
}

/** An OffsetCommit of a valid generation. */
export interface Commit extends Timed {
  readonly kind: 'commit'
  readonly group: string
  readonly key: string
  readonly offset: number
  /** The earliest time at which the offset may expire, in ms; never by default. */
  readonly expiresMs?: number
}

/** The result of OffsetFetch; -1 when nothing is committed. */
export interface Committed extends Timed {
  readonly kind: 'committed'
  readonly group: string
  readonly key: string
  readonly offset: number
  /** Needed only where offsets expire. */
  readonly endedMs?: number
}

export type Operation = Send | Poll | Bound | Seek | Trim | Commit | Committed

/** The retention of a key; -1 stands for no limit. */
export interface Policy {
  readonly retentionMs: number
  readonly retentionBytes: number
  /** The largest size of a record on disk. */
  readonly recordBytesMax: number
  /** The sum of all jumps of the broker's clock. */
  readonly jumpedMs: number
}

/** The records of one replica, by offset. A value only has to tell records apart. */
export interface Copy {
  readonly key: string
  readonly node: string
  readonly start: number
  readonly highWatermark: number
  readonly records: ReadonlyMap<number, string>
}

export interface History {
  readonly operations: readonly Operation[]
  /** When records may be lost that only their leader had written: losses of power or of leadership. */
  readonly disruptions: readonly number[]
  /**
   * The keys of topics that acknowledge records before they are synced (flush.messages above 1). There
   * acks=all promises as little as acks=1, and records that were read may be lost.
   */
  readonly unsynced: ReadonlySet<string>
  /** The keys that may lose old records. All others keep everything. */
  readonly policies: ReadonlyMap<string, Policy>
  readonly copies: readonly Copy[]
  /** The values that were retried for so long that brokers may have forgotten their producer. */
  readonly repeatable?: ReadonlySet<string>
  /** The log starts that full replicas have adopted before their commit, as '<key> <offset>'. A failover may undo them. */
  readonly earlyStarts?: ReadonlySet<string>
  /** The keys of which an operator has accepted a loss. Empty batches may replace their records. */
  readonly startedOver?: ReadonlySet<string>
  /** The offsets that a repair has given up, as '<key> <offset>'. That excuses no loss of an acknowledged record. */
  readonly gaps?: ReadonlySet<string>
}

export type AnomalyKind =
  | 'inconsistent-offsets'
  | 'duplicate'
  | 'phantom-read'
  | 'aborted-read'
  | 'lost-write'
  | 'unseen'
  | 'ack-contract'
  | 'poll-skip'
  | 'nonmonotonic-poll'
  | 'int-poll-skip'
  | 'int-nonmonotonic-poll'
  | 'nonmonotonic-send'
  | 'realtime-order'
  | 'hw-regress'
  | 'read-above-hw'
  | 'stale-hw'
  | 'offset-hole'
  | 'commit-regress'
  | 'retention-legal'
  | 'replica-equal'

export interface Anomaly {
  readonly kind: AnomalyKind
  readonly key: string
  readonly detail: string
}
