/** What is left of many clusters in a row, each of which has served a client, and was killed and restored. */
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/embedded/embedded.ts'
import type { Row, Suite } from '../report.ts'

async function useCluster(round: number): Promise<void> {
  await using cluster = await startCluster({ nodes: round % 10 === 0 ? 3 : 1, topics: ['orders'] })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const checkpoint = await cluster.checkpoint()
  await client.producer().send({ topic: 'orders', value: 'x'.repeat(100_000) })
  await cluster.brokers[0]?.kill()
  await checkpoint.restore()
}

async function usage(when: string): Promise<Row> {
  setFlagsFromString('--expose-gc')
  for (let round = 0; round < 3; round++) {
    await sleep(50)
    ;(runInNewContext('gc') as () => void)()
  }
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage()
  const code =
    getHeapSpaceStatistics().find(({ space_name }) => space_name === 'code_space')?.space_used_size ?? 0
  const mib = (bytes: number) => (bytes / 2 ** 20).toFixed(1)
  return {
    when,
    'heap MiB': mib(heapUsed),
    'of it compiled code': mib(code),
    'buffers MiB': mib(arrayBuffers),
    'resident MiB': mib(rss),
    handles: process.getActiveResourcesInfo().length,
    descriptors: readdirSync('/dev/fd').length,
  }
}

export const leaks: Suite = async ({ isQuick }) => {
  const [warmUp, count] = isQuick ? [10, 20] : [50, 200]
  for (let round = 0; round < warmUp; round++) await useCluster(round)
  const before = await usage(`after a warm-up of ${warmUp}`)
  for (let round = 0; round < count; round++) await useCluster(round)
  return [before, await usage(`after ${count} more`)]
}
