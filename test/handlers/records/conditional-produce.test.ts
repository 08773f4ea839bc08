import t, { type Test } from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { hashText } from '../../../src/base/text-hash.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { batchOf, startHandlers, topicId } from '../fixture.ts'
import { grant, startSecured } from '../security/secured.ts'
import { socketlessOrder } from '../socketless-order.ts'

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

t.test('produced keys are read only after a conflict, and until the window is full', async (t) => {
  const { ask, broker, partitions } = startHandlers()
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
  for (let i = 0; i < 4096; i++) await produce()
  t.equal(partitions[0].onProduced, null)
})

/** A writer has lost a race for an empty partition, and then a batch is produced. */
async function produceDuringTurn(turn = {}, terms = { acks: 0, timeoutMs: 0 }) {
  const { ask, partitions, clock } = startHandlers()
  const update = (expectedEnd: number, more = {}) =>
    ask(
      ConditionalProduce,
      0,
      append(expectedEnd, { writerId: 1, turnMs: 100, pausesProducers: true, ...more }),
    )
  await update(9, turn)
  const produce = () => {
    const topicData = [{ name: 'events', partitionData: [{ index: 0, records: [batchOf(['x'])] }] }]
    void ask(Produce, 9, { ...terms, topicData }, { produceOrder: socketlessOrder() })
  }
  produce()
  const endAfter = async (ms: number) => {
    await clock.advance(ms)
    return partitions[0].replica.log.end
  }
  return { update, produce, endAfter, partition: partitions[0] }
}

t.test('a produced batch follows the update that has the turn', async (t) => {
  const { update, endAfter, partition } = await produceDuringTurn()
  t.equal(await endAfter(50), 0)
  void update(0)
  t.equal(await endAfter(1), 2)
  t.equal(partition.producerPause, null)
})

for (const [limit, ms, turnMs, terms] of [
  ['the end of an unused turn', 100, 100, undefined],
  ['a second', 1000, 1e9, undefined],
  ['half of its timeout', 500, 1e9, { acks: -1, timeoutMs: 1000 }],
] as const)
  t.test(`a produced batch waits at most for ${limit}`, async (t) => {
    const { endAfter, partition } = await produceDuringTurn({ turnMs }, terms)
    t.strictSame([await endAfter(ms - 1), await endAfter(1), partition.producerPause], [0, 1, null])
  })

t.test('a writer that takes over a turn keeps the batch waiting, within the same limit', async (t) => {
  const { update, endAfter } = await produceDuringTurn()
  await endAfter(50)
  await update(9, { writerId: 2, waitedMs: 500, turnMs: 3000 })
  t.strictSame([await endAfter(949), await endAfter(1)], [0, 1])
})

t.test('a produced batch does not wait for a second turn', async (t) => {
  const { update, endAfter } = await produceDuringTurn()
  await Promise.all([update(9), update(9)])
  t.equal(await endAfter(1), 1)
})

t.test('writers that never use their turns pause producers for a tenth of the time', async (t) => {
  const { update, produce, endAfter } = await produceDuringTurn()
  await endAfter(998)
  await update(9, { writerId: 2 })
  produce()
  t.equal(await endAfter(2), 2)
  await update(9, { writerId: 2 })
  produce()
  t.strictSame([await endAfter(99), await endAfter(1)], [2, 3])
})

t.test('the turn of an earlier client delays no producer', async (t) => {
  const { endAfter } = await produceDuringTurn({ pausesProducers: false })
  t.equal(await endAfter(1), 1)
})

t.test('internal topics refuse it', async (t) => {
  t.match(await startHandlers().ask(ConditionalProduce, 0, append(0, { topicId: internalId })), {
    errorMessage: /is internal/,
  })
})

/** The user ann has only Write on a new topic. */
async function startWithWriter(t: Test) {
  const { as, admin } = await startSecured(t)
  const topic = { name: 'stock', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const { topics } = await admin.ask(CreateTopics, { topics: [topic], timeoutMs: 10_000 })
  const allow = (operation: 'Read' | 'Write') =>
    grant(admin, { principal: 'User:ann', resourceType: 'Topic', resourceName: 'stock', operation })
  await allow('Write')
  const users = { admin, ann: await as('ann') }
  const appendAs = (user: keyof typeof users, expectedEnd: number, more = {}) =>
    users[user].ask(ConditionalProduce, append(expectedEnd, { topicId: topics[0]?.topicId, ...more }))
  return { allow, appendAs }
}

t.test('only a writer that may read the topic gets records back', async (t) => {
  const { allow, appendAs } = await startWithWriter(t)
  const returnedAt = async (offset: number) => {
    const { errorCode, committedRecords } = await appendAs('ann', offset, { wantsRecords: true })
    return [errorCode, committedRecords.length]
  }
  t.strictSame(await returnedAt(0), [0, 0])
  await allow('Read')
  t.strictSame(await returnedAt(1), [0, batchOf(['x']).length])
})

t.test('a writer that may not read the topic cannot tell which keys were written', async (t) => {
  const { allow, appendAs } = await startWithWriter(t)
  await appendAs('admin', 0, { writerId: 1, keyHashes: [hashText('ada')] })
  const errorFor = async (key: string) =>
    errorName((await appendAs('ann', 0, { keyHashes: [hashText(key)] })).errorCode)
  t.equal(await errorFor('bob'), await errorFor('ada'))
  await allow('Read')
  t.equal(await errorFor('eve'), 'NONE')
})

t.test('a writer that may not read the topic gets no turn', async (t) => {
  const { appendAs } = await startWithWriter(t)
  await appendAs('ann', 9, { writerId: 2, waitedMs: 60_000, turnMs: 3000, pausesProducers: true })
  t.equal(errorName((await appendAs('admin', 0, { writerId: 1 })).errorCode), 'NONE')
})
