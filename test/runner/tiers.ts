/** Finds test files and tells their tier. CONTRIBUTING.md has the rule for choosing one. */
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../../..', import.meta.url))

export const tiers = ['fast', 'smoke', 'integration'] as const
export type Tier = (typeof tiers)[number]

/** A file is in the fast tier unless a comment of its own gives a reason against it. */
export const tierOf = (source: string): Tier =>
  tiers.find((tier) => new RegExp(`^// @${tier} \\S`, 'm').test(source)) ?? 'fast'

/**
 * Returns the sources of the tests at these paths, relative to the root. Sources are listed, not compiled files, because the
 * compiler leaves its output behind when a source is renamed.
 * @param paths files and directories, as sources or below `build`
 * @param selected filters the files of directories; a file that is named runs in any tier
 * @throws when a path does not exist
 */
export function findTests(paths: readonly string[], selected: readonly Tier[] = tiers): string[] {
  const isInTier = (file: string) => selected.includes(tierOf(readFileSync(join(root, file), 'utf8')))
  const files = paths.flatMap((given) => {
    const path = relative(root, resolve(root, given))
      .replace(/^build\//, '')
      .replace(/\.js$/, '.ts')
    const stats = statSync(join(root, path), { throwIfNoEntry: false })
    if (stats === undefined) throw new Error(`there is no test file or directory ${given}`)
    if (!stats.isDirectory()) return [path]
    return readdirSync(join(root, path), { encoding: 'utf8', recursive: true })
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => join(path, name))
      .filter(isInTier)
      .sort()
  })
  return [...new Set(files)]
}

/** Bounds the memory of a shared process, and the time for which the last one keeps the run waiting. */
const batchSizeMax = 48

/**
 * Groups the files that share a process: neighbors in the fast tier, in at least `jobs` batches. A file that changes or
 * measures the whole process opts out with a line "// @isolated REASON", and so does a hook or option on tap's root test.
 */
export function batchesOf(files: readonly string[], jobs: number): string[][] {
  const canShare = (source: string) =>
    tierOf(source) === 'fast' && !/^(\/\/ @isolated \S|t\.(before|after|jobs|plan|end))/m.test(source)
  const shared = files.filter((file) => canShare(readFileSync(join(root, file), 'utf8')))
  const count = Math.min(shared.length, jobs * Math.ceil(shared.length / batchSizeMax / jobs))
  const startOf = (batch: number) => Math.ceil((batch * shared.length) / count)
  return [
    ...Array.from({ length: count }, (_, at) => shared.slice(startOf(at), startOf(at + 1))),
    ...files.filter((file) => !shared.includes(file)).map((file) => [file]),
  ]
}
