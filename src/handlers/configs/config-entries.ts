/** Settings as DescribeConfigs returns them. @source KIP-133, KIP-226, KIP-569 */

import type { Broker } from '../../broker/broker.ts'
import { defaultFactor } from '../../broker/controller/new-topic.ts'
import { brokerDefaultOf, groupConfigRows } from '../../config/group-settings.ts'
import { isKafkaTuning } from '../../config/kafka-settings.ts'
import { formatListener } from '../../config/listeners.ts'
import { boolean, int, type Row, type SettingType, text } from '../../config/row.ts'
import { isDynamicStore } from '../../config/scoped-names.ts'
import { isSettingName, type SettingSource, type Settings } from '../../config/settings.ts'
import { type SettingName, table, topicSettingDefaults } from '../../config/table.ts'
import { defaultByPolicy } from '../../config/topic-settings.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { textOf } from '../../config/values.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { autoCreatedConfig } from '../../protocol/queues.ts'

/** Kafka's ConfigEntry.ConfigSource. */
export const source = {
  topic: 1,
  dynamic: 2,
  'dynamic-default': 3,
  group: 8,
  file: 4,
  environment: 4,
  flag: 4,
  default: 5,
} as const satisfies { readonly [S in SettingSource | 'topic' | 'group']: number }

/** Kafka's ConfigDef.Type. */
const types: { readonly [T in SettingType]: number } = {
  boolean: 1,
  string: 2,
  int: 3,
  long: 5,
  double: 6,
  list: 7,
}

const passwordType = 9

export interface ConfigEntry {
  readonly name: string
  /** null for a secret. */
  readonly value: string | null
  readonly readOnly: boolean
  readonly configSource: number
  /** Version 0 has this field in place of the source. */
  readonly isDefault: boolean
  readonly isSensitive: boolean
  readonly synonyms: readonly {
    readonly name: string
    readonly value: string | null
    readonly source: number
  }[]
  readonly configType: number
  readonly documentation: string
}

/** All settings of a topic, or those in `keys`. */
export function describeTopic(
  settings: Settings,
  {
    configs,
    hasPromptDefault = false,
    isAutoCreated = false,
  }: Pick<Topic, 'configs' | 'hasPromptDefault' | 'isAutoCreated'>,
  keys: readonly string[] | null,
): ConfigEntry[] {
  const entries = [...topicSettingDefaults]
    .filter(([name]) => keys === null || keys.includes(name))
    .map(([name, broker]) => {
      const row: Row<unknown> = table[broker]
      const own = configs.get(name)
      if (name === initialPartitionsConfig)
        return entry(name, row, [{ name, value: own ?? '0', source: source.default }], true)
      const byPolicy = defaultByPolicy(configs, name)
      const all =
        byPolicy === undefined
          ? synonymsOf(settings, broker).map((one) => ({ ...one, value: inheritedValue(row, one.value) }))
          : [{ name, value: byPolicy, source: source.default }]
      const inherited =
        broker === 'lograft.retention.prompt'
          ? all.with(-1, { name: broker, value: String(hasPromptDefault), source: source.default })
          : all
      const synonyms =
        own === undefined ? inherited : [{ name, value: own, source: source.topic }, ...inherited]
      return entry(name, row, synonyms, false)
    })
  if (keys?.includes(autoCreatedConfig) !== true) return entries
  const row = boolean(isAutoCreated, 'Whether the topic was created by auto.create.topics.enable.')
  return [...entries, entry(autoCreatedConfig, row, [], true)]
}

/** A broker accepts any negative retention for no limit. A topic accepts only -1, and so must not describe another. */
function inheritedValue({ topicMin }: Row<unknown>, text: string): string {
  return topicMin !== undefined && Number(text) < topicMin ? String(topicMin) : text
}

/** All configs of a group, or those in `keys`. */
export function describeGroupConfigs(
  settings: Settings,
  configs: ReadonlyMap<string, string> | undefined,
  keys: readonly string[] | null,
): ConfigEntry[] {
  return [...groupConfigRows]
    .filter(([name]) => keys === null || keys.includes(name))
    .map(([name, row]) => {
      const value = configs?.get(name)
      const broker = brokerDefaultOf(name)
      const own = value === undefined ? [] : [{ name, value, source: source.group }]
      const inherited =
        broker === undefined
          ? [{ name, value: String(row.default), source: source.default }]
          : synonymsOf(settings, broker)
      return entry(name, row, [...own, ...inherited], false)
    })
}

/** Kafka describes these only while they are set, and tools wait for a deleted one to disappear. */
const throttleRates: readonly string[] = [
  'leader.replication.throttled.rate',
  'follower.replication.throttled.rate',
]

