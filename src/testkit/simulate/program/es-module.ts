/** An ES module of one life. @source "Cyclic Module Records" in the ECMAScript specification */
import type { CompiledModule, ModuleBody } from './compile.ts'
import type { Asked, Importable, Resolution, ValueModule } from './importable.ts'
import type { ImportAttributes, ImportedName } from './module-syntax.ts'
import type { Getter } from './namespace.ts'

/** What a module needs from its loader. */
export interface ModuleHost {
  find(specifier: string, attributes: ImportAttributes): Importable
  namespaceOf(module: Importable): object
  /**
   * Called when a named import exists on a CommonJS module at run time, but Node's static analysis would not find it.
   * If this is null, such an import throws, as in Node.
   */
  readonly onUndetected: ((error: SyntaxError) => void) | null
}

type State =
  | { readonly phase: 'new' }
  /** The module's imports have been checked. */
  | { readonly phase: 'linked' }
  /** `evaluate` is on the stack. */
  | { readonly phase: 'visiting' }
  /** `pending` is undefined when the evaluation is complete. */
  | { readonly phase: 'started'; readonly pending: Promise<void> | undefined }
  | { readonly phase: 'failed'; readonly error: unknown }

let visits = 0

export class EsModule implements Importable {
  readonly #compiled: CompiledModule
  readonly #host: ModuleHost
  readonly #dependencies = new Map<string, Importable>()
  /** The getters of the exported variables, keyed by local name. */
  #getters: Readonly<Record<string, Getter>> = {}
  /**
   * The names imported from CommonJS modules that a scan of those modules' source did not find. Whether each name
   * exists is checked later, after the imported modules have run.
   */
  readonly #undetected: ImportedName[] = []
  readonly #body: ModuleBody
  readonly #url: string
  #state: State = { phase: 'new' }
  #visitIndex = 0
  /** The earliest module of its cycle that it is known to reach. */
  #ancestor: EsModule = this

