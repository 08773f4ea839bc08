/** lograft's own API, for `lograft topic restore` (docs/internals/client-and-tools.md#recovery-and-backups). */
import { api, array, int16, int32, int64, string } from '../notation.ts'

/** The topic config that names the source of a restore in progress, as 'CLUSTER ID/TOPIC ID'. */
export const restoreSourceConfig = 'lograft.restore.source'

/**
 * Makes partitions refer to the objects of the topic that `lograft.restore.source` names. It is sent to their leader,
 * and may be repeated. The rows of the response are in the order of the request.
 */
export const RestorePartitions = api({
  key: 30_007,
  name: 'RestorePartitions',
  versions: [0, 1],
  flexible: 0,
  request: {
    topic: string,
    /** The value that `lograft.restore.source` must have. */
    source: string,
    partitions: array(int32),
    /** A partition without an entry is restored from its longest history. */
    histories: array({ partition: int32, id: int32 }).since(1).or([]),
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    partitions: array({
      errorCode: int16,
      errorMessage: string.nullable.or(null),
      startOffset: int64.or(-1),
      endOffset: int64.or(-1),
      sizeBytes: int64.or(-1),
    }).or([]),
  },
})
