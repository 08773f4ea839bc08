/** Runs the commands of a page in one shell, as a reader would. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { withoutUserSettings } from '../support/user-settings.ts'
import { executable } from '../tools/cli/executable.ts'

export const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`

/** The shell command for `lograft`. */
export const lograftCommand = `${quote(process.execPath)} ${quote(executable)} "$@"`

/** The shell command for a `lograft` that connects to these brokers. */
export const lograftFor = (bootstrap: readonly string[]): string =>
  `${lograftCommand} --bootstrap ${bootstrap.join(',')}`

/**
 * `expect COMMAND PATTERN` repeats a command until its output matches, because the pages show the results of
 * background work. Runs of blanks are squeezed, because the width of a column depends on its content.
 */
const prelude = (patienceMs: number): string => `
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
expect() {
  local deadline=$((SECONDS + ${Math.ceil(patienceMs / 1000)})) output
  until output=$(eval "$1" 2>&1 | tr -s ' '); [[ $output == $2 ]]; do
    if ((SECONDS > deadline)); then printf '%s printed:\\n%s\\n' "$1" "$output" >&2; exit 1; fi
    sleep 0.5
  done
  echo "matched: $1"
}`

/**
 * A `sh` block must succeed. Each command of a `console` block must print the lines after it, in which `...` is
 * any text. A `properties` block is saved under the name in its first line.
 */
function scriptOf(page: string): string[] {
  const blocks = page.matchAll(/^(?:```|~~~)(sh|console|properties)\n(.*?)^(?:```|~~~)/gms)
  return [...blocks].flatMap(([, kind, body = '']) => {
    if (kind === 'sh') return [body]
    if (kind === 'properties') return [`printf %s ${quote(body)} > ${/^# (\S+)/.exec(body)?.[1]}`]
    return [...body.matchAll(/^\$ (.*)\n((?:[^$].*\n)*)/gm)].map(([, command = '', output = '']) => {
      const pieces = output.trimEnd().replace(/ +/g, ' ').split('...')
      const pattern = pieces.map((piece) => piece.replace(/[\\*?[(]/g, '\\$&')).join('*')
      return `expect ${quote(command)} ${quote(pattern)}`
    })
  })
}

/**
 * Asserts that all commands succeed, and returns the number of outputs that matched the page.
 * @param programs the shell command for each program that the page calls
 */
export async function runPage(
  t: Test,
  page: string,
  programs: Readonly<Record<string, string>>,
  patienceMs: number,
): Promise<number> {
  const cwd = t.testdir({ bin: {} })
  for (const [name, command] of Object.entries(programs))
    writeFileSync(join(cwd, 'bin', name), `#!/bin/sh\nexec ${command}\n`, { mode: 0o755 })
  const shell = spawn('bash', ['-ec', [prelude(patienceMs), ...scriptOf(page)].join('\n')], {
    cwd,
    env: { ...process.env, ...withoutUserSettings, PATH: `${join(cwd, 'bin')}:${process.env.PATH}` },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  t.teardown(() => void shell.kill())
  const [stdout, stderr, [code]] = await Promise.all([
    text(shell.stdout),
    text(shell.stderr),
    once(shell, 'exit'),
  ])
  t.equal(code, 0, 'all commands succeed', { stdout, stderr })
  return stdout.match(/^matched: /gm)?.length ?? 0
}
