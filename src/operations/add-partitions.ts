/**
 * The check before partitions are added. They cannot be removed, and they change the partition of keys, on which
 * compaction, tables and groups with states rely. So each interface shows this warning, and continues only with a confirmation or a flag.
 */
import type { Admin } from '../../client/client.ts'
import { asKafkaError } from '../../client/internal.ts'

export interface PartitionGrowth {
  readonly topic: string
  /** The number of partitions before and after the change. */
  readonly from: number
  readonly to: number
  /** The present `cleanup.policy`; null if the user may not read it. */
  readonly policy: string | null
  /** The `cleanup.policy` that the same change sets. */
  readonly newPolicy?: string | null | undefined
}

/** Returns the warning that the user has to confirm, or null if the topic keeps no state by key. */
export function growthWarning({ topic, from, to, policy, newPolicy }: PartitionGrowth): string | null {
  const keyed = [policy, newPolicy].find((one) => /snapshot|compact/.test(one ?? ''))
  if (to <= from || (keyed === undefined && policy !== null)) return null
  const finding =
    keyed === undefined
      ? `${topic} may keep a state for each key: this user cannot read its cleanup.policy`
      : `${topic} has cleanup.policy=${keyed}`
  return (
    `${finding}. Added partitions change the partition of keys, and stop every table and every group with states on ` +
    'it. A key that then gets records in a second partition has no order, and keeps an outdated value in the first. ' +
    'To spread the keys, copy the records to a new topic instead. Otherwise first make every producer, table and ' +
    `group keep each key in its present partition, by default with the partitioner ({ key }) => key && partitionOfKey(key, ${from}) ` +
    `and the partitionOf (key) => partitionOfKey(key, ${from}), and restart the tables afterwards`
  )
}

/** Reads what `growthWarning` needs to know of an existing topic. @throws KafkaError */
export async function describeGrowth(admin: Admin, topic: string, to: number): Promise<PartitionGrowth> {
  const [described] = await admin.describeTopics([topic])
  const [config] = await admin
    .describeConfigs({ type: 'topic', name: topic }, ['cleanup.policy'])
    .catch((error: unknown) => {
      if (asKafkaError(error).code === 'TOPIC_AUTHORIZATION_FAILED') return []
      throw error
    })
  return { topic, from: described?.partitions.length ?? 0, to, policy: config?.value ?? null }
}
