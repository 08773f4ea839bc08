/** Runs the examples of a page of the manual. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { environment } from '../support/processes.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))

/** The blocks of a page in one language. */
export function blocksOf(page: string, language: 'js' | 'text'): string[] {
  const text = readFileSync(join(root, 'docs', page), 'utf8')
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
