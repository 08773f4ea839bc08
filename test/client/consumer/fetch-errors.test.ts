/** A failed fetch or position check neither skips nor repeats a record. */
import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { hangUp, ScriptedBroker } from '../scripted-broker.ts'
import { fixture, Log, take } from './fixture.ts'

t.test('a fetch that is refused as a whole is repeated', async (t) => {
  const log = new Log()
  const { broker, consumer } = await fixture(t, log)
  broker.on(Fetch, () => {
    log.serve(broker)
    return { errorCode: errorCode('FETCH_SESSION_ID_NOT_FOUND'), sessionId: 0, responses: [] }
  })
  t.same(await take(consumer, 3), [0, 1, 2])
})

t.test(
  'damage that the broker reports stops the loop, and the next loop tries the same offset',
  async (t) => {
    const log = new Log()
    const { broker, consumer } = await fixture(t, log)
    const damaged = {
      partitionIndex: 0,
      errorCode: errorCode('CORRUPT_MESSAGE'),
      highWatermark: log.end,
      abortedTransactions: null,
      records: [],
    }
    broker.on(Fetch, ({ topics }) => ({
      errorCode: 0,
      sessionId: 0,
      responses: topics.map(({ topic, topicId }) => ({ topic, topicId, partitions: [damaged] })),
    }))
    await t.rejects(take(consumer, 1), { code: 'CORRUPT_MESSAGE', retriable: false, advice: /later offset/ })
    log.serve(broker)
    t.same(await take(consumer, 3), [0, 1, 2])
  },
)

t.test('a truncation is not mistaken for retention when the first check loses its connection', async (t) => {
  const log = new Log()
  const { broker, consumer } = await fixture(t, log, { offsetReset: 'none' })
  await take(consumer, 10)
  broker.on(OffsetForLeaderEpoch, () => {
    log.serve(broker)
    return hangUp
  })
  Object.assign(log, { end: 4, divergedAt: 4 })
  await t.rejects(take(consumer, 2), { code: 'LOG_TRUNCATED', truncation: { divergedAt: 4 } })
})

t.test('an error of onTruncated stops the loop and keeps the position', async (t) => {
  const log = new Log()
  const onTruncated = () => {
    throw new Error('cannot roll back')
  }
  const { consumer } = await fixture(t, log, { onTruncated })
  await take(consumer, 10)
  Object.assign(log, { epoch: 4, divergedAt: 6 })
  await t.rejects(take(consumer, 2), { message: /cannot roll back/ })
  t.ok(log.fetches.every(({ offset }) => offset !== 6))
})

t.test('a seek in onTruncated takes precedence over the reset', async (t) => {
  const log = new Log()
  const { consumer } = await fixture(t, log, {
    onTruncated: ({ topic, partition }): void => consumer.seek({ topic, partition }, 2),
  })
  await take(consumer, 10)
  Object.assign(log, { epoch: 4, divergedAt: 6 })
  t.same(await take(consumer, 2), [2, 3])
})

for (const error of ['OFFSET_OUT_OF_RANGE', 'FENCED_LEADER_EPOCH', 'CORRUPT_MESSAGE'] as const) {
  t.test(`after ${error} from a follower, the leader is read at the same offset`, async (t) => {
    const log = new Log()
    const { broker, consumer } = await fixture(t, log, { offsetReset: 'none' })
    const follower = await ScriptedBroker.listen(t)
    const empty = {
      partitionIndex: 0,
      errorCode: 0,
      highWatermark: log.end,
      abortedTransactions: null,
      records: [],
    }
    const respond = (from: ScriptedBroker, fields: () => object) =>
      from.on(Fetch, ({ topics }) => ({
        errorCode: 0,
        sessionId: 0,
        responses: topics.map(({ topic, topicId }) => ({
          topic,
          topicId,
          partitions: [{ ...empty, ...fields() }],
        })),
      }))
    const brokers = [broker, follower].map(({ port }, at) => ({
      nodeId: at + 1,
      host: '127.0.0.1',
      port,
      rack: null,
    }))
    log.epoch = 0
    for (const one of [broker, follower])
      one.on(Metadata, (request) => ({ ...broker.metadata(request), brokers }))
    let refusals = 0
    respond(broker, () => ({ preferredReadReplica: 2 }))
    respond(follower, () => {
      refusals++
      log.serve(broker)
      return { errorCode: errorCode(error) }
    })
    t.same(await take(consumer, 3), [0, 1, 2])
    t.equal(refusals, 1)
  })
}
