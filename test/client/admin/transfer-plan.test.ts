/** Which replicas take over the leadership of partitions. */
import t from 'tap'
import { planTransfers } from '../../../client/admin/transfer-plan.ts'
import type { TopicMetadata } from '../../../client/connection/metadata.ts'

const topic = (name: string, ...rows: [leader: number, replicas: number[], inSync: number[]][]) =>
  ({
    name,
    topicId: '',
    isInternal: false,
    partitions: rows.map(([leader, replicas, inSync], index) => ({
      ...{ index, leader, leaderEpoch: 0, replicas, inSync, offline: [] },
    })),
  }) satisfies TopicMetadata

t.test('leadership is transferred to the in-sync replicas that lead fewest partitions', async (t) => {
  const topics = [
    topic('a', [1, [1, 2, 3], [1, 2, 3]], [1, [1, 2, 3], [3, 1]], [2, [2, 1], [2, 1]]),
    topic('b', [1, [1, 2], [1]], [-1, [1], []], [1, [1, 3, 2], [1, 2, 3]]),
  ]
  const to = (plan: ReturnType<typeof planTransfers>) =>
    plan.transfers.map((row) => [`${row.topic}-${row.partition}`, row.from, row.to, row.replicas])
  const plan = planTransfers(topics, 1)
  t.strictSame(to(plan), [
    ['a-0', 1, 3, [1, 2, 3]],
    ['a-1', 1, 3, [1, 2, 3]],
    ['b-2', 1, 2, [1, 3, 2]],
  ])
  t.strictSame(plan.notTransferable, [{ topic: 'b', partition: 0 }], 'no other replica is in sync')
  const given = planTransfers(topics, 1, 2)
  t.strictSame(
    to(given).map(([name, , newLeader]) => [name, newLeader]),
    [
      ['a-0', 2],
      ['b-2', 2],
    ],
  )
  t.equal(given.notTransferable.length, 2, 'partitions without an in-sync replica on broker 2')
  t.strictSame(planTransfers(topics, 9), { transfers: [], notTransferable: [] })
})

t.test('a slow or degraded broker is the last choice, and a stopping one is none', async (t) => {
  const topics = [topic('a', [1, [1, 2, 3], [1, 2, 3]], [1, [1, 2, 3], [1, 2, 3]], [1, [1, 2], [1, 2]])]
  const well = { nodeId: 2, acceptsLeadership: true, slowCause: null, degradedBy: null }
  const targets = (vitals: object, to: number | null = null) =>
    planTransfers(topics, 1, to, [{ ...well, ...vitals }]).transfers.map((one) => one.to)
  t.same(targets({}), [2, 3, 2])
  t.same(targets({ degradedBy: 'operator' }), [3, 3, 2])
  t.same(targets({ slowCause: 'link' }), [3, 3, 2])
  t.same(targets({ acceptsLeadership: false }), [3, 3])
  t.same(targets({ degradedBy: 'disk' }, 2), [2, 2, 2], "an operator's choice wins")
})
