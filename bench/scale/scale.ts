/** What a broker pays as its cluster grows. It counts in virtual time, so the machine does not affect the results. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Benchmark, Sample } from '../benchmark.ts'
import { excessesIn } from './growth.ts'
import { type Phase, phases } from './phases.ts'
import type { SizeTask } from './size-thread.ts'

const full = { sizes: [10, 30, 100], replicasPerBroker: 300 }
/** From nine brokers on, some share no quorum. */
const small = { sizes: [9, 15], replicasPerBroker: 12 }

export const scale: Benchmark<Phase> = {
  summary: 'connections, messages, bytes and metadata per broker, in simulated clusters of up to 100',
  flags: [],
  scenarios: phases,
  async *run(chosen, { quick, run: seed }) {
    const { sizes, replicasPerBroker } = quick ? small : full
    const phaseNames = chosen.map(({ name }) => name)
    const bySize = await Promise.all(
      sizes.map((brokers) => simulate({ size: { brokers, replicasPerBroker, seed }, phaseNames })),
    )
    for (const [at, phase] of chosen.entries())
      yield [
        phase,
        Object.fromEntries(sizes.map((brokers, n) => [`${brokers} brokers`, [bySize[n]?.[at] ?? {}]])),
      ]
  },
  judge(results) {
    if (Object.keys(results).length === 0) return []
    const excesses = excessesIn(results)
    return excesses.length > 0
      ? excesses
      : ['no count grows more than linearly, and the recovery from a lost rack takes at most twice as long']
  },
}

async function simulate(task: SizeTask): Promise<Sample[]> {
  const thread = new Worker(new URL('./size-thread.ts', import.meta.url), {
    workerData: task,
    // A simulation creates many short-lived objects.
    resourceLimits: { maxYoungGenerationSizeMb: 192 },
  })
  const [samples] = (await once(thread, 'message')) as [Sample[]]
  await thread.terminate()
  process.stderr.write(`simulated ${task.size.brokers} brokers after ${Math.round(process.uptime())} s\n`)
  return samples
}
