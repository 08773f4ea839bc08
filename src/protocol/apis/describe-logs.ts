/** lograft's own API, for `lograft backup create` (docs/internals/client-and-tools.md#recovery-and-backups). */
import { api, array, bool, int16, int32, int64, nearest64, string, struct, uuid } from '../notation.ts'

const remoteRange = {
  /** 0 for an object of records, else the depth of the index object. */
  depth: int32,
  key: string,
  baseOffset: int64,
  endOffset: int64,
  bytes: int64,
  objectBytes: int64,
  lastAppendMs: int64,
  maxTimestamp: nearest64,
}

/** The committed bounds of logs, from their leader. The rows of the response are in the order of the request. */
export const DescribeLogs = api({
  key: 30_003,
  name: 'DescribeLogs',
  versions: [0, 0],
  flexible: 0,
  request: {
    partitions: array({ topicId: uuid, index: int32, fromOffset: int64 }),
    /** Describes a tiered log from the end of its uploads on, and the records below that in `remote`. */
    refersToRemote: bool.or(false).tag(0),
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    partitions: array({
      errorCode: int16,
      errorMessage: string.nullable.or(null),
      leaderEpoch: int32.or(-1),
      startOffset: int64.or(-1),
      /** The high watermark. */
      endOffset: int64.or(-1),
      /** How far this replica is compacted. */
      cleanOffset: int64.or(-1),
      deleteRetentionMs: int64.or(-1),
      sizeBytes: int64.or(-1),
      /** About how many bytes lie between `fromOffset` and `endOffset`. */
      remainingBytes: int64.or(-1),
      /** The address of the object store, and the manifest. */
      remote: struct({
        url: string,
        start: int64,
        entries: array(remoteRange),
        epochs: array({ epoch: int32, offset: int64 }),
        /** The broker's S3 server, or '' for Amazon's; null from a release that does not report it. */
        endpoint: string.nullable.or(null).tag(0),
        /** How long an expired object stays in the store. */
        deleteDelayMs: int64.or(0).tag(1),
      })
        .nullable.or(null)
        .tag(0),
    }),
  },
})
