/** One setting: its type, default, bounds and description. table.ts and topic-table.ts hold the rows. */
export type SettingType = 'boolean' | 'int' | 'long' | 'double' | 'string' | 'list'

/**
 * The feature level from which the cluster may store a config. A broker of an earlier release stops on a topic config
 * that it cannot parse, and ignores an unknown one, so a cluster that may still run such a broker stores neither.
 */
export interface ConfigLevels {
  /** The level of the first release that can change the config at run time. Those of the base level have none. */
  readonly since?: number
  /** The levels of the values that later releases have added. */
  readonly valuesSince?: { readonly [value: string]: number }
}

/** The lowest feature level at which a config may be set to the canonical `text`. */
export function levelOfValue({ since = 0, valuesSince = {} }: ConfigLevels, text: string): number {
  return Object.entries(valuesSince).find(([value]) => value === text)?.[1] ?? since
}

/** How `lograft migrate` treats a topic config. Without a rule, it copies only a value that is set on the topic. */
export type MigrationRule =
  /** The config changes the meaning of the records, so an inherited value is copied too. */
  | 'always'
  /** A lower value deletes or rejects more records, so a higher inherited one is copied too. Negative means no limit. */
  | 'limit'
  /** The config is copied only to a cluster with an object store. */
  | 'tiered'
  /** The config belongs to an operation in the source. */
  | 'never'

export interface Row<T> extends ConfigLevels {
  readonly type: SettingType
  readonly default: T
  /** Inclusive, as is `max`. */
  readonly min?: number
  readonly max?: number
  /** Every negative number is accepted, whatever `min` is, and stands for this value. */
  readonly negative?: number
  /** A single topic has this lower bound, also for negative numbers. */
  readonly topicMin?: number
  /**
   * The format of a value that is being set. Stored values are not checked against it, since earlier releases accepted
   * any.
   */
  readonly format?: { readonly pattern: RegExp; readonly description: string }
  /** A value that fails `format` may contain a password, so the error does not quote it. */
  readonly isAddress?: boolean
  /** An empty value stands for the default. */
  readonly mayBeEmpty?: boolean
  /** The values that a string or list may have. */
  readonly oneOf?: readonly string[]
  /** Values that Kafka accepts and this broker does not, each with the end of its error message. */
  readonly refused?: { readonly [value: string]: string }
  /** Values that only a topic may have, each with the end of the error message for a broker. */
  readonly refusedByBroker?: { readonly [value: string]: string }
  /** Values that AlterConfigs refuses for a broker, each with the end of its error message. */
  readonly refusedAtRunTime?: { readonly [value: string]: string }
  /**
   * A 'broker' setting is read once, at start; a 'dynamic' one may be changed by AlterConfigs while the
   * broker runs.
   */
  readonly scope: 'broker' | 'dynamic'
  /** The topic setting that this row is the default of: `segment.bytes` for `log.segment.bytes`. */
  readonly topic?: string
  readonly migrate?: MigrationRule
  /** Kafka has the setting for topics only, so a broker lists it only while it is set. */
  readonly isTopicOnly?: boolean
  /** The value is a password, or contains one. It is never described, logged or quoted in an error. */
  readonly secret?: boolean
  /**
   * May also be set for one listener, as `listener.name.LISTENER.SETTING`, or in addition for one SASL mechanism
   * on it. `Settings.ofListener` reads it.
   */
  readonly per?: 'listener' | 'mechanism'
  readonly doc: string
}

const maxInt = 2 ** 31 - 1
/** "No limit": Kafka writes Long.MAX_VALUE, and this is the nearest that a number can hold exactly. */
export const unlimited = Number.MAX_SAFE_INTEGER

type Options<T> = Omit<Row<T>, 'type' | 'default' | 'doc' | 'scope'> & { scope?: 'broker' | 'dynamic' }

export function row<T>(type: SettingType, value: T, doc: string, options: Options<T> = {}): Row<T> {
  return { type, default: value, doc, scope: 'broker', ...options }
}
export const int = (value: number, doc: string, options: Options<number> = {}) =>
  row('int', value, doc, { max: maxInt, ...options })
export const long = (value: number, doc: string, options: Options<number> = {}) =>
  row('long', value, doc, options)
export const boolean = (value: boolean, doc: string, options: Options<boolean> = {}) =>
  row('boolean', value, doc, options)
/** Not called `string`, which is a type of the protocol's notation. */
export const text = (value: string, doc: string, options: Options<string> = {}) =>
  row('string', value, doc, options)
/** Text that only `Settings.get` returns. It has no format, because a refusal would quote it. */
export const secretText = (doc: string, options: Pick<Options<string>, 'per' | 'scope'> = {}) =>
  row('string', '', doc, { ...options, secret: true })
/** A row that is also the default of a topic setting. */
export const topic = <T>(name: string, { ...of }: Row<T>): Row<T> => ({
  ...of,
  topic: name,
  scope: 'dynamic',
})
