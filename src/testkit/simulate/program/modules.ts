/** The modules of one life of a program: its own files and its packages. Nothing refers to them once the life is garbage. */
import { createRequire, isBuiltin } from 'node:module'
import { dirname, extname, join } from 'node:path'
import { extensionsOf } from '../runtime/node-internals.ts'
import type { BuiltIns } from './built-ins.ts'
import { namedExportsOf } from './commonjs-exports.ts'
import {
  type Compiled,
  type CompiledModule,
  type CompiledScript,
  compileFile,
  compileText,
  type DynamicImport,
  functionConstructorFor,
} from './compile.ts'
import { type Differences, type Leniency, nodeError } from './differences.ts'
import { EsModule } from './es-module.ts'
import { type Importable, ValueModule, type ValueSource } from './importable.ts'
import { type ImportAttributes, rewriteScript } from './module-syntax.ts'
import { createNamespace, type Getter } from './namespace.ts'
import type { NodeOptions } from './node-options.ts'
import { ancestorsOf, byPath, isTypeScript } from './paths.ts'
import { type ImportKind, packageAround, readJson } from './resolve.ts'
import { fileTarget, type ImportTarget, ImportTargets } from './targets.ts'

export interface ModulesOptions {
  readonly entry: string
  readonly nodeOptions: NodeOptions
  readonly scope: { readonly process: NodeJS.Process; readonly global: object }
  /** By the name of a package or the path of a file. */
  readonly replacements: ReadonlyMap<string, unknown>
  /** The directories of NODE_PATH. */
  readonly globalPaths: readonly string[]
  readonly builtIns: BuiltIns
  readonly differences: Differences
  /** Runs what happens only once for all lives, so that it cannot change any of them. */
  outside<T>(this: void, work: () => T): T
}

/** Node's `module`. */
interface ScriptModule {
  readonly id: string
  readonly filename: string
  readonly path: string
  readonly paths: string[]
  readonly children: ScriptModule[]
  exports: unknown
  loaded: boolean
}

interface NamedExports {
  readonly names: readonly string[]
  /**
   * Whether `names` may be incomplete, because the module re-exports another module whose source was not scanned. If
   * so, importing an unlisted name is not an error.
   */
  readonly isPartial: boolean
}

export class Modules {
  /** `require.cache`. */
  readonly cache: Record<string, ScriptModule | undefined> = Object.create(null)
  readonly #options: ModulesOptions
  readonly #targets: ImportTargets
  readonly #importables = new Map<string, Importable>()
  readonly #namespaces = new Map<Importable, object>()
  /** What `require` returns for ES modules. */
  readonly #required = new Map<Importable, unknown>()
  #entry: Importable | null = null

