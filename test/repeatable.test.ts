/** Keeps the usual forms of a sleep and of a limit on real time out of the tests. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { pathsBelow } from './support/checkout-files.ts'

const root = new URL('./', import.meta.url)
const sources = pathsBelow(root)
  .filter((path) => path.endsWith('.ts'))
  .map((path) => ({ path, text: readFileSync(new URL(path, root), 'utf8') }))
  // In a simulation the global clocks and timers are virtual.
  .filter(({ text }) => !/\bsimulated?\(/.test(text))

const filesWith = (pattern: RegExp): string[] =>
  sources.filter(({ text }) => pattern.test(text)).map(({ path }) => path)

t.test('no test asserts that little real time has passed', async (t) => {
  t.strictSame(filesWith(/\bt\.ok\(\s*(performance|Date)\.now\(\) - \w+ </), [])
})

t.test('no test sleeps and then asserts', async (t) => {
  t.strictSame(filesWith(/^ *await (new Promise\(.*)?\b(setTimeout|delay)\(.*\n *t\./m), [])
})
