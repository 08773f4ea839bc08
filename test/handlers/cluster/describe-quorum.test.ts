import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DescribeQuorum } from '../../../src/protocol/apis/describe-quorum.ts'
import { whole } from '../../support/whole.ts'
import { diskOf, startCluster } from '../cluster-fixture.ts'

t.test('DescribeQuorum', async (t) => {
  const cluster = startCluster({ a: '1' })
  const ask = async (asked: [string, number[]][], version = 2) =>
    await cluster.ask(
      DescribeQuorum,
      {
        topics: asked.map(([topicName, indexes]) => ({
          topicName,
          partitions: indexes.map((partitionIndex) => ({ partitionIndex })),
        })),
      },
      version,
    )
  const said = async (asked: [string, number[]][]) =>
    (await ask(asked)).topics.flatMap(({ topicName, partitions }) =>
      partitions.map((p) => `${topicName}-${p.partitionIndex}: ${errorName(p.errorCode)}`),
    )
  const clusterLog = '__cluster_metadata'
  t.strictSame(await said([[clusterLog, [0]]]), [`${clusterLog}-0: NOT_CONTROLLER`])
  const member = (id: number, logEndOffset: number) => ({
    id,
    logEndOffset,
    lastFetchMs: 10 + id,
    lastCaughtUpMs: 20 + id,
  })
  cluster.cases.quorum = {
    ...{ leaderId: 2, epoch: 4, highWatermark: 77 },
    voters: [member(2, 78), member(3, 5)],
    observers: [member(1, 77)],
  }
  const { topics, nodes, ...rest } = await ask([[clusterLog, [0]]])
  t.match(rest, { errorCode: 0, errorMessage: null })
  const replica = (replicaId: number, logEndOffset: number) => ({
    ...{ replicaId, replicaDirectoryId: diskOf(replicaId), logEndOffset },
    ...{ lastFetchTimestamp: 10 + replicaId, lastCaughtUpTimestamp: 20 + replicaId },
  })
  t.strictSame(topics, [
    {
      topicName: clusterLog,
      partitions: [
        {
          ...{ partitionIndex: 0, errorCode: 0, errorMessage: null },
          ...{ leaderId: 2, leaderEpoch: 4, highWatermark: 77 },
          currentVoters: [replica(2, 78), replica(3, 5)],
          observers: [replica(1, 77)],
        },
      ],
    },
  ])
  t.strictSame(
    nodes,
    [2, 3].map((nodeId) => ({
      nodeId,
      listeners: [{ name: 'PLAINTEXT', host: `${nodeId}.example`, port: 9092 }],
    })),
  )
  for (const version of [0, 1]) {
    const [row] = (await ask([[clusterLog, [0]]], version)).topics[0]?.partitions ?? []
    t.match(
      row,
      whole({
        leaderId: 2,
        currentVoters: [{ replicaId: 2, lastFetchTimestamp: version === 0 ? -1 : 12 }, {}],
      }),
    )
  }
  t.strictSame(
    // Kafka rejects the whole request when it names another partition.
    await said([
      [clusterLog, [0, 1]],
      ['a', [0]],
    ]),
    [
      `${clusterLog}-0: NONE`,
      `${clusterLog}-1: UNKNOWN_TOPIC_OR_PARTITION`,
      // Its leader describes it; the HTTP API's test has a cluster that does.
      'a-0: NOT_LEADER_OR_FOLLOWER',
    ],
  )
  t.strictSame(await said([]), [])
})
