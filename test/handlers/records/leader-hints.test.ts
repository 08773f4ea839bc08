import t from 'tap'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { idOf, startCluster } from '../cluster-fixture.ts'
import { batchOf } from '../fixture.ts'

t.test('a client at the wrong broker gets the address of the leader', async (t) => {
  const cluster = startCluster({ a: '2,4 3,4' })
  cluster.leaders.update(idOf('a'), 1, { leaderId: 3, epoch: 6, isr: [3, 4] })
  const fetched = await cluster.ask(
    Fetch,
    {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [
        {
          topicId: idOf('a'),
          partitions: [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 100 })),
        },
      ],
    } as never,
    16,
  )
  const produced = await cluster.ask(
    Produce,
    {
      acks: -1,
      timeoutMs: 5,
      topicData: [
        { name: 'a', partitionData: [0, 1].map((index) => ({ index, records: [batchOf(['x'])] })) },
      ],
    } as never,
    10,
  )
  const rows = [fetched.responses[0]?.partitions, produced.responses[0]?.partitionResponses] as const
  for (const [first, second] of rows.map((list) => list ?? [])) {
    t.match(first, { errorCode: 6, currentLeader: { leaderId: 2, leaderEpoch: 5 } })
    t.match(
      second,
      { errorCode: 6, currentLeader: { leaderId: -1, leaderEpoch: -1 } },
      'nobody known leads it',
    )
  }
  for (const { nodeEndpoints } of [fetched, produced]) {
    t.strictSame(nodeEndpoints, [{ nodeId: 2, host: '2.example', port: 9092, rack: 'rack 2' }])
  }
})
