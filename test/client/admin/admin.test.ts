/** Admin calls while the controller changes, and calls in which several items fail. */
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { type ErrorName, errorCode } from '../../../src/base/error-codes.ts'
import { ConsumerGroupDescribe } from '../../../src/protocol/apis/consumer-group-describe.ts'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DeleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { DescribeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { ShareGroupDescribe } from '../../../src/protocol/apis/share-group-describe.ts'
import { UnregisterBroker } from '../../../src/protocol/apis/unregister-broker.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { whole } from '../../support/whole.ts'
import { loopTransport } from '../loop-transport.ts'
import { hangUp, ScriptedBroker } from '../scripted-broker.ts'

/** Starts brokers 1 and 2. Broker 1 is the controller until `leave` is called. */
async function start(t: Test) {
  const [first, second] = [await ScriptedBroker.listen(t), await ScriptedBroker.listen(t)]
  let controllerId = 1
  const ports = [first.port, second.port]
  for (const broker of [first, second]) {
    broker.on(Metadata, (request) => ({
      ...broker.metadata(request),
      controllerId,
      brokers: ports.map((port, at) => ({ nodeId: at + 1, host: '127.0.0.1', port, rack: null })),
    }))
  }
  const client = new Client({
    bootstrap: `${first.bootstrap},${second.bootstrap}`,
    transport: loopTransport(t),
    requestTimeoutMs: 500,
    callTimeoutMs: 5_000,
    retryBackoffMs: 10,
  })
  t.teardown(() => client.close())
  const leave = (): typeof hangUp => {
    controllerId = 2
    void first.close()
    return hangUp
  }
  return { first, second, admin: client.admin(), leave }
}

t.test('the request is sent to the new controller when the old one stops', async (t) => {
  const { first, second, admin, leave } = await start(t)
  first.on(CreatePartitions, leave)
  second.on(CreatePartitions, ({ topics }) => ({
    results: topics.map(({ name }) => ({ name, errorCode: 0, errorMessage: null })),
  }))
  await admin.createPartitions('orders', 3)
  t.equal(first.seen.filter(({ api }) => api === 'CreatePartitions').length, 1)
  t.equal(second.seen.filter(({ api }) => api === 'CreatePartitions').length, 1)
})

t.test('a topic whose creation or deletion was carried out, but not answered', async (t) => {
  const { first, second, admin, leave } = await start(t)
  const errorOf = (error: ErrorName) => ({ errorCode: errorCode(error), errorMessage: null })
  for (const broker of [first, second]) broker.addTopic('orders', 3)
  first.on(CreateTopics, leave)
  second.on(CreateTopics, ({ topics }) => ({
    topics: topics.map(({ name }) => ({ name, ...errorOf('TOPIC_ALREADY_EXISTS') })),
  }))
  second.on(DescribeConfigs, ({ resources }) => ({
    results: resources.map((resource) => ({ ...resource, ...errorOf('NONE'), configs: [] })),
  }))
  const orders = { name: 'orders', partitions: 3, replicationFactor: 1 }
  t.match(await admin.createTopics([orders]), whole([orders]))
  await t.rejects(admin.createTopics([orders]), { code: 'TOPIC_ALREADY_EXISTS' })
  let calls = 0
  second.on(DeleteTopics, ({ topics }) =>
    ++calls === 1
      ? hangUp
      : { responses: topics.map((topic) => ({ ...topic, ...errorOf('UNKNOWN_TOPIC_OR_PARTITION') })) },
  )
  await admin.deleteTopics(['orders'])
  await t.rejects(admin.deleteTopics(['orders']), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

t.test('unregistering the active controller succeeds even if it stops before its response', async (t) => {
  const { first, second, admin, leave } = await start(t)
  const unknown = {
    errorCode: errorCode('BROKER_ID_NOT_REGISTERED'),
    errorMessage: 'broker 1 is not registered',
  }
  first.on(UnregisterBroker, leave)
  second.on(UnregisterBroker, () => unknown)
  await admin.unregisterBroker(1)
  t.equal(second.seen.filter(({ api }) => api === 'UnregisterBroker').length, 1)
  await t.rejects(admin.unregisterBroker(1), { code: 'BROKER_ID_NOT_REGISTERED' }, 'a second call fails')
})

t.test('the message of a PartialFailure quotes some errors, and its property has all', async (t) => {
  const { admin } = await start(t)
  const names = Array.from({ length: 8 }, (_, at) => `absent-${at}`)
  const error = await admin.describeTopics(names).then(
    () => null,
    (thrown: Error) => thrown,
  )
  t.match(error, { name: 'PartialFailure', message: /^topic absent-0: .*topic absent-4: .*; and 3 more$/ })
  t.notMatch(error?.message, /absent-5/)
  t.match(error, { errors: { length: 8 } })
})

t.test('a group that uses the protocol of KIP-848', async (t) => {
  const { first, second, admin } = await start(t)
  for (const broker of [first, second]) {
    broker.on(FindCoordinator, ({ coordinatorKeys }) => ({
      coordinators: coordinatorKeys.map((key) => ({
        key,
        nodeId: 1,
        host: '127.0.0.1',
        port: first.port,
        errorCode: 0,
        errorMessage: null,
      })),
    }))
  }
  const classic = { groupId: 'new', protocolType: '', protocolData: '', members: [] }
  // Kafka answers so because the group is not a classic one.
  first.on(DescribeGroups, () => ({ groups: [{ ...classic, errorCode: 0, groupState: 'Dead' }] }))
  const assignment = { topicPartitions: [{ topicId: zeroUuid, topicName: 'orders', partitions: [0, 2] }] }
  const member = {
    memberId: 'm',
    memberEpoch: 1,
    clientId: 'c',
    clientHost: '/::1',
    subscribedTopicNames: ['orders'],
    assignment,
    targetAssignment: assignment,
  }
  first.on(ConsumerGroupDescribe, ({ groupIds }) => ({
    throttleTimeMs: 0,
    groups: groupIds.map((groupId) => ({
      groupId,
      errorCode: groupId === 'new' ? 0 : errorCode('GROUP_ID_NOT_FOUND'),
      groupState: 'Stable',
      groupEpoch: 1,
      assignmentEpoch: 1,
      assignorName: 'uniform',
      members: groupId === 'new' ? [member] : [],
    })),
  }))
  t.match(
    await admin.describeGroup('new'),
    whole({
      state: 'Stable',
      protocol: 'uniform',
      members: [
        {
          memberId: 'm',
          assignment: [
            { topic: 'orders', partition: 0 },
            { topic: 'orders', partition: 2 },
          ],
        },
      ],
    }),
  )
  first.on(ShareGroupDescribe, ({ groupIds }) => ({
    throttleTimeMs: 0,
    groups: groupIds.map((groupId) => ({
      groupId,
      errorCode: errorCode('GROUP_ID_NOT_FOUND'),
      groupState: '',
      groupEpoch: 0,
      assignmentEpoch: 0,
      assignorName: '',
      members: [],
    })),
  }))
  await t.rejects(admin.describeGroup('none'), { code: 'GROUP_ID_NOT_FOUND' })
})
