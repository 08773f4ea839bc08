/** What the matrix of requests cannot show: order, time, paging, and lograft's own features. */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { encodeAclFilter } from '../../../src/protocol/acl-codes.ts'
import { AddPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { AlterShareGroupOffsets } from '../../../src/protocol/apis/alter-share-group-offsets.ts'
import { AlterSnapshots, snapshotActions } from '../../../src/protocol/apis/alter-snapshots.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { DescribeRetention } from '../../../src/protocol/apis/describe-retention.ts'
import { DescribeShareGroupOffsets } from '../../../src/protocol/apis/describe-share-group-offsets.ts'
import { DescribeTopicPartitions } from '../../../src/protocol/apis/describe-topic-partitions.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { ImportRecords } from '../../../src/protocol/apis/import-records.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { versionWithMigration } from '../../../src/protocol/migrations.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { batchOf } from '../fixture.ts'
import { Member } from '../share/member.ts'
import { populate } from './populate.ts'
import { errorsOf, grant, startSecured } from './secured.ts'

const denied = 'TOPIC_AUTHORIZATION_FAILED'
const { node, admin, as } = await startSecured(t, ['ann', 'pager', 'Broker:1'])
const ann = await as('ann')
const valuesOf = (fetched: Awaited<ReturnType<typeof ann.fetch>>) =>
  typeof fetched === 'string' ? fetched : fetched.values

t.test('a produce with acks=0 that is partly denied stores the rest and closes the connection', async (t) => {
  for (const name of ['mine', 'theirs']) await admin.createTopic(name)
  await grant(admin, { resourceName: 'mine', operation: 'Write' })
  const { frames } = await as('ann')
  const topicData = ['theirs', 'mine'].map((name) => ({
    name,
    partitionData: [{ index: 0, records: [batchOf(['a'])] }],
  }))
  frames.ask(Produce, 12, { acks: 0, timeoutMs: 1000, topicData })
  t.equal(await frames.frame(), null)
  t.equal(await admin.produce('mine', ['b']), 1)
  t.equal(await admin.produce('theirs', ['b']), 0)
})

t.test('a parked fetch gets no records that are written after its access is revoked', async (t) => {
  await admin.createTopic('news')
  await grant(admin, { resourceName: 'news' })
  const parked = ann.fetch('news', { maxWaitMs: 3_600_000 })
  await turns()
  t.equal(node.broker.figures().fetchesParked, 1)
  await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'news' })] })
  await admin.produce('news', ['after the revocation'])
  t.equal(valuesOf(await node.inTime(parked)), denied)
})

t.test(
  'the topics of a share session are authorized at each fetch, also when it does not name them',
  async (t) => {
    const topicId = await admin.createTopic('queue')
    await admin.ask(FindCoordinator, { keyType: 0, coordinatorKeys: ['workers'] })
    const topics = [{ topicName: 'queue', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    await admin.ask(AlterShareGroupOffsets, { groupId: 'workers', topics })
    await grant(admin, { resourceName: 'queue' })
    await grant(admin, { resourceType: 'Group', resourceName: 'workers' })
    await admin.produce('queue', ['a'])
    const member = new Member(ann, { groupId: 'workers', memberId: 'a' }, topicId)
    t.equal(await node.inTime(member.fetch()), '0-0#1')
    member.partitions = []
    const parked = member.fetch({ maxWaitMs: 3_600_000 })
    await turns()
    await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'queue' })] })
    await admin.produce('queue', ['after the revocation'])
    t.equal(await node.inTime(parked), denied)
    member.partitions = [0]
    t.equal(await member.acknowledge('accept 0'), denied)
    const described = await ann.ask(DescribeShareGroupOffsets, {
      groups: [{ groupId: 'workers', topics: null }],
    })
    t.match(described.groups, whole([{ errorCode: 0, topics: { length: 0 } }]))
  },
)

t.test('a parked share fetch acquires nothing after its access to the group is revoked', async (t) => {
  const topicId = await admin.createTopic('tasks')
  await admin.ask(FindCoordinator, { keyType: 0, coordinatorKeys: ['crew'] })
  const topics = [{ topicName: 'tasks', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  await admin.ask(AlterShareGroupOffsets, { groupId: 'crew', topics })
  await grant(admin, { resourceName: 'tasks' }, { resourceType: 'Group', resourceName: 'crew' })
  const member = new Member(ann, { groupId: 'crew', memberId: 'a' }, topicId)
  const parked = member.fetch({ maxWaitMs: 3_600_000 })
  await turns()
  await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'crew' })] })
  await admin.produce('tasks', ['after the revocation'])
  t.equal(await node.inTime(parked), '')
  t.equal(await node.inTime(member.fetch()), 'GROUP_AUTHORIZATION_FAILED')
  t.equal(await node.inTime(new Member(admin, { groupId: 'crew', memberId: 'b' }, topicId).fetch()), '0-0#1')
})

