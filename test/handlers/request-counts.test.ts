/**
 * Tests that a broker checks how many items (such as partitions or groups) a request lists before processing any item.
 */
import t from 'tap'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { DescribeProducers } from '../../src/protocol/apis/describe-producers.ts'
import { DescribeShareGroupOffsets } from '../../src/protocol/apis/describe-share-group-offsets.ts'
import { DescribeTransactions } from '../../src/protocol/apis/describe-transactions.ts'
import { OffsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { ShareGroupDescribe } from '../../src/protocol/apis/share-group-describe.ts'
import { commit, width } from '../broker/floods.ts'
import { groupId, startQueue } from './share/queue.ts'

const times = <T>(count: number, item: T): T[] => Array<T>(count).fill(item)

t.test(
  'a share request with more records or partitions than a member can have changes nothing',
  async (t) => {
    const queue = await startQueue(t, { settings: { heapBytesMax: 2 ** 30 } })
    await queue.produce(1)
    const member = await queue.member('a')
    t.equal(await member.fetch({ wantsLeases: true }), '0-0#1')
    const topicsOf = (partition: object, count = 1) => [
      {
        topicId: queue.topicId,
        partitions: times(count, { partitionIndex: 0, acknowledgementBatches: [], ...partition }),
      },
    ]
    const accept = { firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }
    const cases = [
      [topicsOf({ claimed: times(50_001, 7) }), /50001 claimed leases in one partition/],
      [topicsOf({ claimed: times(112_000, 7) }), /claimed, the request has more than 111848/],
      [topicsOf({ acknowledgementBatches: times(25_001, accept) }, 2), /50002 acknowledgements/],
      [
        topicsOf({ acknowledgementBatches: [{ ...accept, acknowledgeTypes: times(50_001, 1) }] }),
        /50001 ack/,
      ],
      [topicsOf({}, 20_001), /20001 partitions/],
    ] as const
    for (const [topics, message] of cases) {
      const fields = { topics, shareSessionEpoch: 1 }
      t.equal(await member.fetch({ ...fields, maxRecords: 0, wantsLeases: true }), 'INVALID_REQUEST')
      t.match(member.response?.errorMessage, message)
      t.equal(await member.acknowledge('', fields), 'INVALID_REQUEST')
    }
    t.equal(await member.acknowledge('accept 0', { shareSessionEpoch: 1 }), 'NONE')
  },
)

t.test('a request with too many entries, or too many repeats of one, closes its connection', async (t) => {
  const { node } = await startQueue(t)
  const topic = { resourceType: 2, resourceName: 'jobs', configurationKeys: null }
  const requestsOf = (count: number): (() => Promise<unknown>)[] => [
    () => node.ask(DescribeGroups, { groups: times(count, groupId) }),
    () =>
      node.ask(ShareGroupDescribe, { groupIds: times(count, groupId), includeAuthorizedOperations: false }),
    () => node.ask(DescribeShareGroupOffsets, { groups: times(count, { groupId, topics: null }) }),
    () => node.ask(OffsetFetch, { groups: times(count, { groupId, topics: null }) }, 8),
    () => node.ask(DescribeTransactions, { transactionalIds: times(count, 'x') }),
    () => node.ask(DescribeProducers, { topics: times(count, { name: 'jobs', partitionIndexes: [0] }) }),
    () => node.ask(DescribeConfigs, { resources: times(count, topic) }),
  ]
  for (const ask of requestsOf(3)) await t.resolves(ask())
  for (const ask of requestsOf(1002)) await t.rejects(ask())
  const topics = [{ name: 'jobs', partitionIndexes: Array.from({ length: 1_000_000 }, (_, index) => index) }]
  await t.rejects(node.ask(OffsetFetch, { groups: [{ groupId, topics }] }, 8))
})

t.test('repetitions of a large group count by the size of their rows', async (t) => {
  const { node } = await startQueue(t, { settings: { heapBytesMax: 50_000_000 } })
  await node.createTopic('wide', width)
  t.equal(await commit(node, 'large', 'm'.repeat(200)), 0)
  const ask = (count: number) =>
    node.ask(OffsetFetch, { groups: times(count, { groupId: 'large', topics: null }) }, 8)
  t.strictSame(
    (await ask(12)).groups.map(({ topics }) => topics[0]?.partitions.length),
    times(12, width),
  )
  await t.rejects(ask(900))
})
