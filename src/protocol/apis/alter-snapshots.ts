import { api, bool, int8, int16, int32, int64, string, struct, uuid } from '../notation.ts'
import { uploadFields } from '../snapshot-series.ts'

export const snapshotActions = {
  /** Creates the series, which holds the log from then on. */
  hold: 0,
  /** Like `hold`, and notes that an application has begun to use the series. */
  open: 1,
  /** Like `hold`, and notes that an application has used the series since its last request. */
  renew: 2,
  /** Publishes an upload whose chunks have been produced. */
  save: 3,
  /** Like `save`, in place of the newest snapshot, which must have the same offset. */
  replace: 4,
  /** Removes the series with its snapshots. */
  retire: 5,
} as const

/**
 * Changes one series of a partition. It goes to the leader of the partition that holds the snapshots, and may be
 * repeated. Kafka has no such API.
 */
export const AlterSnapshots = api({
  key: 30_021,
  name: 'AlterSnapshots',
  versions: [0, 0],
  flexible: 0,
  request: {
    /** The id of the application's topic. */
    topicId: uuid,
    index: int32,
    action: int8,
    name: string,
    /** -1 retires all versions. */
    version: int64,
    // The three actions that hold the log add these to the series.
    fingerprint: string.tag(0),
    keepsHistory: bool.tag(1),
    disputedFrom: int64.or(-1).tag(2),
    upload: struct(uploadFields).tag(3),
    /** The upload id of a snapshot that the series must still have for a save to succeed. */
    predecessor: string.tag(4),
    /** With a hold: this version has saved the snapshots that clients without names find, unless other code claims them. */
    adoptsIndexed: bool.tag(5),
    /** With a renewal: the series saves no snapshot, because this version has written to the partition; 0 for none. */
    laterVersion: int64.tag(6),
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable,
  },
})
