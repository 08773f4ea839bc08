import t from 'tap'
import { partitionName } from '../../client/base/partition.ts'
import { runSteps } from '../../src/base/steps.ts'
import type { PlanPartition } from '../../src/planner/layout.ts'
import { addedBy, type Goal, planMoves } from '../../src/planner/plan.ts'
import fc from '../support/fast-check.ts'

type RebalanceGoal = Omit<Goal, 'aims'>
const planOf = (partitions: readonly PlanPartition[], goal: RebalanceGoal) =>
  runSteps(planMoves(partitions, { ...goal, aims: ['replicas', 'leaders'] }))
const planRebalance = (partitions: readonly PlanPartition[], goal: RebalanceGoal) =>
  planOf(partitions, goal).moves

const runs = { numRuns: Number(process.env.LOGRAFT_LONG_RUN === '1' ? 5000 : 120) }
const idsUpTo = (last: number) => Array.from({ length: last }, (_, at) => at + 1)
const brokersOf = (last: number, rackOf: (id: number) => string | null = () => null) =>
  idsUpTo(last).map((nodeId) => ({ nodeId, rack: rackOf(nodeId) }))
const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
const range = (numbers: readonly number[]) => Math.max(...numbers) - Math.min(...numbers)

/** As a cluster of `brokers` places a new topic. */
const rotated = (topic: string, partitions: number, factor: number, brokers: number, start = 0) =>
  Array.from({ length: partitions }, (_, partition) => ({
    topic,
    partition,
    replicas: Array.from({ length: factor }, (_, at) => ((start + partition + at) % brokers) + 1),
  }))

function rebalance(before: readonly PlanPartition[], goal: RebalanceGoal) {
  const moves = planRebalance(before, goal)
  const targets = new Map(moves.map((move) => [partitionName(move), move.to]))
  const after = before.map((one) => ({ ...one, replicas: targets.get(partitionName(one)) ?? one.replicas }))
  const replicas = (of: readonly PlanPartition[]) =>
    goal.brokers.map(({ nodeId }) => of.filter((one) => one.replicas.includes(nodeId)).length)
  const leaders = (of: readonly PlanPartition[]) =>
    goal.brokers.map(({ nodeId }) => of.filter((one) => one.replicas[0] === nodeId).length)
  const topics = [...Map.groupBy(after, ({ topic }) => topic).values()]
  return { moves, after, topics, replicas, leaders, copies: moves.flatMap(addedBy).length }
}

/** Topics placed at random on `old` brokers, of which some may be gone, and a goal with up to four more. */
const clusters = (options: { racks?: boolean; sameFactor?: boolean } = {}) =>
  fc
    .record({ old: fc.integer({ min: 3, max: 7 }), factor: fc.integer({ min: 1, max: 3 }) })
    .chain(({ old, factor }) => {
      const topic = (options.sameFactor ? fc.constant(factor) : fc.integer({ min: 1, max: 3 })).chain(
        (length) =>
          fc.array(fc.shuffledSubarray(idsUpTo(old), { minLength: length, maxLength: length }), {
            minLength: 1,
            maxLength: 14,
          }),
      )
      return fc
        .record({
          topics: fc.array(topic, { minLength: 1, maxLength: 8 }),
          last: fc.integer({ min: 3, max: old + 4 }),
          racks: fc.array(fc.constantFrom('a', 'b', 'c'), { minLength: 12, maxLength: 12 }),
          replicationFactor: fc.constantFrom(1, 1, 2, 3),
        })
        .map(({ topics, last, racks, replicationFactor }) => ({
          before: topics.flatMap((all, at) =>
            all.map((replicas, partition) => ({ topic: `t${at}`, partition, replicas })),
          ),
          goal: {
            brokers: brokersOf(last, (id) => (options.racks ? (racks[id] ?? null) : null)),
            replicationFactor,
          },
        }))
    })

const holds = <T>(arbitrary: fc.Arbitrary<T>, property: (value: T) => boolean) =>
  fc.assert(fc.property(arbitrary, property), runs)
const anyCluster = fc.oneof(clusters(), clusters({ racks: true }))

t.test('every partition keeps or reaches its factor, on distinct brokers of the goal', async (t) => {
  const outcome = holds(anyCluster, ({ before, goal }) =>
    rebalance(before, goal).after.every(
      ({ replicas }, at) =>
        replicas.length === Math.max(goal.replicationFactor, before[at]?.replicas.length ?? 0) &&
        new Set(replicas).size === replicas.length &&
        replicas.every((id) => id <= goal.brokers.length),
    ),
  )
  await t.resolves(outcome)
})

t.test(
  'without racks, replicas differ by at most one per topic and overall, and leaders per topic',
  async (t) => {
    const outcome = holds(clusters(), ({ before, goal }) => {
      const { after, topics, replicas, leaders } = rebalance(before, goal)
      return [...[after, ...topics].map(replicas), ...topics.map(leaders)].every(
        (counts) => range(counts) <= 1,
      )
    })
    await t.resolves(outcome)
  },
)

