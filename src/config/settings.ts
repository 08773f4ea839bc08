/**
 * The settings in force. Values come as text from the configuration file, the environment, flags and
 * AlterConfigs, and are checked against table.ts. Reading the file and the environment is up to the caller.
 */

import { editDistance } from '../base/edit-distance.ts'
import { heapShares, type StateKind } from './heap-shares.ts'
import { isKafkaOnly, kafkaOnlyFault, kafkaOnlyTlsFault } from './kafka-settings.ts'
import { defaultKnobs, type Knobs } from './knobs.ts'
import { type BufferShareName, memoryBudget } from './memory-budget.ts'
import { type Row, unlimited } from './row.ts'
import { parseScopedName, type ScopedName, scopedName } from './scoped-names.ts'
import { type SettingName, type SettingValue, table, topicSettingDefaults } from './table.ts'
import { canonicalText, invalidSetting, type ParsedValue, parse, plainText, textOf } from './values.ts'

/** Where a value came from; a later one overrides the ones before it. */
export type SettingSource = 'default' | 'file' | 'environment' | 'flag' | 'dynamic-default' | 'dynamic'

interface Held {
  readonly value: ParsedValue
  readonly text: string
  readonly source: SettingSource
  readonly coarseness: number
}

const rank: { readonly [S in SettingSource]: number } = {
  default: 0,
  file: 1,
  environment: 2,
  flag: 3,
  'dynamic-default': 4,
  dynamic: 5,
}

/**
 * Kafka's names for the same setting in coarser units, the finest first. The finest one that is set wins, wherever it
 * is set: `log.retention.ms` in the file overrides `log.retention.hours` on the command line.
 * @source the documentation of log.retention.ms and log.roll.ms
 */
export const coarserUnits: {
  readonly [N in SettingName]?: readonly (readonly [alias: string, factor: number])[]
} = {
  'log.retention.ms': [
    ['log.retention.minutes', 60_000],
    ['log.retention.hours', 3_600_000],
  ],
  'log.roll.ms': [['log.roll.hours', 3_600_000]],
  'log.roll.jitter.ms': [['log.roll.jitter.hours', 3_600_000]],
}

interface Alias {
  readonly setting: SettingName
  /** 0 is the setting's own name; the larger, the coarser. */
  readonly coarseness: number
  readonly factor: number
}

const aliases: ReadonlyMap<string, Alias> = new Map(
  Object.entries(coarserUnits).flatMap(([setting, names]) =>
    names.map(([alias, factor], at) => [
      alias,
      { setting: setting as SettingName, coarseness: at + 1, factor },
    ]),
  ),
)

/** All names that `Settings.set` knows, for whoever looks for them in an environment. */
export const settingNames: readonly string[] = [...Object.keys(table), ...aliases.keys()]

type NumberSettingName = {
  [N in SettingName]: SettingValue<N> extends number ? N : never
}[SettingName]

/** The settings as they apply to one listener. */
export interface ListenerSettings {
  get<N extends SettingName>(name: N): SettingValue<N>
  /** The name under which the value in force was set, for messages. */
  nameOf(name: SettingName): string
}

/** The value of a setting without effect. */
interface Ignored {
  readonly text: string
  /** Whether `takeIgnored` has returned the setting. */
  readonly isTaken: boolean
}

/** All values, in a form that can be cloned to a different process. */
export interface SettingsSnapshot {
  readonly held: ReadonlyMap<string, readonly Held[]>
  readonly ignored: ReadonlyMap<string, Ignored>
}

export class Settings {
  readonly knobs: Knobs
  /** By the name of the setting, or by its scoped name. */
  readonly #held = new Map<string, readonly Held[]>()
  readonly #ignored = new Map<string, Ignored>()

  #revision = 0
  #heapBytes = Number.POSITIVE_INFINITY

  /** @param knobs the knobs whose defaults a test replaces */
  constructor(knobs: Partial<Knobs> = {}) {
    this.knobs = { ...defaultKnobs, ...knobs }
  }

  static from({ held, ignored }: SettingsSnapshot): Settings {
    const settings = new Settings()
    for (const [name, values] of held) settings.#held.set(name, values)
    for (const [name, value] of ignored) settings.#ignored.set(name, value)
    return settings
  }

  /** Rises with each change of a value, so that what is derived from the values can be cached. */
  get revision(): number {
    return this.#revision
  }

