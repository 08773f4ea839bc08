import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { batchOf, startHandlers, topicId } from '../fixture.ts'
import { grant, startSecured } from '../security/secured.ts'

const internalId = '22222222-2222-4222-8222-222222222222'
const append = (expectedEnd: number, more = {}) => ({
  ...{ topicId, index: 0, expectedEnd, timeoutMs: 1000, records: batchOf(['x']) },
  ...more,
})

t.test('of two batches for the same end, the first is appended even before it is committed', async (t) => {
  const { ask, replicas } = startHandlers()
  const first = ask(ConditionalProduce, 0, append(0))
  const second = await ask(ConditionalProduce, 0, append(0))
  t.match(second, { errorCode: 1, errorMessage: 'events-0 ends at offset 1, not at 0' })
  replicas[0].commit()
  t.match(await first, { errorCode: 0 })
  t.equal(
    errorName((await ask(ConditionalProduce, 0, append(5, { index: 2 })))?.errorCode ?? 0),
    'NOT_LEADER_OR_FOLLOWER',
  )
})

t.test('produced keys are read only for a while after an append has asked for them', async (t) => {
  const { ask, broker, partitions, clock } = startHandlers()
  Object.assign(broker.image, { finalizedLevel: newestLevel })
  const produce = () => {
    const partitionData = [{ index: 0, records: [batchOf(['x'])] }]
    return ask(Produce, 9, { acks: 0, timeoutMs: 1000, topicData: [{ name: 'events', partitionData }] })
  }
  await produce()
  await ask(ConditionalProduce, 0, append(0, { keyHashes: [1] }))
  t.equal(partitions[0].onProduced, null)
  await ask(ConditionalProduce, 0, append(0, { producerKeyHashes: [1] }))
  await produce()
  t.not(partitions[0].onProduced, null)
  await clock.advance(11_000)
  await produce()
  t.equal(partitions[0].onProduced, null)
})

t.test('internal topics refuse it', async (t) => {
  t.match(await startHandlers().ask(ConditionalProduce, 0, append(0, { topicId: internalId })), {
    errorMessage: /is internal/,
  })
})

t.test('only a writer that may read the topic gets records back', async (t) => {
  const { as, admin } = await startSecured(t)
  const topic = { name: 'stock', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const { topics } = await admin.ask(CreateTopics, { topics: [topic], timeoutMs: 10_000 })
  const ann = await as('ann')
  for (const [offset, operation] of (['Write', 'Read'] as const).entries()) {
    await grant(admin, { principal: 'User:ann', resourceType: 'Topic', resourceName: 'stock', operation })
    const request = append(offset, { topicId: topics[0]?.topicId, wantsRecords: true })
    const { errorCode, committedRecords } = await ann.ask(ConditionalProduce, request)
    t.strictSame([errorCode, committedRecords.length], [0, operation === 'Read' ? request.records.length : 0])
  }
})
