/** Properties of the balancer's decisions on random clusters, when it plans again after every single move. */

import t from 'tap'
import { runSteps } from '../../../src/base/steps.ts'
import { type BalancerView, decide, type ReasonedMove } from '../../../src/broker/balancer/policy.ts'
import { addedBy, planMoves } from '../../../src/planner/plan.ts'
import fc from '../../support/fast-check.ts'
import { isLongRun } from '../../support/long-run.ts'
import { whole } from '../../support/whole.ts'
import { brokerView, partitionView, viewOf } from './views.ts'

const diskBytes = 1000
const movesMax = 500

interface Shape {
  readonly hasFaults: boolean
  readonly bytesMax: number
}

/** Three to six hosts of up to three brokers, in one to three racks, with replicas on random different hosts. */
const clusters = ({ hasFaults, bytesMax }: Shape): fc.Arbitrary<BalancerView> =>
  fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 3, maxLength: 6 }).chain((sizes) => {
    const hosts = sizes.map((size, host) => Array.from({ length: size }, (_, at) => 10 * host + at + 1))
    const ids = hosts.flat()
    const partition = fc.record({
      topic: fc.constantFrom('a', 'b', 'c'),
      replicas: fc
        .shuffledSubarray(hosts, { minLength: 1, maxLength: 3 })
        .chain((chosen) => fc.tuple(...chosen.map((host) => fc.constantFrom(...host)))),
      bytes: fc.integer({ min: 0, max: bytesMax }),
      traffic: fc.constantFrom(0, 0, 5000, 1e6),
    })
    const some = fc.subarray(ids, { maxLength: hasFaults ? 2 : 0 })
    const partitions = fc.array(partition, { maxLength: 30, size: 'max' })
    return fc
      .tuple(partitions, fc.integer({ min: 1, max: 3 }), some, some)
      .map(([all, racks, absent, draining]) =>
        measured(
          viewOf(
            hosts.flatMap((host, at) =>
              host.map((id) =>
                brokerView(id, {
                  hostName: `host ${at}`,
                  rack: `rack ${at % racks}`,
                  presence: absent.includes(id) ? 'absent' : 'up',
                  isDraining: draining.includes(id),
                }),
              ),
            ),
            all.map(({ topic, replicas, ...load }, at) => partitionView(topic, at, replicas, load)),
          ),
        ),
      )
  })

/** Derives the disks, and the health of the partitions, from where the replicas are. */
function measured(view: BalancerView): BalancerView {
  const brokers = view.brokers.map((broker) => {
    const held = view.partitions.filter(({ replicas }) => replicas.includes(broker.id))
    const freeBytes = held.reduce((free, { bytes }) => free - bytes, diskBytes)
    return { ...broker, disk: { totalBytes: diskBytes, freeBytes } }
  })
  const partitions = view.partitions.map((one) => {
    const [live, all] = [liveOf(view, one.replicas), one.replicas.length]
    return { ...one, health: live === all ? 'inSync' : 2 * live > all ? 'degraded' : 'leaderless' } as const
  })
  return { ...view, brokers, partitions }
}

const brokerOf = (view: BalancerView, id: number) => view.brokers.find((broker) => broker.id === id)
const liveOf = (view: BalancerView, ids: readonly number[]) =>
  ids.filter((id) => brokerOf(view, id)?.presence === 'up').length
const distinct = (view: BalancerView, ids: readonly number[], domain: 'hostName' | 'rack') =>
  new Set(ids.map((id) => brokerOf(view, id)?.[domain])).size

/** Makes the first move of each decision until there is none, and checks each with the cluster after it. */
function settle(
  start: BalancerView,
  check = (_move: ReasonedMove, _after: BalancerView) => true,
): BalancerView {
  let view = start
  for (let moves = 0; moves < movesMax; moves++) {
    const [move] = runSteps(decide(view)).moves
    if (move === undefined) return view
    const partitions = view.partitions.map((one) =>
      one.partition === move.partition ? { ...one, replicas: move.to } : one,
    )
    view = measured({ ...view, partitions })
    if (!check(move, view)) throw new Error(`a wrong move: ${JSON.stringify(move)}`)
  }
  throw new Error('it does not converge')
}

function holds(shape: Shape, property: (view: BalancerView) => unknown): Promise<void> {
  const checked = fc.property(clusters(shape), (view) => property(view) !== false)
  return fc.assert(checked, { seed: 7, numRuns: isLongRun ? 2000 : 30 })
}