  constructor(
    compiled: CompiledModule,
    instantiate: ReturnType<CompiledModule['inScope']>,
    meta: { readonly url: string },
    host: ModuleHost,
  ) {
    this.#compiled = compiled
    this.#host = host
    this.#url = meta.url
    const imports = Object.create(null)
    for (const [local, imported] of compiled.imports) {
      let getter: Getter | undefined
      const get = (): unknown => {
        getter ??= this.#getterOf(imported)
        return getter()
      }
      Object.defineProperty(imports, local, { get })
    }
    this.#body = instantiate(imports, meta, (getters) => {
      this.#getters = getters
      const local = compiled.hasRenamedDefault ? compiled.exports.get('default') : undefined
      if (typeof local === 'string') Object.defineProperty(getters[local]?.(), 'name', { value: 'default' })
    })
    void this.#body.next()
  }

  get isBeingEvaluated(): boolean {
    return this.#state.phase === 'visiting'
  }

  /** Finds the dependencies, some of which may import this module in turn. */
  load(): void {
    this.#failing(() => {
      for (const [specifier, attributes] of this.#compiled.requests)
        this.#dependencies.set(specifier, this.#host.find(specifier, attributes))
    })
  }

  /**
   * Checks the imports of the whole module graph, before any module runs.
   * @throws SyntaxError
   */
  link(): void {
    if (this.#state.phase === 'failed') throw this.#state.error
    if (this.#state.phase !== 'new') return
    this.#state = { phase: 'linked' }
    this.#failing(() => {
      for (const dependency of this.#dependencies.values())
        if (dependency instanceof EsModule) dependency.link()
      if (this.#compiled.mayImportTypes) return
      for (const origin of [...this.#compiled.imports.values(), ...this.#compiled.exports.values()])
        if (typeof origin !== 'string') this.#checkImport(origin)
    })
  }

  /** Whether this module or any of its dependencies has a top-level await. */
  isAsync(visited = new Set<Importable>()): boolean {
    if (visited.has(this)) return false
    visited.add(this)
    return (
      this.#compiled.hasTopLevelAwait ||
      [...this.#dependencies.values()].some((other) => other instanceof EsModule && other.isAsync(visited))
    )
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
    return this.#failing(() => {
      const waits = [...this.#dependencies.values()].flatMap((dependency) => this.#visit(dependency) ?? [])
      const pending = waits.length === 0 ? this.#run() : Promise.all(waits).then(() => this.#run())
      this.#state = { phase: 'started', pending }
      // Clear `pending` only on success. A rejected promise is kept, so that importing modules receive its error.
      const markDone = (): void => {
        this.#state = { phase: 'started', pending: undefined }
      }
      pending?.then(markDone, () => {})
      return pending
    })
  }

  names(visited: Set<Importable>): string[] {
    if (visited.has(this)) return []
    visited.add(this)
    const inherited = this.#stars().flatMap((module) => module.names(visited))
    return [...new Set([...this.#compiled.exports.keys(), ...inherited.filter((name) => name !== 'default')])]
  }

  resolve(name: string, asked: Asked): Resolution {
    const origin = this.#compiled.exports.get(name)
    if (typeof origin === 'string') return { owner: this, name: origin, get: this.#getters[origin] as Getter }
    if (origin === undefined && (name === 'default' || this.#compiled.stars.length === 0)) return null
    const names = asked.get(this) ?? new Set()
    if (names.has(name)) return null
    asked.set(this, names.add(name))
    if (origin !== undefined)
      return this.#resolveImport(origin, asked) ?? this.#undetectedExport(name, origin)
    let found: Resolution = null
    for (const module of this.#stars()) {
      const one = module.resolve(name, asked)
      if (one === null) continue
      if (one === 'ambiguous' || (found !== null && (found.owner !== one.owner || found.name !== one.name)))
        return 'ambiguous'
      found = one
    }
    return found
  }

  providersOf(name: string, visited: Set<Importable>): ValueModule[] {
    if (visited.has(this) || name === 'default') return []
    visited.add(this)
    return this.#stars().flatMap((module) => module.providersOf(name, visited))
  }

  #failing<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      this.#state = { phase: 'failed', error }
      throw error
    }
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

  #checkImport(imported: ImportedName): void {
    const resolution = this.#resolveImport(imported, new Map())
    if (resolution === 'ambiguous')
      throw this.#importError(imported, 'contains conflicting star exports for name')
    if (resolution !== null) return
    const providers = this.#providersOf(imported)
    if (providers.some(({ isPartial }) => isPartial)) return
    if (providers.length === 0 || this.#host.onUndetected === null) throw this.#importError(imported)
    this.#undetected.push(imported)
  }

  #importError({ specifier, name }: ImportedName, problem = 'does not provide an export named'): SyntaxError {
    return new SyntaxError(`${this.#url}: The requested module '${specifier}' ${problem} '${name}'`)
  }

  #run(): Promise<void> | undefined {
    for (const imported of this.#undetected) {
      const error = this.#importError(imported)
      if (!this.#providersOf(imported).some(({ value }) => String(imported.name) in value)) throw error
      this.#host.onUndetected?.(error)
    }
    const step = this.#body.next()
    return 'then' in step ? step.then(() => {}) : undefined
  }

  #stars(): Importable[] {
    return this.#compiled.stars.flatMap((specifier) => this.#dependencies.get(specifier) ?? [])
  }

  #resolveImport({ specifier, name }: ImportedName, asked: Asked): Resolution {
    const owner = this.#dependencies.get(specifier)
    if (owner === undefined) return null
    return name === null
      ? { owner, name, get: () => this.#host.namespaceOf(owner) }
      : owner.resolve(name, asked)
  }

  /**
   * Resolves `export { name } from` a CommonJS module whose source scan did not find the name. Whether the name exists
   * is checked later, when the re-exporting module runs.
   */
  #undetectedExport(name: string, origin: ImportedName): Resolution {
    return this.#providersOf(origin).length === 0
      ? null
      : { owner: this, name, get: this.#propertyOf(origin) }
  }

  #providersOf({ specifier, name }: ImportedName): ValueModule[] {
    return this.#dependencies.get(specifier)?.providersOf(String(name), new Set()) ?? []
  }

  #getterOf(imported: ImportedName): Getter {
    const resolution = this.#resolveImport(imported, new Map())
    return resolution === null || resolution === 'ambiguous' ? this.#propertyOf(imported) : resolution.get
  }

  #propertyOf(imported: ImportedName): Getter {
    const name = String(imported.name)
    const providers = this.#providersOf(imported)
    return () => providers.map(({ value }) => value[name]).find((value) => value !== undefined)
  }
}
