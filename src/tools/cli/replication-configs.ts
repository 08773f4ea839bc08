/**
 * Reads `min.insync.replicas`, the throttles and the tiering of topics, with which commands explain a partition's state.
 */
import { type Admin, KafkaError } from '../../../client/client.ts'
import { print } from './terminal.ts'

export interface ReplicationConfigs {
  readonly minInSync: number
  readonly isThrottled: boolean
  readonly isTiered: boolean
}

const minInSyncName = 'min.insync.replicas'
const tieredName = 'remote.storage.enable'
const throttleNames = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas']
const names = [minInSyncName, tieredName, ...throttleNames]
const requestsInFlight = 32
const topicsNamedMax = 20

const unconfigured: ReplicationConfigs = { minInSync: 1, isThrottled: false, isTiered: false }

/**
 * Returns the configs by topic. A topic that is gone, or whose configs the user may not describe, counts as having
 * none. A topic has no entry if the request has failed for any other reason.
 */
export async function replicationConfigsOf(
  admin: Admin,
  topics: readonly string[],
): Promise<Map<string, ReplicationConfigs>> {
  const found = new Map<string, ReplicationConfigs>()
  const left = new Set(topics).values()
  const describeNext = async (): Promise<void> => {
    for (const name of left) {
      try {
        const entries = await admin.describeConfigs({ type: 'topic', name }, names)
        found.set(name, {
          minInSync: Number(entries.find((entry) => entry.name === minInSyncName)?.value ?? 1),
          isThrottled: entries.some((entry) => throttleNames.includes(entry.name) && Boolean(entry.value)),
          isTiered: entries.some((entry) => entry.name === tieredName && entry.value === 'true'),
        })
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        if (['UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED'].includes(error.code))
          found.set(name, unconfigured)
        // Stop at the first timeout, because each further topic would cost another one.
        if (error.code === 'REQUEST_TIMED_OUT') return
      }
    }
  }
  await Promise.all(Array.from({ length: requestsInFlight }, describeNext))
  return found
}

export function throttledTopicsOf(configs: ReadonlyMap<string, ReplicationConfigs>): string[] {
  return [...configs].flatMap(([name, { isThrottled }]) => (isThrottled ? name : [])).sort()
}

export async function printThrottledTopics(
  topics: readonly string[],
  withoutMajority: readonly { readonly topic: string | null }[] = [],
): Promise<void> {
  if (topics.length === 0) return
  const more = topics.length > topicsNamedMax ? ` and ${topics.length - topicsNamedMax} more` : ''
  const named = `${topics.slice(0, topicsNamedMax).join(', ')}${more}`
  const isLifted = withoutMajority.some(({ topic }) => topic !== null && topics.includes(topic))
  const effect = isLifted ? 'is lifted for the partitions that lack their majority' : 'also slows repairs'
  await print(['', `topics with a replication throttle, which ${effect}: ${named}`])
}
