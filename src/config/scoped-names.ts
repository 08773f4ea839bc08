/**
 * The names of settings for a single listener: `listener.name.LISTENER.SETTING`, and for a single SASL mechanism
 * on it, `listener.name.LISTENER.MECHANISM.SETTING`.
 */
import { variableOf } from './properties.ts'
import type { Row } from './row.ts'
import { type SettingName, table } from './table.ts'

const prefix = 'listener.name.'

export interface ScopedName {
  /** The whole name, in lower case. */
  readonly name: string
  /** LISTENER or LISTENER.MECHANISM, in lower case. */
  readonly scope: string
  readonly setting: SettingName
  readonly mayNameMechanism: boolean
}

/** The longest first, because one name may end with another. */
const perListenerSettings: readonly SettingName[] = (Object.keys(table) as SettingName[])
  .filter((name) => (table[name] as Row<unknown>).per !== undefined)
  .sort((a, b) => b.length - a.length)

export const scopedName = (scope: string, setting: string): string =>
  `${prefix}${scope.toLowerCase()}.${setting}`

/** Returns null unless `name` sets a row with `per` for one listener. */
export function parseScopedName(name: string): ScopedName | null {
  if (!name.startsWith(prefix)) return null
  const rest = name.slice(prefix.length)
  const setting = perListenerSettings.find((known) => rest.endsWith(`.${known}`))
  if (setting === undefined) return null
  const scope = rest.slice(0, -setting.length - 1).toLowerCase()
  const row: Row<unknown> = table[setting]
  return { name: scopedName(scope, setting), scope, setting, mayNameMechanism: row.per === 'mechanism' }
}

const mechanisms = ['plain', 'scram-sha-256', 'scram-sha-512', 'oauthbearer']

/**
 * Returns the scoped name that an environment variable stands for, or null. A dot, a hyphen and an underscore all
 * become one underscore, or several as in Kafka's container image.
 */
export function scopedNameOfVariable(variable: string, listeners: readonly string[]): string | null {
  const normalized = (text: string): string => text.replace(/[-_]+/g, '_')
  const scopes = listeners.flatMap((listener) => [listener, ...mechanisms.map((one) => `${listener}.${one}`)])
  const names = scopes.flatMap((scope) => perListenerSettings.map((setting) => scopedName(scope, setting)))
  return names.find((name) => normalized(variableOf(name)) === normalized(variable)) ?? null
}

/** Whether AlterConfigs may change the setting: the file or type of a listener's keystore or truststore. */
export function isDynamicStore(name: string): boolean {
  const scoped = parseScopedName(name)
  return scoped?.name === name && /^ssl\.(key|trust)store\.(location|type)$/.test(scoped.setting)
}
