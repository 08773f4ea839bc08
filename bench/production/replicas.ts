/** Observes replicas through Kafka's protocol, so that both products are asked in the same way. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Admin, KafkaError } from '../../client/client.ts'

/** The brokers pay for each poll within the measurement, so polls are rare. */
const pollIntervalMs = 250
const timeoutMs = 600_000

export async function untilPolled(what: string, condition: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + timeoutMs; !(await condition()); await sleep(pollIntervalMs))
    if (performance.now() > endMs) throw new Error(`timeout while waiting until ${what}`)
}

/** Returns the size of a topic's replicas on one broker. */
export async function bytesOn(admin: Admin, brokerId: number, topic: string): Promise<number> {
  return (await admin.describeLogDirs([brokerId]))
    .flatMap(({ partitions }) => partitions)
    .reduce((total, replica) => total + (replica.topic === topic ? replica.bytes : 0), 0)
}

async function allPartitions(admin: Admin) {
  const topics = await admin.listTopics({ internal: true })
  return topics.flatMap(({ name, partitions }) => partitions.map((one) => ({ ...one, topic: name })))
}

export function untilInSync(admin: Admin): Promise<void> {
  return untilPolled('all replicas are in sync', async () =>
    (await allPartitions(admin)).every(({ replicas, inSync }) => inSync.length === replicas.length),
  )
}

/** Elects the preferred leaders, which the brokers would otherwise do during some later turn. */
export function restoreLeaders(admin: Admin): Promise<void> {
  return untilPolled('the preferred replicas lead', async () => {
    const moved = (await allPartitions(admin)).filter(({ leader, replicas }) => leader !== replicas[0])
    if (moved.length === 0) return true
    try {
      await admin.electLeaders(moved.map(({ topic, index }) => ({ topic, partition: index })))
    } catch (error) {
      // A partition has no leader for a moment while the brokers transfer it by themselves.
      if (!(error instanceof KafkaError && error.code === 'PREFERRED_LEADER_NOT_AVAILABLE')) throw error
    }
    return false
  })
}
