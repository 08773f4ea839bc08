/** lograft's client compared with other Node clients, on one broker. Each turn runs in a new process. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type Benchmark, oneByOne, type Sample, type Scenario } from '../benchmark.ts'
import { createTopic, startLograft } from '../clusters.ts'
import { lograftBench } from '../lograft-bench.ts'
import { inTurns } from '../turns.ts'
import type { Work } from './work.ts'

type Task = Scenario & Pick<Work, 'kind' | 'valueBytes' | 'count'>

const topic = 'client'
const worker = fileURLToPath(new URL('./worker.ts', import.meta.url))

export const client: Benchmark<Task> = {
  summary: 'the client compared with kafkajs and @platformatic/kafka',
  flags: ['node-flag', 'rounds'],
  scenarios: [
    { name: 'single', title: 'single sends, 100 B', kind: 'single', valueBytes: 100, count: 5000 },
    {
      name: 'batched-100',
      title: 'batched sends, 100 B',
      kind: 'batched',
      valueBytes: 100,
      count: 1_000_000,
    },
    {
      name: 'batched-1024',
      title: 'batched sends, 1 KiB',
      kind: 'batched',
      valueBytes: 1024,
      count: 200_000,
    },
    { name: 'consume-100', title: 'consume, 100 B', kind: 'consume', valueBytes: 100, count: 1_000_000 },
    { name: 'consume-1024', title: 'consume, 1 KiB', kind: 'consume', valueBytes: 1024, count: 200_000 },
  ],
  run: oneByOne(async ({ kind, valueBytes, count: fullCount }, options) => {
    const { quick } = options
    const count = quick ? fullCount / 100 : fullCount
    // The libraries take long to load, and no other benchmark needs them.
    const { libraries } = await import('./libraries.ts')
    const contestants = Object.keys(libraries).map((name) => ({ name }))

    const cluster = await startLograft(1, options)
    const { bootstrap } = cluster
    await createTopic(cluster, topic, 4)
    if (kind === 'consume')
      await lograftBench({
        mode: 'produce',
        bootstrap,
        topic,
        flags: { records: count, 'record-size': valueBytes },
      })
    const samples = await inTurns(contestants, { rounds: 5, ...options }, ({ name }) =>
      inWorker({ library: name, bootstrap, topic, kind, valueBytes, count }),
    )
    await cluster.close()
    return samples
  }),
}

async function inWorker(work: Work): Promise<Sample> {
  const args = [worker, JSON.stringify(work)]
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 600_000 })
  return JSON.parse(stdout) as Sample
}