t.test('with one replication factor, leaders differ by at most one overall', async (t) => {
  const outcome = holds(clusters({ sameFactor: true }), ({ before, goal }) => {
    const { after, leaders } = rebalance(before, goal)
    return range(leaders(after)) <= 1
  })
  await t.resolves(outcome)
})

t.test('each partition is in as many racks as possible, and the brokers of a rack are even', async (t) => {
  const outcome = holds(clusters({ racks: true }), ({ before, goal }) => {
    const { after, topics, replicas } = rebalance(before, goal)
    const racks = Map.groupBy(goal.brokers, ({ rack }) => rack)
    const racksOf = (ids: readonly number[]) => new Set(ids.map((id) => goal.brokers[id - 1]?.rack)).size
    const isEvenInRacks = (counts: number[]) =>
      [...racks.values()].every((rack) => range(rack.map(({ nodeId }) => counts[nodeId - 1] ?? 0)) <= 1)
    return (
      after.every((one) => racksOf(one.replicas) === Math.min(racks.size, one.replicas.length)) &&
      [after, ...topics].map(replicas).every(isEvenInRacks)
    )
  })
  await t.resolves(outcome)
})

t.test('the result of a plan needs no further move', async (t) => {
  const outcome = holds(
    anyCluster,
    ({ before, goal }) => planRebalance(rebalance(before, goal).after, goal).length === 0,
  )
  await t.resolves(outcome)
})

t.test(
  'a plan copies at most one replica per topic and broker more than the topics alone need',
  async (t) => {
    const outcome = holds(clusters(), ({ before, goal }) => {
      const { copies, topics, replicas } = rebalance(before, goal)
      const needed = topics.map((after) => {
        const held = replicas(before.filter(({ topic }) => topic === after[0]?.topic)).sort((a, b) => a - b)
        const even = replicas(after).sort((a, b) => a - b)
        return sum(even.map((wanted, at) => Math.max(0, wanted - (held[at] ?? 0))))
      })
      return copies <= sum(needed) + (topics.length * goal.brokers.length) / 2
    })
    await t.resolves(outcome)
  },
)

t.test(
  'growing a balanced cluster copies at most 5 % more than the new brokers receive, plus one per topic',
  async (t) => {
    const outcome = holds(
      fc.tuple(clusters(), fc.integer({ min: 1, max: 5 })),
      ([{ before, goal }, added]) => {
        const balanced = rebalance(before, goal).after
        const { after, copies, replicas, topics } = rebalance(balanced, {
          brokers: brokersOf(goal.brokers.length + added),
        })
        return copies <= sum(replicas(after).slice(-added)) * 1.05 + topics.length
      },
    )
    await t.resolves(outcome)
  },
)

t.test('a single broker grows to three replicas, keeps its own, and shares its leaders', async (t) => {
  const before = [...rotated('orders', 6, 1, 1), ...rotated('__consumer_offsets', 3, 1, 1)]
  const { after, copies, leaders } = rebalance(before, { brokers: brokersOf(3), replicationFactor: 3 })
  t.strictSame([copies, leaders(after)], [18, [3, 3, 3]])
})

t.test('pinned partitions stay, and count for the load', async (t) => {
  const before = [
    ...rotated('fixed', 4, 1, 1).map((one) => ({ ...one, isPinned: true })),
    ...rotated('moving', 1, 1, 1),
  ]
  t.strictSame(planRebalance(before, { brokers: brokersOf(2) }), [
    { topic: 'moving', partition: 0, from: [1], to: [2] },
  ])
})

t.test('five replicas in three racks leave no rack with a majority', async (t) => {
  const brokers = brokersOf(9, (id) => `rack ${Math.ceil(id / 3)}`)
  const { after } = rebalance([{ topic: 'a', partition: 0, replicas: [1, 2, 3, 4, 7] }], { brokers })
  t.equal(after[0]?.replicas.filter((id) => id <= 3).length, 2)
})

t.test('a partition with too few brokers stays, and is reported', async (t) => {
  for (const brokers of [brokersOf(2), []]) {
    t.strictSame(planOf(rotated('a', 1, 3, 3), { brokers }).unplaced, [
      { topic: 'a', partition: 0, from: [1, 2, 3], to: [1, 2, 3] },
    ])
  }
})

t.test('10,000 partitions are planned in seconds of CPU time', async (t) => {
  for (const [topics, rackOf] of [
    [1, () => null],
    [100, (id: number) => `rack ${Math.min(id % 5, 2)}`],
    [10_000, (id: number) => `rack ${id % 3}`],
  ] as const) {
    const before = idsUpTo(topics).flatMap((at) => rotated(`t${at}`, 10_000 / topics, 3, 9, at))
    const start = process.cpuUsage()
    const moves = planRebalance(before, { brokers: brokersOf(15, rackOf) })
    const seconds = process.cpuUsage(start).user / 1e6
    t.ok(moves.length > 4000 && seconds < 10, `${topics} topics: ${moves.length} moves in ${seconds} s`)
  }
})
