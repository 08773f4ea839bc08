import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { batchOf, startHandlers } from '../fixture.ts'

t.test('OffsetForLeaderEpoch', async (t) => {
  const { ask, replicas } = startHandlers()
  replicas[0].propose(batchOf(['a', 'b', 'c']))
  replicas[0].epochs = [
    [1, 0],
    [3, 2],
  ]
  const end = async (leaderEpoch: number, currentLeaderEpoch = -1, partition = 0) =>
    (
      await ask(OffsetForLeaderEpoch, 4, {
        replicaId: -1,
        topics: [{ topic: 'events', partitions: [{ partition, currentLeaderEpoch, leaderEpoch }] }],
      })
    )?.topics[0]?.partitions[0]
  t.match(await end(1), { errorCode: 0, leaderEpoch: 1, endOffset: 2 })
  t.match(await end(2), { errorCode: 0, leaderEpoch: 1, endOffset: 2 })
  t.match(await end(3), { errorCode: 0, leaderEpoch: 3, endOffset: 3 }, 'the current one ends at the end')
  t.match(await end(4), { errorCode: 0, leaderEpoch: -1, endOffset: -1 })
  t.match(await end(1, 2), { errorCode: errorCode('FENCED_LEADER_EPOCH'), endOffset: -1 })
  t.match(await end(1, 4), { errorCode: errorCode('UNKNOWN_LEADER_EPOCH') })
  t.match(await end(1, -1, 9), { errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION') })
})
