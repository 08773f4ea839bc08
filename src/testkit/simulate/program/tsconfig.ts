/** Reads the tsconfig.json that is nearest to a file. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { type ParseError, parse } from 'jsonc-parser'
import { decodeLossy } from '../../../io/text-encoding.ts'
import { ancestorsOf, isFile } from './paths.ts'

export interface CompilerOptions {
  /** An absolute path, as is `pathsBase`. */
  readonly baseUrl?: string
  readonly paths?: Readonly<Record<string, readonly string[]>>
  /** The directory of the file that has declared `paths`. */
  readonly pathsBase?: string
  readonly target?: string
  readonly [option: string]: unknown
}

const byFile = new Map<string, CompilerOptions>()

export function compilerOptionsOf(source: string): CompilerOptions {
  const file = ancestorsOf(source)
    .map((directory) => join(directory, 'tsconfig.json'))
    .find(isFile)
  if (file === undefined) return {}
  const options = byFile.get(file) ?? read(file, [])
  byFile.set(file, options)
  return options
}

/** @param extending the files that have led to this one */
function read(file: string, extending: readonly string[]): CompilerOptions {
  if (extending.includes(file)) throw new SyntaxError(`${file} extends itself`)
  const errors: ParseError[] = []
  const text = decodeLossy(readFileSync(file))
  const config = parse(text, errors, { allowTrailingComma: true, allowEmptyContent: true }) as
    | { readonly extends?: string | string[]; readonly compilerOptions?: CompilerOptions }
    | undefined
  if (errors[0] !== undefined) throw new SyntaxError(`${file} is invalid at position ${errors[0].offset}`)
  const own = config?.compilerOptions ?? {}
  const bases = [config?.extends ?? []].flat().map((name) => read(findBase(name, file), [...extending, file]))
  return Object.assign(
    {},
    ...bases,
    own,
    own.baseUrl !== undefined && { baseUrl: resolve(dirname(file), own.baseUrl) },
    own.paths !== undefined && { pathsBase: dirname(file) },
  )
}

function findBase(name: string, file: string): string {
  const isPath = name.startsWith('.') || isAbsolute(name)
  const directories = isPath ? [dirname(file)] : ancestorsOf(file).map((one) => join(one, 'node_modules'))
  const candidates = directories.flatMap((directory) =>
    ['', '.json', '/tsconfig.json'].map((suffix) => resolve(directory, name + suffix)),
  )
  return candidates.find(isFile) ?? createRequire(file).resolve(name)
}
