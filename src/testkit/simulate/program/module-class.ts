/**
 * The node:module that a simulated program sees. The real module is unsuitable: hooks in Node's loader would not see
 * the program's modules, and would outlive the program.
 */
import { fileURLToPath } from 'node:url'
import { callingPackage } from '../runtime/call-stack.ts'
import { loaderHooks } from '../runtime/node-internals.ts'
import { isTypeScript } from './paths.ts'

export interface ModuleClass {
  readonly prototype: object
  readonly _extensions: object
}

export interface Loader {
  readonly cache: object
  createRequire(file: string): (specifier: string) => unknown
}

export interface ModuleClassOptions {
  loader(this: void): Loader
  syncBuiltinESMExports(this: void): void
  onHook(this: void, detail: string): void
}

/**
 * Packages that hook into Node's module loader to compile TypeScript or to map stack traces. `simulate` does both jobs
 * itself, so these packages cause no warning.
 */
const compilers = /^(tsx|ts-node|tsconfig-paths|esbuild-register|(@cspotcode\/)?source-map-support)$/

export function createModuleClass(RealModule: new () => object, options: ModuleClassOptions): ModuleClass {
  const { loader, syncBuiltinESMExports, onHook } = options
  const reportHook = (name: string, callee: (...args: never[]) => unknown): void => {
    const caller = callingPackage(callee) ?? 'The program'
    if (!compilers.test(caller))
      onHook(`${caller} uses ${name}, which does not affect the modules of a program.`)
  }
  /** Reports a loader hook whenever a program assigns to one of the `keys` of `owner`. The assignment still works. */
  const watch = (owner: object, label: string, keys: readonly string[]): void => {
    for (const key of keys) {
      let value: unknown = Reflect.get(owner, key)
      function set(this: object, replacement: unknown): void {
        reportHook(`${label}${key}`, set)
        if (this === owner) value = replacement
        else Object.defineProperty(this, key, { value: replacement, writable: true, configurable: true })
      }
      Object.defineProperty(owner, key, { get: () => value, set })
    }
  }
  class Module extends RealModule {
    declare readonly filename: string

    require(specifier: string): unknown {
      return loader().createRequire(this.filename)(specifier)
    }
  }
  const tables = Object.entries(RealModule).map(([key, value]) => [
    key,
    typeof value === 'object' && !Array.isArray(value) ? { ...value } : value,
  ])
  const register = (): void => reportHook('module.register', register)
  const registerHooks = (): object => {
    reportHook('module.registerHooks', registerHooks)
    return { deregister: () => {} }
  }
  const setExtension = (table: object, extension: string | symbol, load: unknown): boolean => {
    // Do not report a hook for TypeScript files, because `simulate` compiles those files itself.
    if (!isTypeScript(String(extension)))
      reportHook(`require.extensions for ${String(extension)}`, setExtension)
    return Reflect.set(table, extension, load)
  }
  const extensions = new Proxy(
    { '.js': () => {}, '.json': () => {}, '.node': () => {} },
    { set: setExtension },
  )
  const members = {
    ...Object.fromEntries(tables),
    Module,
    createRequire: (from: string | URL) =>
      loader().createRequire(String(from).startsWith('file:') ? fileURLToPath(String(from)) : String(from)),
    syncBuiltinESMExports,
    register,
    registerHooks,
    _extensions: extensions,
    _cache: loader().cache,
  }
  for (const [key, value] of Object.entries(members))
    Object.defineProperty(Module, key, { value, enumerable: true, writable: true, configurable: true })
  watch(Module, 'Module.', loaderHooks.ofClass)
  watch(Module.prototype, 'Module.prototype.', loaderHooks.ofPrototype)
  return Module as unknown as ModuleClass
}
