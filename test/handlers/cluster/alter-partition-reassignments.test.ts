import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { AlterPartitionReassignments } from '../../../src/protocol/apis/alter-partition-reassignments.ts'
import { ListPartitionReassignments } from '../../../src/protocol/apis/list-partition-reassignments.ts'
import { startCluster } from '../cluster-fixture.ts'

type Cluster = ReturnType<typeof startCluster>

/** 'a-0: ERROR' for each partition. An error must have a message, and success null. */
async function alter(cluster: Cluster, asked: [string, number, number[] | null][], rest: object = {}) {
  const topics = [...new Set(asked.map(([name]) => name))].map((name) => ({
    name,
    partitions: asked
      .filter(([topic]) => topic === name)
      .map(([, partitionIndex, replicas]) => ({ partitionIndex, replicas })),
  }))
  const answer = await cluster.ask(AlterPartitionReassignments, { timeoutMs: 100, topics, ...rest })
  if (answer.errorCode !== 0 || answer.errorMessage !== null) throw new Error('errors belong to partitions')
  return answer.responses.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode, errorMessage }) => {
      const error = errorName(errorCode)
      const isRight = error === 'NONE' ? errorMessage === null : /\w .*\w/.test(errorMessage ?? '')
      return `${name}-${partitionIndex}: ${error}${isRight ? '' : ' with a strange sentence'}`
    }),
  )
}

async function underWay(
  cluster: Cluster,
  topics: { name: string; partitionIndexes: number[] }[] | null = null,
) {
  const answer = await cluster.ask(ListPartitionReassignments, { timeoutMs: 100, topics })
  return answer.topics.flatMap(({ name, partitions }) =>
    partitions.map((p) => [`${name}-${p.partitionIndex}`, p.replicas, p.addingReplicas, p.removingReplicas]),
  )
}

t.test('AlterPartitionReassignments and ListPartitionReassignments', async (t) => {
  const cluster = startCluster({ a: '1,2 2,1 3,1', b: '1,2,3' })
  const cases: [asked: [string, number, number[] | null], error: string][] = [
    [['nix', 0, [1]], 'UNKNOWN_TOPIC_OR_PARTITION'],
    [['nix', 0, null], 'UNKNOWN_TOPIC_OR_PARTITION'],
    [['a', 9, [1]], 'UNKNOWN_TOPIC_OR_PARTITION'],
    [['a', -1, null], 'UNKNOWN_TOPIC_OR_PARTITION'],
    [['a', 0, []], 'INVALID_REPLICA_ASSIGNMENT'],
    [['a', 0, [1, 1]], 'INVALID_REPLICA_ASSIGNMENT'],
    [['a', 0, [1, 9]], 'INVALID_REPLICA_ASSIGNMENT'],
    [['a', 0, [-1]], 'INVALID_REPLICA_ASSIGNMENT'],
    [['a', 0, null], 'NO_REASSIGNMENT_IN_PROGRESS'],
    [['a', 0, [1, 2]], 'NONE'],
  ]
  for (const [asked, error] of cases) {
    t.strictSame(await alter(cluster, [asked]), [`${asked[0]}-${asked[1]}: ${error}`])
  }
  t.strictSame(await alter(cluster, []), [])
  t.strictSame(
    await alter(
      cluster,
      [
        ['a', 0, [1, 2, 4]],
        ['a', 1, [1, 4]],
        ['a', 2, null],
      ],
      { allowReplicationFactorChange: false },
    ),
    ['a-0: INVALID_REPLICATION_FACTOR', 'a-1: NONE', 'a-2: NO_REASSIGNMENT_IN_PROGRESS'],
    'each partition has an answer of its own',
  )
  // Kafka carries out one after the other, in an order that the request does not determine.
  t.strictSame(
    await alter(cluster, [
      ['b', 0, [1]],
      ['b', 0, [2]],
    ]),
    ['b-0: INVALID_REQUEST'],
  )
  t.strictSame(await underWay(cluster), [['a-1', [1, 4, 2], [4], [2]]])

  t.strictSame(await alter(cluster, [['a', 2, [1, 3]]]), ['a-2: NONE'], 'another order')
  t.strictSame(cluster.image.topics.byName('a')?.placements[2], [1, 3], 'is no move')
  t.strictSame(
    await alter(cluster, [
      ['a', 2, [4, 3]],
      ['b', 0, [2]],
    ]),
    ['a-2: NONE', 'b-0: NONE'],
  )
  t.strictSame(await underWay(cluster), [
    ['a-1', [1, 4, 2], [4], [2]],
    ['a-2', [4, 3, 1], [4], [1]],
    ['b-0', [2, 1, 3], [], [1, 3]],
  ])
  t.strictSame(
    await underWay(cluster, [
      { name: 'a', partitionIndexes: [0, 2, 77] },
      { name: 'nix', partitionIndexes: [0] },
    ]),
    [['a-2', [4, 3, 1], [4], [1]]],
  )
  t.strictSame(await underWay(cluster, []), [])

  t.strictSame(await alter(cluster, [['a', 2, null]]), ['a-2: NONE'])
  t.strictSame(
    await underWay(cluster, [{ name: 'a', partitionIndexes: [2] }]),
    [['a-2', [1, 3, 4], [], [4]]],
    'called back: the voters may have changed already, so this, too, takes its time',
  )
})
