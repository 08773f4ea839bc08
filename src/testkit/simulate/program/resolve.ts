/**
 * Finds the file that a specifier means. Node can resolve an `import` only for the calling module, so this follows its
 * algorithm, and accepts what TypeScript's loaders add: `paths`, omitted extensions, and `.js` for `.ts`.
 * @source "Resolution algorithm specification" in Node's documentation of ECMAScript modules
 */
import { readFileSync, realpathSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { messageOf } from '../../../base/errors.ts'
import { ancestorsOf, isFile, isTypeScript } from './paths.ts'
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

const extensions = ['.js', '.json', '.node', '.ts', '.tsx', '.mjs', '.cjs', '.mts', '.cts']
const packages = new Map<string, Package | null>()
/** What the files of installed packages have resolved. Those do not change while tests run. */
const resolved = new Map<string, string>()

export const isInstalled = (file: string): boolean => /[\\/]node_modules[\\/]/.test(file)

/** Returns a path, or the name of a built-in module if `imports` leads to one; null if nothing is found. */
export function resolveSpecifier(specifier: string, importer: string, kind: ImportKind): string | null {
  const key = `${kind} ${dirname(importer)} ${specifier}`
  const found = resolved.get(key) ?? search(specifier, importer, kind)
  if (found !== null && isInstalled(importer)) resolved.set(key, found)
  return found
}

function search(specifier: string, importer: string, kind: ImportKind): string | null {
  if (/^\.\.?([\\/]|$)/.test(specifier) || specifier.startsWith('file:') || isAbsolute(specifier)) {
    const isUrl = kind === 'import' && !/^[a-z]:/i.test(specifier)
    const path = isUrl
      ? fileURLToPath(new URL(specifier, pathToFileURL(importer)))
      : resolve(dirname(importer), specifier)
    return /(^|\/)\.{0,2}$/.test(specifier) ? findInDirectory(path) : findFile(path)
  }
  // JavaScript may be the compiler's output, whose aliases would lead back to the sources.
  const aliased = isTypeScript(importer) ? findAlias(specifier, importer) : null
  if (aliased !== null) return aliased
  const own = packageAround(importer)
  if (specifier.startsWith('#')) {
    const target = own === null ? null : targetIn(own.imports, specifier, kind)
    if (own === null || target === null) return null
    return (
      search(target, join(own.directory, 'package.json'), kind) ?? (target.startsWith('.') ? null : target)
    )
  }
  const [, name = '', rest = ''] = /^((?:@[^/]+\/)?[^/]+)(.*)/.exec(specifier) ?? []
  if (own?.name === name && own.exports != null) return findExport(own, rest, kind)
  for (const directory of ancestorsOf(importer)) {
    const root = join(directory, 'node_modules', name)
    const installed = packageIn(root)
    if (installed?.exports != null) return findExport(installed, rest, kind)
    const file = findFile(root + rest)
    if (file !== null) return file
  }
  return null
}

/** Returns the real path of the file, which may lack its extension or be a directory. */
export function findFile(path: string): string | null {
  return findWithExtension(path) ?? findInDirectory(path)
}

function findWithExtension(path: string): string | null {
  const sources = [path.replace(/\.([cm]?)js$/, '.$1ts'), path.replace(/\.jsx?$/, '.tsx')]
  const file = [path, ...sources, ...extensions.map((extension) => path + extension)].find(isFile)
  return file === undefined ? null : realpathSync(file)
}

function findInDirectory(directory: string): string | null {
  const main = packageIn(directory)?.main
  const candidates = [...(main ? [main, join(main, 'index')] : []), 'index']
  return firstOf(candidates, (candidate) => findWithExtension(join(directory, candidate)))
}

function findExport({ directory, exports }: Package, rest: string, kind: ImportKind): string | null {
  const hasSubpaths = Object.keys(Object(exports)).some((key) => key.startsWith('.'))
  const target = targetIn(hasSubpaths ? exports : { '.': exports }, `.${rest}`, kind)
  return target === null ? null : findWithExtension(join(directory, target))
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
function targetIn(map: unknown, specifier: string, kind: ImportKind): string | null {
  const [conditional, star = ''] = match(Object(map) as Record<string, unknown>, specifier) ?? []
  return (
    select(conditional, [kind, 'node', 'node-addons', 'module-sync', 'default'])?.replaceAll(
      '*',
      () => star,
    ) ?? null
  )
}

/** Returns null for a target that is excluded, and undefined if no condition applies. */
function select(target: unknown, conditions: readonly string[]): string | null | undefined {
  if (typeof target !== 'object' || target === null) return target as string | null | undefined
  for (const [condition, nested] of Object.entries(target)) {
    const applies = Array.isArray(target) || conditions.includes(condition)
    const selected = applies ? select(nested, conditions) : undefined
    if (selected !== undefined) return selected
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
export function packageAround(file: string): Package | null {
  for (const directory of ancestorsOf(file)) {
    if (basename(directory) === 'node_modules') break
    const found = packageIn(directory)
    if (found !== null) return found
  }
  return null
}

function packageIn(directory: string): Package | null {
  const known = packages.get(directory)
  if (known !== undefined) return known
  const file = join(directory, 'package.json')
  const found = isFile(file) ? { ...(readJson(file) as object), directory } : null
  packages.set(directory, found)
  return found
}

export function readJson(file: string): unknown {
  const text = readFileSync(file, 'utf8').replace(/^\uFEFF/, '')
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
