/**
 * Applies the package's source maps to a stack trace when it is printed. `--enable-source-maps` would read every map
 * during the start, and does not cover a script of node:vm.
 */
import { readFileSync } from 'node:fs'
import module, { type SourceMap } from 'node:module'
import { dirname, join, normalize } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildDirectory } from './package-files.ts'

/**
 * A frame is `at FILE:LINE:COLUMN` or `at FUNCTION (FILE:LINE:COLUMN)`, optionally with `async`. No part may cross a line
 * terminator, or text from a client could take quadratic time.
 */
const frames = /^( {4}at (?:async )?(?:[^(/\\\n\r\u2028\u2029]* \()?)(.+\.js):(\d+):(\d+)/gm

/** At most one entry for each file of the build. Parsing the largest map blocks the event loop, so it is done once. */
const maps = new Map<string, SourceMap>()

/** Rewrites the frames of this package in a text to positions in its TypeScript sources. Never throws. */
export function withSourceFrames(text: string): string {
  return text.replace(frames, (frame, prefix: string, location: string, line: string, column: string) => {
    try {
      const file = normalize(location.startsWith('file:') ? fileURLToPath(location) : location)
      if (!file.startsWith(buildDirectory())) return frame
      const entry = mapOf(file).findEntry(Number(line) - 1, Number(column) - 1)
      if (!('originalSource' in entry)) return frame
      const source = join(dirname(file), entry.originalSource)
      return `${prefix}${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
    } catch {
      // The map was pruned from the installation, no descriptor is left, or the runtime lacks `SourceMap`.
      return frame
    }
  })
}

function mapOf(file: string): SourceMap {
  const map = maps.get(file) ?? new module.SourceMap(JSON.parse(readFileSync(`${file}.map`, 'utf8')))
  maps.set(file, map)
  return map
}
