import { api, array, bool, int16, int32, int64, string } from '../notation.ts'

/**
 * The size of partitions on disk. null for `topics` stands for all.
 *
 * Versions: 3 an error of the request; 4 the size of the volume; 5 whether a directory is cordoned.
 * @source KIP-113, KIP-827, KIP-1066
 */
export const DescribeLogDirs = api({
  key: 35,
  name: 'DescribeLogDirs',
  versions: [1, 5],
  flexible: 2,
  request: {
    topics: array({
      topic: string,
      partitions: array(int32),
    }).nullable,
    /** This extension of lograft makes `partitionSize` count all files. In Kafka it counts only the segments. */
    wantsDiskBytes: bool.since(2).or(false).tag(10_000).ignorable,
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16.since(3).ignorable,
    results: array({
      errorCode: int16,
      logDir: string,
      topics: array({
        name: string,
        partitions: array({
          partitionIndex: int32,
          partitionSize: int64,
          offsetLag: int64,
          isFutureKey: bool,
        }),
      }),
      totalBytes: int64.since(4).or(-1).ignorable,
      usableBytes: int64.since(4).or(-1).ignorable,
      isCordoned: bool.since(5).ignorable,
    }),
  },
})
