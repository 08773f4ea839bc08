/** How closely byte quotas hold for Kafka's Java client, from the first record to the last, burst included. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../client/client.ts'
import { BrokerProcess } from '../broker-process.ts'
import { startKafka } from '../peers/kafka.ts'
import type { Peer } from '../peers/peer.ts'
import type { Row, Suite } from '../report.ts'
import { JavaLoad } from './java-load.ts'

const bytesPerSecond = 2_000_000
const recordBytes = 1000
const quotaKeys = { produce: 'producer_byte_rate', consume: 'consumer_byte_rate' } as const
const tolerance = 0.15

export const quotaAccuracy =
  (classPath: string): Suite =>
  async ({ isQuick }) => {
    const seconds = isQuick ? 12 : 20
    const lograft = await BrokerProcess.start({})
    let kafka: Peer | undefined
    try {
      kafka = await startKafka(classPath, 1)
      // At this rate both brokers are nearly idle, so they can run at the same time.
      const rows = await Promise.all([
        measure('lograft', lograft.bootstrap, classPath, seconds),
        measure('Kafka', kafka.bootstrap, classPath, seconds),
      ])
      return rows.flat()
    } finally {
      await Promise.all([lograft.stop(), kafka?.stop()])
    }
  }

async function measure(
  broker: string,
  bootstrap: string,
  classPath: string,
  seconds: number,
): Promise<Row[]> {
  const java = new JavaLoad(classPath, '/dev/null')
  const load = { bootstrap, topic: 'limited', records: (seconds * bytesPerSecond) / recordBytes, recordBytes }
  try {
    await using client = new Client({ bootstrap })
    const quotas = Object.fromEntries(Object.values(quotaKeys).map((key) => [key, bytesPerSecond]))
    await client.admin().alterClientQuotas({ user: null }, quotas)
    await java.run('create', load)
    // Kafka applies a quota a moment after its response.
    await sleep(500)
    const rows: Row[] = []
    for (const work of ['produce', 'consume'] as const) {
      const measured = await java.run(work, load)
      const ratio = measured.bytes / measured.seconds / bytesPerSecond
      rows.push({
        broker,
        quota: `${quotaKeys[work]}=${bytesPerSecond}`,
        MB: measured.bytes / 1e6,
        seconds: measured.seconds.toFixed(1),
        'of the quota': `${Math.round(ratio * 100)}%`,
        'within 15%': Math.abs(ratio - 1) <= tolerance ? 'yes' : 'no',
      })
    }
    return rows
  } finally {
    await java.stop()
  }
}
