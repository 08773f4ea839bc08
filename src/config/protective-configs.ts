/** The configs on which records depend, and which Kafka's tools would remove because they do not know them. */
import { hasSnapshotPolicy, isLimitedSnapshotPolicy, isRetentionLimit } from '../base/cleanup-policy.ts'
import { topicSettingDefaults } from './table.ts'
import { initialPartitionsConfig } from './topic-table.ts'

/**
 * Returns the names of those configs of a topic that only a deliberate request removes.
 * @param own the configs that are set on the topic itself
 * @param holdsDeadLetters whether the topic is the dead-letter topic of a declared queue
 */
export function protectiveConfigs(own: ReadonlyMap<string, string>, holdsDeadLetters = false): string[] {
  const policy = own.get('cleanup.policy')
  const isQueue = own.get('lograft.queue') === 'true'
  const isQueueOrSnapshotted = isQueue || hasSnapshotPolicy(policy)
  return [...own.keys()].filter((name) => {
    if (name === 'lograft.restore.source' || name === initialPartitionsConfig) return true
    if (name === 'lograft.dead.letters.keep') return true
    if (name.startsWith('lograft.')) return isQueueOrSnapshotted
    if (name === 'cleanup.policy') return isQueueOrSnapshotted || holdsDeadLetters
    if (name === 'retention.bytes' && isQueue) return true
    if (isRetentionLimit(name)) return isLimitedSnapshotPolicy(policy) || holdsDeadLetters
    return name === 'errors.deadletterqueue.group.enable' && holdsDeadLetters
  })
}

/** Whether a config of a queue's group keeps failed jobs, delays their retries, or withholds aborted jobs. */
export function protectsJobs(name: string): boolean {
  return /^(errors\.deadletterqueue|lograft)\./.test(name) || name === 'share.isolation.level'
}

/** Whether a setting of the brokers tells which snapshots and records all topics with snapshots keep. */
export function isSnapshotDefault(name: string): boolean {
  return name.startsWith('lograft.snapshot.') && topicSettingDefaults.has(name)
}
