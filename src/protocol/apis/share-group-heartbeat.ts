import { api, array, bool, int32, string } from '../notation.ts'
import { heartbeatResponse } from './consumer-group-heartbeat.ts'

/**
 * Joins a share group (member epoch 0), stays in it, or leaves it (-1). A field that is null has not changed
 * since the last heartbeat. Version 0 belonged to a preview, and Kafka has removed it.
 * @source KIP-932
 */
export const ShareGroupHeartbeat = api({
  key: 76,
  name: 'ShareGroupHeartbeat',
  versions: [1, 1],
  flexible: 0,
  request: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    rackId: string.nullable.or(null),
    subscribedTopicNames: array(string).nullable.or(null),
    /** lograft's own field in a join: 'earliest' or 'latest' replaces share.auto.offset.reset for these topics. */
    offsetReset: string.or('').tag(10_000),
    /** A lograft extension, repeated in every heartbeat: the member asks to be assigned all partitions of its topics. */
    wantsEveryPartition: bool.or(false).tag(10_001),
    /** lograft's own field in a join: the group starts at the earliest record, unless a start was chosen for it. */
    prefersEarliest: bool.or(false).tag(10_002),
    /** lograft's own field in a join: the member is refused with INVALID_CONFIG if the group discards failed records. */
    needsDeadLetters: bool.or(false).tag(10_003),
  },
  response: heartbeatResponse,
})
