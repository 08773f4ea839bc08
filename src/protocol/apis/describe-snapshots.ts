import { api, array, int16, int32, int64, string, uuid } from '../notation.ts'
import { seriesFields } from '../snapshot-series.ts'
import { stalledHoldFields } from '../stalled-holds.ts'

/**
 * Lists the series of a partition with their snapshots. It goes to the leader of the partition that holds the
 * snapshots. Kafka has no such API.
 */
export const DescribeSnapshots = api({
  key: 30_020,
  name: 'DescribeSnapshots',
  versions: [0, 0],
  flexible: 0,
  request: {
    /** The id of the application's topic. */
    topicId: uuid,
    index: int32,
  },
  response: {
    errorCode: int16,
    errorMessage: string.nullable,
    /** The version of the default name whose snapshots a lookup by timestamp finds. */
    indexedVersion: int64,
    /** The most recently used last. */
    series: array(seriesFields),
    /** The last series that were retired, as NAME/VERSION. */
    retired: array(string).tag(0),
    stalled: array(stalledHoldFields).tag(1),
  },
})