  snapshot(): SettingsSnapshot {
    return { held: new Map(this.#held), ignored: new Map(this.#ignored) }
  }

  /**
   * Sets a value. The name of a topic setting (`retention.ms`) sets the broker's default for it. A retired
   * setting, and one that means something to Kafka only, is accepted and has no effect.
   * @throws Refused INVALID_CONFIG with a message that names the setting
   */
  set(name: string, text: string, source: SettingSource): void {
    const alias = aliases.get(name)
    const scoped = parseScopedName(name)
    const setting =
      (alias ?? scoped)?.setting ?? (isSettingName(name) ? name : topicSettingDefaults.get(name))
    if (setting === undefined) {
      this.#ignore(name, text, source)
      return
    }
    const { coarseness, factor } = alias ?? { coarseness: 0, factor: 1 }
    const row: Row<unknown> = table[setting]
    const plain = plainText(name, row, text)
    const given = parse(name, alias === undefined ? row : { ...row, type: 'long' }, plain)
    const value =
      typeof given === 'number' && given > 0 && factor > 1 ? Math.min(given * factor, unlimited) : given
    checkForBroker(name, row, value)
    const held = {
      value,
      text: alias === undefined ? canonicalText(name, row, plain) : textOf(value),
      source,
      coarseness,
    }
    const key = scoped?.name ?? setting
    const others = this.#held.get(key) ?? []
    this.#revision++
    this.#held.set(key, [
      ...others.filter((other) => other.source !== source || other.coarseness !== coarseness),
      held,
    ])
  }

