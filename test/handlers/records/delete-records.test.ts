import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { batchOf, startHandlers } from '../fixture.ts'

t.test('DeleteRecords', async (t) => {
  const { ask, replicas, clock } = startHandlers()
  replicas[0].voters = [1, 2, 3]
  replicas[0].propose(batchOf(['a', 'b', 'c', 'd']))
  replicas[0].commit(3)
  const remove = async (offset: number, name = 'events') =>
    (
      await ask(DeleteRecords, 2, {
        topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }],
        timeoutMs: 1000,
      })
    )?.topics[0]?.partitions[0]
  t.match(await remove(2), { errorCode: 0, lowWatermark: 2 })
  t.equal(replicas[0].start, 2)
  t.match(await remove(1), { errorCode: 0, lowWatermark: 2 }, 'gone already')
  const early = remove(4)
  await clock.advance(1000)
  t.match(await early, { errorCode: errorCode('REQUEST_TIMED_OUT'), lowWatermark: -1 }, 'not committed')
  t.match(await remove(5), { errorCode: errorCode('OFFSET_OUT_OF_RANGE'), lowWatermark: -1 })
  t.match(await remove(-2), { errorCode: errorCode('OFFSET_OUT_OF_RANGE') })
  const all = remove(-1)
  await turns()
  replicas[0].commit()
  t.match(await all, { errorCode: 0, lowWatermark: 4 }, 'all that was acknowledged')
  t.match(await remove(1, '__consumer_offsets'), { errorCode: errorCode('INVALID_TOPIC_EXCEPTION') })
  t.match(await remove(1, 'missing'), { errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION') })
  t.equal(clock.pendingTimers, 0)
  replicas[0].propose(batchOf(['e']))
  replicas[0].commit()
  replicas[0].advanceLogStart = () => new Promise(() => {})
  const late = remove(5)
  await clock.advance(1000)
  t.match(await late, { errorCode: errorCode('REQUEST_TIMED_OUT') })
  replicas[0].advanceLogStart = () => Promise.reject(new Refused('NOT_LEADER_OR_FOLLOWER'))
  t.match(await remove(5), { errorCode: errorCode('NOT_LEADER_OR_FOLLOWER') })
})

t.test('a timeout of 0 or -1 bounds only the wait for other brokers', async (t) => {
  const { ask, replicas, clock } = startHandlers()
  const [replica] = replicas
  replica.propose(batchOf(['a', 'b']))
  replica.commit()
  const remove = async (timeoutMs: number, offset: number) => {
    replica.advanceLogStart = async () => {
      await turns()
      return offset
    }
    const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, offset }] }]
    const answer = ask(DeleteRecords, 2, { topics, timeoutMs })
    await clock.advance(0)
    return (await answer)?.topics[0]?.partitions[0]
  }
  t.match(await remove(0, 1), { errorCode: 0, lowWatermark: 1 })
  t.match(await remove(-1, 2), { errorCode: 0, lowWatermark: 2 })
})

t.test('the records of a compacted topic are deleted only if its policy says so', async (t) => {
  for (const [policy, code] of [
    ['compact', 'POLICY_VIOLATION'],
    ['compact,delete', 'NONE'],
  ] as const) {
    const { ask, replicas } = startHandlers({ configs: { 'cleanup.policy': policy } })
    replicas[0].propose(batchOf(['a', 'b']))
    replicas[0].commit()
    const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, offset: 1 }] }]
    const answer = await ask(DeleteRecords, 2, { topics, timeoutMs: 1000 })
    t.match(answer?.topics[0]?.partitions, whole([{ errorCode: errorCode(code) }]), policy)
  }
})
