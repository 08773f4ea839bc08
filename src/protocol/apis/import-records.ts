import { api, array, int16, int32, int64, records, string, uuid } from '../notation.ts'

/**
 * Appends batches from a different cluster at their original offsets, and leaves the offsets between them empty. A
 * partition that does not end at `expectedEnd` gets the error OFFSET_OUT_OF_RANGE. After any other error, the partition
 * may contain some of the batches. The response is sent when the batches are committed.
 *
 * Kafka has no such API.
 */
export const ImportRecords = api({
  key: 30_013,
  name: 'ImportRecords',
  versions: [0, 0],
  flexible: 0,
  request: {
    timeoutMs: int32,
    topics: array({
      topicId: uuid,
      partitions: array({
        index: int32,
        expectedEnd: int64,
        /** The log end offset after the import. It may lie after the last batch. */
        endOffset: int64,
        /** The records below this offset are deleted after the import. */
        logStartOffset: int64,
        /** Any number of record batches, sorted by offset. The batches must not have a producer id. */
        records,
        /**
         * Sorted ranges without batches, in which the source has only transaction markers and aborted records. Each of
         * their offsets gets a marker, because readers that need every record take an empty offset for a loss.
         */
        hidden: array({ from: int64, end: int64 }).or([]).tag(0),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.or(0),
    errorMessage: string.nullable.or(null),
    topics: array({
      topicId: uuid,
      partitions: array({ index: int32, errorCode: int16, errorMessage: string.nullable }),
    }),
  },
})

/**
 * The most offsets that one request may add to a partition. A segment spans at most 2^31 offsets, so a huge offset gap
 * would create a huge number of segment files.
 */
export const importedOffsetsMax = 2 ** 38

/** The most offsets that one request may fill with markers in a partition. They take up about 1 MiB. */
export const importedMarkersMax = 2 ** 14