/** All settings of this broker, or those in `keys`. */
export function describeBroker(broker: Broker, keys: readonly string[] | null): ConfigEntry[] {
  return (Object.keys(table) as SettingName[])
    .filter((name) => table[name].isTopicOnly !== true || broker.settings.describe(name).source !== 'default')
    .filter((name) => !addressSettings.some((address) => address === name))
    .filter((name) => keys === null || keys.includes(name))
    .map((name) => {
      const row: Row<unknown> = table[name]
      const synonyms = synonymsOf(broker.settings, name).map((one, rank) =>
        // The built-in factor adapts to the cluster, and tools create topics with the described one.
        name === 'default.replication.factor' && rank === 0
          ? { ...one, value: String(defaultFactor(broker).replicationFactor) }
          : one,
      )
      return entry(name, row, synonyms, row.scope !== 'dynamic')
    })
    .filter(({ name, isDefault }) => !(isDefault && throttleRates.includes(name)))
}

/** The entries that identify this broker. They are start options, not rows of the settings table. */
export function describeIdentity({ nodeId, dataDir }: Broker, keys: readonly string[] | null): ConfigEntry[] {
  const id = int(nodeId, 'The id of this broker.')
  const directory = text(dataDir, 'The data directory of this broker.')
  const rows: Record<string, Row<number | string>> = {
    'broker.id': id,
    'node.id': id,
    'log.dirs': directory,
    'log.dir': directory,
    'process.roles': {
      ...text('broker,controller', 'Every node is a broker, and may be a controller.'),
      type: 'list',
    },
  }
  return Object.entries(rows)
    .filter(([name]) => keys === null || keys.includes(name))
    .map(([name, row]) => entry(name, row, [{ name, value: String(row.default), source: source.flag }], true))
}

/** The settings that are described with their effective values: with the flags applied and free ports chosen. */
const addressSettings = ['advertised.listeners', 'listeners'] as const

/** The addresses of this broker, and the settings of single listeners. */
export function describeListeners(broker: Broker, keys: readonly string[] | null): ConfigEntry[] {
  const { settings } = broker
  const addresses = addressSettings.map((name) => {
    const value = (name === 'listeners' ? broker.listeners : broker.advertised).map(formatListener).join(',')
    return entry(name, table[name], [{ name, value, source: source.flag }], true)
  })
  const scoped = settings.scopedNames.map(({ name, setting }) => {
    const row: Row<unknown> = table[setting]
    const own = settings.synonyms(setting, name).filter((one) => one.source !== 'default')
    const synonyms = own.map((one) => ({ name, value: one.text, source: source[one.source] }))
    return entry(
      name,
      row,
      [...synonyms, ...synonymsOf(settings, setting)],
      row.scope !== 'dynamic' && !isDynamicStore(name),
    )
  })
  return [...addresses, ...scoped].filter(({ name }) => keys === null || keys.includes(name))
}

/** The settings that were changed for all brokers. */
export function describeBrokerDefaults(
  configs: ReadonlyMap<string, string>,
  keys: readonly string[] | null,
): ConfigEntry[] {
  return (
    [...configs]
      .filter(([name]) => keys === null || keys.includes(name))
      // A setting that this release does not know has no effect, and is not described.
      .flatMap(([name, value]) =>
        isSettingName(name)
          ? [entry(name, table[name], [{ name, value, source: source['dynamic-default'] }], false)]
          : [],
      )
  )
}

/**
 * Describes Kafka's tuning settings that were set, although they have no effect here. If they were omitted, tools that
 * reconcile configs would set them again forever.
 */
export function describeTuning(
  configs: ReadonlyMap<string, string>,
  from: SettingSource,
  keys: readonly string[] | null,
): ConfigEntry[] {
  const row = text('', 'Tunes Apache Kafka, and has no effect on lograft.')
  return [...configs]
    .filter(([name]) => isKafkaTuning(name) && (keys === null || keys.includes(name)))
    .map(([name, value]) => entry(name, row, [{ name, value, source: source[from] }], false))
}

/** Formats like Java's Double.toString. Tools that compare texts would otherwise keep setting 1.0 where they read 1. */
function javaDouble(value: number): string {
  if (!Number.isFinite(value)) return String(value)
  const isPlain = value === 0 || (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7)
  const [digits = '', exponent] = (isPlain ? String(value) : value.toExponential()).split('e')
  return `${digits}${digits.includes('.') ? '' : '.0'}${isPlain ? '' : `E${Number(exponent)}`}`
}

function synonymsOf(settings: Settings, name: SettingName) {
  return settings.synonyms(name).map((held) => ({ name, value: held.text, source: source[held.source] }))
}

function entry(
  name: string,
  row: Row<unknown>,
  synonyms: ConfigEntry['synonyms'],
  readOnly: boolean,
): ConfigEntry {
  const strongest = synonyms[0]
  const value = strongest?.value ?? textOf(row.default as string)
  const described = {
    name,
    value: row.type === 'double' ? javaDouble(Number(value)) : value,
    readOnly,
    configSource: strongest?.source ?? source.default,
    isDefault: (strongest?.source ?? source.default) === source.default,
    isSensitive: false,
    synonyms,
    configType: types[row.type],
    documentation: row.doc,
  }
  if (row.secret !== true) return described
  const hidden = synonyms.map((synonym) => ({ ...synonym, value: null }))
  return { ...described, value: null, isSensitive: true, synonyms: hidden, configType: passwordType }
}
