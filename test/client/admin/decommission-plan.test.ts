/** Where the replicas of a decommissioned broker move. */
import t from 'tap'
import { planDecommission } from '../../../client/admin/decommission-plan.ts'
import { KafkaError } from '../../../client/base/errors.ts'
import type { PlanPartition } from '../../../src/planner/layout.ts'
import type { Move } from '../../../src/planner/plan.ts'
import { whole } from '../../support/whole.ts'

const broker = (nodeId: number, rack: string | null = null) => ({ nodeId, rack })
const placed = (topic: string, ...placements: number[][]): PlanPartition[] =>
  placements.map((replicas, partition) => ({ topic, partition, replicas }))

/** Applies the moves to the partitions. */
function after(partitions: readonly PlanPartition[], moves: readonly Move[]): PlanPartition[] {
  return partitions.map((place) => {
    const move = moves.find(({ topic, partition }) => topic === place.topic && partition === place.partition)
    return move === undefined ? place : { ...place, replicas: move.to }
  })
}

function count(partitions: readonly PlanPartition[], counts: (replicas: readonly number[]) => number[]) {
  const tally: Record<number, number> = {}
  for (const { replicas } of partitions) {
    for (const id of counts(replicas)) tally[id] = (tally[id] ?? 0) + 1
  }
  return tally
}

t.test('replicas move to the broker with the fewest of their topic and none of the partition', async (t) => {
  const partitions = [...placed('a', [1, 2], [2, 3], [3, 1]), ...placed('b', [4])]
  const moves = planDecommission(
    1,
    [1, 2, 3, 4].map((id) => broker(id)),
    partitions,
  )
  t.strictSame(moves, [
    { topic: 'a', partition: 0, from: [1, 2], to: [4, 2] },
    { topic: 'a', partition: 2, from: [3, 1], to: [3, 4] },
  ])
  t.strictSame(
    planDecommission(
      9,
      [1, 2, 3, 4].map((id) => broker(id)),
      partitions,
    ),
    [],
    'a broker without replicas',
  )
})

t.test('replicas and preferred leaders stay balanced', async (t) => {
  const brokers = [1, 2, 3, 4, 5, 6].map((id) => broker(id))
  const partitions = placed(
    'a',
    ...Array.from({ length: 60 }, (_, at) => [0, 1, 2].map((copy) => ((at + copy) % 6) + 1)),
  )
  const moves = planDecommission(3, brokers, partitions)
  const then = after(partitions, moves)
  t.equal(moves.length, 30)
  for (const { replicas } of then) {
    t.equal(new Set(replicas).size, 3)
    t.notOk(replicas.includes(3))
  }
  const holds = Object.values(count(then, (replicas) => [...replicas]))
  t.strictSame([holds.length, Math.min(...holds), Math.max(...holds)], [5, 36, 36])
  const prefers = Object.values(count(then, ([first]) => (first === undefined ? [] : [first])))
  t.equal(prefers.length, 5)
  t.ok(Math.max(...prefers) - Math.min(...prefers) <= 2, `${prefers}`)
  for (const { from, to } of moves) {
    t.equal(to.filter((id) => !from.includes(id)).length, 1, 'each partition has one new replica')
  }
})

t.test('replicas of a partition are placed in different racks if all brokers have one', async (t) => {
  const racked = [broker(1, 'a'), broker(2, 'a'), broker(3, 'b'), broker(4, 'b'), broker(5, 'c')]
  const partitions = placed('t', [1, 3], [3, 1], [4, 5, 1])
  const newcomers = (moves: readonly Move[]) =>
    moves.flatMap(({ from, to }) => to.filter((id) => !from.includes(id)))
  t.strictSame(
    newcomers(planDecommission(1, racked, partitions)),
    [2, 2, 2],
    'racks without a replica come first',
  )
  const crowded = planDecommission(1, racked, placed('t', [1, 2, 3, 5]))
  t.strictSame(newcomers(crowded), [4], 'when all racks have a replica, the broker with the fewest')
  const half = [broker(1, 'a'), broker(2, 'a'), broker(3, 'b'), broker(4)]
  const full = [...placed('t', [3, 1]), ...placed('u', [2, 4])]
  t.strictSame(
    newcomers(planDecommission(1, half, full)),
    [2],
    'racks are ignored unless all brokers have one',
  )
  t.strictSame(newcomers(planDecommission(1, half, [...full, ...placed('v', [2])])), [4])
})

t.test('too few brokers', async (t) => {
  const refused = (ids: number[], replicas: number[]): unknown => {
    try {
      return planDecommission(
        1,
        ids.map((id) => broker(id)),
        placed('orders', replicas),
      )
    } catch (error) {
      return error
    }
  }
  const error = refused([1, 2, 3], [1, 2, 3])
  t.ok(error instanceof KafkaError)
  t.match(error, {
    code: 'INVALID_REPLICATION_FACTOR',
    message: 'broker 1 cannot be decommissioned: orders-0 has 3 replicas, but only 2 brokers are left',
    advice: /start another broker/,
  })
  t.match(refused([1], [1]), { message: /1 replica, but only 0 brokers are left/ })
  t.match(refused([2], [1, 2]), { message: /only 1 broker is left/ }, 'the broker may be down')
})

t.test('a partition that has returned moves to a broker that was not tried', async (t) => {
  const brokers = [1, 2, 3, 4, 5].map((id) => broker(id))
  const returned = { topic: 'orders', partition: 0, replicas: [1, 2, 4], avoided: [5] }
  t.match(planDecommission(4, brokers, [returned, ...placed('other', [3], [3])]), whole([{ to: [1, 2, 3] }]))
})

t.test('a replica waits for the disk space that moves within its host will free', async (t) => {
  const plan = (hostName: string, hardLimit: number, partitions: PlanPartition[]) =>
    planDecommission(
      1,
      [
        { ...broker(1), hostName: 'a' },
        { ...broker(2), hostName, space: { softLimit: -1, hardLimit, excess: 0 } },
      ],
      partitions.map((one) => ({ ...one, bytes: 100 })),
    )
  const three = placed('a', [1], [1], [1])
  t.equal(plan('a', 250, three).length, 2)
  t.strictSame(plan('a', 50, [...three, { topic: 'moved', partition: 0, replicas: [2], avoided: [2] }]), [])
  t.throws(() => plan('a', 50, three), /disk space/, 'no move can begin')
  t.throws(() => plan('b', 250, three), /disk space/, 'a move to another host frees nothing there')
})
