/** `Importable` is what an ES module can import. `ValueModule` implements it for modules that export a single value. */
import type { Getter } from './namespace.ts'

/** The variable behind an export. Two bindings are identical if they have the same `owner` and `name`. */
export interface ExportBinding {
  readonly owner: Importable
  readonly name: string | null
  readonly get: Getter
}

/** The result of looking up an export. It is 'ambiguous' if two `export *` provide different variables for the name. */
export type Resolution = ExportBinding | 'ambiguous' | null

/** For each module, the export names that the current lookup has visited. A repeat means a cycle of re-exports. */
export type Asked = Map<Importable, Set<string>>

export interface Importable {
  /** Runs the module. Returns a promise only if the evaluation is asynchronous. A second call has the same outcome. */
  evaluate(): Promise<void> | undefined
  /**
   * Returns the exported names.
   * @param visited the modules already reached through `export *`, for detecting cycles
   */
  names(visited: Set<Importable>): readonly string[]
  resolve(name: string, asked: Asked): Resolution
  /**
   * Returns the CommonJS-like modules on which to look for `name` at run time. This is the fallback for an export that
   * Node's scan of the source text does not detect.
   */
  providersOf(name: string, visited: Set<Importable>): ValueModule[]
}

export interface ValueSource {
  /** Runs the module. */
  load(): unknown
  /** Returns the export names other than `default`. For CommonJS, this works before the module has run. */
  names(): readonly string[]
  /** Called once, after `load`. Returns the function that reads an export. */
  exportsOf(value: unknown): (name: string) => unknown
  /** If true, importing a name that the module lacks is not an error. A test's mock may define only some exports. */
  readonly isPartial?: boolean
}

type State =
  | { readonly phase: 'new' }
  | { readonly phase: 'loaded'; readonly value: unknown; read(name: string): unknown }
  | { readonly phase: 'failed'; readonly error: unknown }

/**
 * A module whose exports are the properties of one value: CommonJS, JSON, a built-in module, or a test's replacement.
 */
export class ValueModule implements Importable {
  readonly #source: ValueSource
  #names: Set<string> | null = null
  #state: State = { phase: 'new' }

  constructor(source: ValueSource) {
    this.#source = source
  }

  get isPartial(): boolean {
    return this.#source.isPartial === true
  }

  /** The module's exports, or an empty object if the module has not run yet. */
  get value(): Record<string, unknown> {
    return Object(this.#state.phase === 'loaded' ? this.#state.value : undefined)
  }

  evaluate(): undefined {
    if (this.#state.phase === 'failed') throw this.#state.error
    if (this.#state.phase === 'loaded') return
    try {
      const value = this.#source.load()
      this.#state = { phase: 'loaded', value, read: this.#source.exportsOf(value) }
    } catch (error) {
      this.#state = { phase: 'failed', error }
      throw error
    }
  }

  names(): string[] {
    return [...this.#exported()]
  }

  resolve(name: string): Resolution {
    if (!this.#exported().has(name)) return null
    return {
      owner: this,
      name,
      get: () => (this.#state.phase === 'loaded' ? this.#state.read(name) : undefined),
    }
  }

  providersOf(): ValueModule[] {
    return [this]
  }

  #exported(): Set<string> {
    this.#names ??= new Set(['default', ...this.#source.names()])
    return this.#names
  }
}
