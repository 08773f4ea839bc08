/**
 * Kafka with lograft's guarantee: it syncs each record, offset commit and transaction before it acknowledges. The brokers
 * are those that also run with the defaults, so both contestants share one warm JVM.
 */
import type { Sample } from './benchmark.ts'
import { type Cluster, connectTo, type Running } from './clusters.ts'
import { untilPolled } from './production/replicas.ts'
import { untilSettled } from './usage.ts'
import { syncingKafka } from './verdicts.ts'

/** As a setting of the brokers, it also applies to the internal topics. Followers obey it as leaders do. */
const flushInterval = 'log.flush.interval.messages'
const kafkaDefault = '9223372036854775807'

export interface Entrant extends Running {
  /** Runs a turn with this contestant's settings. */
  configured(turn: () => Promise<Sample>): Promise<Sample>
}

/** Returns the products, and with `addsSyncingKafka` also a syncing contestant for the Kafka among them. */
export function entrantsOf<R extends Running>(
  running: readonly R[],
  addsSyncingKafka: boolean,
): (R & Entrant)[] {
  return running.flatMap((product) => {
    const usual: R & Entrant = { ...product, configured: (turn) => turn() }
    if (product.name !== 'Kafka' || !addsSyncingKafka) return [usual]
    const configured: Entrant['configured'] = (turn) => whileSyncing(product.cluster, turn)
    return [usual, { ...product, name: syncingKafka, configured }]
  })
}

export async function whileSyncing<T>(kafka: Cluster, work: () => Promise<T>): Promise<T> {
  await setFlushInterval(kafka, '1')
  const result = await work()
  await setFlushInterval(kafka, kafkaDefault)
  return result
}

async function setFlushInterval(kafka: Cluster, messages: string): Promise<void> {
  await using client = connectTo(kafka)
  const admin = client.admin()
  await admin.alterConfigs({ type: 'broker', name: '' }, { [flushInterval]: messages })
  for (let id = 1; id <= kafka.pids.length; id++) {
    await untilPolled(`broker ${id} has ${flushInterval}=${messages}`, async () => {
      const [entry] = await admin.describeConfigs({ type: 'broker', name: String(id) }, [flushInterval])
      return entry?.value === messages
    })
  }
  // A broker shows the new value just before it passes it on to its logs.
  await untilSettled(kafka.pids)
}
