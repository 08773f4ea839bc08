import { api, bytes, int16, int32, int64, string, uuid } from '../notation.ts'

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
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable,
    /** -1 unless the topic's timestamps are the broker's. */
    logAppendTimeMs: int64,
  },
})
