/** Maps a program's import specifier to a file, a `data:` URL, a test's mock, or a module that all programs share. */
import { createRequire, isBuiltin } from 'node:module'
import { isAbsolute, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Leniency, nodeError } from './differences.ts'
import { byPath, isTypeScript } from './paths.ts'
import { type ImportKind, packageAround, resolveSpecifier } from './resolve.ts'

/** What an import specifier refers to. Two targets with the same `id` share one module instance. */
export type ImportTarget =
  /** A file that is loaded anew after each restart. Its id is its URL, including the query and the fragment. */
  | { readonly kind: 'file'; readonly id: string; readonly file: string }
  | { readonly kind: 'text'; readonly id: string; readonly source: string; readonly isJson: boolean }
  | { readonly kind: 'built-in'; readonly id: string; readonly name: string }
  /** A test's replacement for a module, or a module that is loaded once and shared across restarts. */
  | { readonly kind: 'value'; readonly id: string; load(this: void): unknown }

export interface ImportTargetsOptions {
  /** The test's replacements for modules, keyed by package name or file path. */
  readonly replacements: ReadonlyMap<string, unknown>
  readonly conditions: readonly string[]
  /** The directories of NODE_PATH. */
  readonly globalPaths: readonly string[]
  /** Loads a module with Node's own loader. */
  loadShared(this: void, request: string, importer: string): unknown
  tolerate(this: void, name: Leniency, error: Error, importer: string): void
}

/**
 * The packages that are loaded once, instead of again after each simulated restart. The clients have no module state
 * that a crash should reset, and reflect-metadata patches `Reflect` permanently.
 */
const sharedPackages: readonly unknown[] = ['lograft-client', 'lograft-kafkajs', 'reflect-metadata']

const isShared = byPath((file) => {
  const owner = packageAround(file)
  if (file.endsWith('.node') || sharedPackages.includes(owner?.name)) return true
  return owner?.name === 'lograft' && /^build[\\/](?!test)/.test(relative(owner.directory, file))
})

const urlOf = byPath((file) => pathToFileURL(file).href)

