/** The text of a context: a client.properties file, kept line by line for error messages and for its comments. */
import { resolve } from 'node:path'
import { registryUrls } from '../../../../client/internal.ts'
import { messageOf, Refused } from '../../../base/errors.ts'
import { mostSimilar } from '../../../config/settings.ts'
import { clientValuesOf, isLiteralLine } from '../command-config/client-properties.ts'
import { type CommandConfig, parseCommandConfig } from '../command-config/command-config.ts'
import { UsageError } from '../errors.ts'
import { checkAddresses } from '../option-values.ts'
import { contextSettingNames, isContextSetting } from './setting-names.ts'

/** A setting with its continuation lines, a comment or a blank line. */
interface Entry {
  readonly text: string
  /** The line or the flag that it comes from. */
  readonly place?: string | undefined
  readonly setting?: readonly [name: string, value: string] | undefined
}

export class ContextFile {
  readonly #label: string
  #entries: readonly Entry[]

  /** @param label names the file in messages */
  constructor(label: string, text = '') {
    this.#label = label
    this.#entries = entriesOf(label, text)
  }

  get text(): string {
    return this.#entries.map(({ text }) => `${text}\n`).join('')
  }

  get settings(): ReadonlyMap<string, string> {
    return new Map(this.#entries.flatMap(({ setting }) => (setting === undefined ? [] : [setting])))
  }

  get bootstrap(): string | null {
    return this.settings.get('bootstrap.servers') || this.settings.get('metadata.broker.list') || null
  }

  set(name: string, value: string, place?: string): void {
    const entry: Entry = { text: lineOf(name, value), setting: [name, value], place }
    const at = this.#entries.findLastIndex(({ setting }) => setting?.[0] === name)
    this.#entries = at < 0 ? [...this.#entries, entry] : this.#entries.with(at, entry)
  }

  unset(name: string): void {
    this.#entries = this.#entries.filter(({ setting }) => setting?.[0] !== name)
  }

  /**
   * Copies the settings of an application's file, and returns the places of those that a context cannot have. A near
   * miss is copied too, so that `check` reports it.
   */
  copyFrom(source: ContextFile): string[] {
    const skipped: string[] = []
    for (const [name, value] of source.settings) {
      if (!isContextSetting(name) && similarTo(name) === null) skipped.push(source.#placeOf(name))
      else this.set(name, value, source.#placeOf(name))
    }
    return skipped
  }

  /** Makes the paths of keystores and certificates absolute, so that the context works in every directory. */
  resolvePaths(directory: string): void {
    for (const [name, value] of this.settings) {
      if (name.endsWith('.location') && !/^(probe)?$|\$\{/.test(value))
        this.set(name, resolve(directory, value), this.#placeOf(name))
    }
  }

  /** Checks the names and the addresses, without reading any other file. @throws UsageError */
  check(): void {
    for (const [name, value] of this.settings) {
      const problem = isContextSetting(name) ? addressProblem(name, value) : nameProblem(name)
      if (problem !== null) throw new UsageError(`${this.#placeOf(name)}: ${problem}`)
    }
    if (this.bootstrap === null)
      throw new UsageError(`${this.#label}: setting 'bootstrap.servers' is missing`)
  }

  /** @throws UsageError, and so does `registry` of the result */
  toConfig(): CommandConfig {
    const config = this.#namingLine(() => parseCommandConfig(this.text))
    return { ...config, registry: () => this.#namingLine(config.registry) }
  }

  #namingLine<Result>(convert: () => Result): Result {
    try {
      return convert()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const [, name = ''] = /^setting '([^']+)'/.exec(error.detail) ?? []
      throw new UsageError(`${this.#placeOf(name)}: ${error.detail}`)
    }
  }

  #placeOf(name: string): string {
    return this.#entries.findLast(({ setting }) => setting?.[0] === name)?.place ?? this.#label
  }
}

function entriesOf(label: string, whole: string): Entry[] {
  const lines = whole.split(/\r\n?|\n/)
  if (lines.at(-1) === '') lines.pop()
  const entries: Entry[] = []
  for (let at = 0; at < lines.length; at++) {
    const place = `${label}, line ${at + 1}`
    let text = lines[at] ?? ''
    const mayContinue = !/^\s*[#!]/.test(text) && !isLiteralLine(text)
    while (mayContinue && /(?<!\\)(\\\\)*\\$/.test(text)) text += `\n${lines[++at] ?? ''}`
    const [setting] = clientValuesOf(text)
    entries.push({ text, place, setting })
  }
  return entries
}

function lineOf(name: string, value: string): string {
  if (!isLiteralLine(`${name}=`))
    return `${name}=${value.replaceAll('\\', '\\\\').replace(/\r\n?|\n/g, '\\n')}`
  if (/^.*$/.test(value)) return `${name}=${value}`
  throw new UsageError(`setting '${name}' must not contain a line break`)
}

const similarTo = (name: string): string | null => mostSimilar(name.toLowerCase(), contextSettingNames)

function nameProblem(name: string): string {
  const similar = similarTo(name)
  if (similar !== null) return `setting '${name}' is unknown; did you mean '${similar}'?`
  // Any other name is not quoted: the line after a missing backslash may be a part of a secret.
  return 'a context has only the settings of a connection, such as bootstrap.servers=HOST:PORT'
}

function addressProblem(name: string, value: string): string | null {
  if (value === '' || value.includes('${')) return null
  try {
    if (name === 'bootstrap.servers' || name === 'metadata.broker.list') checkAddresses(value)
    if (name !== 'schema.registry.url') return null
    if (value.includes('@')) return `setting '${name}' must not contain credentials: set basic.auth.user.info`
    registryUrls(value)
    return null
  } catch (error) {
    return messageOf(error)
  }
}
