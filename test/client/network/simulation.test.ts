// @slow simulates three brokers for minutes of virtual time
import t from 'tap'
import { BrokerPool } from '../../../client/connection/broker-pool.ts'
import { Connection } from '../../../client/connection/connection.ts'
import { Metadata } from '../../../client/connection/metadata.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { method, together } from '../../sim/bugs/patch.ts'
import { isLongRun } from '../../support/long-run.ts'
import { type Fault, faults, runSeed } from './scenario.ts'

const seeds = Array.from({ length: isLongRun ? 40 : faults.length }, (_, i) => i + 1)

/** The first seeds have one fault each, and later ones a sequence. */
function planOf(seed: number): Fault[] {
  const random = new SeededRandom(seed)
  const indexes = seed <= faults.length ? [seed - 1] : [0, 0, 0].map(() => random.below(faults.length))
  return indexes.flatMap((index) => faults[index] ?? [])
}

t.test(
  'records are safe, and those for healthy partitions take few round trips',
  { timeout: 900_000 },
  async (t) => {
    for (const seed of seeds) {
      const { violations, timed } = await runSeed(seed, planOf(seed))
      t.strictSame(violations.slice(0, 5), [], `seed ${seed}`)
      t.ok(timed > 30, `${timed} sends are timed`)
    }
  },
)

interface PlantedBug {
  readonly name: string
  readonly plan: readonly Fault[]
  readonly caughtBy: RegExp
  plant(this: void): () => void
}

const bugs: readonly PlantedBug[] = [
  {
    name: 'the producer keeps a connection for each node id, wherever the broker moves',
    plan: ['swap while idle'],
    caughtBy: /^progress: .* is never acknowledged/,
    plant: together(
      method(BrokerPool.prototype, 'usableConnection', (original) => {
        const pools = new WeakMap<BrokerPool, Map<string, Connection | null>>()
        return function (nodeId: number, purpose: 'main') {
          const kept = pools.get(this) ?? new Map<string, Connection | null>()
          const key = `${purpose} ${nodeId}`
          if (kept.get(key)?.isOpen !== true) kept.set(key, original.call(this, nodeId, purpose))
          pools.set(this, kept)
          return kept.get(key)
        }
      }),
      method(
        Connection.prototype,
        'close',
        (original) =>
          function (reason: Parameters<typeof original>[0]) {
            if (!reason.message.includes('has moved')) original.call(this, reason)
          },
      ),
      method(Metadata.prototype, 'doubtNode', () => () => {}),
    ),
  },
  {
    name: 'a request without a response counts as sent while it is in the process',
    plan: [],
    caughtBy: /^safety: .* with acks 0/,
    plant: together(
      method(
        Connection.prototype,
        'sendWithoutResponse',
        (original) =>
          async function (...given: Parameters<typeof original>) {
            original.apply(this, given).catch(() => {})
          },
      ),
      method(Connection.prototype, 'confirm', () => async () => {}),
    ),
  },
  {
    name: 'a look-up serves one partition without a leader, and then invalidates all routes',
    plan: ['kill'],
    caughtBy: /^progress: .* for orders-\d is acknowledged after/,
    plant: method(
      Metadata.prototype,
      'findRoutes',
      (original) =>
        async function (...given: Parameters<typeof original>) {
          const errorOf = await original.apply(this, given)
          let isServed = false
          return (name: string, index: number) => {
            const error = isServed ? null : errorOf(name, index)
            if (error !== null) this.invalidate()
            isServed ||= error !== null
            return error
          }
        },
    ),
  },
]

for (const { name, plan, caughtBy, plant } of bugs) {
  t.test(`a planted bug is found: ${name}`, async (t) => {
    t.teardown(plant())
    let violations: readonly string[] = []
    for (const seed of [1, 2, 3]) {
      violations = (await runSeed(seed, plan)).violations.filter((violation) => caughtBy.test(violation))
      if (violations.length > 0) break
    }
    t.match(violations[0], caughtBy)
  })
}
