import { messageOf } from '../../../base/errors.ts'
import type { Environment } from '../../../config/properties.ts'
import type { ContainerFiles } from '../container-files.ts'

export interface ImageSetting {
  readonly text: string
  /** The variable or file that the value comes from, for messages. */
  readonly origin: string
}

/**
 * The settings that an image would write into its server.properties, while they are collected. A variable stays in
 * `unused` until something takes it, so that none is dropped without a warning.
 */
export class ImageConfig {
  readonly files: ContainerFiles
  readonly settings = new Map<string, ImageSetting>()
  readonly unused: Map<string, string>
  readonly warnings: string[] = []
  readonly problems: string[] = []
  readonly isBitnami: boolean
  /** The data directory in a volume at one of the images' paths. */
  volumeDir: string | undefined
  readonly #configured: ReadonlyMap<string, string>

  /** @param configured the settings of --config and LOGRAFT_*, which variables override and defaults do not */
  constructor(variables: Environment, files: ContainerFiles, configured: ReadonlyMap<string, string>) {
    this.files = files
    this.#configured = configured
    const entries = Object.entries(variables).map(([name, text = '']) => [name, text] as const)
    this.unused = new Map(entries.sort(([a], [b]) => (a < b ? -1 : 1)))
    this.isBitnami = entries.some(([name]) => name.startsWith('KAFKA_CFG_'))
  }

  /** '' for a setting that has no value. */
  text(name: string): string {
    return (this.settings.get(name)?.text ?? this.#configured.get(name) ?? '').trim()
  }

  /** The names of all settings that have a value. */
  get names(): string[] {
    return [...this.#configured.keys(), ...this.settings.keys()]
  }

  /** Sets what a variable implies, unless another variable sets it directly. */
  derive(name: string, text: string, origin: string): void {
    if (!this.settings.has(name)) this.settings.set(name, { text, origin })
  }

  /** Sets what the image assumes where the operator has said nothing. */
  setDefault(name: string, text: string, origin: string): void {
    if (!this.#configured.get(name)) this.derive(name, text, origin)
  }

  /** Marks a variable as used. Returns '' for one that is not set. */
  take(variable: string): string {
    const text = this.unused.get(variable) ?? ''
    this.unused.delete(variable)
    return text.trim()
  }

  /** Reads a file, or records a problem and returns ''. It never quotes the path, which may be a stray password. */
  readFile(path: string, origin: string): string {
    try {
      return this.files.read(path)
    } catch (error) {
      const { code = messageOf(error) } = error as NodeJS.ErrnoException
      this.problems.push(
        `${origin}: the file that it names cannot be read (${code}): mount it, and let the broker's user read it`,
      )
      return ''
    }
  }

  /** The variable for a setting, in the style of the others. */
  variableOf(name: string): string {
    const mangled = name.toUpperCase().replaceAll('_', '__').replaceAll('-', '___').replaceAll('.', '_')
    return `${this.isBitnami ? 'KAFKA_CFG_' : 'KAFKA_'}${mangled}`
  }
}
