// @slow loads every benchmark
import t from 'tap'
import { benchmarks } from '../../bench/benchmarks.ts'
import { type RestartableCluster, SharedClusters } from '../../bench/clusters.ts'
import { parts, pendingSteps } from '../../bench/release-plan.ts'
import { mergeResults, runOf } from '../../bench/results.ts'
import { entrantsOf } from '../../bench/syncing-kafka.ts'
import { syncingKafka } from '../../bench/verdicts.ts'

const current = runOf({ lograft: [{ 'MB/s': 1 }] })
const saved = {
  done: [current],
  older: [{ ...current, release: '0.1.0' }],
  elsewhere: [{ ...current, machine: 'a different machine' }],
}

t.test('the plan names only scenarios that exist, and each of them once', async (t) => {
  const planned = parts
    .flatMap(({ steps }) => steps)
    .flatMap(({ benchmark, scenarios }) => scenarios.map((name) => `${benchmark} ${name}`))
  const existing = Object.entries(benchmarks).flatMap(([benchmark, { scenarios }]) =>
    scenarios.map(({ name }) => `${benchmark} ${name}`),
  )
  t.strictSame(planned.toSorted(), existing.filter((name) => planned.includes(name)).toSorted())
})

t.test('a resumed part skips only what this release has measured on this machine', async (t) => {
  const steps = [
    { benchmark: 'start', scenarios: ['done'] },
    { benchmark: 'defaults', scenarios: ['done', 'older', 'elsewhere', 'new'], rounds: 3 },
  ] as const
  t.strictSame(
    pendingSteps({ name: 'part', minutes: 1, steps }, () => saved),
    [{ benchmark: 'defaults', scenarios: ['older', 'elsewhere', 'new'], rounds: 3 }],
  )
})

t.test('saving drops the results of other releases and machines', async (t) => {
  t.strictSame(mergeResults(saved, { added: [current] }), { done: [current], added: [current] })
})

t.test('shared clusters outlive a benchmark, and only one size runs at a time', async (t) => {
  const events: string[] = []
  {
    await using clusters = new SharedClusters()
    for (const brokers of [1, 1, 3]) {
      await using _running = await clusters.borrow(brokers, async () => {
        events.push(`start ${brokers}`)
        return Object.assign([], { [Symbol.asyncDispose]: async () => void events.push(`close ${brokers}`) })
      })
    }
  }
  t.strictSame(events, ['start 1', 'close 1', 'start 3', 'close 3'])
})

t.test('only Kafka gets a syncing contestant', async (t) => {
  const running = ['lograft', 'Kafka'].map((name) => ({ name, cluster: {} as RestartableCluster }))
  const namesOf = (addsSyncingKafka: boolean) => entrantsOf(running, addsSyncingKafka).map(({ name }) => name)
  t.strictSame(namesOf(true), ['lograft', 'Kafka', syncingKafka])
  t.strictSame(namesOf(false), ['lograft', 'Kafka'])
})
