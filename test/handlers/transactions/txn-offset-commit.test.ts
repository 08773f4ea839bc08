import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { TxnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { Session } from '../groups/conformance/session.ts'
import { stableMember, startGroups, versionsOf } from '../groups-fixture.ts'
import { unknownId } from '../node-fixture.ts'

t.test('TxnOffsetCommit in every version', async (t) => {
  for (const version of versionsOf(TxnOffsetCommit)) {
    const groups = startGroups()
    const memberId = await stableMember(groups)
    const commit = async (generationId: number, groupId = 'g') => {
      const { topics } = await groups.ask(TxnOffsetCommit, version, {
        transactionalId: 'tx',
        groupId,
        producerId: 7,
        producerEpoch: 0,
        ...(version >= 3 ? { generationId, memberId } : {}),
        topics: [
          {
            name: 'events',
            topicId: groups.broker.image.topics.byName('events')?.id,
            partitions: [0, 3].map((partitionIndex) => ({
              partitionIndex,
              committedOffset: 40,
              committedMetadata: null,
            })),
          },
          {
            name: 'missing',
            topicId: unknownId,
            partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
          },
        ],
      })
      return topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
    }
    const unknown = errorCode('UNKNOWN_TOPIC_OR_PARTITION')
    const missing = version >= 6 ? errorCode('UNKNOWN_TOPIC_ID') : unknown
    t.strictSame(await commit(1), [[0, unknown], [missing]], `v${version}`)
    const stale = version >= 3 ? errorCode('ILLEGAL_GENERATION') : 0
    t.strictSame(await commit(0), [[stale, unknown], [missing]])
    t.strictSame(await commit(1, ''), [[errorCode('INVALID_GROUP_ID'), unknown], [missing]])
    if (version >= 3) {
      const noGroup = errorCode(version >= 6 ? 'GROUP_ID_NOT_FOUND' : 'ILLEGAL_GENERATION')
      t.strictSame(await commit(1, 'other'), [[noGroup, unknown], [missing]])
    }
    t.strictSame(groups.joined.slice(0, 1), [
      {
        ...{ transactionalId: 'tx', producerId: 7, producerEpoch: 0, topic: '__consumer_offsets', index: 0 },
        transactionVersion: version >= 5 ? 2 : 0,
      },
    ])
  }
})

t.test('the coordinator of the transaction may refuse', async (t) => {
  const groups = startGroups()
  await stableMember(groups)
  const commit = async (version: number) => {
    const partitions = [{ partitionIndex: 0, committedOffset: 40, committedMetadata: null }]
    const { topics } = await groups.ask(TxnOffsetCommit, version, {
      ...{ transactionalId: 'tx', groupId: 'g', producerId: 7, producerEpoch: 0 },
      topics: [{ name: 'events', partitions }],
    })
    return topics[0]?.partitions[0]?.errorCode
  }
  groups.joining.refused = new Refused('TRANSACTION_ABORTABLE')
  t.equal(await commit(4), errorCode('TRANSACTION_ABORTABLE'))
  t.equal(await commit(3), errorCode('INVALID_TXN_STATE'))
  groups.joining.refused = new Refused('PRODUCER_FENCED')
  t.equal(await commit(5), errorCode('INVALID_PRODUCER_EPOCH'))
  groups.joining.refused = new Refused('CONCURRENT_TRANSACTIONS')
  t.equal(await commit(5), errorCode('COORDINATOR_NOT_AVAILABLE'))
})

t.test('a pending offset is unstable for those who ask', async (t) => {
  const groups = startGroups()
  await stableMember(groups)
  await groups.ask(TxnOffsetCommit, 2, {
    ...{ transactionalId: 'tx', groupId: 'g', producerId: 7, producerEpoch: 0 },
    topics: [
      { name: 'events', partitions: [{ partitionIndex: 0, committedOffset: 40, committedMetadata: null }] },
    ],
  })
  const topics = [{ name: 'events', partitionIndexes: [0] }]
  const fetch = async (requireStable: boolean) => {
    const response = await groups.ask(OffsetFetch, 7, { groupId: 'g', topics, requireStable })
    return response.topics[0]?.partitions[0]
  }
  t.match(await fetch(true), { committedOffset: -1, errorCode: errorCode('UNSTABLE_OFFSET_COMMIT') })
  t.match(await fetch(false), { committedOffset: -1, errorCode: 0 })
})

t.test(
  'the marker of the previous transaction may come while the commit waits for the coordinator',
  async (t) => {
    const groups = startGroups()
    await stableMember(groups)
    const { transactions } = groups.broker
    const join = transactions.join.bind(transactions)
    let joins = 0
    Object.assign(transactions, {
      join: async (partition: Parameters<typeof join>[0]) => {
        if (joins++ === 0) {
          const marker = { producerId: 7, producerEpoch: 0, isCommit: true }
          await groups.executors[0]?.execute({ type: 'endTransaction', coordinatorEpoch: 0, ...marker })
        }
        await join(partition)
      },
    })
    const partitions = [{ partitionIndex: 0, committedOffset: 40, committedMetadata: null }]
    const { topics } = await groups.ask(TxnOffsetCommit, 5, {
      ...{ transactionalId: 'tx', groupId: 'g', producerId: 7, producerEpoch: 0 },
      topics: [{ name: 'events', partitions }],
    })
    t.match(topics, whole([{ partitions: [{ errorCode: 0 }] }]))
    t.equal(joins, 2)
  },
)

t.test('a stale member epoch has its own error from version 6 on', async (t) => {
  const node = await Node.start(t)
  const topicId = await node.createTopic('g', 4)
  for (const keyType of [0, 1]) await node.ask(FindCoordinator, { keyType, coordinatorKeys: ['g'] })
  const epoch = await new Session(await node.connect(), 'g', topicId).heartbeat('a', 0)
  const producer = await node.ask(InitProducerId, { transactionalId: 'g', transactionTimeoutMs: 60_000 })
  const partitions = [{ partitionIndex: 0, committedOffset: 40, committedMetadata: null }]
  const commit = async (version: number, generationId: number) => {
    const request = { ...producer, transactionalId: 'g', groupId: 'g', memberId: 'a', generationId }
    const topics = [{ name: 'g', topicId, partitions }]
    return (await node.ask(TxnOffsetCommit, { ...request, topics }, version)).topics[0]?.partitions[0]
      ?.errorCode
  }
  t.equal(await commit(5, epoch + 1), errorCode('ILLEGAL_GENERATION'))
  t.equal(await commit(6, epoch + 1), errorCode('STALE_MEMBER_EPOCH'))
  t.equal(await commit(6, epoch), 0)
})
