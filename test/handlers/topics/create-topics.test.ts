import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { type RequestInput, zeroUuid } from '../../../src/protocol/notation.ts'
import { outcome, startNode } from '../node-fixture.ts'

const { node } = await startNode(t)

t.test('CreateTopics', async (t) => {
  type Asked = RequestInput<typeof CreateTopics>['topics'][number]
  const topic = (name: string, rest: Partial<Asked> = {}): Asked => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
    ...rest,
  })
  const placed = (...assignments: [partitionIndex: number, brokerIds: number[]][]) => ({
    numPartitions: -1,
    replicationFactor: -1,
    assignments: assignments.map(([partitionIndex, brokerIds]) => ({ partitionIndex, brokerIds })),
  })
  const configured = (...configs: [name: string, value: string | null][]) => ({
    configs: configs.map(([name, value]) => ({ name, value })),
  })
  const cases: [Asked[], string[]][] = [
    [[topic('base')], ['base: TOPIC_ALREADY_EXISTS']],
    [
      [topic('twice'), topic('one'), topic('twice')],
      ['twice: INVALID_REQUEST', 'one: NONE'],
    ],
    [[topic('a', { ...placed([0, [1]]), numPartitions: 1 })], ['a: INVALID_REQUEST']],
    [[topic('a', placed([0, [1]]))], ['a: NONE']],
    [[topic('a', placed([1, [1]]))], ['a: INVALID_REPLICA_ASSIGNMENT']],
    [[topic('a', placed([0, [1]], [0, [1]]))], ['a: INVALID_REPLICA_ASSIGNMENT']],
    [[topic('a', placed([0, [9]]))], ['a: INVALID_REPLICA_ASSIGNMENT']],
    [[topic('a', configured(['retention.ms', null]))], ['a: INVALID_CONFIG']],
    [[topic('a', configured(['retention.ms', '1'], ['retention.ms', '2']))], ['a: NONE']],
    [[topic('a', configured(['no.such', '1']))], ['a: INVALID_CONFIG']],
    [[topic('a', configured(['retention.ms', 'x']))], ['a: INVALID_CONFIG']],
    [[topic('a', { numPartitions: 0 })], ['a: INVALID_PARTITIONS']],
    [[topic('a', { numPartitions: -2 })], ['a: INVALID_PARTITIONS']],
    [[topic('a', { replicationFactor: 0 })], ['a: INVALID_REPLICATION_FACTOR']],
    [[topic('a', { replicationFactor: 3 })], ['a: INVALID_REPLICATION_FACTOR']],
    [[topic('a', { numPartitions: -1, replicationFactor: -1 })], ['a: NONE']],
    [
      [topic(''), topic('a b'), topic('..')],
      [': INVALID_TOPIC_EXCEPTION', 'a b: INVALID_TOPIC_EXCEPTION', '..: INVALID_TOPIC_EXCEPTION'],
    ],
  ]
  for (const [topics, wanted] of cases) {
    const answer = await node.ask(CreateTopics, { topics, timeoutMs: 1000, validateOnly: true })
    t.strictSame(
      answer.topics.map((row) => outcome(row.name, row)),
      wanted,
    )
    for (const { errorCode, configs, topicId, numPartitions, topicConfigErrorCode } of answer.topics) {
      t.equal(topicConfigErrorCode, 0)
      t.equal(topicId, zeroUuid, 'nothing was made')
      if (errorCode !== 0) t.strictSame([configs, numPartitions], [[], -1])
      else t.ok((configs ?? []).some(({ name, value }) => name === 'cleanup.policy' && value === 'delete'))
    }
  }
  t.strictSame(await node.topicNames(), ['base'])
})

t.test('a topic that was refused is not created with other properties by the next request', async (t) => {
  const create = async (replicationFactor: number) => {
    const topics = [{ name: 'wanted', numPartitions: 3, replicationFactor, assignments: [], configs: [] }]
    const answer = await node.ask(CreateTopics, { topics, timeoutMs: 1000, validateOnly: false })
    return answer.topics.map((row) => errorName(row.errorCode))
  }
  const partitions = async (name: string) => {
    const [topic] = (await node.ask(Metadata, { topics: [{ name }] })).topics
    return topic?.errorCode === 0 ? topic.partitions.length : errorName(topic?.errorCode ?? 0)
  }
  t.same(await create(3), ['INVALID_REPLICATION_FACTOR'])
  t.equal(await partitions('wanted'), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await partitions('other'), 1, 'others are created')
  t.same(await create(1), ['NONE'])
  t.equal(await partitions('wanted'), 3)
})