/** Returns the `?query#fragment` part of an import specifier, or '' if there is none. */
const suffixOf = (specifier: string): string => /(?<=.)[?#].*/s.exec(specifier)?.[0] ?? ''

export const fileTarget = (file: string, suffix = ''): ImportTarget => ({
  kind: 'file',
  id: suffix === '' ? urlOf(file) : new URL(suffix, urlOf(file)).href,
  file,
})

export class ImportTargets {
  readonly #options: ImportTargetsOptions

  constructor(options: ImportTargetsOptions) {
    this.#options = options
  }

  /** Returns what `specifier` refers to. @throws Error with the `code` that Node would use, if it cannot be resolved */
  find(specifier: string, importer: string, kind: ImportKind): ImportTarget {
    const name = specifier.replace(/^node:/, '')
    const byName = this.#replacement(name)
    if (byName !== null) return byName
    if (isBuiltin(specifier)) return { kind: 'built-in', id: `node:${name}`, name }
    if (name !== specifier)
      throw nodeError('ERR_UNKNOWN_BUILTIN_MODULE', `No such built-in module: ${specifier}`)
    if (kind === 'import' && /^(?!file:)[a-z][a-z\d+.-]+:/i.test(specifier)) return textTarget(specifier)
    const suffix = kind === 'import' ? suffixOf(specifier) : ''
    const file = this.resolve(specifier.slice(0, specifier.length - suffix.length), importer, kind)
    if (!isAbsolute(file)) return this.find(file, importer, kind)
    if (!isShared(file))
      return this.#replacement(file) ?? fileTarget(file, suffix.replace(/^\?(?=#|$)|#$/g, ''))
    // Load lograft and kafkajs by name, not by path, because the test runner may have its own copy of them.
    const request = /^(lograft|lograft-client|kafkajs)(\/|$)/.test(specifier) ? specifier : file
    const load = (): unknown => this.#options.loadShared(request, importer)
    return this.#replacement(file) ?? { kind: 'value', id: pathToFileURL(file).href, load }
  }

  /**
   * Resolves an import specifier to a file path, or to the name of a built-in module.
   * @throws Error if the specifier cannot be resolved. The error has the `code` that Node would use.
   */
  resolve(specifier: string, importer: string, kind: ImportKind): string {
    const { conditions, globalPaths, tolerate } = this.#options
    const search = (isExact: boolean, wanted = specifier): string | null =>
      resolveSpecifier(wanted, importer, { kind, conditions, isExact })
    const isBare = !/^(\.|file:)/.test(specifier) && !isAbsolute(specifier)
    const searchGlobally = (): string | null =>
      (isBare ? globalPaths : []).map((path) => search(true, join(path, specifier))).find(Boolean) ??
      resolveWithNode(specifier, importer)
    const exact = search(!isTypeScript(importer)) ?? (kind === 'require' && isBare ? searchGlobally() : null)
    if (exact !== null) return exact
    const inexact = search(false) ?? searchGlobally()
    const isDirectory = kind === 'import' && inexact !== null && /[\\/]index\.\w+$/.test(inexact)
    const error = notFound(specifier, importer, kind, isDirectory && !/index(\.\w+)?$/.test(specifier))
    if (inexact === null) throw error
    tolerate('inexact specifier', error, importer)
    return inexact
  }

  /**
   * Implements `import.meta.resolve` for a specifier such as `pkg/file.js`, and returns a URL. The package must exist,
   * but the file in the package may be missing.
   * @throws Error if the specifier cannot be resolved. The error has the `code` that Node would use.
   */
  locate(specifier: string, importer: string, isExact: boolean): string {
    const suffix = suffixOf(specifier)
    const path = specifier.slice(0, specifier.length - suffix.length)
    const { conditions } = this.#options
    const found =
      resolveSpecifier(path, importer, { kind: 'import', conditions, isExact, acceptsAnyPath: true }) ??
      this.resolve(path, importer, 'import')
    return isAbsolute(found) ? fileTarget(found, suffix).id : found.replace(/^(node:)?/, 'node:')
  }

  #replacement(key: string): ImportTarget | null {
    const { replacements } = this.#options
    if (!replacements.has(key)) return null
    return {
      kind: 'value',
      id: isAbsolute(key) ? pathToFileURL(key).href : key,
      load: () => replacements.get(key),
    }
  }
}

/** Falls back to Node's resolver, which also knows the test's NODE_PATH and the hooks of a package manager. */
function resolveWithNode(specifier: string, importer: string): string | null {
  try {
    return createRequire(importer).resolve(specifier)
  } catch {
    return null
  }
}

function notFound(specifier: string, importer: string, kind: ImportKind, isDirectory: boolean): Error {
  const origin = `'${specifier}' imported from ${importer}`
  if (isDirectory) return nodeError('ERR_UNSUPPORTED_DIR_IMPORT', `Cannot import the directory ${origin}`)
  if (kind === 'import') return nodeError('ERR_MODULE_NOT_FOUND', `Cannot find module ${origin}`)
  return Object.assign(nodeError('MODULE_NOT_FOUND', `Cannot find module ${origin}`), {
    requireStack: [importer],
  })
}

function textTarget(url: string): ImportTarget {
  if (!url.startsWith('data:'))
    throw nodeError(
      'ERR_UNSUPPORTED_ESM_URL_SCHEME',
      `Only file:, data: and node: URLs can be imported, not ${url}`,
    )
  const [, type = '', base64, body = ''] = /^([^;,]*)[^,]*?(;base64)?,(.*)/s.exec(new URL(url).pathname) ?? []
  if (!/^\s*((text|application)\/javascript|application\/json)\s*$/i.test(type))
    throw nodeError('ERR_UNKNOWN_MODULE_FORMAT', `Unknown module format: ${type} for URL ${url}`, RangeError)
  const source = Buffer.from(decodeURIComponent(body), base64 === undefined ? 'utf8' : 'base64').toString()
  return { kind: 'text', id: url, source, isJson: type.includes('json') }
}
