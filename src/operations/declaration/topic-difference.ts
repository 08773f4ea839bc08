/** Compares a declared topic with the one in a cluster. Everything here is pure. */
import { isLimitedSnapshotPolicy, isRetentionLimit } from '../../base/cleanup-policy.ts'
import { Refused } from '../../base/errors.ts'
import { isSameValue } from '../../config/plain-values.ts'
import { protectiveConfigs } from '../../config/protective-configs.ts'
import type { Row } from '../../config/row.ts'
import { table, topicSettingDefaults } from '../../config/table.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { listItems } from '../../config/values.ts'
import { queueConfig } from '../../protocol/queues.ts'
import type { TopicConfigs } from '../retention/preview.ts'
import type { DeclaredTopic, GroupConfigs } from './declaration.ts'
import type { TopicState } from './topic-states.ts'

export interface ConfigChange {
  readonly name: string
  /** The value in force; null for a new topic. */
  readonly from: string | null
  /** Whether `from` is a default of the cluster. */
  readonly isInherited: boolean
  /** null restores the default. */
  readonly to: string | null
}

interface GroupDifference {
  /** null stands for a config that is not set. */
  readonly changes: readonly Pick<ConfigChange, 'name' | 'from' | 'to'>[]
  /** The configs that the file omits, that differ from those of a new queue, and that stay. */
  readonly kept: GroupConfigs
}

export interface TopicDifference {
  readonly declared: DeclaredTopic
  /** null if the topic does not exist. */
  readonly state: TopicState | null
  readonly configs: readonly ConfigChange[]
  /** The new total of an existing topic; null if it gets no more partitions. */
  readonly partitions: number | null
  /** The configs that only the cluster sets, and that stay. */
  readonly kept: TopicConfigs
  /** The topic that an existing queue's group names for its dead letters, if it was deleted. */
  readonly missingDeadLetterTopic?: string
  /** Present if the file declares the configs of a queue's group. */
  readonly group?: GroupDifference
}

/** @param prunes whether the configs that the file omits go back to their defaults */
export function differenceOf(
  declared: DeclaredTopic,
  state: TopicState | null,
  prunes: boolean,
): TopicDifference {
  const changeOf = (name: string, to: string | null): ConfigChange => ({
    name,
    from: state?.configs[name] ?? null,
    isInherited: state?.overrides.has(name) === false,
    to,
  })
  const set = Object.entries(declared.configs)
    .filter(([name, value]) => state === null || !holds(state, name, value))
    .map(([name, value]) => changeOf(name, value))
  const own = state === null ? {} : declarableConfigs(state)
  const omitted = Object.entries(own).filter(([name]) => !Object.hasOwn(declared.configs, name))
  const spared = protectedThroughout(own, declared.configs)
  const isPruned = ([name]: [string, string]) => prunes && !spared.includes(name)
  const { partitions = 0 } = declared
  return {
    declared,
    state,
    configs: [...set, ...omitted.filter(isPruned).map(([name]) => changeOf(name, null))],
    partitions: state !== null && partitions > state.partitions ? partitions : null,
    kept: Object.fromEntries(omitted.filter((config) => !isPruned(config))),
  }
}

/** A value that the topic only inherits does not count, because the brokers' default may change. */
function holds({ configs, overrides }: TopicState, name: string, value: string): boolean {
  return (overrides.has(name) || isNeutral(name, value)) && isSame(name, value, configs[name])
}

/** Whether a config that is meant for single topics has its built-in value, such as `lograft.queue: false`. */
function isNeutral(name: string, value: string): boolean {
  const row = rowOf(name)
  return row?.isTopicOnly === true && isSame(name, value, String(row.default))
}

/** Returns the value of a config that the topic does not set, once it has the declared policy; null if that is unknown. */
export function defaultAfter({ declared, state }: TopicDifference, name: string): string | null {
  if (state === null) return null
  if (isRetentionLimit(name)) {
    const policy = state.configs['cleanup.policy']
    if (isLimitedSnapshotPolicy(declared.configs['cleanup.policy'] ?? policy)) return '-1'
    // Under `snapshot,delete`, a description does not tell the brokers' limits.
    if (isLimitedSnapshotPolicy(policy)) return null
  }
  return (state.overrides.has(name) ? state.overrides.get(name) : state.configs[name]) ?? null
}

function rowOf(name: string): Row<unknown> | undefined {
  const setting = topicSettingDefaults.get(name)
  return setting && table[setting]
}

export function isChange(difference: TopicDifference): boolean {
  const { state, configs, partitions } = difference
  return state === null || configs.length > 0 || partitions !== null || changesGroup(difference)
}

/** Whether a queue's group or its dead-letter topic has to be created or changed. */
export function changesGroup(difference: TopicDifference): boolean {
  const { missingDeadLetterTopic, group } = difference
  return becomesQueue(difference) || missingDeadLetterTopic !== undefined || (group?.changes.length ?? 0) > 0
}

export function becomesQueue({ declared, state }: TopicDifference): boolean {
  return isQueue(declared.configs) && !isQueue(state?.configs ?? {})
}

export const isQueue = (configs: TopicConfigs): boolean => isSame(queueConfig, 'true', configs[queueConfig])

export function hasPolicy(configs: TopicConfigs, policy: string): boolean {
  return listItems(configs['cleanup.policy'] ?? '').includes(policy)
}

/** The configs that are set on a topic, sorted by name, without those that a broker or a running operation has set. */
export function declarableConfigs({ configs, overrides }: TopicState): TopicConfigs {
  const isDeclarable = (name: string) => name !== initialPartitionsConfig && rowOf(name)?.migrate !== 'never'
  const own = Object.entries(configs).filter(([name]) => overrides.has(name) && isDeclarable(name))
  return Object.fromEntries(own.sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** The configs on which records depend, both before and after the declared configs are set. */
function protectedThroughout(own: TopicConfigs, declared: TopicConfigs): string[] {
  const protectiveOf = (configs: TopicConfigs): string[] => {
    const values = new Map(
      Object.entries(configs).map(([name, value]) => [name, canonicalValue(name, value)]),
    )
    return protectiveConfigs(values, values.get('errors.deadletterqueue.group.enable') === 'true')
  }
  const after = protectiveOf({ ...own, ...declared })
  return protectiveOf(own).filter((name) => after.includes(name))
}

/** Brokers describe a value in their own spelling, such as 1.0 for 1. */
export function isSame(name: string, declared: string, described: string | undefined): boolean {
  if (described === undefined) return false
  const [a, b] = [canonicalValue(name, declared), canonicalValue(name, described)]
  // Whole numbers may have 64 bits, which `isSameValue` would round.
  return /^-?\d+$/.test(a) && /^-?\d+$/.test(b) ? BigInt(a) === BigInt(b) : isSameValue(name, a, b)
}

export function canonicalValue(name: string, value: string): string {
  try {
    return topicConfigOf(name, value)
  } catch (error) {
    // Other brokers accept configs and values that lograft does not.
    if (error instanceof Refused)
      return /^\s*(true|false)\s*$/i.test(value) ? value.trim().toLowerCase() : value.trim()
    throw error
  }
}