t.test('auto-creation needs Describe, and Create on the topic or the cluster', async (t) => {
  const create = async (name: string) =>
    errorName((await ann.metadata([name], true)).topics[0]?.errorCode ?? -1)
  await grant(admin, { resourceName: 'auto', patternType: 'Prefixed', operation: 'Describe' })
  await grant(
    admin,
    ...['auto1', 'hidden'].map((resourceName) => ({ resourceName, operation: 'Create' as const })),
  )
  t.strictSame(
    [await create('auto1'), await create('auto2'), await create('hidden')],
    ['NONE', denied, denied],
  )
  const names = (await admin.metadata(null)).topics.map(({ name }) => name)
  t.strictSame(
    names.filter((name) => /auto|hidden/.test(name ?? '')),
    ['auto1'],
  )
  await grant(admin, { resourceType: 'Cluster', resourceName: 'kafka-cluster', operation: 'Create' })
  t.equal(await create('auto2'), 'NONE')
  t.match(
    node.events.at(-1),
    whole({
      event: 'audit.change',
      action: 'Metadata',
      request: { topics: [{ name: 'auto2' }] },
    }),
  )
})

t.test('Metadata v0 for denied topics does not turn into a request for all topics', async (t) => {
  const { topics } = await ann.ask(Metadata, { topics: [{ name: 'theirs' }] }, 0)
  t.strictSame(
    topics.map(({ name, errorCode }) => [name, errorName(errorCode)]),
    [['theirs', denied]],
  )
})

t.test('the cursor of DescribeTopicPartitions skips hidden topics', async (t) => {
  for (const name of ['page1', 'page2', 'page3']) await admin.createTopic(name, 2)
  await grant(admin, ...['page1', 'page3'].map((resourceName) => ({ resourceName, principal: 'User:pager' })))
  const pager = await as('pager')
  const page = async (names: string[], cursor: { topicName: string; partitionIndex: number } | null) => {
    const topics = names.map((name) => ({ name }))
    const response = await pager.ask(DescribeTopicPartitions, { topics, responsePartitionLimit: 2, cursor })
    return [
      response.topics.map(({ name, partitions }) => `${name}:${partitions.length}`),
      response.nextCursor?.topicName,
    ]
  }
  t.strictSame(await page([], null), [['page1:2'], 'page3'])
  t.strictSame(await page(['page2', 'page3'], { topicName: 'page2', partitionIndex: 1 }), [
    ['page3:2', 'page2:0'],
    undefined,
  ])
  t.strictSame(await page(['page2'], null), [['page2:0'], undefined])
})

t.test('a described transaction has only the visible topics', async (t) => {
  await populate(admin, { topics: ['seen', 'unseen'], groups: [], transactionalIds: ['pay'] })
  const producer = await admin.ask(InitProducerId, { transactionalId: 'pay', transactionTimeoutMs: 60_000 })
  await admin.ask(AddPartitionsToTxn, {
    v3AndBelowTransactionalId: 'pay',
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: ['seen', 'unseen'].map((name) => ({ name, partitions: [0] })),
  })
  await grant(
    admin,
    { resourceName: 'seen' },
    { resourceType: 'TransactionalId', resourceName: 'pay', operation: 'Describe' },
  )
  const { transactionStates } = await ann.ask(DescribeTransactions, { transactionalIds: ['pay'] })
  t.strictSame(transactionStates[0]?.topics, [{ topic: 'seen', partitions: [0] }])
})

t.test('the topic of snapshots follows the ACLs of its topic', async (t) => {
  const name = '__snapshots.carts'
  await admin.createTopic('carts', 1, { 'cleanup.policy': 'snapshot' })
  const attempts = async () => [
    valuesOf(await ann.fetch(name)) !== denied,
    (await ann.produce(name, ['chunk'], { timestamp: -1 })) !== denied,
    !errorsOf(
      await ann.ask(DeleteRecords, {
        topics: [{ name, partitions: [{ partitionIndex: 0, offset: 0 }] }],
        timeoutMs: 1000,
      }),
    ).includes(denied),
  ]
  await grant(admin, { resourceName: '__', patternType: 'Prefixed', operation: 'All' })
  t.strictSame(await attempts(), [false, false, false])
  await grant(admin, { resourceName: 'carts' })
  t.strictSame(await attempts(), [true, false, false])
  await grant(admin, { resourceName: 'carts', operation: 'Write' })
  t.strictSame(await attempts(), [true, true, false])
  await grant(admin, { resourceName: 'carts', operation: 'Delete' })
  t.strictSame(await attempts(), [true, true, true])
})

