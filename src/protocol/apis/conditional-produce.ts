import { api, array, bool, bytes, int16, int32, int64, string, uuid } from '../notation.ts'

/** Asks to take turns with the other writers that ask for it. */
export interface TurnRequest {
  /** A random number. 0 means that the writer takes no turns. */
  readonly writerId: number
  /** How long the writer has been trying to append. */
  readonly waitedMs: number
  /** How long the writer needs after a conflict to read the new records and append again. */
  readonly turnMs: number
  /** Asks that producers wait during the turn. The writer must not share its connection with one, or it would wait too. */
  readonly pausesProducers: boolean
}

/** What a table adds to the condition. */
export interface StateCondition {
  /** A leader epoch whose log had the records that the writer has read. The error is POSITION_OUT_OF_RANGE if some are lost. */
  readonly lastEpoch: number
  /** The error is INVALID_PARTITIONS if the topic has more. */
  readonly partitionCount: number
  /**
   * The `hashText` of each key that the writer has read or writes. The leader may then let it pass conditional appends
   * of other keys.
   */
  readonly keyHashes: readonly number[]
  /** The same for the records of ordinary producers. */
  readonly producerKeyHashes: readonly number[]
}

/**
 * Produce with acks=all of one batch, which is appended only if the partition ends at `expectedEnd`; otherwise the
 * error is OFFSET_OUT_OF_RANGE. This is optimistic concurrency for a client that has read the partition to its end.
 *
 * Kafka has no such API. A tagged field of Produce would not do: a broker that does not know it would ignore the
 * condition.
 */
export const ConditionalProduce = api({
  key: 30_001,
  name: 'ConditionalProduce',
  versions: [0, 0],
  flexible: 0,
  request: {
    topicId: uuid,
    index: int32,
    /** The offset that the first record is to have. */
    expectedEnd: int64,
    timeoutMs: int32,
    records: bytes,
    // The fields of a `TurnRequest`. A broker that ignores them is only less fair.
    writerId: int32.tag(0),
    waitedMs: int32.tag(1),
    turnMs: int32.tag(2),
    // The fields of a `StateCondition`.
    lastEpoch: int32.or(-1).tag(3),
    partitionCount: int32.tag(4),
    keyHashes: array(int32).tag(5),
    /** An earlier attempt may have been stored. A conflict is then reported only when `endOffset` is committed. */
    isRetry: bool.tag(6),
    /** Asks for `committedRecords`. */
    wantsRecords: bool.tag(7),
    // A further field of a `TurnRequest`.
    pausesProducers: bool.tag(8),
    // A further field of a `StateCondition`.
    producerKeyHashes: array(int32).tag(9),
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable,
    /** -1 unless the topic's timestamps are the broker's. */
    logAppendTimeMs: int64,
    /** How many offsets after `expectedEnd` the batch begins. */
    passedOffsets: int64.tag(0),
    /** After a conflict: the log end offset. */
    endOffset: int64.or(-1).tag(1),
    /**
     * The batches from `expectedEnd` up to and including the appended one, as a Fetch with read_committed returns them.
     * The leader may leave out the last ones or all, which the client then has to fetch.
     */
    committedRecords: bytes.tag(2),
  },
})
