// @slow plans for 20,000 partitions several times
/** Planning for 100 brokers and 20,000 partitions proceeds in small steps, between which the event loop can turn. */
import t from 'tap'
import { type BalancerView, type BrokerView, decide } from '../../../src/broker/balancer/policy.ts'
import { brokerView, partitionView, viewOf } from './views.ts'

/** About a millisecond. The planner keeps all its state in maps and sets, so their look-ups measure its work. */
const lookUpsPerStepMax = 20_000

function plan(view: BalancerView) {
  const { get } = Map.prototype
  const { has } = Set.prototype
  let [lookUps, most] = [0, 0]
  Map.prototype.get = function (key) {
    lookUps++
    return get.call(this, key)
  }
  Set.prototype.has = function (key) {
    lookUps++
    return has.call(this, key)
  }
  try {
    for (const steps = decide(view); ;) {
      const before = lookUps
      const step = steps.next()
      most = Math.max(most, lookUps - before)
      if (step.done === true) return { moves: step.value.moves, most, lookUps }
    }
  } finally {
    Map.prototype.get = get
    Set.prototype.has = has
  }
}

interface Shape {
  readonly topics: number
  /** The replicas are on the first brokers, up to this number. */
  readonly used?: number
  readonly broker?: (id: number) => Partial<BrokerView>
}

/** 25 hosts of four brokers. */
function clusterOf({ topics, used = 100, broker }: Shape): BalancerView {
  const brokers = Array.from({ length: 100 }, (_, id) =>
    brokerView(id, { hostName: `host ${id % 25}`, ...broker?.(id) }),
  )
  const partitions = Array.from({ length: 20_000 }, (_, at) => {
    const replicas = [0, 1, 2].map((next) => (at + next) % used)
    const traffic = at % 100 === 0 ? 1e6 : 0
    return partitionView(`topic ${Math.floor((at * topics) / 20_000)}`, at, replicas, {
      bytes: 1000,
      traffic,
    })
  })
  return viewOf(brokers, partitions)
}

const fullDisk = { totalBytes: 1e6, freeBytes: 1e5 }
const cases: readonly [string, string, Shape][] = [
  [
    'an absent host',
    'absence',
    { topics: 200, broker: (id) => (id % 25 === 0 ? { presence: 'absent' } : {}) },
  ],
  ['a full disk', 'disk', { topics: 200, broker: (id) => (id === 0 ? { disk: fullDisk } : {}) }],
  ['new brokers and one topic', 'balance', { topics: 1, used: 90 }],
  ['new brokers and 20,000 topics', 'balance', { topics: 20_000, used: 90 }],
  [
    'a new broker that has no space',
    'balance',
    { topics: 200, used: 99, broker: (id) => (id === 99 ? { disk: fullDisk } : {}) },
  ],
  ['uneven traffic', 'leaders', { topics: 200 }],
]

for (const [name, reason, shape] of cases) {
  t.test(name, async (t) => {
    const { moves, most, lookUps } = plan(clusterOf(shape))
    t.equal(moves[0]?.reason, reason)
    t.ok(most <= lookUpsPerStepMax, `${most} look-ups in one step`)
    t.ok(lookUps < 200e6, `${lookUps} look-ups in all`)
  })
}
