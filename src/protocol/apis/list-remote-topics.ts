/** lograft's own API, for `lograft topic restore` (docs/internals/client-and-tools.md#recovery-and-backups). */
import { api, array, int16, int32, int64, string, uuid } from '../notation.ts'

/** The topics that can be restored from this cluster's object store, one page at a time. */
export const ListRemoteTopics = api({
  key: 30_006,
  name: 'ListRemoteTopics',
  versions: [0, 1],
  flexible: 0,
  request: {
    /** Only the topics with this name; null: all. */
    name: string.nullable,
    /** `next` of the previous page; null for the first. */
    cursor: string.nullable,
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    topics: array({
      /** null when no manifest of the topic is intact. */
      name: string.nullable,
      clusterId: string,
      topicId: uuid,
      configs: array({ name: string, value: string }),
      /** By index, including those that have uploaded nothing. The extent is that of the longest history. */
      partitions: array({
        startOffset: int64,
        endOffset: int64,
        sizeBytes: int64,
        /** Why its manifest cannot be used. */
        damage: string.nullable,
        /** Oldest first. */
        histories: array({
          id: int32,
          startOffset: int64,
          endOffset: int64,
          sizeBytes: int64,
          /** -1 if it is unknown. */
          writtenAtMs: int64,
          damage: string.nullable,
        })
          .since(1)
          .or([]).ignorable,
      }),
    }).or([]),
    /** null after the last page. A page before it may be empty. */
    next: string.nullable.or(null),
  },
})
