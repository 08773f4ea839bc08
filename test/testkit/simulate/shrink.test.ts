// @slow
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { runInThisContext } from 'node:vm'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { randomSchedule } from '../../../src/testkit/simulate/faults/schedule.ts'
import { faultKinds, type ScheduledFault } from '../../../src/testkit/simulate/faults/scheduled-fault.ts'
import { shrink } from '../../../src/testkit/simulate/faults/shrink.ts'
import { type Scenario, simulate } from '../../../src/testkit/simulate/testing.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { whole } from '../../support/whole.ts'
import { failureOf, quiet } from './failures.ts'

const faults = Array.from({ length: 40 }, (_, atMs): ScheduledFault => ({ kind: 'disconnect', atMs }))

/** Shrinks with a model in place of a cluster. Returns the times of the remaining faults, and the number of runs. */
async function shrinkModel(signatureOf: (times: number[]) => string | null, elapsedMs = 1) {
  let runs = 0
  const run = (faults: readonly ScheduledFault[]) => ({
    signature: signatureOf(faults.map(({ atMs }) => atMs)),
    injected: faults.map((fault) => ({ fault, fired: 1 })),
    crashTargets: [],
    elapsedMs,
    number: runs++,
  })
  const shrunk = await shrink(run(faults), async (faults) => run(faults))
  return { times: shrunk?.faults.map(({ atMs }) => atMs), runs }
}

const needing = (needed: number[]) => (times: number[]) =>
  needed.every((at) => times.includes(at)) ? 'bug' : null

t.test('shrinking keeps exactly the faults that the same failure needs', async (t) => {
  for (const needed of [[], [39], [3, 31], [0, 17, 18]])
    t.strictSame((await shrinkModel(needing(needed))).times, needed)
  t.strictSame((await shrinkModel((times) => needing([5, 6])(times) ?? 'another bug')).times, [5, 6])
})

t.test('a crash that needs other faults only for its timing is moved next to a request', async (t) => {
  const lucky: ScheduledFault[] = [...faults.slice(0, 3), { kind: 'crash', atMs: 100, instance: 'shop-2' }]
  const aimed = { kind: 'crash', atMs: 69, instance: 'shop-1', after: 'OffsetCommit' }
  const crashTargets = [10.5, 60.5, 70.5, 90.5].map(
    (atMs) => ({ instance: 'shop-1', point: 'OffsetCommit', atMs }) as const,
  )
  const run = (faults: readonly ScheduledFault[]) => ({
    signature: faults.length === lucky.length || isDeepStrictEqual(faults, [aimed]) ? 'bug' : null,
    injected: faults.map((fault) => ({ fault, fired: 1 })),
    crashTargets: faults.length === 0 ? crashTargets : [],
    elapsedMs: 1,
  })
  const shrunk = await shrink(run(lucky), async (faults) => run(faults))
  t.strictSame(shrunk?.faults, [aimed], 'even the second request of another instance')
})

t.test('the effort is bounded in runs and in virtual time', async (t) => {
  const all = needing(faults.map(({ atMs }) => atMs))
  t.equal((await shrinkModel(all)).runs, 101)
  t.equal((await shrinkModel(all, 600_000)).runs, 8)
})

t.test('a random schedule overlaps faults, also of two brokers, and ignores the other lanes', async (t) => {
  const firstMinutes = (kinds: typeof faultKinds | ['crash']): ScheduledFault[] => {
    const found: ScheduledFault[] = []
    for (const { atMs, aim } of randomSchedule(new SeededRandom(1), kinds, 3)) {
      if (atMs > 300_000) break
      found.push(
        aim({
          groups: ['g'],
          instances: ['a', 'b'],
          httpHosts: ['a'],
          snapshotsTopics: ['__snapshots.carts'],
          allowsBrokerFaults: true,
        }) as ScheduledFault,
      )
    }
    return found
  }
  const all = firstMinutes(faultKinds)
  t.strictSame(new Set(all.map(({ kind }) => kind)).size, faultKinds.length)
  t.strictSame(
    all.filter(({ kind }) => kind === 'crash'),
    firstMinutes(['crash']),
  )
  const requests = all.flatMap((fault) => ('api' in fault ? `${fault.api} ${fault.topic ?? '*'}` : []))
  for (const request of [
    'ConditionalProduce *',
    'Produce __snapshots.carts',
    'ListOffsets __snapshots.carts',
  ])
    t.ok(requests.includes(request), request)
  t.ok(all.some((fault) => fault.kind === 'crash' && fault.after === 'ConditionalProduce'))
  const outages = all.flatMap((fault) => ('broker' in fault ? { ...fault, broker: fault.broker } : []))
  t.ok(
    outages.some((a) =>
      outages.some((b) => a.broker !== b.broker && a.atMs < b.atMs && b.atMs < a.atMs + Number(a.forMs)),
    ),
  )
})

t.test('a broker starts again when the last of its overlapping outages is over', async (t) => {
  const faults = [
    { kind: 'restart', atMs: 0, broker: 1, forMs: 1000 },
    { kind: 'kill', atMs: 500, broker: 1, forMs: 2000 },
    { kind: 'kill', atMs: 600, broker: 2, forMs: 3500 },
  ] as const
  const { value } = await simulate({ faults, http: false }, async ({ cluster, sleep, stopFaults }) => {
    const running = () => cluster.brokers.map(({ isRunning }) => isRunning)
    await sleep(2000)
    const during = running()
    await stopFaults()
    await cluster.settled()
    return [during, running()]
  })
  t.strictSame(value, [
    [false, false, true],
    [true, true, true],
  ])
})

const sendsOnce: Scenario = async ({ cluster, sleep, stopFaults }) => {
  const producer = new Client({ bootstrap: cluster.bootstrap }).producer({ idempotent: false })
  for (let n = 0; n < 8; n++)
    await Promise.all([producer.send({ topic: 'orders', value: `${n}` }), sleep(500)])
  await stopFaults()
  assert.equal((await cluster.records('orders')).length, 8)
}

t.test('a failure prints its fewest faults as code that replays it exactly', async (t) => {
  const options = {
    nodes: 1,
    http: false,
    topics: [{ name: 'orders', configs: { 'retention.ms': -1 } }],
    seed: 5,
    seeds: 30,
  }
  const failure = await failureOf(options, sendsOnce)
  t.ok(failure.faults.length > 1)
  t.match(failure.shrunk?.options.faults, whole([{ api: 'Produce' }]))
  t.match(failure.message, /\nShrunk to 1 fault: /)
  t.notMatch(failure.message, 'A second run')

  const code = failure.message.slice(failure.message.indexOf('await simulate({'))
  const pasted = runInThisContext(`async (simulate, scenario) => ${code}`) as (
    ...args: unknown[]
  ) => Promise<unknown>
  const { traceHash, elapsedMs, faults } = failure.shrunk ?? {}
  t.match(await pasted(failureOf, sendsOnce), whole({ traceHash, elapsedMs, faults, shrunk: null }))
  t.equal((await failureOf({ ...options, seed: failure.seed, shrink: false }, sendsOnce)).shrunk, null)
})

t.test('a failure that depends on state outside the scenario says so', async (t) => {
  let runs = 0
  const { message, shrunk } = await failureOf({ ...quiet, faults: ['disconnect'] }, async ({ sleep }) => {
    await sleep('5s')
    assert.ok(runs++ > 0)
  })
  t.equal(shrunk, null)
  t.match(message, /did not fail in this way.*state that outlives a run/)
})
