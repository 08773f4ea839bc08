/** Finds test files, and reads the marks that decide their tier. CONTRIBUTING.md explains the marks. */
import { readFileSync, statSync } from 'node:fs'
import { join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { pathsBelow } from '../support/checkout-files.ts'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/** `npm test` runs the first tier, .ci/run the first two, and `npm run test:all` all three. */
export const tiers = ['fast', 'ci', 'release'] as const
export type Tier = (typeof tiers)[number]

const marks = ['needs', 'slow', 'release', 'isolated', 'units'] as const
type Mark = (typeof marks)[number]

export interface TestFile {
  /** The source, relative to the root and with forward slashes. */
  readonly path: string
  readonly tier: Tier
  /** Parts of test/install/install.sh, or `linux` or `root`. */
  readonly needs: readonly string[]
  /** Whether it needs a part of that script. */
  readonly needsTool: boolean
  readonly sharesProcess: boolean
  readonly hasUnits: boolean
}

/** @throws for an unknown mark, which would otherwise leave its file in the wrong tier */
export function testFileOf(path: string, source = readFileSync(join(root, path), 'utf8')): TestFile {
  const found = new Map<Mark, string>()
  for (const [, name, text = ''] of source.matchAll(/^\/\/ @(?!ts-)(\S+)(.*)/gm)) {
    const mark = marks.find((one) => one === name)
    if (mark === undefined)
      throw new Error(`${path} has the mark @${name}: the marks are ${marks.join(', ')}`)
    found.set(mark, text)
  }
  const hasAny = (...wanted: Mark[]) => wanted.some((mark) => found.has(mark))
  const changesRootTest = /^t\.(before|after|jobs|plan|end)/m.test(source)
  const everydayTier = hasAny('needs', 'slow') ? 'ci' : 'fast'
  const needs: readonly string[] = found.get('needs')?.match(/\S+/g) ?? []
  return {
    path,
    tier: hasAny('release') ? 'release' : everydayTier,
    needs,
    needsTool: needs.some((need) => need !== 'linux' && need !== 'root'),
    sharesProcess: !changesRootTest && !hasAny('needs', 'release', 'isolated', 'units'),
    hasUnits: hasAny('units'),
  }
}

/**
 * Returns the tests at these paths.
 * @param paths files and directories
 * @param selected filters the files of directories; a file that is named runs in any tier
 * @throws when a path does not exist
 */
export function findTests(paths: readonly string[], selected: readonly Tier[] = tiers): TestFile[] {
  const fromRoot = (...parts: string[]) => relative(root, resolve(root, ...parts)).replaceAll(sep, '/')
  const files = paths.flatMap((given) => {
    const path = fromRoot(given)
    const stats = statSync(join(root, path), { throwIfNoEntry: false })
    if (stats === undefined) throw new Error(`there is no test file or directory ${given}`)
    if (!stats.isDirectory()) return [testFileOf(path)]
    return pathsBelow(join(root, path))
      .map((name) => fromRoot(path, name))
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => testFileOf(name))
      .filter(({ tier }) => selected.includes(tier))
  })
  return [...new Map(files.map((file) => [file.path, file])).values()]
}
