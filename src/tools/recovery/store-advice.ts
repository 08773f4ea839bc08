/** What the offline tools say about the object store. They do not read it, because they lack the broker's settings. */
import type { RecoveryPlan } from './recovery-plan.ts'

/** @param topics tiered topics that lose records; not empty */
export function adviceOnLostRecords(topics: readonly string[]): string[] {
  const names = [...new Set(topics)]
  const name = names.length === 1 ? names[0] : 'TOPIC'
  return [
    `The object store may hold lost records of ${names.join(', ')}: all that had been uploaded. They stay there as a separate history.`,
    'When all brokers run again, wait for remote.log.manager.task.interval.ms, and restore them as a new topic:',
    `  lograft topic restore ${name} --list`,
    `  lograft topic restore ${name} --as ${name}-recovered`,
  ]
}

/** Returns no lines for a cluster without tiered topics. */
export function adviceAfterRecovery({ metadata, partitions }: RecoveryPlan): string[] {
  const tiered = new Set(metadata.topics.filter(({ isTiered }) => isTiered).map(({ name }) => name))
  if (tiered.size === 0) return []
  const losing = partitions.filter(({ topic, loss }) => loss !== 'none' && tiered.has(topic))
  return [
    ...(losing.length > 0 ? adviceOnLostRecords(losing.map(({ topic }) => topic)) : []),
    'Tiered topics that the surviving metadata lacks stay in the object store, and `lograft topic restore` lists them.',
  ]
}
