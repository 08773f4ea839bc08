import { api, int16, int32, int64, string, uuid } from '../notation.ts'

/**
 * Removes the newest snapshot of a partition, if the log can still rebuild its state. It goes to the leader of the
 * partition that holds the snapshots. A repeated request succeeds and removes nothing. Kafka has no such API.
 */
export const DiscardSnapshot = api({
  key: 30_014,
  name: 'DiscardSnapshot',
  versions: [0, 0],
  flexible: 0,
  request: {
    /** The id of the application's topic. */
    topicId: uuid,
    index: int32,
    offset: int64,
    /** Tells the snapshot from a corrected one at the same offset. */
    uploadId: string,
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable,
  },
})