t.test('saving a snapshot, or holding the log for one, needs Read as well as Write', async (t) => {
  const topicId = await admin.createTopic('ledger', 1, { 'cleanup.policy': 'snapshot' })
  const { hold, open, renew, save, replace } = snapshotActions
  const denials = async () => {
    const outcomes = [await ann.produce('__snapshots.ledger', ['chunk'], { timestamp: -1 })]
    for (const action of [hold, open, renew, save, replace])
      outcomes.push(
        ...errorsOf(await ann.ask(AlterSnapshots, { topicId, index: 0, action, name: 'a', version: 1 })),
      )
    return outcomes.filter((outcome) => outcome === denied).length
  }
  await grant(
    admin,
    { resourceName: 'ledger', operation: 'Write' },
    { resourceName: 'ledger', operation: 'Delete' },
  )
  t.equal(await ann.produce('ledger', ['record']), 0)
  t.equal(await denials(), 6)
  await grant(admin, { resourceName: 'ledger', operation: 'Read' })
  t.equal(await denials(), 0)
})

t.test('ImportRecords needs ClusterAction as well as Write, and Delete to delete records', async (t) => {
  const [own, other] = [await admin.createTopic('imported'), await admin.createTopic('not-imported')]
  await ann.ask(ApiVersions, {
    clientSoftwareName: 'lograft',
    clientSoftwareVersion: versionWithMigration('1', 'a'),
  })
  const importInto = async (topicId: string, logStartOffset = 0) => {
    const partitions = [{ index: 0, expectedEnd: 0, endOffset: 5, logStartOffset, records: [] }]
    return errorsOf(await ann.ask(ImportRecords, { timeoutMs: 1000, topics: [{ topicId, partitions }] }))
  }
  await grant(admin, { resourceName: 'imported', operation: 'All' })
  t.strictSame(await importInto(own), ['CLUSTER_AUTHORIZATION_FAILED'])
  await grant(admin, { resourceType: 'Cluster', resourceName: 'kafka-cluster', operation: 'ClusterAction' })
  t.strictSame([await importInto(own), await importInto(other)], [[], [denied]])
  await grant(admin, { resourceName: 'not-imported', operation: 'Write' })
  t.strictSame(await importInto(other, 5), [denied])
  await grant(admin, { resourceName: 'not-imported', operation: 'Delete' })
  t.strictSame(await importInto(other, 5), [])
  await ann.ask(ApiVersions, { clientSoftwareName: 'lograft', clientSoftwareVersion: '1' })
  await admin.ask(DeleteAcls, {
    filters: [encodeAclFilter({ operation: 'ClusterAction', principal: 'User:ann' })],
  })
})

t.test(
  'ConditionalProduce needs Write, and DescribeRetention needs Describe and DescribeConfigs',
  async (t) => {
    const topicId = await admin.createTopic('own')
    const append = async (records = batchOf(['a'])) =>
      errorsOf(
        await ann.ask(ConditionalProduce, { topicId, index: 0, expectedEnd: 0, timeoutMs: 1000, records }),
      )
    const retention = async () =>
      errorsOf(await ann.ask(DescribeRetention, { topics: [{ name: 'own', partitions: [0] }], settings: [] }))
    await grant(admin, { resourceName: 'own' })
    t.strictSame([await append(), await retention()], [[denied], [denied]])
    await grant(
      admin,
      { resourceName: 'own', operation: 'Write' },
      { resourceName: 'own', operation: 'DescribeConfigs' },
    )
    const transactional = batchOf(['a'], {
      producerId: 0,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional: true,
    })
    t.strictSame(await append(transactional), ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED'])
    t.strictSame([await append(), await retention()], [[], []])
  },
)

t.test("a user named like a broker's principal is an ordinary user", async (t) => {
  t.equal(await (await as('Broker:1')).produce('theirs', ['a']), denied)
  t.match(node.events.at(-1), { event: 'audit.denied', principal: 'User:Broker:1' })
})

t.test('ACLs outlast a re-created topic and a power failure', async (t) => {
  await admin.deleteTopic({ name: null, topicId: (await admin.metadata(['mine'])).topics[0]?.topicId ?? '' })
  await admin.createTopic('mine')
  node.losePower()
  await node.start()
  const again = await as('ann')
  t.strictSame([await again.produce('mine', ['a']), await again.produce('theirs', ['a'])], [0, denied])
})
