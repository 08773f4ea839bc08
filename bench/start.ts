/** The time until brokers are ready, and their memory then. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Benchmark, oneByOne, type Scenario } from './benchmark.ts'
import { peerFlags, productsOf } from './clusters.ts'
import { inTurns } from './turns.ts'
import { megabytesOf } from './usage.ts'

const idleMs = 2000

export const start: Benchmark<Scenario & { readonly brokers: number }> = {
  summary: 'the start of an empty cluster, and its memory when idle',
  flags: [...peerFlags, 'rounds'],
  scenarios: [
    {
      name: 'one',
      title: 'one empty broker',
      brokers: 1,
      targets: [{ kind: 'requirement', metric: 'start, ms', ratio: 1, peer: 'other build' }],
    },
    { name: 'three', title: 'three empty brokers', brokers: 3 },
  ],
  run: oneByOne(({ brokers }, options) =>
    inTurns(productsOf(options), { rounds: 3, ...options }, async (product) => {
      const cluster = await product.start(brokers)
      if (!options.quick) await sleep(idleMs)
      const sample = { 'start, ms': cluster.readyMs, 'idle MB': megabytesOf(cluster.pids, 'VmRSS') }
      await cluster.close()
      return sample
    }),
  ),
}
