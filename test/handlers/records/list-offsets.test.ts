import t from 'tap'
import { errorCode, errorName } from '../../../src/base/error-codes.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { batchOf, startHandlers } from '../fixture.ts'

t.test('ListOffsets', async (t) => {
  const fixture = startHandlers()
  const { ask, replicas, partitions } = fixture
  const replica = replicas[0]
  const list = async (timestamp: number, version = 7, rest: { currentLeaderEpoch?: number } = {}) =>
    (
      await ask(ListOffsets, version, {
        replicaId: -1,
        topics: [{ name: 'events', partitions: [{ partitionIndex: 0, timestamp, ...rest }] }],
      })
    )?.topics[0]?.partitions[0]
  const nowhere = { errorCode: 0, offset: -1, timestamp: -1, leaderEpoch: -1 }

  t.match(await list(-1), { errorCode: 0, offset: 0, leaderEpoch: 3 }, 'empty: the end')
  t.match(
    await list(-2),
    { errorCode: 0, offset: 0, leaderEpoch: -1 },
    'empty: there is no record to have an epoch',
  )
  t.match(await list(-3), nowhere)
  t.match(await list(5), nowhere)

  replica.epoch = 1
  replica.epochs = [
    [1, 0],
    [3, 4],
  ]
  for (const [values, timestamp] of [
    [['a', 'b'], 100],
    [['c', 'd'], 300],
  ] as const) {
    replica.propose(batchOf(values, { timestamp }))
  }
  replica.epoch = 3
  replica.propose(batchOf(['e'], { timestamp: 200 }))
  replica.commit()
  t.match(await list(-1), { errorCode: 0, offset: 5, timestamp: -1, leaderEpoch: 3 }, 'the high watermark')
  t.match(await list(-1, 1), { errorCode: 0, offset: 5 })
  t.match(await list(-2), { offset: 0, leaderEpoch: 1 }, 'the epoch of the record, not the current one')
  t.match(await list(-3), { offset: 2, timestamp: 300, leaderEpoch: 1 })
  t.match(await list(150), { offset: 2, timestamp: 300, leaderEpoch: 1 })
  t.match(await list(0), { offset: 0, timestamp: 100, leaderEpoch: 1 })
  t.match(await list(301), nowhere)
  replica.start = 4
  t.match(await list(-2), { offset: 4, leaderEpoch: 3 })

  t.match(await list(-3, 6), { errorCode: errorCode('UNSUPPORTED_VERSION'), offset: -1 })
  t.match(await list(-4, 7), { errorCode: errorCode('UNSUPPORTED_VERSION') })
  t.match(await list(-4, 8), { errorCode: 0, offset: 4, leaderEpoch: 3 }, 'everything is local')
  t.match(await list(-5, 8), { errorCode: errorCode('UNSUPPORTED_VERSION') })
  t.match(await list(-5, 9), nowhere, 'nothing is tiered')
  t.match(await list(-6, 10), { errorCode: errorCode('UNSUPPORTED_VERSION') })
  t.match(await list(-6, 11), nowhere, 'nothing is going to be tiered')
  t.match(await list(-7, 11), { errorCode: errorCode('UNSUPPORTED_VERSION') })
  t.match(await list(-1, 7, { currentLeaderEpoch: 2 }), { errorCode: errorCode('FENCED_LEADER_EPOCH') })
  t.match(await list(-1, 7, { currentLeaderEpoch: 4 }), { errorCode: errorCode('UNKNOWN_LEADER_EPOCH') })

  replica.isReady = false
  t.match(await list(-1, 5), { errorCode: errorCode('OFFSET_NOT_AVAILABLE') }, 'elected is not ready')
  t.match(await list(-1, 4), { errorCode: errorCode('LEADER_NOT_AVAILABLE') })
  replica.resign(2, 9)
  t.match(await list(-1), { errorCode: errorCode('NOT_LEADER_OR_FOLLOWER') })
  partitions[0].close()

  const answer = await ask(ListOffsets, 7, {
    replicaId: -1,
    topics: [
      {
        name: 'events',
        partitions: [1, 1, 2, 3].map((partitionIndex) => ({ partitionIndex, timestamp: -1 })),
      },
      { name: 'missing', partitions: [{ partitionIndex: 0, timestamp: -1 }] },
    ],
  })
  t.same(
    answer?.topics.flatMap((topic) => topic.partitions.map((row) => row.errorCode)),
    (
      [
        'INVALID_REQUEST',
        'INVALID_REQUEST',
        'NOT_LEADER_OR_FOLLOWER',
        'UNKNOWN_TOPIC_OR_PARTITION',
        'UNKNOWN_TOPIC_OR_PARTITION',
      ] as const
    ).map(errorCode),
    'each partition has its answer',
  )
})

t.test('ListOffsets covers what was acknowledged with acks=1 and is not committed yet', async (t) => {
  const { ask, replicas, clock } = startHandlers()
  const [replica] = replicas
  const list = async (timestamp: number, version = 7) => {
    const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, timestamp }] }]
    return (await ask(ListOffsets, version, { replicaId: -1, topics }))?.topics[0]?.partitions[0]
  }
  replica.propose(batchOf(['a'], { timestamp: 100 }))
  t.match(await list(-2), { errorCode: 0, offset: 0 }, 'the start does not wait')
  const asked = [-1, -3, 100].map((timestamp) => list(timestamp))
  await turns()
  replica.propose(batchOf(['later'], { timestamp: 200 }))
  replica.commit(1)
  t.match(await Promise.all(asked), whole([{ offset: 1 }, { offset: 0, timestamp: 100 }, { offset: 0 }]))

  const late = [7, 4].map((version) => list(-1, version))
  await turns()
  await clock.advance(5000)
  t.match(
    await Promise.all(late),
    whole([
      { errorCode: errorCode('OFFSET_NOT_AVAILABLE') },
      { errorCode: errorCode('LEADER_NOT_AVAILABLE') },
    ]),
    'bounded, and the client asks again',
  )
  const lost = list(-1)
  await turns()
  replica.resign(2, 9)
  t.match(await lost, { errorCode: errorCode('NOT_LEADER_OR_FOLLOWER') })
  t.equal(clock.pendingTimers, 0)
})

t.test('a follower reports its own log to the debugging replica id only', async (t) => {
  const { ask, replicas } = startHandlers()
  const [replica] = replicas
  replica.propose(batchOf(['a', 'b'], { timestamp: 100 }))
  replica.commit(2)
  replica.propose(batchOf(['c'], { timestamp: 200 }))
  replica.resign(2, 4)
  const list = async (replicaId: number, timestamp: number, currentLeaderEpoch = -1) => {
    const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, timestamp, currentLeaderEpoch }] }]
    const row = (await ask(ListOffsets, 7, { replicaId, topics }))?.topics[0]?.partitions[0]
    return row?.errorCode === 0 ? row.offset : errorName(row?.errorCode ?? -1)
  }
  t.same([await list(-2, -2), await list(-2, -1), await list(-2, 100)], [0, 3, 0])
  t.equal(await list(-2, -1, 3), 'FENCED_LEADER_EPOCH')
  for (const replicaId of [-1, 2]) t.equal(await list(replicaId, -1), 'NOT_LEADER_OR_FOLLOWER')
})
