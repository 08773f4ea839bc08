import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { batchOf } from '../fixture.ts'
import { topicType } from '../node-fixture.ts'

async function create(node: Node, name: string, numPartitions = -1, configs: Record<string, string> = {}) {
  const topic = {
    ...{ name, numPartitions, replicationFactor: -1, assignments: [] },
    configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
  }
  const [result] = (await node.ask(CreateTopics, { topics: [topic], timeoutMs: 5000 })).topics
  return result?.errorCode === 0 ? result.numPartitions : errorName(result?.errorCode ?? -1)
}

t.test(
  "the coordinators' topics can be created ahead of their first use, and keep their fixed configs",
  async (t) => {
    const node = await Node.start(t)
    const configs = { 'cleanup.policy': 'compact', 'segment.bytes': '104857600' }
    t.equal(await create(node, '__consumer_offsets', 7, { 'no.such': '1' }), 'INVALID_CONFIG')
    t.equal(await create(node, '__consumer_offsets', 7, configs), 7)
    t.equal(await create(node, '__consumer_offsets', 7), 'TOPIC_ALREADY_EXISTS')
    t.equal(await create(node, '__transaction_state'), 4)
    const configurationKeys = Object.keys(configs)
    const { results } = await node.ask(DescribeConfigs, {
      resources: [{ resourceType: topicType, resourceName: '__consumer_offsets', configurationKeys }],
      includeSynonyms: false,
      includeDocumentation: false,
    })
    t.same(
      results[0]?.configs.map(({ value }) => value),
      ['delete', '1048576'],
    )

    await node.createTopic('events', 1)
    for (const keyType of [0, 1]) {
      t.match(
        await node.ask(FindCoordinator, { keyType, coordinatorKeys: ['a'] }),
        whole({
          coordinators: [{ errorCode: 0 }],
        }),
      )
    }
    const partitions = [{ partitionIndex: 0, committedOffset: 5, committedMetadata: null }]
    const commit = { groupId: 'a', memberId: '', topics: [{ name: 'events', partitions }] }
    t.match(await node.ask(OffsetCommit, commit), whole({ topics: [{ partitions: [{ errorCode: 0 }] }] }))
    const init = { transactionalId: 'a', transactionTimeoutMs: 1000 }
    t.match(await node.ask(InitProducerId, init), { errorCode: 0 })
  },
)

t.test("Metadata creates a coordinator's topic as its first client would", async (t) => {
  const node = await Node.start(t)
  const [topic] = (await node.metadata(['__consumer_offsets'], true)).topics
  t.match(topic, { errorCode: 0, isInternal: true, partitions: { length: 4 } })
})

t.test('no topic takes a reserved name, or one that would collide with it', async (t) => {
  const node = await Node.start(t)
  t.equal(await create(node, '__cluster_metadata'), 'INVALID_REQUEST')
  const others = [
    '__consumer.offsets',
    '..transaction_state',
    '.schemas',
    '__snapshots.events',
    '__snapshots_events',
    '._snapshots.events',
  ]
  for (const name of others) t.equal(await create(node, name), 'INVALID_TOPIC_EXCEPTION', name)
  await node.metadata(['__cluster_metadata', ...others], true)
  t.same((await node.metadata(null, false)).topics, [])
})

t.test("Kafka's topic of share state is internal, and takes no records", async (t) => {
  const node = await Node.start(t)
  const name = '__share_group_state'
  t.equal(await create(node, name, 2), 2)
  t.match((await node.metadata([name], false)).topics, whole([{ isInternal: true }]))
  const topicData = [{ name, partitionData: [{ index: 0, records: [batchOf(['a'])] }] }]
  const { responses } = await node.ask(Produce, { acks: 1, timeoutMs: 1000, topicData }, 12)
  t.equal(errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1), 'INVALID_TOPIC_EXCEPTION')
})