  #ignore(name: string, text: string, source: SettingSource): void {
    const misspelling = guardMisspelling(name)
    if (misspelling !== null) throw invalidSetting(name, misspelling)
    // Ignore unknown names in a file, which may be shared with other programs, unless they look like spelling
    // mistakes.
    const isForeign = source === 'file' && mostSimilar(name, settingNames) === null
    if (!isKafkaOnly(name) && !isForeign) throw invalidSetting(name, `is not a setting${suggestion(name)}`)
    const fault = kafkaOnlyFault(name, text)
    if (fault !== null) throw invalidSetting(name, `'${text.trim()}' ${fault}`)
    this.#ignored.set(name, { text, isTaken: this.#ignored.get(name)?.isTaken ?? false })
  }

  /** @throws Refused INVALID_CONFIG if ignoring a setting of Kafka's would weaken the TLS of this listener */
  checkIgnoredForTls(listener: string): void {
    for (const [name, { text }] of this.#ignored) {
      const fault = kafkaOnlyTlsFault(name, text, listener)
      if (fault !== null)
        throw invalidSetting(
          name,
          `'${text.trim()}' ${fault}. Listener ${listener} uses TLS, so remove the setting`,
        )
    }
  }

  /**
   * Returns the settings without effect that were given a value since the last call. Each is returned only once,
   * so that it is reported only once.
   */
  takeIgnored(): string[] {
    const names = [...this.#ignored].flatMap(([name, { isTaken }]) => (isTaken ? [] : [name]))
    for (const [name, { text }] of this.#ignored) this.#ignored.set(name, { text, isTaken: true })
    return names
  }

  /** Removes all values from one source. */
  forget(source: SettingSource): void {
    this.#revision++
    for (const [name, held] of this.#held) {
      this.#held.set(
        name,
        held.filter((one) => one.source !== source),
      )
    }
  }

  get<N extends SettingName>(name: N): SettingValue<N> {
    return (this.#strongest(name)?.value ?? table[name].default) as SettingValue<N>
  }

  /**
   * Returns a view in which `listener.name.LISTENER.MECHANISM.SETTING` overrides `listener.name.LISTENER.SETTING`,
   * which overrides `SETTING`. It follows later changes.
   */
  ofListener(listener: string, mechanism?: string): ListenerSettings {
    const scopes = mechanism === undefined ? [listener] : [`${listener}.${mechanism}`, listener]
    const nameOf = (name: SettingName): string =>
      scopes.map((scope) => scopedName(scope, name)).find((key) => this.#strongest(key) !== undefined) ?? name
    return {
      nameOf,
      get: <N extends SettingName>(name: N) =>
        (this.#strongest(nameOf(name))?.value ?? table[name].default) as SettingValue<N>,
    }
  }

  /** The settings that have a value for a single listener. */
  get scopedNames(): ScopedName[] {
    return [...this.#held].flatMap(([name, held]) => (held.length > 0 && parseScopedName(name)) || [])
  }

  /** Makes the limits on what clients create follow the heap of this process. */
  fitToHeap(bytes: number): void {
    this.#heapBytes = bytes
  }

  /** The bytes of the heap that one kind of state may take. */
  heapShare(kind: StateKind): number {
    return Math.min(this.#heapBytes, this.knobs.heapBytesMax) * heapShares[kind]
  }

  /** The bytes that one use of buffers may take, in a broker that may use `memoryBytes`. */
  bufferShare(name: BufferShareName, memoryBytes: number): number {
    const share = memoryBudget.process[name]
    const bytes = Math.floor(memoryBytes * share.fraction)
    return 'setting' in share ? this.getWithin(share.setting, bytes) : bytes
  }

  /** As `get`, but a default is lowered to `most`, for what depends on the machine. */
  getWithin(name: NumberSettingName, most: number): number {
    return this.#strongest(name) === undefined
      ? Math.min(table[name].default, Math.floor(most))
      : this.get(name)
  }

  /** Returns the value in force as text, and its source, for DescribeConfigs. */
  describe(name: SettingName): { text: string; source: SettingSource } {
    const held = this.#strongest(name)
    return held === undefined
      ? { text: textOf(table[name].default), source: 'default' }
      : { text: held.text, source: held.source }
  }

  /** Returns the values from all sources under `key`, the one in force first and the default last. */
  synonyms(name: SettingName, key: string = name): readonly { text: string; source: SettingSource }[] {
    const held = [...(this.#held.get(key) ?? [])].sort(strongestFirst)
    const given = held.map(({ text, source }) => ({ text, source }))
    return [...given, { text: textOf(table[name].default), source: 'default' }]
  }

  #strongest(name: string): Held | undefined {
    const held = this.#held.get(name)
    return held === undefined || held.length < 2 ? held?.[0] : [...held].sort(strongestFirst)[0]
  }
}

const strongestFirst = (a: Held, b: Held): number =>
  a.coarseness - b.coarseness || rank[b.source] - rank[a.source]

export function isSettingName(name: string): name is SettingName {
  return Object.hasOwn(table, name)
}

/** @throws Refused INVALID_CONFIG for a value that only single topics may have */
export function checkForBroker(name: string, row: Row<unknown>, value: unknown): void {
  const refusal = row.refusedByBroker?.[String(value)]
  if (refusal !== undefined) throw invalidSetting(name, refusal)
}

/** A broker that lacks one of these still starts, and admits more clients than intended. */
const guards: readonly SettingName[] = ['authorizer.class.name', 'ssl.client.auth', 'ssl.truststore.location']

/** Says why an unknown name may not be ignored, if it resembles a setting that keeps clients out. */
export function guardMisspelling(name: string): string | null {
  const wordsOfGuard = 3
  const own = name.startsWith('listener.name.') ? name.split('.').slice(-wordsOfGuard).join('.') : name
  const guard = mostSimilar(own, guards) ?? guards.find((one) => own.startsWith(one))
  if (guard === undefined || guard === own) return null
  return `is not a setting, and ignoring it could leave the broker open; did you mean '${guard}'?`
}

/** The setting for TLS or SASL that an ignored name was probably meant to be; null when none is similar. */
export function intendedSecuritySetting(name: string): string | null {
  if (!/^(ssl|sasl)\./.test(name)) return null
  return (
    mostSimilar(name, settingNames) ??
    [...settingNames].find((known) => name.startsWith(known) && name[known.length] !== '.') ??
    null
  )
}

function suggestion(name: string): string {
  const similar = mostSimilar(name, settingNames)
  return similar === null ? '' : `; did you mean '${similar}'?`
}

/** Returns the name that differs least from `name`, or null when none is similar. */
export function mostSimilar(name: string, names: Iterable<string>): string | null {
  let best: string | null = null
  let bestDistance = 4
  for (const known of names) {
    if (Math.abs(name.length - known.length) >= bestDistance) continue
    const distance = editDistance(name, known)
    if (distance < bestDistance) {
      best = known
      bestDistance = distance
    }
  }
  return best
}
