/** Runs the examples of a page of the manual. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { environment } from '../support/processes.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))

/** The section of `markdown` under a heading, with its subsections. A `#` in a code block starts no section. */
export function sectionOf(markdown: string, heading: string): string {
  const headings = [...markdown.matchAll(/^```.*?^```$|^(#+) ([^\n]*)$/gms)].flatMap(
    ({ 1: marks, 2: title, index }) => (marks === undefined ? [] : [{ level: marks.length, title, index }]),
  )
  const start = headings.find(({ title }) => title === heading)
  if (start === undefined) throw new Error(`The page has no heading "${heading}".`)
  const end = headings.find(({ level, index }) => index > start.index && level <= start.level)
  return markdown.slice(start.index, end?.index)
}

/**
 * Returns the code blocks in `language` from a page in docs/. With `heading`, searches only that section and its
 * subsections.
 */
export function blocksOf(page: string, language: 'js' | 'ts' | 'text', heading?: string): string[] {
  const whole = readFileSync(join(root, 'docs', page), 'utf8')
  const text = heading === undefined ? whole : sectionOf(whole, heading)
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms'))].map(
    ([, code = '']) => code,
  )
}

/** Runs a module, by default inside the package, where `import 'lograft/client'` finds it. Resolves with its output. */
export async function runExample(
  code: string,
  env: NodeJS.ProcessEnv = environment(),
  cwd = root,
): Promise<string> {
  const args = ['--input-type=module', '--eval', code]
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env, timeout: 60_000 })
  return stdout
}
