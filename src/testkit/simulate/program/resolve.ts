/**
 * Resolves an import specifier to a file. Node can resolve an `import` only for the calling module, so this
 * file reimplements Node's algorithm. It can also accept what TypeScript loaders add: `paths`, omitted
 * extensions, and `.js` for `.ts`.
 * @source "Resolution algorithm specification" in Node's documentation of ECMAScript modules
 */
import { readFileSync, realpathSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { messageOf } from '../../../base/errors.ts'
import { decodeLossy } from '../../../io/text-encoding.ts'
import { nodeError } from './differences.ts'
import { ancestorsOf, byPath, isFile, isTypeScript } from './paths.ts'
import { compilerOptionsOf } from './tsconfig.ts'

export type ImportKind = 'import' | 'require'

export interface Package {
  readonly directory: string
  readonly name?: string
  readonly type?: string
  readonly main?: string
  readonly exports?: unknown
  readonly imports?: unknown
}

/** How a specifier is looked up. */
export interface Lookup {
  readonly kind: ImportKind
  /** The export conditions from `--conditions`. */
  readonly conditions: readonly string[]
  /** Whether the lookup follows Node's rules exactly, without the additions of TypeScript loaders. */
  readonly isExact: boolean
  /** Whether `pkg/path` resolves even if the path is missing or is a directory. `import.meta.resolve` needs this. */
  readonly acceptsAnyPath?: boolean
}

const nodeExtensions = ['.js', '.json', '.node']
const extensions = [...nodeExtensions, '.ts', '.tsx', '.mjs', '.cjs', '.mts', '.cts']
const packages = new Map<string, Package | null>()
/** What the files of installed packages have resolved. Those do not change while tests run. */
const resolved = new Map<string, string>()

export const isInstalled = (file: string): boolean => /[\\/]node_modules[\\/]/.test(file)

/**
 * Resolves a specifier to a path; null if nothing is found. If the `imports` field of a package.json maps the specifier
 * to a built-in module, returns that module's name.
 * @throws Error with Node's code if a package does not export or define the specifier
 */
export function resolveSpecifier(specifier: string, importer: string, lookup: Lookup): string | null {
  const key = `${lookup.kind} ${lookup.isExact} ${lookup.acceptsAnyPath} ${lookup.conditions.join()} ${dirname(importer)} ${specifier}`
  const found = resolved.get(key) ?? search(specifier, importer, lookup)
  if (found !== null && isInstalled(importer)) resolved.set(key, found)
  return found
}

function search(specifier: string, importer: string, lookup: Lookup): string | null {
  if (/^\.\.?([\\/]|$)/.test(specifier) || specifier.startsWith('file:') || isAbsolute(specifier)) {
    const isUrl = lookup.kind === 'import' && !/^[a-z]:/i.test(specifier)
    const path = isUrl
      ? fileURLToPath(new URL(specifier, pathToFileURL(importer)))
      : resolve(dirname(importer), specifier)
    return findPath(path, /(^|\/)\.{0,2}$/.test(specifier), lookup) ?? unchecked(path, lookup)
  }
  // JavaScript may be the compiler's output, whose aliases would lead back to the sources.
  const aliased = isTypeScript(importer) ? findAlias(specifier, importer) : null
  if (aliased !== null) return aliased
  const own = packageAround(importer)
  if (specifier.startsWith('#') && (lookup.kind === 'import' || own?.imports != null)) {
    const target = own === null ? null : targetIn(own.imports, specifier, lookup)
    if (own === null || target === null) {
      const message = `Package import specifier "${specifier}" is not defined, imported from ${importer}`
      throw nodeError('ERR_PACKAGE_IMPORT_NOT_DEFINED', message, TypeError)
    }
    return isBuiltin(target) ? target : search(target, join(own.directory, 'package.json'), lookup)
  }
  const [, name = '', rest = ''] = /^((?:@[^/]+\/)?[^/]+)(.*)/.exec(specifier) ?? []
  if (own?.name === name && own.exports != null) return findExport(own, rest, lookup)
  for (const directory of ancestorsOf(importer)) {
    const root = join(directory, 'node_modules', name)
    const installed = packageIn(root)
    if (installed?.exports != null) return findExport(installed, rest, lookup)
    // Even for an `import`, a package's `main` is resolved by the rules of `require`.
    const file = findPath(
      root + rest,
      rest.endsWith('/'),
      rest === '' ? { ...lookup, kind: 'require' } : lookup,
    )
    if (file !== null) return file
    if (lookup.acceptsAnyPath && installed !== null && rest !== '') return root + rest
  }
  return null
}

const unchecked = (path: string, { acceptsAnyPath }: Lookup): string | null => (acceptsAnyPath ? path : null)

function findPath(path: string, isDirectory: boolean, { kind, isExact }: Lookup): string | null {
  if (isExact && kind === 'import') return realFileOf([path])
  return (isDirectory ? null : findWithExtension(path, isExact)) ?? findInDirectory(path, isExact)
}

/** Returns the real path of the file, which may lack its extension or be a directory. */
export function findFile(path: string): string | null {
  return findWithExtension(path, false) ?? findInDirectory(path, false)
}

function findWithExtension(path: string, isExact: boolean): string | null {
  const sources = isExact ? [] : [path.replace(/\.([cm]?)js$/, '.$1ts'), path.replace(/\.jsx?$/, '.tsx')]
  const completed = (isExact ? nodeExtensions : extensions).map((extension) => path + extension)
  return realFileOf([path, ...sources, ...completed])
}

function realFileOf(candidates: readonly string[]): string | null {
  const file = candidates.find(isFile)
  return file === undefined ? null : realpathSync(file)
}

function findInDirectory(directory: string, isExact: boolean): string | null {
  const main = packageIn(directory)?.main
  const candidates = [...(main ? [main, join(main, 'index')] : []), 'index']
  return firstOf(candidates, (candidate) => findWithExtension(join(directory, candidate), isExact))
}

function findExport({ directory, exports }: Package, rest: string, lookup: Lookup): string | null {
  const hasSubpaths = Object.keys(Object(exports)).some((key) => key.startsWith('.'))
  const target = targetIn(hasSubpaths ? exports : { '.': exports }, `.${rest}`, lookup)
  const manifest = join(directory, 'package.json')
  if (target === null) {
    const message = `Package subpath '.${rest}' is not defined by "exports" in ${manifest}`
    throw nodeError('ERR_PACKAGE_PATH_NOT_EXPORTED', message)
  }
  if (!target.startsWith('./'))
    throw nodeError('ERR_INVALID_PACKAGE_TARGET', `Invalid "exports" target "${target}" in ${manifest}`)
  const path = join(directory, target)
  return (lookup.isExact ? realFileOf([path]) : findWithExtension(path, false)) ?? unchecked(path, lookup)
}

function findAlias(specifier: string, importer: string): string | null {
  const { paths, pathsBase, baseUrl } = compilerOptionsOf(importer)
  const [targets = [], star = ''] = match(paths ?? {}, specifier) ?? []
  const base = baseUrl ?? pathsBase ?? ''
  const candidates = targets.map((target) =>
    resolve(
      base,
      target.replace('*', () => star),
    ),
  )
  return firstOf([...candidates, ...(baseUrl === undefined ? [] : [join(baseUrl, specifier)])], findFile)
}

/** Looks a specifier up in the `exports` or `imports` of a package. */
function targetIn(map: unknown, specifier: string, { kind, conditions }: Lookup): string | null {
  const [conditional, star = ''] = match(Object(map) as Record<string, unknown>, specifier) ?? []
  const active = [kind, 'node', 'node-addons', 'module-sync', 'default', ...conditions]
  return select(conditional, active)?.replaceAll('*', () => star) ?? null
}

/** Returns null for a target that is excluded, and undefined if no condition applies. */
function select(target: unknown, conditions: readonly string[]): string | null | undefined {
  if (typeof target !== 'object' || target === null) return target as string | null | undefined
  for (const [condition, nested] of Object.entries(target)) {
    const applies = Array.isArray(target) || conditions.includes(condition)
    const selected = applies ? select(nested, conditions) : undefined
    // An array lists fallbacks, so skip the targets that Node does not understand.
    const isSkipped = Array.isArray(target) && (selected === null || /^(?!node:)\w+:/.test(selected ?? ''))
    if (selected !== undefined && !isSkipped) return selected
  }
  return undefined
}

/** Returns the value of the exact key or of the most specific pattern, and the text that its `*` stands for. */
function match<T>(map: Readonly<Record<string, T>>, specifier: string): [T | undefined, string] | null {
  if (Object.hasOwn(map, specifier)) return [map[specifier], '']
  const patterns = Object.keys(map)
    .filter((key) => key.includes('*'))
    .sort((a, b) => b.indexOf('*') - a.indexOf('*') || b.length - a.length)
  for (const pattern of patterns) {
    const [prefix = '', suffix = ''] = pattern.split('*')
    if (specifier.length >= pattern.length && specifier.startsWith(prefix) && specifier.endsWith(suffix))
      return [map[pattern], specifier.slice(prefix.length, specifier.length - suffix.length)]
  }
  return null
}

/** The package that a file belongs to. */
export const packageAround = byPath((file): Package | null => {
  for (const directory of ancestorsOf(file)) {
    if (basename(directory) === 'node_modules') break
    const found = packageIn(directory)
    if (found !== null) return found
  }
  return null
})

function packageIn(directory: string): Package | null {
  const known = packages.get(directory)
  if (known !== undefined) return known
  const file = join(directory, 'package.json')
  const found = isFile(file) ? { ...(readJson(file) as object), directory } : null
  packages.set(directory, found)
  return found
}

export function readJson(file: string): unknown {
  const text = decodeLossy(readFileSync(file))
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw new SyntaxError(`${file}: ${messageOf(cause)}`, { cause })
  }
}

function firstOf(candidates: readonly string[], find: (candidate: string) => string | null): string | null {
  for (const candidate of candidates) {
    const found = find(candidate)
    if (found !== null) return found
  }
  return null
}
