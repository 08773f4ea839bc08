/** Finds the named exports of a CommonJS module in its source text, with the same lexer as Node. */
import { readFileSync } from 'node:fs'
import { initSync, parse } from 'cjs-module-lexer'
import { isInstalled } from './resolve.ts'

interface Lexed {
  readonly exports: readonly string[]
  readonly reexports: readonly string[]
}

const installed = new Map<string, Lexed>()

/** @param resolve maps the specifier of a `require` call to a file; null if there is no file to scan */
export function namedExportsOf(
  file: string,
  resolve: (specifier: string, importer: string) => string | null,
  visited = new Set<string>(),
): string[] {
  if (visited.has(file) || /\.(json|node)$/.test(file)) return []
  visited.add(file)
  const { exports, reexports } = installed.get(file) ?? lex(file)
  const files = reexports.flatMap((specifier) => resolve(specifier, file) ?? [])
  return [...exports, ...files.flatMap((other) => namedExportsOf(other, resolve, visited))]
}

function lex(file: string): Lexed {
  initSync()
  const source = readFileSync(file, 'utf8')
  let lexed: Lexed
  try {
    lexed = parse(source)
  } catch {
    // As in Node, a file that the lexer rejects has only its default export.
    lexed = { exports: [], reexports: [] }
  }
  if (isInstalled(file)) installed.set(file, lexed)
  return lexed
}
