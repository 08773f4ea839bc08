/** The start of a broker that has data: after a clean stop, and after a kill that follows writes to all partitions. */
import { Client } from '../../client/client.ts'
import type { ProcessCluster } from '../../test/support/process-cluster.ts'
import { type Benchmark, oneByOne, type Scenario } from '../benchmark.ts'
import { buildsOf } from '../builds.ts'
import { createTopic, startLograft } from '../clusters.ts'
import { lograftBench } from '../lograft-bench.ts'
import { inTurns } from '../turns.ts'
import { cpuSecondsOf, megabytesOf, megabytesReadBy } from '../usage.ts'

interface Stored extends Scenario {
  readonly topics: number
  /** Of each topic. */
  readonly partitions: number
  /** Of 1 kB, in each topic. */
  readonly records: number
}

/** Only the last segment of a log needs recovery, so one large segment is the worst case. */
const oneSegment = { 'segment.bytes': String(2 ** 31 - 1) }
const stopAttemptsMax = 5

export const restart: Benchmark<Stored> = {
  summary: 'the start of a broker that has data, after a clean stop and after kill -9',
  flags: ['build', 'node', 'node-flag', 'rounds'],
  scenarios: [
    { name: 'partitions-1000', title: '1,000 partitions', topics: 1, partitions: 1000, records: 1000 },
    { name: 'partitions-10000', title: '10,000 partitions', topics: 10, partitions: 1000, records: 1000 },
    { name: 'log', title: 'one segment of 1 GiB', topics: 1, partitions: 1, records: 1_074_000 },
  ],
  run: oneByOne(async (stored, options) => {
    const scaled = (count: number) => (options.quick ? Math.ceil(count / 100) : count)
    const topics = Array.from({ length: stored.topics }, (_, index) => `stored-${index}`)
    const partitions = scaled(stored.partitions)
    const brokers = []
    for (const { name, executable } of buildsOf(options)) {
      const cluster = await startLograft(1, options, executable)
      for (const topic of topics) {
        await createTopic(cluster, topic, partitions, oneSegment)
        const flags = { records: scaled(stored.records) }
        await lograftBench({ mode: 'produce', bootstrap: cluster.bootstrap, topic, flags })
      }
      await stopCleanly(cluster)
      brokers.push({ name, cluster })
    }
    const samples = await inTurns(brokers, { rounds: 3, warmsUp: false, ...options }, async ({ cluster }) => {
      await cluster.start(1)
      const clean = {
        'start after a clean stop, ms': cluster.readyMs,
        'CPU s of that start': cpuSecondsOf(cluster.pids),
        'MB when ready': megabytesOf(cluster.pids, 'VmRSS'),
      }
      // Without a write, the logs would still have their clean markers at the kill.
      for (const topic of topics) await writeToAll(cluster, topic, partitions)
      await cluster.kill(1)
      await cluster.start(1)
      const crash = {
        'start after kill -9, ms': cluster.readyMs,
        'MB read after kill -9': megabytesReadBy(cluster.pids),
      }
      await stopCleanly(cluster)
      return { ...clean, ...crash }
    })
    for (const { cluster } of brokers) await cluster.close()
    return samples
  }),
}

async function writeToAll({ bootstrap }: ProcessCluster, topic: string, partitions: number): Promise<void> {
  await using client = new Client({ bootstrap })
  await client
    .producer()
    .sendAll(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value: '' })))
}

/** On a slow disk, a broker with thousands of changed logs reaches the time limit of its shutdown, and needs another. */
export async function stopCleanly(cluster: ProcessCluster): Promise<void> {
  for (let attempt = 1; (await cluster.node(1).stop()) !== 0; attempt++) {
    if (attempt === stopAttemptsMax) throw new Error(`the broker did not stop cleanly in ${attempt} attempts`)
    await cluster.start(1)
  }
}
