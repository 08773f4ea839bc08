// @slow runs three brokers and a dozen commands as processes
/** Runs the first section of docs/security.md in one shell, with free ports, and compares its output with the page. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { freePortsAt } from './support/ports.ts'
import { executable } from './tools/cli/executable.ts'

const sections = readFileSync(new URL('../docs/security.md', import.meta.url), 'utf8').split(/^## /m)
const page = sections.find((section) => section.startsWith('A secured cluster of three brokers')) ?? ''
const [begin, end] = ['<<<', '>>>']

/** A `sh` block must succeed. Each command of a `console` block must print what follows it; `...` is any text. */
function parse(markdown: string) {
  const expectations: { command: string; output: RegExp }[] = []
  const script = [...markdown.matchAll(/^```(sh|console)\n(.*?)^```/gms)].flatMap(([, kind, body = '']) => {
    if (kind === 'sh') return [body]
    return [...body.matchAll(/^\$ (.*)\n((?:[^$].*\n)*)/gm)].map(([, command = '', output = '']) => {
      const pieces = output.split('...').map((piece) => piece.replace(/[^\w\s]/g, '\\$&'))
      expectations.push({ command, output: new RegExp(`^${pieces.join('.*')}$`, 's') })
      const stderr = output === '' ? '' : '2>&1'
      const failure = output === '' ? '' : '|| true'
      return `echo '${begin}'; { ${command}; } ${stderr} ${failure}; echo '${end}'`
    })
  })
  return { script: script.join('\n'), expectations }
}

t.test('the guide leads to a secured cluster of three brokers', async (t) => {
  // The page's ports are 9N81, 9N92 and 9N93 for broker N.
  const thousands = await freePortsAt([1, 2, 3].flatMap((n) => [81, 92, 93].map((port) => n * 100 + port)))
  const { script, expectations } = parse(page.replace(/\b9(?=(\d|\$\{n\})(81|92|93)\b)/g, String(thousands)))
  const cwd = t.testdir({ bin: {} })
  const wrapper = `#!/bin/sh\nexec "${process.execPath}" "${executable}" "$@"\n`
  writeFileSync(join(cwd, 'bin/lograft'), wrapper, { mode: 0o755 })
  const prelude = `trap 'kill $(jobs -p) 2>/dev/null || true' EXIT`
  const shell = spawn('bash', ['-ec', `${prelude}\n${script}`], {
    cwd,
    env: { ...process.env, PATH: `${join(cwd, 'bin')}:${process.env.PATH}`, no_proxy: '*' },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const [stdout, stderr, [code]] = await Promise.all([
    text(shell.stdout),
    text(shell.stderr),
    once(shell, 'exit'),
  ])
  t.equal(code, 0, 'all commands succeed', { stdout, stderr })

  const outputs = [...stdout.matchAll(new RegExp(`${begin}\n(.*?)${end}`, 'gs'))].map(([, output]) => output)
  t.equal(outputs.length, 7)
  for (const [at, { command, output }] of expectations.entries()) t.match(outputs[at], output, command)

  const read = (name: string) => readFileSync(join(cwd, name), 'utf8')
  const logs = [1, 2, 3].map((n) => read(`broker-${n}.log`)).join('')
  t.match(logs, /audit\.change/)
  t.match(logs, /audit\.denied/)
  t.notMatch(
    logs,
    /security\.(open|unencrypted)|http\.insecure|config\.ignored/,
    'no broker warns of its settings',
  )
  const adminPassword = /password="(\w+)"/.exec(read('admin.properties'))?.[1] ?? ''
  for (const password of [adminPassword, read('shop.password').trim()]) t.notOk(logs.includes(password))
})
