/** The modules of one life of a program: its own files and its packages. Nothing refers to them once the life is garbage. */
import { createRequire, isBuiltin } from 'node:module'
import { dirname, isAbsolute, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import {
  type Compiled,
  type CompiledModule,
  type CompiledScript,
  compileFile,
  type DynamicImport,
  functionConstructorFor,
} from './compile.ts'
import { EsModule, type Importable, moduleNamespaceOf, ValueModule } from './es-module.ts'
import { ancestorsOf } from './paths.ts'
import { type ImportKind, packageAround, readJson, resolveSpecifier } from './resolve.ts'

export interface ModulesOptions {
  readonly scope: { readonly process: object; readonly global: object }
  /** By the name of a package or the path of a file. */
  readonly replacements: ReadonlyMap<string, unknown>
  /** @param name without `node:` */
  builtIn(name: string): object
  /** Runs what happens only once for all lives, so that it cannot change any of them. */
  outside<T>(this: void, work: () => T): T
}

export interface LoadedEntry {
  /** Settles when the entry file has run to its end. */
  readonly evaluation: Promise<void>
  exports(): unknown
}

/** Node's `module`. */
interface ScriptModule {
  readonly id: string
  readonly filename: string
  readonly path: string
  readonly paths: string[]
  readonly parent: ScriptModule | null
  readonly children: ScriptModule[]
  exports: unknown
  loaded: boolean
  require(specifier: string): unknown
}

/** What a specifier leads to: a file that each life loads, or a value that exists already. */
type Target =
  | { readonly kind: 'file'; readonly id: string }
  | { readonly kind: 'value'; readonly id: string; load(this: void): unknown }

/** lograft has no state that a crash must lose, and reflect-metadata patches `Reflect` for good. */
const sharedPackages: readonly unknown[] = ['lograft-kafkajs', 'reflect-metadata']

function isShared(file: string): boolean {
  const owner = packageAround(file)
  if (file.endsWith('.node') || sharedPackages.includes(owner?.name)) return true
  return owner?.name === 'lograft' && /^build[\\/](?!test)/.test(relative(owner.directory, file))
}

export class Modules {
  readonly #options: ModulesOptions
  /** `require.cache`. */
  readonly #scripts: Record<string, ScriptModule | undefined> = Object.create(null)
  readonly #importables = new Map<string, Importable>()
  #entry = ''

  constructor(options: ModulesOptions) {
    this.#options = options
  }

  loadEntry(file: string): LoadedEntry {
    this.#entry = file
    let module: Importable | null = null
    const evaluate = async (): Promise<void> => {
      module = this.#importable({ kind: 'file', id: file })
      await linked()
      await module.evaluate()
    }
    return {
      evaluation: evaluate(),
      exports: () => (module instanceof EsModule ? moduleNamespaceOf(module) : module?.get('default')),
    }
  }

  createRequire(file: string): (specifier: string) => unknown {
    // A directory stands for a file in it.
    const importer = /[\\/]$/.test(file) ? join(file, 'index.js') : file
    const resolve = (specifier: string, options?: { readonly paths?: readonly string[] }): string => {
      if (isBuiltin(specifier)) return specifier
      if (options?.paths === undefined) return this.#resolve(specifier, importer, 'require')
      return createRequire(importer).resolve(specifier, { paths: [...options.paths] })
    }
    const require = (specifier: string): unknown =>
      this.#require(this.#find(specifier, importer, 'require'), this.#scripts[importer] ?? null)
    return Object.assign(require, {
      resolve: Object.assign(resolve, { paths: () => lookupPathsOf(importer) }),
      cache: this.#scripts,
      main: this.#scripts[this.#entry],
      extensions: { '.js': () => {}, '.json': () => {}, '.node': () => {} },
    })
  }

  #find(specifier: string, importer: string, kind: ImportKind): Target {
    const { replacements, outside } = this.#options
    const replaced = (id: string): Target | null =>
      replacements.has(id) ? { kind: 'value', id, load: () => replacements.get(id) } : null
    const name = specifier.replace(/^node:/, '')
    const byName = replaced(name)
    if (byName !== null) return byName
    if (isBuiltin(specifier))
      return { kind: 'value', id: `node:${name}`, load: () => this.#options.builtIn(name) }
    const file = this.#resolve(specifier, importer, kind)
    if (!isAbsolute(file)) return this.#find(file, importer, kind)
    if (!isShared(file)) return replaced(file) ?? { kind: 'file', id: file }
    // A test runner may have its own copy of a package, which only the name leads to.
    const request = /^(lograft|kafkajs)(\/|$)/.test(specifier) ? specifier : file
    return (
      replaced(file) ?? {
        kind: 'value',
        id: file,
        load: () => outside(() => createRequire(importer)(request)),
      }
    )
  }

  #resolve(specifier: string, importer: string, kind: ImportKind): string {
    const found = resolveSpecifier(specifier, importer, kind)
    if (found !== null) return found
    try {
      // Node also knows NODE_PATH, and the hooks of a package manager.
      return createRequire(importer).resolve(specifier)
    } catch (cause) {
      const code = kind === 'import' ? 'ERR_MODULE_NOT_FOUND' : 'MODULE_NOT_FOUND'
      const error = new Error(`Cannot find module '${specifier}' imported from ${importer}`, { cause })
      throw Object.assign(error, { code })
    }
  }

  #require(target: Target, parent: ScriptModule | null): unknown {
    if (target.kind === 'value') return target.load()
    const file = target.id
    const known = this.#scripts[file]
    if (known !== undefined) return known.exports
    const compiled = this.#compile(file)
    if (compiled?.format !== 'module') return this.#runScript(file, compiled, parent)
    const module = this.#importable(target)
    if (module.evaluate() !== undefined) {
      const error = new Error(
        `require() cannot load ${file}, which waits for a top-level await. Use import().`,
      )
      throw Object.assign(error, { code: 'ERR_REQUIRE_ASYNC_MODULE' })
    }
    const names = module.names(new Set())
    if (names.includes('module.exports')) return module.get('module.exports')
    if (!names.includes('default') || names.includes('__esModule')) return moduleNamespaceOf(module)
    // Compiled code looks for this mark to find the default export.
    return Object.defineProperty(moduleNamespaceOf(module), '__esModule', { value: true })
  }

  /** @param compiled null for JSON */
  #runScript(file: string, compiled: CompiledScript | null, parent: ScriptModule | null): unknown {
    const module: ScriptModule = {
      id: file === this.#entry ? '.' : file,
      filename: file,
      path: dirname(file),
      paths: lookupPathsOf(file),
      parent,
      children: [],
      exports: compiled === null ? readJson(file) : {},
      loaded: false,
      require: (specifier) => require(specifier),
    }
    this.#scripts[file] = module
    const require = this.createRequire(file)
    try {
      if (compiled !== null)
        this.#inScope(compiled, file).call(module.exports, module.exports, require, module, file, module.path)
    } catch (error) {
      delete this.#scripts[file]
      throw error
    }
    module.loaded = true
    return module.exports
  }

  #importable(target: Target): Importable {
    const { id } = target
    const known = this.#importables.get(id)
    if (known !== undefined) return known
    const compiled = target.kind === 'file' ? this.#compile(id) : null
    if (compiled?.format === 'module') return this.#link(id, compiled)
    const module = new ValueModule(() => this.#require(target, null), target.kind === 'value')
    this.#importables.set(id, module)
    return module
  }

  #link(file: string, compiled: CompiledModule): EsModule {
    const meta = {
      url: pathToFileURL(file).href,
      filename: file,
      dirname: dirname(file),
      main: file === this.#entry,
      resolve: (specifier: string): string => {
        if (isBuiltin(specifier)) return specifier.replace(/^(node:)?/, 'node:')
        if (/^\.{0,2}\//.test(specifier)) return new URL(specifier, pathToFileURL(file)).href
        return pathToFileURL(this.#resolve(specifier, file, 'import')).href
      },
    }
    const module = new EsModule(compiled, this.#inScope(compiled, file), meta)
    this.#importables.set(file, module)
    module.link((specifier) => this.#importable(this.#find(specifier, file, 'import')))
    return module
  }

  #compile(file: string): Compiled | null {
    return file.endsWith('.json') ? null : compileFile(file, this.#options.outside)
  }

  #inScope<Kind extends Compiled>(compiled: Kind, file: string): ReturnType<Kind['inScope']> {
    const { process, global } = this.#options.scope
    const dynamicImport: DynamicImport = async (specifier) => {
      const module = this.#importable(this.#find(String(specifier), file, 'import'))
      await linked()
      await module.evaluate()
      return moduleNamespaceOf(module)
    }
    const isHidden = compiled.format === 'commonjs' && compiled.importsThroughFunction
    const functionConstructor = isHidden ? functionConstructorFor(dynamicImport) : Function
    return compiled.inScope(process, global, global, dynamicImport, functionConstructor) as ReturnType<
      Kind['inScope']
    >
  }
}

/**
 * The importer of a dynamic import runs to its end first. And a module with a top-level await needs this pause after it
 * was linked, or it would begin after the modules that follow it.
 */
const linked = (): Promise<void> => Promise.resolve()

const lookupPathsOf = (file: string): string[] =>
  ancestorsOf(file).map((directory) => join(directory, 'node_modules'))
