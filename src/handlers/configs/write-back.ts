/**
 * Makes a description harmless to write back. DescribeConfigs also lists inherited values, and storing one is not
 * neutral: a `segment.ms` that is set delays deletions, and the feature level may not allow a config at all.
 */
import { hasSnapshotPolicy } from '../../base/cleanup-policy.ts'
import { groupConfigRows } from '../../config/group-settings.ts'
import { levelOfValue } from '../../config/row.ts'
import { levelOfConfig } from '../../machines/cluster/stored-configs.ts'
import { type ConfigEntry, source } from './config-entries.ts'

/** The source of a value that is stored for the resource itself. */
const ownSources = { topic: source.topic, broker: source.dynamic, group: source.group }

export type ResourceKind = keyof typeof ownSources

export interface WrittenConfigs {
  /** The configs to store. */
  readonly set: ReadonlyMap<string, string>
  /** The writable configs that were given their inherited value, and are to remain inherited. */
  readonly inherited: readonly string[]
}

/**
 * Separates the configs of a request that only repeat an inherited value. As in Kafka, such a value is normally stored,
 * because tools wait for what they have set to appear as the resource's own. It remains inherited if the request
 * repeats the whole description, or if the cluster cannot store it yet.
 */
export function withoutInherited(
  kind: ResourceKind,
  described: readonly ConfigEntry[],
  given: ReadonlyMap<string, string>,
  level: number,
): WrittenConfigs {
  // Tools often leave out the configs that are read-only, secret or empty.
  const isWriteBack = described.every(({ name, value, readOnly }) => readOnly || !value || given.has(name))
  const repeated = described.filter((entry) => {
    const value = given.get(entry.name)
    if (value === undefined || value !== entry.value || entry.configSource === ownSources[kind]) return false
    return isWriteBack || level < (kind === 'group' ? levelOfGroupConfig : levelOfConfig)(entry.name, value)
  })
  const set = new Map(given)
  for (const { name } of repeated) set.delete(name)
  return { set, inherited: repeated.filter(({ readOnly }) => !readOnly).map(({ name }) => name) }
}

function levelOfGroupConfig(name: string, value: string): number {
  return levelOfValue(groupConfigRows.get(name) ?? {}, value)
}

/** Returns a topic's own configs as far as they decide what it inherits once it has been `given` a cleanup policy. */
export function withSnapshotPolicyOf(
  own: ReadonlyMap<string, string>,
  given: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const policy = given.get('cleanup.policy')
  const matters = policy !== undefined && (hasSnapshotPolicy(policy) || own.has('cleanup.policy'))
  return matters ? new Map(own).set('cleanup.policy', policy) : own
}
