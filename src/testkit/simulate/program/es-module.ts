/** An ES module of one life. @source "Cyclic Module Records" in the ECMAScript specification */
import type { CompiledModule, ModuleBody } from './compile.ts'
import type { ImportedName } from './module-syntax.ts'

/** A module as an ES module sees it. */
export interface Importable {
  /** Returns a promise only if it has to wait. A second call reports the same outcome. */
  evaluate(): Promise<void> | undefined
  /** @param visited the modules that an `export *` has passed, which may form a cycle */
  names(visited: Set<Importable>): string[]
  /** False only if the name is certain to be missing. */
  mayExport(name: string, visited: Set<Importable>): boolean
  get(name: string): unknown
}

const namespaces = new WeakMap<Importable, object>()

export function moduleNamespaceOf(module: Importable): object {
  const namespace =
    namespaces.get(module) ?? Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } })
  if (namespaces.has(module)) return namespace
  namespaces.set(module, namespace)
  for (const name of module.names(new Set()).sort())
    Object.defineProperty(namespace, name, { get: () => module.get(name), enumerable: true })
  return namespace
}

/** Any other module, whose exports are one value. */
export class ValueModule implements Importable {
  readonly #load: () => unknown
  readonly #mayHaveDefault: boolean
  #loaded: { readonly value: unknown } | null = null

  /** @param mayHaveDefault whether a property `default` is the default export. For CommonJS, the value always is */
  constructor(load: () => unknown, mayHaveDefault: boolean) {
    this.#load = load
    this.#mayHaveDefault = mayHaveDefault
  }

  evaluate(): undefined {
    this.#loaded ??= { value: this.#load() }
  }

  names(): string[] {
    return [...new Set(['default', ...Object.keys(Object(this.#loaded?.value))])]
  }

  /** CommonJS may add an export later, and a replacement has only what the test needs. */
  mayExport(): boolean {
    return true
  }

  get(name: string): unknown {
    const value = this.#loaded?.value
    const isWhole = name === 'default' && !(this.#mayHaveDefault && name in Object(value))
    return isWhole ? value : Reflect.get(Object(value), name)
  }
}

type State =
  | { readonly phase: 'linked' }
  /** `evaluate` is on the stack. */
  | { readonly phase: 'visiting' }
  /** `pending` is undefined when the evaluation is complete. */
  | { readonly phase: 'started'; readonly pending: Promise<void> | undefined }
  | { readonly phase: 'failed'; readonly error: unknown }

let visits = 0

export class EsModule implements Importable {
  readonly #compiled: CompiledModule
  readonly #dependencies = new Map<string, Importable>()
  readonly #getters = new Map<string, () => unknown>()
  readonly #body: ModuleBody
  readonly #url: string
  #state: State = { phase: 'linked' }
  #visitIndex = 0
  /** The earliest module of its cycle that it is known to reach. */
  #ancestor: EsModule = this

  constructor(
    compiled: CompiledModule,
    instantiate: ReturnType<CompiledModule['inScope']>,
    meta: { readonly url: string },
  ) {
    this.#compiled = compiled
    this.#url = meta.url
    const imports = Object.create(null)
    for (const [local, imported] of compiled.imports)
      Object.defineProperty(imports, local, { get: () => this.#valueOf(imported) })
    for (const [name, origin] of compiled.exports)
      if (typeof origin !== 'string') this.#getters.set(name, () => this.#valueOf(origin))
    this.#body = instantiate(imports, meta, (getters) => {
      for (const [name, getter] of Object.entries(getters)) this.#getters.set(name, getter)
      if (compiled.hasRenamedDefault) Object.defineProperty(getters.default?.(), 'name', { value: 'default' })
    })
    void this.#body.next()
  }

  /** Finds the dependencies, some of which may import this module in turn. */
  link(find: (specifier: string) => Importable): void {
    try {
      for (const specifier of this.#compiled.requests) this.#dependencies.set(specifier, find(specifier))
    } catch (error) {
      this.#state = { phase: 'failed', error }
      throw error
    }
  }

  evaluate(): Promise<void> | undefined {
    const state = this.#state
    if (state.phase === 'failed') throw state.error
    if (state.phase === 'visiting') return undefined
    // To an importer outside it, a cycle is evaluated when its root is.
    const root = this.#cycleRoot()
    if (root !== this && root.#state.phase !== 'visiting') return root.evaluate()
    if (state.phase === 'started') return state.pending
    this.#state = { phase: 'visiting' }
    this.#visitIndex = visits++
    try {
      const waits = [...this.#dependencies.values()].flatMap((dependency) => this.#visit(dependency) ?? [])
      if (!this.#compiled.mayImportTypes) this.#checkImports()
      const pending = waits.length === 0 ? this.#run() : Promise.all(waits).then(() => this.#run())
      this.#state = { phase: 'started', pending }
      // Its importers report a failure. After a success, `require` can load it.
      const markDone = (): void => {
        this.#state = { phase: 'started', pending: undefined }
      }
      pending?.then(markDone, () => {})
      return pending
    } catch (error) {
      this.#state = { phase: 'failed', error }
      throw error
    }
  }

  names(visited: Set<Importable>): string[] {
    if (visited.has(this)) return []
    visited.add(this)
    const inherited = this.#stars().flatMap((module) => module.names(visited))
    return [...new Set([...this.#compiled.exports.keys(), ...inherited.filter((name) => name !== 'default')])]
  }

  mayExport(name: string, visited: Set<Importable>): boolean {
    if (visited.has(this)) return false
    visited.add(this)
    if (this.#compiled.exports.has(name)) return true
    return name !== 'default' && this.#stars().some((module) => module.mayExport(name, visited))
  }

  get(name: string): unknown {
    const known = this.#getters.get(name)
    if (known !== undefined || name === 'default') return known?.()
    const origin = this.#stars().find((module) => module.names(new Set([this])).includes(name))
    if (origin !== undefined) this.#getters.set(name, () => origin.get(name))
    return origin?.get(name)
  }

  #visit(dependency: Importable): Promise<void> | undefined {
    const pending = dependency.evaluate()
    const root = dependency instanceof EsModule ? dependency.#cycleRoot() : this
    if (root.#state.phase === 'visiting' && root.#visitIndex < this.#ancestor.#visitIndex)
      this.#ancestor = root
    return pending
  }

  #cycleRoot(): EsModule {
    return this.#ancestor === this ? this : this.#ancestor.#cycleRoot()
  }

  /** @throws SyntaxError */
  #checkImports(): void {
    for (const origin of [...this.#compiled.imports.values(), ...this.#compiled.exports.values()]) {
      if (typeof origin === 'string' || origin.name === null) continue
      const { specifier, name } = origin
      if (this.#dependencies.get(specifier)?.mayExport(name, new Set()) === false)
        throw new SyntaxError(
          `${this.#url}: The requested module '${specifier}' does not provide an export named '${name}'`,
        )
    }
  }

  #run(): Promise<void> | undefined {
    const step = this.#body.next()
    return 'then' in step ? step.then(() => {}) : undefined
  }

  #stars(): Importable[] {
    return this.#compiled.stars.flatMap((specifier) => this.#dependencies.get(specifier) ?? [])
  }

  #valueOf({ specifier, name }: ImportedName): unknown {
    const module = this.#dependencies.get(specifier)
    if (module === undefined) return undefined
    return name === null ? moduleNamespaceOf(module) : module.get(name)
  }
}
