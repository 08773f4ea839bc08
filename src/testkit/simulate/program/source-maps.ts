/** Makes stack traces name the TypeScript sources of a program. Node applies source maps only to modules of its own. */
import { SourceMap, type SourceMapping } from 'node:module'
import type { Overrides } from '../runtime/overrides.ts'

/** Keeps a test runner from applying its own map of the same file. */
const suffix = '?compiled'
const maps = new Map<string, SourceMap>()

/** Returns the name that the compiled script must have. */
export function addSourceMap(file: string, map: string): string {
  maps.set(file, new SourceMap(JSON.parse(map)))
  return file + suffix
}

export function installSourceMaps(overrides: Overrides): void {
  const { prepareStackTrace: earlier } = Error
  overrides.set(Error, 'prepareStackTrace', (error: Error, sites: NodeJS.CallSite[]): unknown => {
    const stack: unknown =
      earlier?.(error, sites) ?? [Error.prototype.toString.call(error), ...sites].join('\n    at ')
    return typeof stack === 'string' && stack.includes(suffix) ? withSourcePositions(stack) : stack
  })
}

function withSourcePositions(stack: string): string {
  return stack.replace(
    /^(.*)\?compiled:(\d+):(\d+)/gm,
    (frame, start: string, line: string, column: string) => {
      const map = [...maps].find(([file]) => start.endsWith(file))?.[1]
      const entry: Partial<SourceMapping> = map?.findEntry(Number(line) - 1, Number(column) - 1) ?? {}
      if (entry.originalLine === undefined) return frame
      return `${start}:${entry.originalLine + 1}:${(entry.originalColumn ?? 0) + 1}`
    },
  )
}