t.test('it converges, and no move shares a host, loses a live replica or overfills a disk', async (t) => {
  const isSafe = (move: ReasonedMove, after: BalancerView): boolean => {
    const freeMin = move.reason === 'absence' || move.reason === 'drain' ? 100 : 250
    const targets = addedBy(move).map((id) => brokerOf(after, id))
    return (
      distinct(after, move.to, 'hostName') === move.from.length &&
      liveOf(after, move.to) >= liveOf(after, move.from) &&
      targets.every(
        (one) => one?.presence === 'up' && !one.isDraining && (one.disk?.freeBytes ?? 0) >= freeMin,
      )
    )
  }
  await t.resolves(holds({ hasFaults: true, bytesMax: 200 }, (view) => settle(view, isSafe)))
})

t.test('in the end, a replica is on an absent or draining broker only if it cannot leave', async (t) => {
  const outcome = holds({ hasFaults: true, bytesMax: 0 }, (start) => {
    const view = settle(start)
    const open = view.brokers
      .filter(({ presence, isDraining }) => presence === 'up' && !isDraining)
      .map(({ id }) => id)
    const { obstacles, isMassOutage } = runSteps(decide(view))
    return view.partitions.every(({ replicas, health }) => {
      if (isMassOutage || replicas.every((id) => open.includes(id))) return true
      return (
        obstacles.length > 0 &&
        (health === 'leaderless' || replicas.length > distinct(view, open, 'hostName'))
      )
    })
  })
  await t.resolves(outcome)
})

t.test(
  'in the end, partitions span as many racks as possible, and the brokers of a host are even',
  async (t) => {
    const outcome = holds({ hasFaults: false, bytesMax: 0 }, (start) => {
      const view = settle(start)
      const racks = new Set(view.brokers.map(({ rack }) => rack)).size
      const countOf = (id: number) => view.partitions.filter(({ replicas }) => replicas.includes(id)).length
      return (
        view.partitions.every(
          ({ replicas }) => distinct(view, replicas, 'rack') === Math.min(racks, replicas.length),
        ) &&
        view.brokers.every((a) =>
          view.brokers.every((b) => a.hostName !== b.hostName || countOf(a.id) - countOf(b.id) <= 1),
        )
      )
    })
    await t.resolves(outcome)
  },
)

t.test('an even cluster yields no move, although its traffic is noisy', async (t) => {
  const brokers = [1, 2, 3, 4, 5, 6].map((id) => brokerView(id, { hostName: `host ${id % 3}` }))
  const noise = fc.array(fc.integer({ min: 95, max: 105 }), { minLength: 600, maxLength: 600 })
  const isStill = fc.property(noise, (percents) => {
    const partitions = percents.map((percent, at) => {
      const replicas = [0, 1, 2].map((next) => 1 + ((at + next) % 6))
      return partitionView('a', at, replicas, { traffic: percent * 10_000 })
    })
    return runSteps(decide(viewOf(brokers, partitions))).moves.length === 0
  })
  await t.resolves(fc.assert(isStill, { seed: 7, numRuns: 10 }))
})

t.test(
  'a rebalance separates replicas that share a host, and its result needs no further move',
  async (t) => {
    const outcome = holds({ hasFaults: false, bytesMax: 0 }, (view) => {
      const brokers = view.brokers.map(({ id, rack, hostName }) => ({ nodeId: id, rack, hostName }))
      const goal = { brokers, aims: ['replicas', 'leaders'] } as const
      const crowded = view.partitions.map((one) => ({
        ...one,
        replicas: brokers.slice(0, one.replicas.length).map(({ nodeId }) => nodeId),
      }))
      const { moves } = runSteps(planMoves(crowded, goal))
      const after = crowded.map((one) => ({
        ...one,
        replicas: moves.find(({ partition }) => partition === one.partition)?.to ?? one.replicas,
      }))
      return (
        after.every(({ replicas }) => distinct(view, replicas, 'hostName') === replicas.length) &&
        runSteps(planMoves(after, goal)).moves.length === 0
      )
    })
    await t.resolves(outcome)
  },
)

t.test('the only free host replaces the replica that is down, not the one that is draining', async (t) => {
  const brokers = [
    brokerView(1),
    brokerView(2, { isDraining: true }),
    brokerView(3, { presence: 'absent' }),
    brokerView(4),
  ]
  const partitions = [partitionView('a', 0, [1, 2, 3], { health: 'degraded' })]
  t.match(runSteps(decide(viewOf(brokers, partitions))).moves, whole([{ to: [1, 2, 4], reason: 'absence' }]))
})
