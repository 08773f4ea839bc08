import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DescribeTopicPartitions } from '../../../src/protocol/apis/describe-topic-partitions.ts'
import { whole } from '../../support/whole.ts'
import { startCluster } from '../cluster-fixture.ts'

t.test('DescribeTopicPartitions in pages', async (t) => {
  const cluster = startCluster({ b: '1,2', a: '1 2 4', __consumer_offsets: '1' })
  type At = [topicName: string, partitionIndex: number] | null
  const ask = async (names: string[], limit: number, at: At = null) => {
    const cursor = at === null ? null : { topicName: at[0], partitionIndex: at[1] }
    const request = { topics: names.map((name) => ({ name })), responsePartitionLimit: limit, cursor }
    const { topics, nextCursor: next } = await cluster.ask(DescribeTopicPartitions, request)
    for (const { partitions } of topics) {
      for (const row of partitions) t.match(row, whole({ eligibleLeaderReplicas: [], lastKnownElr: [] }))
    }
    const rows = topics.map((row) => {
      const indexes = row.partitions.map(({ partitionIndex }) => partitionIndex)
      return row.errorCode === 0 ? `${row.name}: ${indexes}` : `${row.name}: ${errorName(row.errorCode)}`
    })
    return next === null ? rows : [...rows, `next ${next.topicName}-${next.partitionIndex}`]
  }
  const internal = '__consumer_offsets: 0'
  t.strictSame(await ask([], 2000), [internal, 'a: 0,1,2', 'b: 0'])
  t.strictSame(await ask([], 3), [internal, 'a: 0,1', 'next a-2'])
  t.strictSame(await ask([], 3, ['a', 2]), ['a: 2', 'b: 0'])
  t.strictSame(await ask(['b', 'a', 'b'], 3), ['a: 0,1,2', 'next b-0'])
  t.strictSame(await ask([], 0), [internal, 'next a-0'], 'one at least')
  cluster.broker.settings.set('max.request.partition.size.limit', '3', 'flag')
  t.strictSame(await ask([], 2000), [internal, 'a: 0,1', 'next a-2'], "the broker's own limit")
  cluster.broker.settings.set('max.request.partition.size.limit', '2000', 'flag')
  t.strictSame(await ask([], -5, ['a', 0]), ['a: 0', 'next a-1'])
  t.strictSame(await ask([], 9, ['a', 3]), ['a: ', 'b: 0'])
  t.strictSame(await ask([], 9, ['aa', 2]), ['b: 0'], 'it is gone: what comes after it')
  t.strictSame(await ask([], 9, ['zz', 0]), [])
  t.strictSame(await ask(['a'], 9, ['b', 0]), ['a: INVALID_REQUEST'], 'a place that was not asked for')
  t.strictSame(await ask(['nix', 'b', '..'], 9), [
    '..: INVALID_TOPIC_EXCEPTION',
    'b: 0',
    'nix: UNKNOWN_TOPIC_OR_PARTITION',
  ])
  t.strictSame(await ask(['b', 'nix'], 1), ['b: 0', 'next nix-0'])
})
