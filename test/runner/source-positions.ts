import { existsSync, readFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { join } from 'node:path'
import { root } from './tiers.ts'

/**
 * Replaces positions in compiled files, as stack traces have them, with those in the sources. `--enable-source-maps` would do
 * that in each test process, but costs a fifth of its CPU time even when nothing fails.
 */
export function withSourcePositions(text: string): string {
  const positions = /(?:file:\/\/\S*\/|\/\S*\/)?\bbuild\/(\S+)\.js:(\d+):(\d+)/g
  return text.replace(positions, (compiled, name: string, line: string, column: string) => {
    const path = join(root, `build/${name}.js.map`)
    if (!existsSync(path)) return compiled
    const map = new SourceMap(JSON.parse(readFileSync(path, 'utf8')))
    const entry = map.findEntry(Number(line) - 1, Number(column) - 1)
    return 'originalLine' in entry
      ? `${name}.ts:${entry.originalLine + 1}:${entry.originalColumn + 1}`
      : compiled
  })
}
