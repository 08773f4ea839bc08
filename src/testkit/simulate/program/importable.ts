/** A module as an ES module sees it, and the modules whose exports are the properties of one value. */
import type { Getter } from './namespace.ts'

/** The variable behind an export. Two exports are the same if `owner` and `name` are. */
export interface ExportBinding {
  readonly owner: Importable
  readonly name: string | null
  readonly get: Getter
}

/** `ambiguous` if two `export *` provide different variables. */
export type Resolution = ExportBinding | 'ambiguous' | null

/** The names that a resolution has asked each module for. Exports may form a cycle. */
export type Asked = Map<Importable, Set<string>>

export interface Importable {
  /** Returns a promise only if it has to wait. A second call reports the same outcome. */
  evaluate(): Promise<void> | undefined
  /** @param visited the modules that an `export *` has passed, which may form a cycle */
  names(visited: Set<Importable>): readonly string[]
  resolve(name: string, asked: Asked): Resolution
  /** The modules that may have a property with this name at run time, although Node finds no such export. */
  providersOf(name: string, visited: Set<Importable>): ValueModule[]
}

export interface ValueSource {
  /** Runs the module. */
  load(): unknown
  /** The exports besides `default`. They are known before a CommonJS module runs. */
  names(): readonly string[]
  /** Called once, after `load`. Returns the function that reads an export. */
  exportsOf(value: unknown): (name: string) => unknown
  /** Whether any name may be imported, because a replacement has only what the test needs. */
  readonly isPartial?: boolean
}

type State =
  | { readonly phase: 'new' }
  | { readonly phase: 'loaded'; readonly value: unknown; read(name: string): unknown }
  | { readonly phase: 'failed'; readonly error: unknown }

/** CommonJS, JSON, one of Node's modules, or a replacement. */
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

  /** An object without properties until the module has run. */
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
