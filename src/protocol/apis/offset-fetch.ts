import { api, array, bool, int16, int32, nearest64, string, uuid } from '../notation.ts'

/**
 * The committed offsets of groups. A partition without one has -1 and no error. null for `topics` stands for
 * all partitions.
 *
 * Versions: 2 all topics, and an error of the group; 5 leader epochs; 7 `requireStable`; 8 several groups; 9
 * members of the newer group protocol; 10 topic ids.
 * @source KIP-211, KIP-320, KIP-447, KIP-709, KIP-848
 */
export const OffsetFetch = api({
  key: 9,
  name: 'OffsetFetch',
  versions: [1, 10],
  clientMax: 9,
  flexible: 6,
  request: {
    groupId: string.until(8),
    topics: array({
      name: string,
      partitionIndexes: array(int32),
    })
      .nullableSince(2)
      .until(8)
      .or([]),
    groups: array({
      groupId: string,
      memberId: string.nullable.since(9).ignorable,
      memberEpoch: int32.since(9).or(-1).ignorable,
      topics: array({
        name: string.until(10).ignorable,
        topicId: uuid.since(10).ignorable,
        partitionIndexes: array(int32),
      }).nullable,
    }).since(8),
    requireStable: bool.since(7),
    /** This extension of lograft asks for `hasForgottenCommits` and `forgottenTopics`, which other clients are not sent. */
    wantsForgottenCommits: bool.since(8).or(false).tag(10_000).ignorable,
  },
  response: {
    throttleTimeMs: int32.since(3).ignorable,
    topics: array({
      name: string,
      partitions: array({
        partitionIndex: int32,
        committedOffset: nearest64,
        committedLeaderEpoch: int32.since(5).or(-1).ignorable,
        metadata: string.nullable,
        errorCode: int16,
      }),
    }).until(8),
    errorCode: int16.since(2).until(8).ignorable,
    groups: array({
      groupId: string,
      topics: array({
        name: string.until(10).ignorable,
        topicId: uuid.since(10).ignorable,
        partitions: array({
          partitionIndex: int32,
          committedOffset: nearest64,
          committedLeaderEpoch: int32.or(-1),
          metadata: string.nullable,
          errorCode: int16,
        }),
      }),
      errorCode: int16.or(0),
      /** Since its last commit, the group has lost offsets because their topic was deleted. */
      hasForgottenCommits: bool.or(false).tag(10_000),
      /** The names of the deleted topics in which the group had offsets. */
      forgottenTopics: array(string).tag(10_001),
    }).since(8),
  },
})
