/** Decides which configs a topic gets in the target. */

import type { ConfigEntry } from '../../../client/client.ts'
import { Refused } from '../../base/errors.ts'
import { isSameValue } from '../../config/plain-values.ts'
import type { MigrationRule } from '../../config/row.ts'
import { table, topicSettingDefaults } from '../../config/table.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'

type DescribedConfig = Pick<ConfigEntry, 'name' | 'value' | 'source' | 'isDefault'>

export interface TargetTopic {
  /** The effective configs. For a topic that does not exist yet, these are the defaults. */
  readonly configs: readonly Pick<ConfigEntry, 'name' | 'value' | 'source'>[]
  readonly replicationFactor: number
  readonly hasObjectStore: boolean
}

export interface ConfigDifference {
  readonly name: string
  readonly source: string
  readonly target: string
}

export interface ConfigPlan {
  readonly changes: { readonly [name: string]: string }
  /** One message for each config that is omitted or altered, or that only the target sets. */
  readonly notes: string[]
  /** The configs that both topics inherit, with different values. */
  readonly defaults: ConfigDifference[]
}

function ruleOf(name: string): MigrationRule | undefined {
  const setting = topicSettingDefaults.get(name)
  return setting === undefined ? undefined : table[setting].migrate
}

/** Kafka 3.6 split this config into the two `timestampLimits`, and Kafka 4.0 removed it (KIP-937). */
const timestampDifference = 'message.timestamp.difference.max.ms'
const timestampLimits = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']

/**
 * Chooses the topic configs to copy. Configs that are set on the source topic itself are always set, because an equal
 * default of the target may change. A value that the topic inherits from its broker is copied only if the
 * config's `MigrationRule` says so.
 */
export function planConfigs(source: readonly DescribedConfig[], target: TargetTopic): ConfigPlan {
  const inTarget = new Map(target.configs.map((config) => [config.name, config]))
  const changes: { [name: string]: string } = {}
  const notes: string[] = []
  const defaults: ConfigDifference[] = []
  for (const config of withTimestampLimits(source)) {
    const { name, value } = config
    const present = inTarget.get(name)?.value
    const isSet = inTarget.get(name)?.source === 'topic'
    const differs = value !== null && present != null && !isSameValue(name, value, present)
    inTarget.delete(name)
    if (differs && !isOwn(config) && !isSet) defaults.push({ name, source: value, target: present })
    const rule = ruleOf(name)
    if (!isOwn(config) && rule !== 'always' && !(rule === 'limit' && isHigher(value, present))) {
      if (differs && isSet) notes.push(`${keptConfig(name, present)}; the source's default is ${value}`)
      continue
    }
    const wanted = valueInTarget(name, value, target)
    if ('reason' in wanted) notes.push(`the config ${name} is not copied: ${wanted.reason}`)
    else {
      if (wanted.note !== undefined) notes.push(wanted.note)
      if ((isOwn(config) && !isSet) || !isSameValue(name, wanted.value, present)) changes[name] = wanted.value
    }
  }
  for (const { name, value, source } of inTarget.values())
    if (source === 'topic') notes.push(keptConfig(name, value))
  return { changes, notes, defaults }
}

const keptConfig = (name: string, value: string | null): string =>
  `only the target sets ${name}=${value}, and keeps it`

/** Brokers older than Kafka 1.1 do not report where a value is set. There, any non-default value counts as the topic's. */
const isOwn = ({ source, isDefault }: DescribedConfig): boolean =>
  source === 'topic' || (source === 'unknown' && !isDefault)

/** Whether the source withholds a value that the target's topic may need. */
export const hidesConfigs = (source: readonly DescribedConfig[]): boolean =>
  source.length === 0 ||
  source.some(
    (config) =>
      config.value === null &&
      (isOwn(config)
        ? topicSettingDefaults.has(config.name)
        : ruleOf(config.name) === 'limit' || ruleOf(config.name) === 'always'),
  )

function withTimestampLimits(configs: readonly DescribedConfig[]): DescribedConfig[] {
  const byName = new Map(configs.map((config) => [config.name, config]))
  const difference = byName.get(timestampDifference)
  byName.delete(timestampDifference)
  for (const name of timestampLimits) {
    const limit = byName.get(name)
    if (difference !== undefined && (limit === undefined || limit.isDefault))
      byName.set(name, { ...difference, name })
  }
  return [...byName.values()]
}

function isHigher(value: string | null, other: string | null | undefined): boolean {
  const limitOf = (text: string) => (Number(text) < 0 ? Infinity : Number(text))
  return value !== null && limitOf(value) > limitOf(other ?? '0')
}

function valueInTarget(
  name: string,
  value: string | null,
  { replicationFactor, hasObjectStore }: TargetTopic,
): { readonly value: string; readonly note?: string } | { readonly reason: string } {
  if (value === null) return { reason: 'the source hides its value' }
  if (ruleOf(name) === 'never') return { reason: 'it belongs to an operation in the source' }
  if (!hasObjectStore && ruleOf(name) === 'tiered')
    return { reason: 'the target has no object store, so it keeps all records on its disks' }
  // Unlike Kafka, lograft rejects acks=all writes if min.insync.replicas exceeds the replication factor.
  if (name === 'min.insync.replicas' && Number(value) > replicationFactor) {
    const note = `${name} is lowered from ${value} to the replication factor, ${replicationFactor}`
    return { value: String(replicationFactor), note }
  }
  try {
    return { value: topicConfigOf(name, value) }
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    const reason = error.detail.replace(`setting '${name}'`, 'it').replace(`it '${value}'`, 'that')
    return { reason: `its value is ${value}, and ${reason}` }
  }
}
