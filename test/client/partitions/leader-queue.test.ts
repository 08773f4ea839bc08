import t from 'tap'
import { CancellationScope } from '../../../client/base/cancellation-scope.ts'
import { KafkaError } from '../../../client/base/errors.ts'
import { nodeTransport } from '../../../client/base/transport.ts'
import { type Query, type QueryOutcome, sendToLeaders } from '../../../client/partitions/leader-queue.ts'

const queryOf = (partition: number, leader: number, bytes = 0): Query => ({
  route: { topic: 'orders', topicId: 'id', partition, leader, leaderEpoch: 0 },
  bytes,
})

/** Sends the queries, and returns their outcomes and the requests, each as its leader followed by its partitions. */
async function send(
  queries: readonly Query[],
  outcomeOf: (query: Query, request: number) => QueryOutcome<number> = ({ route }) => route.partition,
) {
  const requests: number[][] = []
  const scope = new CancellationScope(nodeTransport.clock)
  const outcomes = await sendToLeaders(scope, queries, async (leader, sent) => {
    requests.push([leader, ...sent.map(({ route }) => route.partition)])
    return sent.map((query) => outcomeOf(query, requests.length))
  })
  return { outcomes, requests }
}

t.test('each leader gets one request, and the outcomes keep the order of the queries', async (t) => {
  t.strictSame(await send([queryOf(5, 1), queryOf(6, 2), queryOf(7, 1)]), {
    outcomes: [5, 6, 7],
    requests: [
      [1, 5, 7],
      [2, 6],
    ],
  })
})

t.test('a request names a partition once, and is limited in size', async (t) => {
  t.strictSame((await send([queryOf(5, 1), queryOf(5, 1), queryOf(6, 1)])).requests, [
    [1, 5, 6],
    [1, 5],
  ])
  t.strictSame((await send([queryOf(5, 1, 5e6), queryOf(6, 1, 1)])).requests, [
    [1, 5],
    [1, 6],
  ])
})

t.test('a query without an answer is sent again', async (t) => {
  const answerLate = ({ route }: Query, request: number) =>
    route.partition === 6 && request === 1 ? null : request
  t.strictSame(await send([queryOf(5, 1), queryOf(6, 1)], answerLate), {
    outcomes: [1, 2],
    requests: [
      [1, 5, 6],
      [1, 6],
    ],
  })
})

t.test('a leader that fails is asked once, and fails only its own queries', async (t) => {
  const lost = new KafkaError('NETWORK_EXCEPTION', 'the connection is lost')
  const { outcomes, requests } = await send([queryOf(5, 1), queryOf(5, 1), queryOf(6, 2)], ({ route }) => {
    if (route.leader === 1) throw lost
    return route.partition
  })
  t.strictSame(outcomes, [lost, lost, 6])
  t.strictSame(requests, [
    [1, 5],
    [2, 6],
  ])
})
