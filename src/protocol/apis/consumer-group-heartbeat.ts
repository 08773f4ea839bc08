import { api, array, int16, int32, string, struct, uuid } from '../notation.ts'

const topicPartitions = array({ topicId: uuid, partitions: array(int32) })

/** The response of ShareGroupHeartbeat has the same fields. */
export const heartbeatResponse = {
  throttleTimeMs: int32.or(0),
  errorCode: int16,
  errorMessage: string.nullable.or(null),
  memberId: string.nullable.or(null),
  memberEpoch: int32.or(0),
  heartbeatIntervalMs: int32.or(0),
  /** null when the assignment has not changed. */
  assignment: struct({ topicPartitions }).nullable.or(null),
} as const

/**
 * Joins a group of the consumer protocol (member epoch 0), stays in it, or leaves it (-1; -2 for a static member
 * that will return). A field that is null, or -1, has not changed since the last heartbeat.
 *
 * Versions: 1 regular expressions, and the client generates its member id.
 * @source KIP-848, KIP-1082
 */
export const ConsumerGroupHeartbeat = api({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexible: 0,
  request: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    instanceId: string.nullable.or(null),
    rackId: string.nullable.or(null),
    rebalanceTimeoutMs: int32.or(-1),
    subscribedTopicNames: array(string).nullable.or(null),
    subscribedTopicRegex: string.nullable.since(1).or(null),
    serverAssignor: string.nullable.or(null),
    /** The partitions that the member owns. */
    topicPartitions: topicPartitions.nullable.or(null),
  },
  response: heartbeatResponse,
})
