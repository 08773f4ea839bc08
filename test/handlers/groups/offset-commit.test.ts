import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { whole } from '../../support/whole.ts'
import { stableMember, startGroups, versionsOf } from '../groups-fixture.ts'

const topicIdsSince = 10
const ids = {
  events: '11111111-1111-4111-8111-111111111111',
  missing: '33333333-3333-4333-8333-333333333333',
}
const topicOf = (name: keyof typeof ids, version: number) =>
  version >= topicIdsSince ? { topicId: ids[name] } : { name }

t.test('OffsetCommit and OffsetFetch in every version', async (t) => {
  for (const version of versionsOf(OffsetCommit)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    const commit = (generation: number, member = memberId) =>
      groups.ask(OffsetCommit, version, {
        groupId: 'g',
        generationIdOrMemberEpoch: generation,
        memberId: member,
        topics: [
          {
            ...topicOf('events', version),
            partitions: [0, 2, 3, -1].map((partitionIndex) => ({
              partitionIndex,
              committedOffset: 40 + partitionIndex,
              committedMetadata: partitionIndex === 0 ? null : 'note',
              ...(version >= 6 ? { committedLeaderEpoch: 5 } : {}),
            })),
          },
          {
            ...topicOf('missing', version),
            partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
          },
        ],
        ...(version < 5 ? { retentionTimeMs: -1 } : {}),
        ...(version >= 7 ? { groupInstanceId: null } : {}),
      } as never)
    const codes = async (response: ReturnType<typeof commit>) =>
      (await response).topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
    const unknown = errorCode('UNKNOWN_TOPIC_OR_PARTITION')
    const missing = version >= topicIdsSince ? errorCode('UNKNOWN_TOPIC_ID') : unknown
    t.strictSame(await codes(commit(1)), [[0, 0, unknown, unknown], [missing]], `v${version}`)
    const stale = errorCode('ILLEGAL_GENERATION')
    t.strictSame(await codes(commit(0)), [[stale, stale, unknown, unknown], [missing]])
    if (version >= topicIdsSince) t.equal((await commit(1)).topics[0]?.topicId, ids.events)
  }
  for (const version of versionsOf(OffsetFetch)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    await groups.ask(OffsetCommit, 9, {
      groupId: 'g',
      generationIdOrMemberEpoch: 1,
      memberId,
      groupInstanceId: null,
      topics: [
        {
          name: 'events',
          partitions: [
            { partitionIndex: 1, committedOffset: 42, committedLeaderEpoch: 5, committedMetadata: 'note' },
          ],
        },
      ],
    })
    const asked = [
      { ...topicOf('events', version), partitionIndexes: [0, 1] },
      { ...topicOf('missing', version), partitionIndexes: [0] },
    ]
    const fetch = (topics: typeof asked | null) =>
      groups.ask(
        OffsetFetch,
        version,
        (version >= 8
          ? {
              groups: [
                { groupId: 'g', topics },
                { groupId: 'other', topics },
              ],
              requireStable: true,
            }
          : { groupId: 'g', topics, ...(version >= 7 ? { requireStable: true } : {}) }) as never,
      )
    const topicsOf = (response: Awaited<ReturnType<typeof fetch>>) =>
      version >= 8 ? (response.groups[0]?.topics ?? []) : response.topics
    const offsets = topicsOf(await fetch(asked)).map(({ partitions }) =>
      partitions.map(({ committedOffset, errorCode, metadata }) => [committedOffset, errorCode, metadata]),
    )
    t.strictSame(
      offsets,
      [
        [
          [-1, 0, ''],
          [42, 0, 'note'],
        ],
        [[-1, version >= topicIdsSince ? errorCode('UNKNOWN_TOPIC_ID') : 0, '']],
      ],
      `v${version}: none is -1 without an error`,
    )
    if (version >= 5) t.equal(topicsOf(await fetch(asked))[0]?.partitions[1]?.committedLeaderEpoch, 5)
    if (version >= 2) {
      const all = topicsOf(await fetch(null))
      t.match(
        all,
        whole([{ ...topicOf('events', version), partitions: [{ partitionIndex: 1, committedOffset: 42 }] }]),
      )
    }
    const [executor] = groups.executors
    if (executor !== undefined) executor.refused = new Refused('NOT_COORDINATOR')
    const refused = await fetch(asked)
    const moved = errorCode('NOT_COORDINATOR')
    if (version === 1) t.match(refused.topics[0]?.partitions[0], { committedOffset: -1, errorCode: moved })
    else if (version < 8) t.match(refused, whole({ errorCode: moved, topics: [] }))
    else t.match(refused.groups, whole([{ groupId: 'g', errorCode: moved }, { groupId: 'other' }]))
  }
})

t.test('a commit for a deleted group gets an error that its version knows', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const commit = async (version: number) => {
    const response = await groups.ask(OffsetCommit, version, {
      groupId: 'gone',
      generationIdOrMemberEpoch: 3,
      memberId: 'm',
      groupInstanceId: null,
      topics: [
        { name: 'events', partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] },
      ],
    })
    return response.topics[0]?.partitions[0]?.errorCode
  }
  t.equal(await commit(8), errorCode('ILLEGAL_GENERATION'))
  t.equal(await commit(9), errorCode('GROUP_ID_NOT_FOUND'))
})

t.test('any int64 may be committed, and beyond 2^53 it is returned as the nearest double', async (t) => {
  const groups = startGroups()
  await groups.ensure()
  const offsets = [2 ** 63, 2 ** 53 + 2, Number.MAX_SAFE_INTEGER]
  const committed = await groups.ask(OffsetCommit, 9, {
    groupId: 'g',
    memberId: '',
    topics: [
      {
        name: 'events',
        partitions: offsets.map((committedOffset, partitionIndex) => ({
          partitionIndex,
          committedOffset,
          committedMetadata: null,
        })),
      },
    ],
  })
  t.same(
    committed.topics[0]?.partitions.map(({ errorCode }) => errorCode),
    [0, 0, 0],
  )
  const fetched = await groups.ask(OffsetFetch, 9, { groups: [{ groupId: 'g', topics: null }] })
  t.same(
    fetched.groups[0]?.topics[0]?.partitions.map(({ committedOffset }) => committedOffset),
    offsets,
  )
})

t.test('a topic that is named twice gets the results of both entries', async (t) => {
  const groups = startGroups()
  const { topics } = await groups.ask(OffsetCommit, 9, {
    groupId: 'g',
    generationIdOrMemberEpoch: 1,
    memberId: await stableMember(groups),
    groupInstanceId: null,
    topics: [0, 1].map((partitionIndex) => ({
      name: 'events',
      partitions: [{ partitionIndex, committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: '' }],
    })),
  })
  t.strictSame(
    topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode)),
    [0, 0],
  )
})