  constructor(options: ModulesOptions) {
    const { replacements, globalPaths, nodeOptions, differences, outside } = options
    this.#options = options
    this.#targets = new ImportTargets({
      replacements,
      globalPaths,
      conditions: nodeOptions.conditions,
      tolerate: (name, error, importer) => this.#tolerate(name, error, importer),
      loadShared: (request, importer) => {
        if (request.endsWith('.node'))
          differences.report(
            'native addon',
            `${request} is loaded once, so its state survives a crash, and it finds relative paths in the test's directory.`,
          )
        return outside(() => createRequire(importer)(request))
      },
    })
  }

  /** The exports of the entry file. */
  get exports(): unknown {
    const entry = this.#entry
    return entry instanceof EsModule ? this.#namespaceOf(entry) : this.cache[this.#options.entry]?.exports
  }

  /** Resolves when the entry file has run to its end. */
  async run(): Promise<void> {
    const { entry, nodeOptions, scope } = this.#options
    const inDirectory = join(scope.process.cwd(), '[NODE_OPTIONS]')
    for (const specifier of nodeOptions.requires)
      if (this.#hasPreload(specifier, inDirectory, 'require')) this.createRequire(inDirectory)(specifier)
    for (const specifier of nodeOptions.imports)
      if (this.#hasPreload(specifier, inDirectory, 'import')) await this.#import(specifier, inDirectory, {})
    const module = this.#importable(fileTarget(entry))
    this.#entry = module
    if (module instanceof EsModule) return await this.#evaluate(module)
    // Node runs a CommonJS file's `nextTick` callbacks before its promise callbacks. Evaluating the file inside a
    // microtask would reverse that order, so evaluate it inside a `nextTick` callback.
    await new Promise<void>((resolve, reject) =>
      process.nextTick(() => {
        try {
          resolve(module.evaluate())
        } catch (error) {
          reject(error)
        }
      }),
    )
  }

  createRequire(file: string): (specifier: string) => unknown {
    // A directory stands for a file in it.
    const importer = /[\\/]$/.test(file) ? join(file, 'index.js') : file
    const resolve = (specifier: string, options?: { readonly paths?: readonly string[] }): string => {
      if (isBuiltin(specifier)) return specifier
      if (options?.paths === undefined) return this.#targets.resolve(specifier, importer, 'require')
      return createRequire(importer).resolve(specifier, { paths: [...options.paths] })
    }
    const paths = (specifier: string): string[] | null => {
      if (isBuiltin(specifier)) return null
      return /^\.\.?(\/|$)/.test(specifier) ? [dirname(importer)] : [...lookupPathsOf(importer)]
    }
    const require = (specifier: string): unknown => {
      if (typeof specifier !== 'string')
        throw nodeError('ERR_INVALID_ARG_TYPE', 'The "id" argument must be of type string', TypeError)
      if (specifier === '')
        throw nodeError('ERR_INVALID_ARG_VALUE', "The argument 'id' must not be empty", TypeError)
      return this.#require(this.#targets.find(specifier, importer, 'require'), this.cache[importer])
    }
    return Object.assign(require, {
      resolve: Object.assign(resolve, { paths }),
      main: this.cache[this.#options.entry],
      extensions: extensionsOf(this.#options.builtIns.Module),
      cache: this.cache,
    })
  }

  /**
   * Whether a module that NODE_OPTIONS preloads can be found. A missing module causes only a warning, because the
   * module may be installed only in production. With the `strict` option, a missing module throws.
   */
  #hasPreload(specifier: string, importer: string, kind: ImportKind): boolean {
    try {
      this.#targets.find(specifier, importer, kind)
      return true
    } catch (error) {
      this.#options.differences.tolerate('missing preload', error as Error)
      return false
    }
  }

  /**
   * Whether the importer belongs to a TypeScript program. Such a program is normally compiled or run by a loader, so
   * Node's strict import rules do not apply to its sources.
   */
  #isCompiled(importer: string): boolean {
    const { entry, nodeOptions } = this.#options
    return isTypeScript(importer) || isTypeScript(entry) || nodeOptions.hasTypeScriptLoader
  }

  #tolerate(name: Leniency, error: Error, importer: string): void {
    if (!this.#isCompiled(importer)) this.#options.differences.tolerate(name, error)
  }

  #require(target: ImportTarget, parent: ScriptModule | undefined): unknown {
    if (target.kind === 'value') return target.load()
    if (target.kind === 'built-in') return this.#options.builtIns.get(target.name)
    if (target.kind === 'text') return JSON.parse(target.source)
    const { file } = target
    const known = this.cache[file]
    if (known !== undefined) {
      if (parent?.children.includes(known) === false) parent.children.push(known)
      return known.exports
    }
    const compiled = this.#compile(file)
    if (compiled?.format !== 'module') return this.#runScript(file, compiled, parent)
    const module = this.#importable(target) as EsModule
    if (!this.#required.has(module)) this.#required.set(module, this.#requireModule(module, file))
    return this.#required.get(module)
  }

  #requireModule(module: EsModule, file: string): unknown {
    if (module.isBeingEvaluated)
      throw nodeError('ERR_REQUIRE_CYCLE_MODULE', `Cannot require() ES Module ${file} in a cycle.`)
    module.link()
    if (module.isAsync()) {
      const message = `require() cannot load ${file}, which waits for a top-level await. Use import().`
      throw nodeError('ERR_REQUIRE_ASYNC_MODULE', message)
    }
    void module.evaluate()
    const getters = gettersOf(module)
    if (getters.has('module.exports')) return getters.get('module.exports')?.()
    if (!getters.has('default') || getters.has('__esModule')) return this.#namespaceOf(module)
    // Transpiled code checks `__esModule` to find the default export.
    return createNamespace(
      getters.set('__esModule', () => true),
      () => undefined,
    )
  }

  /** @param compiled null for JSON */
  #runScript(file: string, compiled: CompiledScript | null, parent: ScriptModule | undefined): unknown {
    const { entry, builtIns, scope } = this.#options
    const module: ScriptModule = Object.create(builtIns.Module.prototype, {
      parent: { value: file === entry ? null : parent, writable: true, configurable: true },
    })
    Object.assign(module, {
      id: file === entry ? '.' : file,
      path: dirname(file),
      exports: compiled === null ? readJson(file) : {},
      filename: file,
      loaded: false,
      children: [],
      paths: [...lookupPathsOf(file)],
    })
    this.cache[file] = module
    if (file === entry) Object.assign(scope.process, { mainModule: module })
    parent?.children.push(module)
    const require = this.createRequire(file)
    try {
      if (compiled !== null)
        this.#inScope(compiled, file).call(module.exports, module.exports, require, module, file, module.path)
    } catch (error) {
      delete this.cache[file]
      if (parent?.children.includes(module)) parent.children.splice(parent.children.indexOf(module), 1)
      throw error
    }
    module.loaded = true
    return module.exports
  }

  async #import(specifier: string, importer: string, attributes: ImportAttributes): Promise<Importable> {
    const module = this.#find(specifier, importer, attributes)
    await this.#evaluate(module)
    return module
  }

  /**
   * Checks a module's imports, waits one microtask, and then runs the module. The wait has two purposes:
   * - The code that called `import()` finishes before the imported module runs.
   * - Modules start in the order in which they were imported, even if one has a top-level await.
   */
  async #evaluate(module: Importable): Promise<void> {
    if (module instanceof EsModule) module.link()
    await Promise.resolve()
    await module.evaluate()
  }

  #find(specifier: string, importer: string, { type, ...others }: ImportAttributes): Importable {
    const target = this.#targets.find(specifier, importer, 'import')
    const isJson =
      target.kind === 'file' ? target.file.endsWith('.json') : target.kind === 'text' && target.isJson
    const subject = `'${specifier}' imported from ${importer}`
    if (Object.keys(others).length > 0 || (type !== undefined && type !== 'json')) {
      throw nodeError(
        'ERR_IMPORT_ATTRIBUTE_UNSUPPORTED',
        `${subject} has an unsupported import attribute`,
        TypeError,
      )
    }
    if (type === 'json' && !isJson && target.kind !== 'value') {
      throw nodeError('ERR_IMPORT_ATTRIBUTE_TYPE_INCOMPATIBLE', `${subject} is not of type "json"`, TypeError)
    }
    if (type === undefined && isJson) {
      const error = nodeError(
        'ERR_IMPORT_ATTRIBUTE_MISSING',
        `${subject} needs an import attribute of type "json"`,
        TypeError,
      )
      this.#tolerate('missing import attribute', error, importer)
    }
    if (target.kind === 'file' && !/^(\.[cm]?[jt]s|\.json|\.tsx|)$/.test(extname(target.file))) {
      const error = nodeError('ERR_UNKNOWN_FILE_EXTENSION', `Unknown file extension of ${subject}`, TypeError)
      this.#tolerate('module format', error, importer)
    }
    return this.#importable(target)
  }

  #importable(target: ImportTarget): Importable {
    const { id } = target
    const known = this.#importables.get(id)
    if (known !== undefined) return known
    if (target.kind === 'text' && !target.isJson)
      return this.#instantiate(
        id,
        null,
        this.#options.outside(() => compileText(target.source, id)),
      )
    const compiled = target.kind === 'file' ? this.#compile(target.file) : null
    if (target.kind === 'file' && compiled?.format === 'module')
      return this.#instantiate(id, target.file, compiled)
    const module = new ValueModule(this.#valueSourceOf(target, compiled !== null))
    this.#importables.set(id, module)
    return module
  }

  #valueSourceOf(target: ImportTarget, isScript: boolean): ValueSource {
    const load = (): unknown => this.#require(target, undefined)
    if (target.kind === 'built-in') {
      const exported = this.#options.builtIns.exportsOf(target.name)
      return {
        load,
        names: () => Object.keys(exported),
        exportsOf: (value) => (name) => (name === 'default' ? value : Reflect.get(exported, name)),
      }
    }
    if (target.kind === 'value') {
      return {
        load,
        names: () => Object.keys(Object(load())),
        exportsOf: (value) => (name) =>
          name === 'default' && !(name in Object(value)) ? value : Reflect.get(Object(value), name),
        isPartial: true,
      }
    }
    let found: NamedExports | undefined
    const named = (): NamedExports => {
      found ??=
        target.kind === 'file' && isScript
          ? this.#namedExportsOf(target.file)
          : { names: [], isPartial: false }
      return found
    }
    return {
      load,
      names: () => named().names,
      exportsOf: (value) => snapshotOf(value, named().names),
      get isPartial() {
        return named().isPartial
      },
    }
  }

  /**
   * Finds the named exports of a CommonJS file by scanning its source. The file may re-export a module that is not
   * scanned: a test's mock, or a package that all simulated programs share. Such a module is loaded instead, and its
   * property names count as exports.
   */
  #namedExportsOf(file: string): NamedExports {
    const loads: (() => unknown)[] = []
    const resolve = (specifier: string, importer: string): string | null => {
      try {
        const target = this.#targets.find(specifier, importer, 'require')
        if (target.kind === 'value' && !target.id.endsWith('.node')) loads.push(target.load)
        return target.kind === 'file' ? target.file : null
      } catch {
        return null
      }
    }
    const names = this.#options.outside(() => namedExportsOf(file, resolve))
    names.push(...loads.flatMap((load) => Object.keys(Object(load()))))
    names.push('module.exports')
    return { names, isPartial: loads.length > 0 }
  }

  /** @param file null for a `data:` URL */
  #instantiate(url: string, file: string | null, compiled: CompiledModule): EsModule {
    const importer = file ?? this.#options.entry
    const isTolerant = this.#isCompiled(importer) || !this.#options.differences.isStrict
    const module = new EsModule(compiled, this.#inScope(compiled, importer), this.#metaOf(url, file), {
      find: (specifier, attributes) => this.#find(specifier, importer, attributes),
      namespaceOf: (other) => this.#namespaceOf(other),
      onUndetected: isTolerant ? (error) => this.#tolerate('undetected export', error, importer) : null,
    })
    this.#importables.set(url, module)
    module.load()
    return module
  }

  #metaOf(url: string, file: string | null): { readonly url: string } {
    const { entry } = this.#options
    const importer = file ?? entry
    const resolve = (specifier: string): string => {
      if (isBuiltin(specifier)) return specifier.replace(/^(node:)?/, 'node:')
      if (/^\.{0,2}\//.test(specifier) || URL.canParse(specifier)) return new URL(specifier, url).href
      return this.#targets.locate(specifier, importer, !this.#isCompiled(importer))
    }
    // Node defines these properties in alphabetical order.
    const meta: object = Object.create(null)
    if (file !== null) Object.assign(meta, { dirname: dirname(file), filename: file })
    return Object.assign(meta, { main: url === fileTarget(entry).id, resolve, url })
  }

  #namespaceOf(module: Importable): object {
    const known = this.#namespaces.get(module)
    if (known !== undefined) return known
    const { entry, differences } = this.#options
    const unlisted = (name: string): unknown => {
      const provider = module
        .providersOf(name, new Set())
        .find(({ value }) => Object.prototype.propertyIsEnumerable.call(value, name))
      if (provider === undefined || name === 'then' || name === '__esModule') return undefined
      if (provider.isPartial) return provider.value[name]
      if (differences.isStrict && !this.#isCompiled(entry)) return undefined
      const error = new Error(
        `The program reads '${name}' from the namespace of a module without such an export`,
      )
      this.#tolerate('undetected export', error, entry)
      return provider.value[name]
    }
    return createNamespace(gettersOf(module), unlisted, (namespace) =>
      this.#namespaces.set(module, namespace),
    )
  }

  #compile(file: string): Compiled | null {
    if (file.endsWith('.json')) return null
    const compiled = compileFile(file, this.#options.outside)
    if (compiled.format === 'module' && file.endsWith('.js') && packageAround(file)?.type === 'commonjs')
      this.#tolerate('module format', new SyntaxError(`${file} is an ES module in a CommonJS package`), file)
    return compiled
  }

  #inScope<Kind extends Compiled>(compiled: Kind, file: string): ReturnType<Kind['inScope']> {
    const { process, global } = this.#options.scope
    const dynamicImport: DynamicImport = async (specifier, options) => {
      const attributes = (Object(options) as { with?: ImportAttributes }).with ?? {}
      return this.#namespaceOf(await this.#import(String(specifier), file, attributes))
    }
    Object.assign(dynamicImport, { rewrite: rewriteScript })
    const functionConstructor = compiled.importsThroughFunction
      ? functionConstructorFor(dynamicImport)
      : Function
    return compiled.inScope(process, global, global, dynamicImport, functionConstructor) as ReturnType<
      Kind['inScope']
    >
  }
}

/** Returns the getters of a module's exports. Ambiguous names are omitted, as in an ES module namespace. */
function gettersOf(module: Importable): Map<string, Getter> {
  const getters = new Map<string, Getter>()
  for (const name of module.names(new Set())) {
    const resolution = module.resolve(name, new Map())
    if (resolution !== null && resolution !== 'ambiguous') getters.set(name, resolution.get)
  }
  return getters
}

/**
 * Copies the named exports of a CommonJS module that has just run, and returns a function that reads the copies. As in
 * Node, a getter that throws is ignored.
 */
function snapshotOf(value: unknown, names: readonly string[]): (name: string) => unknown {
  const values = new Map<string, unknown>()
  for (const name of names) {
    try {
      if (Object.hasOwn(Object(value), name)) values.set(name, Reflect.get(Object(value), name))
    } catch {}
  }
  values.set('default', value).set('module.exports', value)
  return (name) => values.get(name)
}

const lookupPathsOf = byPath((file): readonly string[] =>
  ancestorsOf(file).flatMap((directory) =>
    directory.endsWith('node_modules') ? [] : join(directory, 'node_modules'),
  ),
)
