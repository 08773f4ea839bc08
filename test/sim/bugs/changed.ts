/**
 * Selects the planted bugs that a change may have hidden from the simulation. A bug depends on
 *
 * - its code: the sources that it edits, or whose classes its file imports in order to patch them;
 * - its definition: its file, and what that imports from this directory, such as scenarios;
 * - its checker: each file of the simulation that has some of the words by which the bug must be caught.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../../runner/tiers.ts'
import { pathsBelow } from '../../support/checkout-files.ts'
import type { Bug } from './bug.ts'

const bugsDirectory = 'test/sim/bugs'
/** Shorter pieces of a pattern would occur in nearly every file. */
const wordsLengthMin = 6

/**
 * The files of the product and the simulation that differ between a commit and the working tree, including new ones.
 * Without these paths git would read the documents, and an edit of those would repeat the planted bugs.
 * @throws if git does not know the commit
 */
export function filesChangedSince(commit: string): Set<string> {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\n')
  const paths = ['src', 'client', 'test/sim']
  return new Set([
    ...git('diff', '--name-only', '--no-renames', '--end-of-options', commit, '--', ...paths),
    ...git('ls-files', '--others', '--exclude-standard', '--', ...paths),
  ])
}

/** A bug whose checker cannot be found is always selected. */
export async function bugsAffectedBy(changed: ReadonlySet<string>, bugs: readonly Bug[]): Promise<Bug[]> {
  const sources = new Map(
    pathsBelow(join(root, 'test/sim'))
      .map((path) => `test/sim/${path}`)
      .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts'))
      .map((path) => [path, readFileSync(join(root, path), 'utf8')]),
  )
  const definitions = await definitionsIn(
    [...sources].filter(([, text]) => text.includes('readonly Bug[] = [')),
  )
  return bugs.filter(({ name, caughtBy, edits = [], plant }) => {
    const words = wordsOf(caughtBy)
    const checkers = [...sources]
      .filter(([path, text]) => !path.startsWith(bugsDirectory) && words.some((one) => text.includes(one)))
      .map(([path]) => path)
    const definition = definitions.get(name) ?? ''
    const imported = importsOf(definition, sources.get(definition) ?? '').filter(
      (path) => path.startsWith(bugsDirectory) || (plant !== undefined && path.startsWith('src/')),
    )
    const code = edits.map(({ file }) => `src/${file}`)
    const files = [...code, definition, ...imported, ...checkers]
    return checkers.length === 0 || definition === '' || files.some((path) => changed.has(path))
  })
}

/** Returns the file of each bug, by its name. A file that only gathers the bugs of others has no `caughtBy`. */
async function definitionsIn(files: readonly (readonly [string, string])[]): Promise<Map<string, string>> {
  const definitions = new Map<string, string>()
  for (const [path] of files.filter(([, text]) => text.includes('caughtBy'))) {
    const exported: Record<string, unknown> = await import(pathToFileURL(join(root, path)).href)
    const bugs = Object.values(exported).filter(Array.isArray).flat() as Partial<Bug>[]
    for (const { name } of bugs) if (name !== undefined) definitions.set(name, path)
  }
  return definitions
}

function importsOf(path: string, text: string): string[] {
  return Array.from(text.matchAll(/^(?:import (?!type ).*|\}) from '(\..*)'$/gm), ([, specifier = '']) =>
    posix.join(posix.dirname(path), specifier),
  )
}

/** The pieces of plain text in a pattern. */
function wordsOf({ source }: RegExp): string[] {
  return source
    .split(/\\.|\[[^\]]*\]|[.^$|()?*+{}:]/)
    .map((piece) => piece.trim())
    .filter((piece) => piece.length >= wordsLengthMin)
}
