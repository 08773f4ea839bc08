/** A restore of 10,000 records, compared with the start of an empty cluster that has the same topic. */
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/embedded/embedded.ts'
import type { Row, Suite } from '../report.ts'
import { median } from '../statistics.ts'

const records = 10_000
const batchRecords = 100

export const restore: Suite = async ({ isQuick }) => {
  const rows: Row[] = []
  for (const nodes of [1, 3]) {
    const options = { nodes, topics: [{ name: 'orders', partitions: 3 }] }
    await using cluster = await startCluster(options)
    const client = new Client({ bootstrap: cluster.bootstrap })
    const producer = client.producer()
    const send = (_: unknown, n: number) =>
      producer.send({ topic: 'orders', key: `${n}`, value: 'x'.repeat(100) })
    for (let sent = 0; sent < records; sent += batchRecords)
      await Promise.all(Array.from({ length: batchRecords }, send))
    await client.close()
    const checkpoint = await cluster.checkpoint()
    const [starts, restores]: [number[], number[]] = [[], []]
    for (let round = 0; round < (isQuick ? 7 : 41); round++) {
      const beforeMs = performance.now()
      const started = await startCluster(options)
      const startedMs = performance.now()
      await checkpoint.restore()
      restores.push(performance.now() - startedMs)
      starts.push(startedMs - beforeMs)
      await started.stop()
    }
    const [startMs, restoreMs] = [median(starts), median(restores)]
    rows.push({
      brokers: nodes,
      records: (await cluster.records('orders')).length,
      'start ms': startMs.toFixed(1),
      'restore ms': restoreMs.toFixed(1),
      ratio: (restoreMs / startMs).toFixed(2),
    })
  }
  return rows
}
