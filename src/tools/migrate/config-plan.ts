/** Decides which configs a topic gets in the target. */
import type { ConfigEntry } from '../../../client/client.ts'
import { Refused } from '../../base/errors.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'

type DescribedConfig = Pick<ConfigEntry, 'name' | 'value' | 'source' | 'isDefault'>

export interface TargetTopic {
  /** The effective configs. For a topic that does not exist yet, these are the defaults. */
  readonly configs: readonly Pick<ConfigEntry, 'name' | 'value'>[]
  readonly replicationFactor: number
  readonly hasObjectStore: boolean
}

export interface ConfigPlan {
  readonly changes: { readonly [name: string]: string }
  /** One message for each config that is omitted or altered. */
  readonly notes: string[]
}

/** The configs for which a lower value makes a topic delete or reject more records. A negative value means no limit. */
const limits = new Set([
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.message.bytes',
  'max.decompressed.message.bytes',
  'message.timestamp.before.max.ms',
  'message.timestamp.after.max.ms',
])

/**
 * These configs change the meaning of a topic's records. So the target always gets the source's value, even if that
 * value is only the source's default.
 */
const semantics = new Set(['cleanup.policy', 'message.timestamp.type'])

/** Kafka 3.6 split this config into the two `timestampLimits`, and Kafka 4.0 removed it (KIP-937). */
const timestampDifference = 'message.timestamp.difference.max.ms'
const timestampLimits = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']

/**
 * Chooses the topic configs to copy. Configs that are set on the source topic itself are copied. A value that the topic
 * inherits from its broker is copied in two cases:
 * - The config is in `semantics`.
 * - The target's value would delete or reject more records.
 */
export function planConfigs(source: readonly DescribedConfig[], target: TargetTopic): ConfigPlan {
  const present = new Map(target.configs.map(({ name, value }) => [name, value]))
  const changes: { [name: string]: string } = {}
  const notes: string[] = []
  for (const { name, value, source: origin, isDefault } of withTimestampLimits(source)) {
    // Brokers older than Kafka 1.1 do not report where a value is set. Assume that the topic sets any non-default
    // value.
    const isOwn = origin === 'topic' || (origin === 'unknown' && !isDefault)
    if (!isOwn && !semantics.has(name) && !(limits.has(name) && isHigher(value, present.get(name)))) continue
    const wanted = valueInTarget(name, value, target)
    if ('reason' in wanted) notes.push(`the config ${name} is not copied: ${wanted.reason}`)
    else {
      if (wanted.note !== undefined) notes.push(wanted.note)
      if (!isSameValue(name, wanted.value, present.get(name))) changes[name] = wanted.value
    }
  }
  return { changes, notes }
}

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

function isSameValue(name: string, wanted: string, present: string | null | undefined): boolean {
  if (present === null || present === undefined) return false
  if (name === 'cleanup.policy') return String(wanted.split(',').sort()) === String(present.split(',').sort())
  return wanted === present || (wanted !== '' && present !== '' && Number(wanted) === Number(present))
}

function valueInTarget(
  name: string,
  value: string | null,
  { replicationFactor, hasObjectStore }: TargetTopic,
): { readonly value: string; readonly note?: string } | { readonly reason: string } {
  if (value === null) return { reason: 'the source hides its value' }
  if (name.endsWith('.throttled.replicas') || name === 'lograft.restore.source')
    return { reason: 'it belongs to an operation in the source' }
  if (!hasObjectStore && /^(remote|local\.retention)\./.test(name))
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
    return { reason: `its value is ${value}, and ${error.detail.replace(`setting '${name}'`, 'it')}` }
  }
}
