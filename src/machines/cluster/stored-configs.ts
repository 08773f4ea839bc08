/** Configs as the cluster stores them: checked, and in a form that every broker at its feature level can apply. */
import { Refused } from '../../base/errors.ts'
import { dynamicTuning, isKafkaTuning } from '../../config/kafka-settings.ts'
import { levelOfValue, type Row } from '../../config/row.ts'
import { isDynamicStore, parseScopedName } from '../../config/scoped-names.ts'
import { checkForBroker, isSettingName } from '../../config/settings.ts'
import { type SettingName, table, topicSettingDefaults } from '../../config/table.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'
import { canonicalText, invalidSetting, parse } from '../../config/values.ts'
import { levelTooLow } from './features.ts'
import type { ClusterState } from './state.ts'

/** @throws Refused INVALID_CONFIG */
export function storedTopicConfig(state: Readonly<ClusterState>, name: string, value: string): string {
  return atLevel(state, name, topicConfigOf(name, value))
}

/** @throws Refused INVALID_CONFIG; INVALID_REQUEST for a setting that cannot be changed at run time */
export function storedBrokerConfig(state: Readonly<ClusterState>, name: string, value: string): string {
  if (isKafkaTuning(name)) return atLevel(state, name, value)
  if (isDynamicStore(name)) return value.trim()
  if (parseScopedName(name) !== null) {
    const dynamic =
      'only the location and type of a keystore or truststore can be changed, with the listener in lower case'
    throw new Refused('INVALID_REQUEST', `setting '${name}' is read only at startup: ${dynamic}`)
  }
  if (!isSettingName(name)) throw invalidSetting(name, 'is not a broker setting')
  checkDynamic(name)
  const row: Row<unknown> = table[name]
  checkForBroker(name, row, parse(name, row, value))
  const text = canonicalText(name, row, value)
  const refusal = row.refusedAtRunTime?.[text]
  if (refusal !== undefined) throw invalidSetting(name, refusal)
  return atLevel(state, name, text)
}

/** @throws Refused INVALID_REQUEST */
export function checkDynamic(name: SettingName): void {
  if (table[name].scope === 'dynamic') return
  throw new Refused(
    'INVALID_REQUEST',
    `setting '${name}' is read only at startup: set it in the broker's own configuration`,
  )
}

/** The lowest feature level at which a topic config or broker setting may be stored with this value. */
export function levelOfConfig(name: string, text: string): number {
  const setting = isSettingName(name) ? name : topicSettingDefaults.get(name)
  const row = setting === undefined ? dynamicTuning.get(name) : table[setting]
  return levelOfValue(row ?? {}, text)
}

/** Returns the value of a topic config or broker setting. Throws if the feature level does not allow it yet. */
function atLevel(state: Readonly<ClusterState>, name: string, text: string): string {
  const needed = levelOfConfig(name, text)
  if (state.finalizedLevel >= needed) return text
  throw invalidSetting(name, `cannot be set yet. ${levelTooLow(`'${text}'`, needed, state.finalizedLevel)}`)
}

/** Returns the configs to store: all of `set`, except those that are named in `ifAbsent` and already have a value. */
export function configsToSet(
  stored: ReadonlyMap<string, string>,
  { set, ifAbsent }: { readonly set: ReadonlyMap<string, string>; readonly ifAbsent?: readonly string[] },
): [name: string, value: string][] {
  const kept = new Set(ifAbsent?.filter((name) => stored.has(name)))
  return [...set].filter(([name]) => !kept.has(name))
}
